"""A fresh clone takes over while WAL waits for the archive. A member fills the gap, or a backup ends it."""
import os
import shutil
import signal

import pytest

import processes
from test_recover_archive import ARCHIVING, archive_row, back_up
from test_site_backups import SEGMENT, problems, restored_rows

pytestmark = pytest.mark.limit(300)


def clone_behind_unarchived_wal(cluster, old, clone):
    """Returns the segment that has the row 2."""
    processes.send([old.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'")], signal.SIGSTOP)
    old.query("INSERT INTO item VALUES (2)")
    segment = old.query(SEGMENT)
    old.ttorch("reclone", clone.name, "--from", old.name, "--yes")
    cluster.wait_redundant()
    return segment


def is_archived(cluster, segment):
    return any(cluster.directory.glob(f"repository/archive/*/*/*/{segment}-*.lz4"))


def test_a_standby_fills_the_gap(make_cluster):
    cluster = make_cluster(3, postgresql=ARCHIVING).bootstrap()
    old, (clone, other) = back_up(cluster), cluster.standbys()
    last = old.status()["backup"]["last"]
    old.ttorch("member", "set", other.name, "--priority", "0")
    segment = clone_behind_unarchived_wal(cluster, old, clone)
    old.kill_everything()
    assert cluster.wait_new_primary(old, 40) is clone
    cluster.wait(lambda: is_archived(cluster, segment), 20, "the gap is filled")
    assert restored_rows(cluster, clone, "--latest") == [1, 2]
    assert clone.status()["backup"]["last"] == last and not problems(clone, "archive_gap")

    next(cluster.directory.glob(f"repository/archive/*/*/*/{segment}-*")).unlink()
    clone.kill_daemon()  # the next one checks the whole archive
    cluster.wait(lambda: is_archived(cluster, segment), 40, "the primary has asked for what the repository lost")


def test_a_gap_that_no_running_member_can_fill(make_cluster):
    """It is reported although the repository cannot be read. The old primary adds its WAL before the rewind removes it."""
    cluster = make_cluster(2, witness=True, postgresql=ARCHIVING).bootstrap()
    old, (clone,), archive = back_up(cluster), cluster.standbys(), cluster.directory / "repository/archive"
    segment = clone_behind_unarchived_wal(cluster, old, clone)
    processes.send([old.query("SELECT pid FROM pg_stat_replication")], signal.SIGSTOP)
    old.query("SET synchronous_commit = local; INSERT INTO item VALUES (-1)")
    old.kill_everything()
    archive.chmod(0)
    cluster.wait_new_primary(old, 40)
    cluster.wait(lambda: problems(clone, "archive_gap") and problems(clone, "backup"), 25, "the gap is reported, and a backup is tried")
    assert "the archive may have a gap" in clone.ttorch("history")
    archive.chmod(0o750)
    clone.query(SEGMENT)
    cluster.wait(lambda: not problems(clone, "archive_gap"), 60, "a backup has ended the gap")
    assert restored_rows(cluster, clone, "--latest") == [1, 2] and not is_archived(cluster, segment)
    old.start()
    cluster.wait_redundant(60)
    assert "rewind done" in old.log() and is_archived(cluster, segment)


def test_the_users_own_archive(make_cluster):
    cluster = make_cluster(2, witness=True, postgresql={"parameters": {"archive_command": "test -e %p"}}).bootstrap()
    old, (clone,) = cluster.primary(), cluster.standbys()
    old.query("CREATE TABLE item (id int)")
    clone_behind_unarchived_wal(cluster, old, clone)
    old.kill_everything()
    cluster.wait(lambda: problems(clone, "archive_gap"), 40, "the gap is reported")


def test_a_filled_segment_is_read_back(make_cluster, monkeypatch):
    """A wrapper plays the slower of two members: it writes into the finished file, and fails."""
    cluster = make_cluster(1, postgresql={"parameters": {"archive_mode": "on", "wal_keep_size": "256MB"}}).bootstrap()
    member, wrapper = back_up(cluster), cluster.directory / "pgbackrest"
    archive_row(member, 2)
    file = max(cluster.directory.glob("repository/archive/*/*/*/*.lz4"))
    intact, limit = file.read_bytes(), member.query("SELECT pg_current_wal_lsn()::text")
    member.ttorch("backup", "now", timeout=120)  # ttorchd's own check now ignores that segment
    real = shutil.which("pgbackrest")
    monkeypatch.setenv("PATH", f"{cluster.directory}:{os.environ['PATH']}")

    def fill(is_damaged):
        wrapper.write_text(f'#!/bin/sh\n{real} "$@" || exit\n'
                           f'if [ $1 = archive-push ] && {is_damaged}; then echo damage 1<>{file}; exit 104; fi\n')
        wrapper.chmod(0o755)
        file.unlink()
        return member.ttorch("backup", "run", f"fill:{limit}", check=False)

    assert "added 1 missing" in fill(f"mkdir {member.directory}/once").stdout
    assert (member.directory / "once").exists() and file.read_bytes() == intact
    assert fill("true").returncode == 1 and not file.exists()
