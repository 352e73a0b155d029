"""An archive of WAL holds up no switchover, and has all that a restore needs."""
import pytest

from cluster import Cluster
from test_backup import Archive, Restored, copy_of
from test_wayout import lose

pytestmark = pytest.mark.limit(300)


def archiving():
    """Its archive_command hangs as long as the file `hangs` exists."""
    cluster = Cluster(3)
    cluster.archive, cluster.hangs = Archive(cluster.directory), cluster.directory / "hangs"
    script = cluster.directory / "archive.sh"
    script.write_text(f"while test -e {cluster.hangs}; do sleep 0.1; done\n" +
                      cluster.archive.command.replace("%p", "$1").replace("%f", "$2"), encoding="utf-8")
    cluster.options["postgresql"] = {"parameters": {"archive_mode": "on", "archive_command": f"sh {script} %p %f"}}
    for member in cluster.members:
        member.write_config()
    return cluster


@pytest.fixture
def cluster(of_file, limit):
    return of_file(archiving, Cluster.bootstrap)


def wait_archived(cluster, segment):
    cluster.wait(lambda: (cluster.archive.path / segment).exists(), 30, f"{segment} is archived")


def test_a_switchover_does_not_wait_for_the_archive(cluster):
    """PostgreSQL itself does not end before it has archived everything. The new primary archives that WAL instead."""
    old, epoch = cluster.primary(), cluster.epoch()
    cluster.hangs.touch()
    old.query("CREATE TABLE unarchived ()")
    segment = old.query("SELECT pg_walfile_name(pg_switch_wal())")
    old.ttorch("switchover", "--yes", check=False)
    cluster.wait_new_epoch(epoch, 30)
    assert "stop failed" not in old.log(), "the switchover has waited until the stop ran out of time"
    cluster.wait_redundant()
    assert not (cluster.archive.path / segment).exists()
    cluster.hangs.unlink()
    wait_archived(cluster, segment)


def test_a_switchover_waits_for_wal_that_a_clone_lacks(cluster):
    """Only the primary and the older standby have that WAL, and only a primary archives."""
    old, epoch, (clone, other) = cluster.primary(), cluster.epoch(), cluster.standbys()
    cluster.hangs.touch()
    try:
        old.query("CREATE TABLE before_the_clone ()")
        segment = old.query("SELECT pg_walfile_name(pg_switch_wal())")
        old.ttorch("reclone", clone.name, "--from", old.name, "--yes")
        cluster.wait_redundant()
        cluster.wait(lambda: cluster.row(clone)["lacks_unarchived_wal"], 10, "the status tells what the clone lacks")
        assert not cluster.row(other)["lacks_unarchived_wal"]
        cluster.wait(lambda: old.status()["takeover"]["by"] == other.name, 10, "the other standby is preferred")
        assert "--accept-archive-gap" in old.ttorch("switchover", "--to", clone.name, "--yes", check=False).stderr
        assert cluster.epoch() == epoch
    finally:
        cluster.hangs.unlink()
    old.ttorch("switchover", "--to", clone.name, "--yes")
    assert (cluster.archive.path / segment).exists()
    cluster.wait_redundant()


def test_a_standby_follows_after_two_promotions_in_one_segment(cluster):
    """It reads the end of its timeline from the next timeline's segment, which PostgreSQL would rename to .partial."""
    primary, away = cluster.primary(), cluster.standbys()[0]
    away.stop()
    for _ in range(2):
        epoch = cluster.wait(cluster.epoch, 10, "a member tells the epoch")
        primary.kill_postgres()  # a clean stop would fill the segment
        primary = cluster.wait_new_epoch(epoch, 30)
    away.start()

    def is_refused():
        return "has already been removed" in (away.directory / "ttorch" / "postgresql" / "postgresql.log").read_text(encoding="utf-8")
    cluster.wait(lambda: is_refused() or cluster.is_redundant(), 40, f"{away} follows the primary")
    assert not is_refused()


def test_a_restore_gets_past_skipped_timelines(cluster):
    """`ttorch recover` skips a hundred of them. PostgreSQL looks for the latest one by counting until a file is missing."""
    old, (other, survivor) = cluster.primary(), cluster.standbys()
    backup = copy_of(old, cluster.directory / "backup")
    wait_archived(cluster, old.query("SELECT pg_walfile_name(pg_switch_wal())"))
    timeline = "SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int"
    before, end = old.query(timeline), old.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: survivor.query("SELECT pg_last_wal_receive_lsn() >= %s", end), 30, f"{survivor} has the backup's end")
    lose([old, other])
    cluster.wait(lambda: survivor.ttorch("recover", "--yes", check=False).returncode == 0, 30, f"{survivor} goes on alone")
    assert survivor.query(timeline) > before + 1
    survivor.query("CREATE TABLE later AS SELECT 1")
    wait_archived(cluster, survivor.query("SELECT pg_walfile_name(pg_switch_wal())"))
    with Restored(backup, cluster.archive) as restored:
        assert restored.query("SELECT to_regclass('later') IS NOT NULL"), "the restore has ended on an older timeline"
