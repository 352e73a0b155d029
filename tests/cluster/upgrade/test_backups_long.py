"""Restores and restore tests that meet another major version."""
import contextlib
import pathlib
import signal
import subprocess

import pytest

import processes
from cluster import give
from test_backups_across_versions import NEW, OLD, await_backup, listed
from upgrading import make_upgrading  # noqa: F401

pytestmark = pytest.mark.release


@pytest.mark.limit(400)
def test_a_new_cluster_refuses_the_backup_of_another_version(make_upgrading):  # noqa: F811
    former = make_upgrading(1, old=NEW, new=NEW)
    repository = former.repository()
    former.primary().ttorch("backup", "enable", "--yes", *repository, timeout=180)
    await_backup(former)
    former.primary().kill_everything()
    member = make_upgrading(1, old=OLD, new=NEW).primary()
    member.ttorch("backup", "enable", "--yes", *repository, timeout=180, check=False)
    refused = member.ttorch("backup", "restore", "--latest", "--yes", check=False, timeout=30)
    assert refused.returncode == 1 and f"is of PostgreSQL {NEW}, but this cluster runs {OLD}" in refused.stderr, refused
    assert member.major() == OLD


def find_drill(member):
    for pid in processes.descendants(member.daemon.pid):
        with contextlib.suppress(OSError):
            if pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().endswith(b"\0drill\0"):
                return pid
    return None


@pytest.mark.limit(400)
def test_a_restore_test_does_not_delay_the_new_versions_backup(make_upgrading):  # noqa: F811
    """The test hangs, as if the database were large."""
    cluster = make_upgrading(1, old=OLD, new=NEW)
    member = cluster.primary()
    member.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    await_backup(cluster)
    with subprocess.Popen(member.command("ttorch", "--config", member.config, "backup", "drill"), cwd=cluster.directory) as command:
        try:
            processes.send([cluster.wait(lambda: find_drill(member), 30, "the test runs")], signal.SIGSTOP)
        finally:
            command.kill()
    cluster.upgrade(NEW, "--in-place")
    cluster.wait(lambda: not cluster.status()["backup"]["new_version"], 40, "the new version has a backup")
    assert [major for _, major in listed(member)] == [OLD, NEW]


@pytest.mark.limit(400)
def test_a_restore_says_which_data_of_this_host_it_keeps(make_upgrading):  # noqa: F811
    """After a restore to another version, a standby has only its former data until it is cloned."""
    cluster = make_upgrading(2, old=OLD, new=NEW, witness=True)
    member = cluster.standbys()[0]
    member.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    await_backup(cluster)
    assert "The old data of" in member.ttorch("backup", "restore", "--latest", check=False).stdout
    for each in cluster.primary(), member:
        each.kill_everything()
    member.side.mkdir()
    give(member.side)
    member.pgdata.rename(member.side / "data")
    member.start()
    plan = cluster.wait(lambda: member.ttorch("backup", "restore", "--latest", check=False).stdout, 30, "it prints the plan")
    assert "The old data of" not in plan and f"can remove {member.side}" in plan, plan


@pytest.mark.limit(400)
def test_a_rehearsal_is_removed_after_a_power_cut_without_backups(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, old=OLD, new=NEW)
    member = cluster.primary()
    command = member.command("ttorch", "--config", member.config, "upgrade", str(NEW), "--rehearse")
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, cwd=cluster.directory) as rehearsal:
        try:
            cluster.wait(lambda: list(member.directory.glob("*.rehearsal/*.upgrade/copy/PG_VERSION")), 120, "it has a copy")
        finally:
            processes.send([rehearsal.pid, *processes.descendants(rehearsal.pid)], signal.SIGKILL)
    member.kill_everything()
    assert list(member.directory.glob("*.rehearsal*"))
    member.start()
    cluster.wait(lambda: not list(member.directory.glob("*.rehearsal*")), 90, "ttorchd has removed the copy")
