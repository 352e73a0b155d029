"""Another restore replaces one whose data is gone."""
import shutil
import signal
import subprocess

import pytest

import processes
from test_recover_archive import ARCHIVING, back_up, rows
from test_restore_safety import enable_backups


@pytest.mark.limit(300)
def test_in_a_new_cluster(make_cluster):
    """The cluster already has the backup's system identifier, so no failover can return to its old data."""
    origin = make_cluster(1, postgresql=ARCHIVING).bootstrap()
    origin.primary().ttorch("config", "set", "--yes", "work_mem=77MB")
    back_up(origin).stop()
    cluster = make_cluster(1, postgresql=ARCHIVING).found()
    member = cluster.primary()
    enable_backups(member, origin.directory / "repository", check=False)
    command = member.command("ttorch", "--config", member.config, "backup", "restore", "--latest", "--yes")
    with member.points.hold("restore: put in place") as point, subprocess.Popen(command, cwd="/") as restore:
        try:
            point.wait()
        finally:
            processes.send([*processes.descendants(restore.pid), restore.pid], signal.SIGKILL)
        member.kill_everything()
    shutil.rmtree(member.directory / "data.next")
    member.start()
    cluster.wait(lambda: '"ttorch backup restore" there again' in (cluster.row(member) or {}).get("trouble", ""), 40, "the remedy is named")
    assert "with a target" in member.ttorch("backup", "restore", "--continue", check=False).stderr
    member.ttorch("backup", "restore", "--latest", "--yes", timeout=120)
    assert rows(member) == [1] and member.query("SHOW work_mem") == "77MB" and member.status()["backup"]["read_only"]
