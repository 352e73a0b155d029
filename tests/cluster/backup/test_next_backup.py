"""The next backup follows a change of settings, and a backup from another time zone."""
import os
import subprocess
import time

import pytest

import api
from cluster import Cluster, as_user
from test_backup_damage import enable


@pytest.fixture
def member(of_file, limit):
    return of_file(lambda: Cluster(1), lambda cluster: enable(cluster, "repo1-retention-full=9")).members[0]


def list_backups(member):
    return sorted(path.parent for path in member.cluster.directory.glob("repository/backup/*/2*/backup.manifest"))


@pytest.mark.limit(200)
def test_changed_settings_get_a_backup(member):
    note, count = member.directory / "ttorch/cluster.settings.hash", len(list_backups(member))
    for change in ("config", "set", "--yes", "work_mem=77MB"), ("token", "add", "old", "--operate"), ("token", "revoke", "old"):
        before = note.read_bytes()
        member.ttorch(*change)
        member.cluster.wait(lambda: note.read_bytes() != before, 10, "ttorchd has noted the change")
    changed_s = int(time.time()) - 600  # as if ten minutes had passed
    last_ms = (changed_s - 60) * 1000
    os.utime(note, (changed_s, changed_s))
    assert api.post(member.socket, "/v1/backup/done", {"kind": "incremental", "began_ms": last_ms, "ended_ms": last_ms}) < 300
    member.cluster.wait(lambda: len(list_backups(member)) > count and member.status()["backup"]["last"]["ended_ms"] > last_ms, 90,
                        "another backup has ended")
    assert list_backups(member)[-1].name.endswith("I")
    assert note.stat().st_mtime == changed_s, "other commands of the cluster are no change"


@pytest.mark.limit(200)
def test_a_backup_follows_one_from_further_east(member):
    subprocess.run(as_user(["env", "TZ=EAST-14", "pgbackrest", f"--config={member.directory}/ttorch/pgbackrest.conf",
                            f"--stanza={list_backups(member)[0].parent.name}", "--type=incr", "backup"]), check=True)
    eastern = list_backups(member)[-1]
    member.ttorch("backup", "now", timeout=120)
    assert list_backups(member)[-2] == eastern
