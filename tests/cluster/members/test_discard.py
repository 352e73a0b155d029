"""A data directory is rewound or replaced only when no rule needs it."""
import os
import signal
import subprocess

import pytest

from cluster import as_user, postgres_programs
from test_histories import pg_ctl, write_alone


@pytest.mark.limit(240)
def test_the_primary_is_lost_during_a_reclone(make_cluster):
    """The last commits are on the primary, and on the member that is being cloned from a standby that lacks them."""
    cluster = make_cluster(3, replication={"clone_rate": "50MB"}).bootstrap()
    primary, (behind, cloned) = cluster.primary(), cluster.standbys()
    cloned.write_config(replication={"clone_rate": "1MB"})
    cloned.signal(signal.SIGHUP)
    sender = primary.query("SELECT pid FROM pg_stat_replication WHERE application_name LIKE %s", f"{behind}_%")
    os.kill(sender, signal.SIGSTOP)
    primary.query("CREATE TABLE last_commits AS SELECT generate_series(1, 100)")
    behind.ttorch("reclone", cloned.name, "--yes", "--timeout", "1", check=False)
    cluster.wait((cloned.directory / "data.new" / "backup_label").exists, 10, "the clone begins")
    primary.kill_everything()
    assert cluster.wait_new_primary(primary, 30).query("SELECT count(*) FROM last_commits") == 100
    assert "the clone is given up" in cloned.log()


def test_a_cancelled_reclone_keeps_the_data(trio):
    primary, cloned = trio.primary(), trio.standbys()[0]
    before = (cloned.pgdata / "global" / "pg_control").stat().st_ino
    cloned.write_config(replication={"clone_rate": "1MB"})
    cloned.signal(signal.SIGHUP)
    primary.ttorch("reclone", cloned.name, "--yes", "--timeout", "1", check=False)
    trio.wait((cloned.directory / "data.new" / "backup_label").exists, 10, "the clone begins")
    primary.ttorch("cancel")
    trio.wait(cloned.postmaster, 10, f"{cloned} starts again")
    cloned.write_config()
    cloned.signal(signal.SIGHUP)
    trio.wait_redundant(60)
    assert (cloned.pgdata / "global" / "pg_control").stat().st_ino == before
    trio.wait(lambda: not (cloned.directory / "data.new").exists(), 10, "the unfinished copy is removed")


@pytest.mark.limit(240)
def test_a_promoted_standby_is_replaced_only_after_it_has_left_the_rule(trio, ledger):
    standby = trio.standbys()[0]
    before = len(standby.log())
    standby.query("SELECT pg_promote(wait => false)")
    trio.wait(lambda: "replace done" in standby.log()[before:], 60, f"{standby} is cloned")
    log = standby.log()[before:]
    assert "rewind done" not in log  # a reader may have marked the rows of open transactions as aborted
    assert f"commits now wait for ANY 1 ({trio.standbys()[1]})" in log[:log.index("replace done")]
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


def put_back_during_a_reclone(cloned, saved):
    cluster, primary = cloned.cluster, cloned.cluster.primary()
    primary.ttorch("reclone", cloned.name, "--yes", "--timeout", "1", check=False)
    cluster.wait((cloned.directory / "data.new" / "backup_label").exists, 10, "the clone begins")
    cloned.pgdata.rename(cloned.directory / "aside")
    saved.rename(cloned.pgdata)
    cluster.wait(lambda: "reclone of" in cloned.log() and not primary.status()["jobs"], 60, "the job ends")


@pytest.mark.limit(240)
def test_a_reclone_keeps_a_directory_that_is_put_back_meanwhile(make_cluster):
    """The operator has confirmed the removal of another one."""
    cluster = make_cluster(2, witness=True).bootstrap()
    cloned = cluster.standbys()[0]
    saved = cloned.directory / "saved"
    cloned.stop()
    cloned.pgdata.rename(saved)
    (saved / "only_here").touch()
    cloned.start()
    cluster.wait_redundant(60)
    cloned.write_config(replication={"clone_rate": "8MB"})
    cloned.signal(signal.SIGHUP)
    cluster.wait(lambda: not (cloned.directory / "data.new").exists(), 10, "the first clone is in its place")
    put_back_during_a_reclone(cloned, saved)
    assert list(cloned.directory.glob("data*/only_here"))


@pytest.mark.limit(240)
def test_a_reclone_keeps_a_copy_of_the_same_directory_that_is_put_back_meanwhile(make_cluster):
    """Its label is the same."""
    cluster = make_cluster(2, witness=True).bootstrap()
    cloned = cluster.standbys()[0]
    saved = cloned.directory / "saved"
    cloned.stop()
    subprocess.run(["cp", "-a", cloned.pgdata, saved], check=True)
    (saved / "only_here").touch()
    cloned.write_config(replication={"clone_rate": "8MB"})
    cloned.start()
    cluster.wait_redundant(60)
    put_back_during_a_reclone(cloned, saved)
    assert list(cloned.directory.glob("data.before-*/only_here"))


@pytest.mark.limit(240)
def test_a_directory_that_runs_by_hand_during_its_clone_is_kept(make_cluster):
    """Its first commits were set aside before the clone began. The later ones are only in the directory."""
    cluster = make_cluster(3).bootstrap()
    cloned = cluster.standbys()[0]
    cloned.stop()
    pg_ctl(cloned, "start")
    pg_ctl(cloned, "promote")
    write_alone(cloned, "first_run")
    pg_ctl(cloned, "stop")
    cloned.write_config(replication={"clone_rate": "3MB"})
    cloned.start()
    cluster.wait((cloned.directory / "data.new" / "base").exists, 30, "the clone begins")
    (cloned.pgdata / "standby.signal").unlink(missing_ok=True)
    subprocess.run(as_user([postgres_programs() / "postgres", "--single", "-D", cloned.pgdata, "-c", "synchronous_commit=local"]),
                   input="CREATE TABLE second_run ()\n", text=True, capture_output=True, check=True, cwd="/")
    assert (cloned.directory / "data.new").exists(), "the clone has ended too early for this test"
    cluster.wait_redundant(60)
    assert any(b"second_run" in file.read_bytes() for file in cloned.directory.glob("data.before-*/pg_wal/0*"))
