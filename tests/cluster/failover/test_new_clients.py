"""A primary whose open sessions work, while new ones fail. It hands over if that helps, and otherwise names the cause."""
import concurrent.futures
import contextlib
import os
import resource
import signal
import subprocess

import psycopg2
import pytest

from cluster import as_user
from routers import Router

BLOCKED = "clients_blocked"


def condition(member, kind):
    return next((row for row in (member.status() or {}).get("conditions", []) if row["kind"] == kind), None)


def forbid_forks(member):
    hard = resource.getrlimit(resource.RLIMIT_NPROC)[1]
    subprocess.run(as_user(["prlimit", "--pid", str(member.postmaster()), f"--nproc=1:{hard}"]), check=True)


def test_a_primary_that_cannot_fork_hands_over(trio, ledger):
    """The members' logins must also work without the database postgres."""
    trio.primary().query("ALTER DATABASE postgres CONNECTION LIMIT 0")
    trio.settle()
    old, epoch = trio.primary(), trio.epoch()
    trio.check_ledger(ledger)
    forbid_forks(old)
    new = trio.wait_new_primary(old, 30)
    trio.wait_redundant()
    trio.check_ledger(ledger)
    assert trio.epoch() == epoch + 1
    assert "takes no new clients: it lacks processes" in " ".join(new.ttorch("history").split())


def test_a_single_member_says_that_it_takes_no_clients(solo):
    member, epoch = solo.primary(), solo.epoch()
    member.ttorch("verify")
    forbid_forks(member)
    assert "takes no new clients" in member.ttorch("verify", check=False).stderr
    assert "no standby is known to do better" in condition(member, BLOCKED)["text"]
    assert solo.epoch() == epoch


@pytest.mark.parametrize("catalog, restarts", [("pg_authid", False), ("pg_database", False), ("pg_authid", True)])
def test_a_lock_queue_is_named_and_keeps_the_primary(make_cluster, catalog, restarts):
    """VACUUM FULL waits for a reader of the catalog, and each login waits behind it."""
    cluster = make_cluster(3, probe={"timeout": "3s"}).bootstrap()
    primary, standby, epoch = cluster.primary(), cluster.standbys()[0], cluster.epoch()
    with (contextlib.closing(primary.connect()) as vacuum, concurrent.futures.ThreadPoolExecutor() as pool,
          contextlib.closing(primary.connect()) as reader):
        pid = vacuum.get_backend_pid()
        reader.cursor().execute(f"BEGIN; SELECT FROM {catalog}")
        waiting = pool.submit(vacuum.cursor().execute, f"VACUUM FULL {catalog}")
        cluster.wait(lambda: (condition(standby, "lock_queue") or {}).get("remedy") == f"kill -INT {pid}", 30, "the session is named")
        assert "behind the VACUUM" in condition(standby, "lock_queue")["text"]
        if restarts:
            primary.signal(signal.SIGUSR1)
            primary.wait_exit()
            primary.start()
            cluster.wait(lambda: "ttorchd waits for a lock" in str(condition(primary, "lock_queue")), 30, "the next ttorchd finds it")
        cluster.wait(lambda: "would not help" in str(condition(standby, BLOCKED)), 30, "the members have judged")
        assert "lock" in standby.ttorch("doctor", check=False).stdout.splitlines()[0]
        os.kill(pid, signal.SIGINT)
        assert isinstance(waiting.exception(10), psycopg2.errors.QueryCanceled)
        reader.cursor().execute("COMMIT")
    cluster.wait(lambda: not condition(standby, "lock_queue") and not condition(standby, BLOCKED), 20, "the problem has ended")
    assert cluster.epoch() == epoch


def test_a_hung_primary_is_replaced_after_a_restart_of_ttorchd(trio, ledger):
    """The postmaster hangs while it reads a named pipe, so no signal of the next ttorchd wakes it."""
    old, epoch = trio.primary(), trio.epoch()
    pipe = old.directory / "pipe.conf"
    old.signal(signal.SIGUSR1)
    old.wait_exit()
    os.mkfifo(pipe)
    with (old.pgdata / "postgresql.conf").open("a", encoding="utf-8") as settings:
        settings.write(f"include_if_exists '{pipe}'\n")
    os.kill(old.postmaster(), signal.SIGHUP)
    with pipe.open("w", encoding="utf-8"):
        pipe.unlink()
        old.start()
        trio.wait_new_epoch(epoch, 60)  # on a host that lacks processors, ttorch waits ten times probe.timeout, or 30 s
    assert "kill: it has not answered within probe.timeout" in old.log()
    trio.wait_redundant()
    trio.check_ledger(ledger)


def test_a_router_at_its_limit_is_named(solo):
    with Router(solo, max_connections=1) as router:
        with contextlib.closing(router.connect()):
            with pytest.raises(psycopg2.OperationalError, match="too many connections"):
                router.connect()
            row = solo.wait(lambda: condition(solo.primary(), "router_blocked"), 10, "the members know it")
        assert "all its 1 connections are in use" in row["text"]


def test_a_router_without_file_descriptors_is_named(solo):
    with Router(solo) as router:
        subprocess.run(as_user(["prlimit", f"--pid={router.process.pid}", "--nofile=8:"]), check=True)
        row = solo.wait(lambda: condition(solo.primary(), "router_blocked"), 10, "the members know it")
        assert "too many open files" in row["text"]
