"""Something comes between a restore of the whole cluster and its end. No command may report what did not happen."""
import concurrent.futures
import contextlib
import re
import shutil
import signal
import subprocess

import pytest

import processes
from cluster import Cluster
from test_backup import archive_all
from test_backup_requests import enable_backups


def take_idle_cluster(of_file):
    cluster = of_file(lambda: Cluster(3), enable_backups)
    cluster.wait_redundant(60)
    cluster.wait(lambda: not cluster.status()["backup"]["asked"], 90, "the backup after the last restore has ended")
    return cluster


@pytest.fixture
def cluster(of_file, limit):
    return take_idle_cluster(of_file)


def write(cluster, statement):
    """Returns a time after that commit and before the next one, at which the last backup has ended."""
    cluster.primary().query(statement)
    return cluster.primary().query("SELECT clock_timestamp() FROM pg_sleep(1)").isoformat(" ")


@contextlib.contextmanager
def restore_that_has_stopped_the_cluster(member, moment):
    stops = member.log().count("back to a backup")
    command = member.command("ttorch", "--config", member.config, "backup", "restore", "--to-time", moment, "--yes")
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd="/") as restore:
        try:
            member.cluster.wait(lambda: member.log().count("back to a backup") > stops, 90, "the cluster stops")
            yield restore
        finally:
            if restore.poll() is None:
                processes.send(processes.descendants(restore.pid), signal.SIGKILL)


@pytest.mark.limit(300)
def test_a_second_command_does_not_claim_the_first_target(cluster):
    member = cluster.standbys()[0]
    wrong, wanted = write(cluster, "CREATE TABLE first AS SELECT 1 AS id"), write(cluster, "INSERT INTO first VALUES (2)")
    cluster.primary().query("DELETE FROM first")
    archive_all(cluster)
    with restore_that_has_stopped_the_cluster(member, wrong) as restore:
        restore.send_signal(signal.SIGINT)
        restore.wait(60)
    second = member.ttorch("backup", "restore", "--to-time", wanted, "--yes", timeout=180, check=False)
    cluster.wait_redundant(120)
    assert second.returncode != 0 or cluster.primary().query("SELECT count(*) FROM first") == 2, second


@pytest.mark.limit(300)
def test_a_failover_undoes_the_restore(cluster):
    old, member = cluster.primary(), cluster.standbys()[0]
    moment = write(cluster, "CREATE TABLE undone AS SELECT 1 AS id")
    old.query("DELETE FROM undone")
    archive_all(cluster)
    with member.points.hold("stop: senders") as point, restore_that_has_stopped_the_cluster(member, moment) as restore:
        with point.frozen():
            advice = cluster.wait(lambda: re.search(r"failover --to.*", old.ttorch("failover", check=False).stdout), 60,
                                  "ttorch failover names a member")
            assert "gives the restore up" in advice.string and "nothing is lost" not in advice.string
            old.ttorch(*advice[0].split(), "--yes", timeout=60)
        said = restore.communicate(timeout=120)[0]
    assert restore.returncode == 1 and "a failover has undone the restore" in said, said
    cluster.wait_redundant(120)
    assert cluster.primary().query("SELECT count(*) FROM undone") == 0
    shutil.rmtree(member.directory / "data.next")  # or this member would refuse the next test's restore


@pytest.mark.limit(300)
def test_a_restore_drops_a_reclone(cluster):
    primary, cloned = cluster.primary(), cluster.standbys()[0]
    moment = write(cluster, "CREATE TABLE dropped AS SELECT 1 AS id")
    archive_all(cluster)
    cloned.write_config(replication={"clone_rate": "100kB"})
    cloned.signal(signal.SIGHUP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        reclone = pool.submit(primary.ttorch, "reclone", cloned.name, "--yes", timeout=180, check=False)
        cluster.wait((cloned.directory / "data.new").exists, 30, "the clone begins")
        with restore_that_has_stopped_the_cluster(primary, moment) as restore:
            assert reclone.result().returncode == 1, reclone.result()
            cloned.write_config()
            cloned.signal(signal.SIGHUP)
            restore.communicate(timeout=180)


@pytest.mark.limit(300)
def test_a_failover_during_the_last_archiving(cluster):
    """The next primary takes commits until the data is replaced. A second restore must reach them."""
    old, member, dump = cluster.primary(), cluster.standbys()[0], cluster.directory / "late.sql"
    moment = write(cluster, "CREATE TABLE late AS SELECT 1 AS id")
    archive_all(cluster)
    archiver = old.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'archiver'")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restore = pool.submit(member.ttorch, "backup", "restore", "--to-time", moment, "--yes", timeout=180)
        cluster.wait(lambda: restore.done() or list(member.directory.glob("*restored-*")), 60, "the backup is being restored")
        assert not restore.done(), restore.result()
        processes.send([archiver], signal.SIGSTOP)
        cluster.wait(lambda: list(old.pgdata.glob("pg_wal/archive_status/*.ready")), 60, "the restore waits for the archive")
        with old.frozen():
            cluster.wait_new_primary(old, 30)
            later = write(cluster, "INSERT INTO late VALUES (2)")
        restore.result()
    cluster.wait_redundant(120)
    member.ttorch("backup", "restore", "--to-time", later, "--table", "late", "--into", str(dump), timeout=120)
    assert [line for line in dump.read_text(encoding="utf-8").splitlines() if line.isdigit()] == ["1", "2"]
