"""A rewind copies only the WAL that the former primary cannot stream."""
import os
import re

import pytest

from cluster import Cluster
from live_files import read_files
from slow import Slow
from test_repair import checkpoint_across_segments, diverge

pytestmark = pytest.mark.limit(240)
SEGMENTS = 12


def fill_segments(member, count):
    for _ in range(count):
        member.query("SELECT pg_logical_emit_message(true, 'fill', 'x'), pg_switch_wal()")


def write_wal(member, megabytes):
    for _ in range(megabytes // 8):
        member.query("SELECT pg_logical_emit_message(true, 'load', repeat('x', 8 << 20))")


def lose_diverged_primary(cluster):
    old = cluster.primary()
    old.query("CREATE TABLE note AS SELECT generate_series(1, 1000) AS number")
    fill_segments(old, SEGMENTS)
    checkpoint_across_segments(old)
    cluster.wait_redundant()
    diverge(old, "DELETE FROM note")
    new = cluster.wait_new_primary(old)
    new.query("INSERT INTO note VALUES (0)")
    fill_segments(new, SEGMENTS)
    return old, new


def rejoin(cluster, old):
    """Returns the segments that pg_rewind has asked the source for."""
    new = cluster.primary()
    new.query("ALTER SYSTEM SET log_statement = 'all'")
    new.query("SELECT pg_reload_conf()")
    old.start()
    cluster.wait_redundant(90)
    assert "rewind done" in old.log() and "clone" not in old.log().partition("rewind done")[2]
    assert old.query("SELECT count(*) FROM note") == 1001
    logged = "".join(content.decode() for _, content in read_files(new.directory, "ttorch/**/*.log"))
    return set(re.findall(r"pg_wal/([0-9A-F]{24})[,}]", logged))


def test_only_the_segments_of_the_fork_are_copied(make_cluster):
    cluster = make_cluster(2, witness=True).found()
    old, new = lose_diverged_primary(cluster)
    assert new.query("SELECT count(*) FROM pg_ls_waldir()") > SEGMENTS
    copied = rejoin(cluster, old)
    assert 1 <= len(copied) <= 2 and len({name[8:] for name in copied}) == 1
    new.kill_everything()
    assert cluster.wait_new_primary(new).query("SELECT count(*) FROM note") == 1001


def test_unarchived_segments_are_copied(make_cluster):
    parameters = {"archive_mode": "on", "archive_command": "false"}
    cluster = make_cluster(2, witness=True, postgresql={"parameters": parameters}).found()
    old, new = lose_diverged_primary(cluster)
    timeline = new.query("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)")
    fork = min(path.name[8:] for path in (new.pgdata / "pg_wal").glob(timeline + "?" * 16))
    waiting = {path.stem for path in (new.pgdata / "pg_wal/archive_status").glob("?" * 24 + ".ready") if path.stem[8:] < fork}
    assert waiting and {name for name in rejoin(cluster, old) if name[8:] != fork} <= waiting
    assert waiting <= {path.name for path in (old.pgdata / "pg_wal").iterdir()}


@pytest.mark.parametrize("event", ["ttorchd restarts", "the primary writes more than slot_keep"])
def test_a_long_replay_costs_no_clone(of_file, event):
    small_wal = {"max_wal_size": "32MB", "min_wal_size": "32MB"}
    cluster = of_file(lambda: Slow(2, slot_keep="256MB", parameters=small_wal), Cluster.start)
    cluster.wait_redundant(60)
    old = cluster.primary()
    old.query("CHECKPOINT")
    diverge(old, "SELECT pg_logical_emit_message(true, 'lost', 'x')")
    new, logged = cluster.wait_new_primary(old), len(old.log())
    write_wal(new, 160)
    (cluster.directory / "reads").touch()
    old.start()
    cluster.wait(lambda: new.query("SELECT count(*) FROM pg_stat_replication WHERE application_name = 'ttorch_rewind' AND "
                                   "pg_current_wal_lsn() - flush_lsn < 1000000"), 60, "the rewound server has received all WAL")
    if event == "ttorchd restarts":
        old.kill_daemon()
    else:
        write_wal(new, 160)
        new.query("CHECKPOINT")
    cluster.wait_redundant(120)
    (cluster.directory / "reads").unlink()
    assert "clone" not in old.log()[logged:]


def test_a_rewind_ends_when_its_source_is_lost(make_cluster):
    """With `strict`, the next primary cannot open without this member."""
    cluster = make_cluster(3, durability="strict").found()
    old = cluster.primary()
    diverge(old, "SELECT pg_logical_emit_message(true, 'lost', 'x')")
    source = cluster.wait_new_primary(old)
    write_wal(source, 64)
    with old.points.hold("rewind: pg_controldata") as before_start:
        old.start()
        before_start.wait()
        source.kill_everything()
    cluster.wait_new_primary(source, 90)


def remove_present_segment(cluster, primary):
    present = primary.query("SELECT pg_walfile_name(pg_current_wal_lsn() + 1)")

    def is_removed():
        fill_segments(primary, 1)
        primary.query("CHECKPOINT")
        return not (primary.pgdata / "pg_wal" / present).exists()

    cluster.wait(is_removed, 90, "the primary has removed that segment")


@pytest.mark.parametrize("again", [False, True], ids=["before the rewind", "also during the replay"])
def test_the_archive_has_the_wal_that_the_primary_has_removed(make_cluster, again):
    small_wal = {"max_wal_size": "32MB", "min_wal_size": "32MB"}
    cluster = make_cluster(2, witness=True, postgresql={"slot_keep": "64MB", "parameters": small_wal}).bootstrap()
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    cluster.wait_redundant(60)
    old = cluster.primary()
    diverge(old, "CREATE TABLE lost ()")
    new, logged = cluster.wait_new_primary(old), len(old.log())
    remove_present_segment(cluster, new)
    with old.points.hold("rewind: pg_controldata") as before_start:
        old.start()
        before_start.wait()
        if again:
            remove_present_segment(cluster, new)
    cluster.wait_redundant(90)
    assert "clone" not in old.log()[logged:] and old.query("SELECT to_regclass('lost')") is None


def test_the_archive_has_the_wal_that_the_former_primary_has_removed(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    cluster.wait_redundant(60)
    old = cluster.primary()
    if int(old.query("SHOW server_version_num")) < 150000:
        pytest.skip("pg_rewind has --config-file from PostgreSQL 15 on")
    old.query("CHECKPOINT")
    common = old.query("SELECT redo_wal_file FROM pg_control_checkpoint()")
    fill_segments(old, 3)
    cluster.wait(lambda: list((cluster.directory / "repository").rglob(f"{common}-*")), 60, "that segment is archived")
    cluster.wait_redundant()
    diverge(old, "CHECKPOINT")
    cluster.wait_new_primary(old)
    (old.pgdata / "pg_wal" / common).unlink(missing_ok=True)
    logged = len(old.log())
    old.start()
    cluster.wait_redundant(90)
    assert "rewind done" in old.log()[logged:] and "clone" not in old.log()[logged:]


def test_wal_from_the_archive_does_not_repair_an_interrupted_rewind(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    cluster.wait_redundant(60)
    primary, (standby,) = cluster.primary(), cluster.standbys()
    standby.kill_everything()
    os.mkfifo(standby.pgdata / "ttorch.rewinding")
    fill_segments(primary, 3)
    logged = len(standby.log())
    standby.start()
    cluster.wait(lambda: "start done" in standby.log()[logged:], 90, "it starts from a new copy")
    assert standby.log()[logged:].count("clone done") == 1
