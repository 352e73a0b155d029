"""A restore reaches what its plan has named, or says that it has not. Status promises only backups that exist."""

import contextlib
import shutil
import subprocess

import pytest

from cluster import as_user
from test_backup import archive_all
from test_backup_damage import enable, labels, make_full, mark_repaired
from test_restore_interrupted import write
from test_restore_safety import restore_table


@contextlib.contextmanager
def restore_at_its_question(member, *target):
    command = member.command("ttorch", "--config", member.config, "backup", "restore", *target)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          cwd="/") as restore:
        try:
            assert any("sessions end" in line for line in iter(restore.stdout.readline, ""))
            yield restore
        finally:
            restore.kill()


@pytest.mark.limit(300)
def test_the_cluster_goes_on_while_a_restore_waits(make_cluster):
    cluster = make_cluster(2, witness=True)
    primary = enable(cluster, "repo1-retention-full=1")
    (standby,) = cluster.standbys()
    (first,) = labels(primary)
    for member in primary, standby:  # the standby makes the backups
        with restore_at_its_question(member, "--latest"):
            assert make_full(primary) == 0
            assert first in labels(primary)
            cluster.wait(lambda: f"a restore runs on {member}" in primary.ttorch("status"), 10, "status tells why")  # noqa: B023
    assert make_full(primary) == 0
    assert len(labels(primary)) == 1

    with restore_at_its_question(primary, "--latest") as restore:
        primary.ttorch("switchover", "--yes")
        standby.query("INSERT INTO stock VALUES (0)")
        said = restore.communicate("y\n", timeout=120)[0]
    assert restore.returncode == 1 and "the primary has changed" in said, said
    assert cluster.primary().query("SELECT count(*) FROM stock") == 1001


@pytest.mark.limit(360)
@pytest.mark.parametrize("maker", ["ttorch", "pgbackrest"])
def test_an_invalid_record_in_the_last_segment(make_cluster, maker):
    member = enable(make_cluster(1), "repo1-retention-full=2")
    member.query("SELECT pg_switch_wal()")
    member.query("INSERT INTO stock VALUES (0)")
    place = member.query("SELECT to_json(pg_walfile_name_offset(pg_current_wal_insert_lsn()))")
    member.query("INSERT INTO stock SELECT generate_series(1, 1000)")
    with (member.pgdata / "pg_wal" / place["file_name"]).open("r+b") as segment:
        segment.seek(place["file_offset"] + 20)  # its checksum; a short record of the background writer can come first
        segment.write(b"damage")
    member.query("SELECT pg_switch_wal()")
    archived = "SELECT last_archived_wal >= %s FROM pg_stat_archiver"
    member.cluster.wait(lambda: member.query(archived, place["file_name"]), 30, "that segment is archived")
    done = member.ttorch("backup", "drill", check=False, timeout=120)
    assert done.returncode == 1 and "the archive has a gap" in done.stderr, done
    options = [f"--config={member.directory}/ttorch/pgbackrest.conf", "--stanza=test", "--start-fast"]
    if maker == "ttorch":
        member.ttorch("backup", "now", timeout=120)
    else:
        subprocess.run(as_user(["pgbackrest", *options, "--type=diff", "backup"]), check=True, cwd="/")
    assert "restore in doubt" in member.ttorch("status")
    for _ in range(2):
        member.ttorch("backup", "drill", timeout=120)
        passed = member.status()["backup"]
        assert passed["oldest_ms"] >= passed["drill"]["began_ms"]
    member.ttorch("backup", "now", "--full", timeout=120)
    assert member.status()["backup"]["oldest_ms"] >= passed["oldest_ms"]


@pytest.mark.limit(360)
@pytest.mark.short_periods
@pytest.mark.parametrize("lost", ["test", "test/20*F"])
def test_backups_that_have_vanished(make_cluster, lost):
    member = enable(make_cluster(1), "repo1-retention-full=2")
    (directory,) = (member.cluster.directory / "repository" / "backup").glob(lost)
    shutil.rmtree(directory)
    archive_all(member.cluster)
    member.cluster.wait(lambda: "lacks the last backup" in member.log(), 100, "the loss is noticed")


@pytest.mark.limit(240)
def test_a_backup_without_its_files_costs_no_intact_one(make_cluster):
    member = enable(make_cluster(1), "repo1-retention-full=2")
    (intact,) = labels(member)
    assert make_full(member) == 0
    bundles = member.cluster.directory / "repository/backup/test" / labels(member)[-1] / "bundle"
    moment = write(member.cluster, "INSERT INTO stock VALUES (4711)")
    for mode, code in (0, 1), (0o750, 0), (0, 1):
        bundles.chmod(mode)
        assert member.ttorch("backup", "drill", check=False, timeout=120).returncode == code
        assert ("damaged" in member.ttorch("backup", "list")) == ("restore in doubt" in member.ttorch("status")) == bool(code)
    manifest = bundles.with_name("backup.manifest")
    aside = manifest.rename(member.cluster.directory / "manifest")
    assert "copy backup.manifest.copy" in mark_repaired(member, check=False).stderr
    aside.rename(manifest)
    member.ttorch("backup", "now", timeout=120)
    assert len(labels(member)) == 3 and intact in labels(member)
    rows, done = restore_table(member, "stock", "--to-time", moment)
    assert 4711 in rows and "has failed a restore test; using the earlier backup" in done.stderr
    bundles.chmod(0o750)


@pytest.mark.limit(240)
def test_what_a_restore_has_undone_stays_undone(make_cluster):
    """The repository takes no more files, so it has only the parent's version of the segment with the switch point."""
    member = enable(make_cluster(1), "repo1-retention-full=2")
    repository = member.cluster.directory / "repository"
    moment = write(member.cluster, "INSERT INTO stock VALUES (4711)")
    member.query("DELETE FROM stock")
    archive_all(member.cluster)
    subprocess.run(["chmod", "-R", "a-w", repository], check=True)
    try:
        member.ttorch("backup", "restore", "--to-time", moment, "--yes", timeout=120)
        assert len(restore_table(member, "stock")[0]) == 1001
    finally:
        subprocess.run(["chmod", "-R", "u+w", repository], check=True)


@pytest.mark.limit(240)
def test_the_latest_backup_has_lost_its_manifest(make_cluster):
    member = enable(make_cluster(1), "repo1-retention-full=2")
    (intact,) = labels(member)
    assert make_full(member) == 0
    manifest = member.cluster.directory / "repository/backup/test" / labels(member)[-1] / "backup.manifest"
    manifest.unlink()
    assert "copy backup.manifest.copy" in member.ttorch("backup", "now", "--full", check=False, timeout=120).stderr
    manifest.with_suffix(".manifest.copy").unlink()
    assert len(restore_table(member, "stock")[0]) == 1000
    member.ttorch("backup", "now", timeout=120)
    assert labels(member)[0] == intact and len(labels(member)) == 2


@pytest.mark.limit(300)
@pytest.mark.parametrize("fulls", [1, 2])
def test_a_backup_that_a_failover_has_left_out_replaces_no_other(make_cluster, fulls):
    cluster = make_cluster(2, witness=True)
    primary = enable(cluster, f"repo1-retention-full={fulls}")
    (standby,), (first,) = cluster.standbys(), labels(primary)
    standby.kill_everything()
    cluster.wait(lambda: primary.status()["degraded"], 30, "the primary commits alone")
    assert make_full(primary) == 0
    primary.ttorch("backup", "now", timeout=120)
    primary.kill_everything()
    standby.start()
    failover = ("failover", "--to", standby.name, "--accept-loss=unknown", "--yes")
    cluster.wait(lambda: standby.ttorch(*failover, check=False).returncode == 0, 60, "the operator accepts the loss")
    if fulls == 2:
        assert make_full(standby) == 0
    assert first in labels(standby)
