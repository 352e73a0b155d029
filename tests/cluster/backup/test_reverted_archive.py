"""A cluster is reverted to a snapshot, and its archive has the later history."""
import os

import pytest

from cluster import give
from machines import power_off, revert, snapshot
from test_recover_archive import ARCHIVING, archive_row, back_up
from test_site_backups import problems, restored_rows

pytestmark = pytest.mark.limit(300)


def write_later_timeline(cluster):
    """Takes a snapshot first. Returns the only member, which is off, and its last timeline."""
    member, epoch = back_up(cluster), cluster.epoch()
    snapshot(member)
    member.kill_postgres()
    cluster.wait_new_epoch(epoch, 40)
    archive_row(member, -1)
    archive_row(member, -2)
    timeline = member.status()["timeline"]
    power_off(member)
    return member, timeline


def test_the_new_primary_skips_the_archived_timeline(make_cluster):
    cluster = make_cluster(1, postgresql=ARCHIVING).bootstrap()
    member, timeline = write_later_timeline(cluster)
    (history,) = cluster.directory.glob(f"repository/archive/*/*/{timeline:08X}.history")
    text, last = history.read_bytes(), max(cluster.directory.glob("repository/backup/*/*F"))
    revert(member)
    cluster.wait_new_epoch(1, 40)
    assert member.status()["timeline"] == timeline + 1
    cluster.wait(lambda: max(cluster.directory.glob("repository/backup/*/*F/backup.manifest")).parent > last, 60, "a full backup follows")
    archive_row(member, 2)
    assert restored_rows(cluster, member, "--latest") == [1, 2]
    assert history.read_bytes() == text and not problems(member, "archive_mixed")
    assert len(list(cluster.directory.glob("repository/backup/*/*F"))) == 2


def test_a_repository_that_hangs_at_the_start(make_cluster):
    cluster = make_cluster(1, postgresql=ARCHIVING).bootstrap()
    member, timeline = write_later_timeline(cluster)
    (catalogue,) = cluster.directory.glob("repository/backup/*/backup.info")
    kept = catalogue.rename(cluster.directory / "backup.info")
    os.mkfifo(catalogue)
    give(catalogue)
    revert(member)
    cluster.wait(lambda: "could not list the timelines" in member.log(), 30, "the listing is given up")
    cluster.wait_new_epoch(1, 40)
    kept.rename(catalogue)
    assert member.status()["timeline"] == timeline
    cluster.wait(lambda: problems(member, "archive_mixed"), 60, "the collision is reported")
    assert "with a new --stanza" in member.ttorch("doctor", check=False).stdout
    member.ttorch("backup", "enable", "--yes", "--repository", str(cluster.directory / "repository"), "--stanza", "new", timeout=120)
    archive_row(member, 2)
    assert restored_rows(cluster, member, "--latest") == [1, 2] and not problems(member, "archive_mixed")


def test_a_revert_behind_a_restore_is_reported(make_cluster):
    cluster = make_cluster(1, postgresql=ARCHIVING).bootstrap()
    member = back_up(cluster)
    snapshot(member)
    member.ttorch("backup", "restore", "--latest", "--yes", timeout=150)
    archive_row(member, -1)
    revert(member)
    cluster.wait_new_epoch(1, 40)
    archive_row(member, 2)
    cluster.wait(lambda: problems(member, "archive_mixed"), 90, "the forgotten timeline is reported")
