"""The worker of a backup reads the settings file itself, and can end before it reports."""
import os

import pytest

from test_backup_damage import enable


@pytest.mark.limit(200)
def test_the_settings_file_of_a_worker(make_cluster):
    cluster = make_cluster(1)
    member = enable(cluster, "repo1-retention-full=2")
    member.daemon_command = lambda: member.command(member.release, "--config", os.path.relpath(member.config, cluster.directory))
    member.kill_daemon()
    cluster.wait(cluster.primary, 60, "a primary")
    assert "backup: done" in member.ttorch("backup", "now")

    member.config = member.config.rename(member.config.with_name("moved.yaml"))  # only the command knows the new name
    failed = member.ttorch("backup", "now", check=False)
    assert failed.returncode == 1 and "is invalid" in failed.stderr, failed
