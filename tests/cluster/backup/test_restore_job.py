"""A restore of the whole cluster is a job: every member shows it, it can be cancelled, and it needs no terminal."""

import contextlib
import os
import pathlib
import pty
import shutil
import signal
import subprocess

import pytest

import processes
from live_files import find_paths
from test_backup import archive_all
from test_restore_interrupted import take_idle_cluster, write

pytestmark = pytest.mark.limit(300)

SLOW_PGBACKREST = """#!/bin/sh
case " $* " in *" restore "*) id -G >{0}/groups; touch {0}/began; while [ ! -e {0}/go ]; do sleep 0.1; done ;; esac
exec {1} "$@"
"""


@pytest.fixture
def cluster(of_file, limit):
    return take_idle_cluster(of_file)


@contextlib.contextmanager
def restore_that_fetches(member, table, **variables):
    """A restore on a terminal, to a time when the table had a row. pgBackRest waits until the file `go` exists."""
    cluster, gate = member.cluster, member.cluster.directory / f"gate-{table}"
    moment = write(cluster, f"CREATE TABLE {table} AS SELECT 1 AS id")
    cluster.primary().query(f"DELETE FROM {table}")
    archive_all(cluster)
    gate.mkdir()
    gate.chmod(0o777)
    (gate / "pgbackrest").write_text(SLOW_PGBACKREST.format(gate, shutil.which("pgbackrest")))
    (gate / "pgbackrest").chmod(0o755)
    master, slave = pty.openpty()
    words = ["env", "--default-signal", cluster.program("ttorch"), "--config", member.config]
    words += ["backup", "restore", "--to-time", moment, "--yes"]
    environment = {**os.environ, **variables, "PATH": f"{gate}:{os.environ['PATH']}"}
    with (
        open(master, "wb", buffering=0) as terminal,
        subprocess.Popen(["setsid", "--ctty", *words], stdin=slave, stdout=slave, stderr=slave, env=environment) as run,
    ):
        os.close(slave)
        try:
            cluster.wait((gate / "began").exists, 60, "pgBackRest restores")
            yield run, terminal, gate / "go"
        finally:
            if run.poll() is None:
                processes.send(processes.descendants(run.pid), signal.SIGKILL)
            (gate / "go").touch()


def wait_for_result(member):
    member.cluster.wait(lambda: not member.status()["jobs"], 120, "the job has ended")
    return member.get("/v1/jobs/results")["ended"][-1]


def test_it_survives_the_loss_of_the_terminal(cluster):
    member, other = cluster.standbys()
    with restore_that_fetches(member, "survives") as (run, terminal, go):
        terminal.close()
        assert run.wait(10) == -signal.SIGHUP
        assert f"restore on {member.name} under way" in other.ttorch("status")
        second = other.ttorch("backup", "restore", "--latest", "--yes", check=False)
        assert second.returncode == 1 and f"already in progress on {member.name}" in second.stderr
        other.ttorch("restart", other.name, "--yes")
        words = other.command("ttorch", "--config", other.config, "backup", "restore", "--continue")
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True, cwd="/") as follower:
            assert "Waiting for the restore" in follower.stdout.readline()
            go.touch()
            assert follower.wait(180) == 0
    assert wait_for_result(other)["result"] == "done"
    assert cluster.primary() is member and member.query("SELECT count(*) FROM survives") == 1
    log = find_paths(member.directory, "**/restore.log")[0]
    cluster.wait(lambda: "with the restored data" in log.read_text(), 30, "the log has the result")
    later = other.ttorch("backup", "restore", "--continue", check=False)
    assert later.returncode == 1 and "the primary has the restored data" in later.stdout


def test_the_worker_keeps_a_key_from_a_variable(cluster):
    """A standby needs the key to ask the primary for its last WAL, and for the check before the data is replaced."""
    member, key = cluster.standbys()[0], (cluster.directory / "cluster.key").read_text().strip()
    with restore_that_fetches(member, "variable", TTORCH_KEY=key) as (run, terminal, go):
        terminal.close()
        assert run.wait(10) == -signal.SIGHUP
        go.touch()
        assert wait_for_result(member)["result"] == "done"
    log = find_paths(member.directory, "**/restore.log")[0]
    assert "has not archived" not in log.read_text()


def test_pgbackrest_has_all_groups_of_its_user(cluster):
    """A group can protect the share with the repository. Debian's postgres is also in the group ssl-cert."""
    member = cluster.standbys()[0]
    with restore_that_fetches(member, "grouped") as (run, _, go):
        run.send_signal(signal.SIGINT)
        assert run.wait(60) == 1
    groups = go.with_name("groups")
    assert set(groups.read_text().split()) == set(subprocess.check_output(["id", "-G", groups.owner()], text=True).split())


def test_a_reload_by_pidof_does_not_end_a_worker(cluster):
    with subprocess.Popen([cluster.program("ttorchd"), "--worker", "source-look", "", ""], stdin=subprocess.PIPE) as worker:
        cluster.wait(lambda: "ttorch-worker" in pathlib.Path(f"/proc/{worker.pid}/cmdline").read_text(), 10, "ps shows a worker")
        worker.send_signal(signal.SIGHUP)
    assert worker.returncode == 1  # it has read its empty input


def test_a_blocked_terminal_holds_back_no_step(cluster):
    """Else the data would be replaced long after the last checks, when the operator presses Ctrl-C."""
    member = cluster.standbys()[0]
    with restore_that_fetches(member, "blocked") as (run, terminal, go):
        terminal.write(b"\x13")
        go.touch()
        assert wait_for_result(member)["result"] == "done"
        log = find_paths(member.directory, "**/restore.log")[0]
        cluster.wait(lambda: "streams from it" in log.read_text(), 120, "the restore has ended")
        terminal.write(b"\x11")
        assert run.wait(120) == 0


def cancel_elsewhere(member, run, terminal):
    primary = member.cluster.primary()
    primary.ttorch("restart", "--at", "+5h", "--yes")
    assert "none was cancelled" in primary.ttorch("cancel", check=False).stderr
    assert "A restore is in progress" in primary.ttorch("maintenance", member.name, check=False).stdout
    restore, restart = (str(job["number"]) for job in primary.status()["jobs"])
    primary.ttorch("cancel", "--number", restart)
    assert "replaces no data" in primary.ttorch("cancel", "--number", restore)


def press_control_c(member, run, terminal):
    terminal.write(b"\x03")


def terminate_its_process(member, run, terminal):
    processes.send([int(pathlib.Path(f"/proc/{run.pid}/task/{run.pid}/children").read_text())], signal.SIGTERM)


def kill_its_process(member, run, terminal):
    processes.send([pid for pid in processes.descendants(run.pid) if pid != run.pid], signal.SIGKILL)


@pytest.mark.parametrize(
    ("stop", "result"),
    [(cancel_elsewhere, "cancelled"), (press_control_c, "failed"), (terminate_its_process, "failed"),
     (kill_its_process, "failed")],
)
def test_a_stopped_restore_replaces_nothing(cluster, stop, result):
    primary, member = cluster.primary(), cluster.standbys()[0]
    with restore_that_fetches(member, stop.__name__) as (run, terminal, _):
        stop(member, run, terminal)
        assert run.wait(30) == 1
    assert wait_for_result(primary)["result"] == result
    assert primary.query(f"SELECT count(*) FROM {stop.__name__}") == 0
