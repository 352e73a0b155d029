"""ttorch-router between real clients and a real cluster. tests/faults/test_lost_replica.py loses a replica's host."""
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import re
import select
import signal
import socket
import subprocess

import psycopg
import psycopg2
import psycopg2.errors
import pytest

from cluster import Cluster, give, user
from ports import free_ports
from routers import Router, ask

HBA = ["hostssl all alice 127.0.0.1/32 scram-sha-256", "host all postgres 127.0.0.1/32 trust"]
ROW = b"x" * 999 + b"\n"
ROWS = 30000  # more than the sockets between client and server hold


@pytest.fixture
def cluster(of_file, limit):
    three = of_file(lambda: Cluster(3, postgresql={"hba": HBA}), Cluster.start)
    three.wait_redundant(60)
    return three


@pytest.fixture
def router(cluster):
    with Router(cluster) as one:
        yield one


@pytest.fixture
def threads():
    pool = concurrent.futures.ThreadPoolExecutor(4)
    yield pool
    pool.shutdown(wait=False)


def activity(member, pid, column):
    return member.query(f"SELECT {column} FROM pg_stat_activity WHERE pid = %s", pid)


def test_sessions_are_passed_through(cluster, router):
    """TLS, SCRAM with channel binding, prepared statements and LISTEN."""
    router.query("CREATE ROLE alice LOGIN PASSWORD 'wonderland'")
    with contextlib.closing(router.connect(user="alice", password="wonderland", sslmode="require", channel_binding="require")) as alice:
        assert router.member_of(alice) is cluster.primary()
        ask(alice, "LISTEN news")
        router.query("NOTIFY news, 'hello'")
        router.wait(lambda: alice.poll() is not None and alice.notifies, "the notification arrives")
        assert alice.notifies[0].payload == "hello"
    with psycopg.connect(router.conninfo(reads=True)) as reader:
        assert [reader.execute("SELECT %s::int", [n], prepare=True).fetchone()[0] for n in range(3)] == [0, 1, 2]
        assert reader.execute("SELECT count(*), pg_is_in_recovery() FROM pg_prepared_statements").fetchone() == (1, True)
    process = pathlib.Path(f"/proc/{router.process.pid}")
    assert re.search(rf"^Uid:\s+{user().pw_uid}\s", (process / "status").read_text(encoding="utf-8"), re.MULTILINE)
    assert "libpq" not in (process / "maps").read_text(encoding="utf-8")
    assert router.token.rpartition(".")[2] not in router.log() + str(router.state())


def test_readers_are_spread_and_queries_can_be_cancelled(cluster, router, threads):
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(contextlib.closing(router.connect(reads))) for reads in (False, True, True, True, True)]
        members = [router.member_of(session) for session in sessions]
        assert collections.Counter(members[1:]) == dict.fromkeys(cluster.standbys(), 2)
        for session, member in zip(sessions, members):
            pid = session.get_backend_pid()
            sleep = threads.submit(ask, session, "SELECT pg_sleep(200)")
            cluster.wait(lambda: activity(member, pid, "wait_event") == "PgSleep", 10, "the query runs")
            session.cancel()
            assert isinstance(sleep.exception(30), psycopg2.errors.QueryCanceled)


def test_a_restart_ends_no_transaction_and_no_copy(cluster, router, threads):
    """In both directions the reader of the COPY is slower than its writer."""
    primary = cluster.primary()
    router.query("CREATE UNLOGGED TABLE copied (line text)")
    with contextlib.closing(router.connect()) as locker, psycopg.connect(router.conninfo()) as copier:
        pid = copier.info.backend_pid
        with copier.cursor().copy(f"COPY (SELECT repeat('x', 999) FROM generate_series(1, {ROWS})) TO STDOUT") as copy:
            cluster.wait(lambda: activity(primary, pid, "wait_event") == "ClientWrite", 20, "the server waits for the client")
            router.restart()
            assert sum(bytes(row) == ROW for row in copy) == ROWS

        def copy_in():
            with copier.cursor().copy("COPY copied FROM STDIN WHERE pg_advisory_xact_lock_shared(1) IS NOT NULL") as copy:
                copy.write(ROW * ROWS)
        ask(locker, "BEGIN; SELECT pg_advisory_xact_lock(1)")
        copying = threads.submit(copy_in)
        cluster.wait(lambda: activity(primary, pid, "wait_event") == "advisory", 20, "the server reads no more")
        router.restart()
        ask(locker, "COMMIT")
        copying.result(60)
        assert copier.execute("SELECT count(*) FROM copied WHERE line = repeat('x', 999)").fetchone() == (ROWS,)

        os.rename(router.program, f"{router.program}.gone")
        with router.logging("could not restart, and continues as before"):
            router.process.send_signal(signal.SIGHUP)
        assert ask(locker, "SELECT 1") == 1
    router.query("DROP TABLE copied")


def receive_parcel(manager):
    """As systemd does; it closes the descriptor of a barrier."""
    parcel = None
    while True:
        text, fds, _, _ = socket.recv_fds(manager, 1024, 1)
        if text.startswith(b"FDSTORE=1\nFDPOLL=0\nFDNAME=parcel"):
            parcel = fds[0]
        elif text == b"BARRIER=1":
            os.close(fds[0])
            return parcel


def test_systemd_keeps_the_connections_unless_the_start_fails(cluster, router):
    router.stop()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager, socket.create_server(("127.0.0.1", free_ports(1)[0])) as other, \
            contextlib.ExitStack() as stack:
        manager.bind(str(router.directory / "notify"))
        give(router.directory / "notify")

        def park():
            """Returns how the next process is started."""
            router.process.send_signal(signal.SIGUSR1)
            parcel = receive_parcel(manager)
            stack.callback(os.close, parcel)
            assert router.process.wait(30) == 0
            return {"before": ["bash", "-c", f'LISTEN_PID=$$ exec "$@" 3<&{parcel}', "bash"], "pass_fds": [parcel],
                    "variables": {"LISTEN_FDS": "1", "LISTEN_FDNAMES": "parcel", "NOTIFY_SOCKET": manager.getsockname()}}
        router.start(variables={"NOTIFY_SOCKET": manager.getsockname()})
        session = stack.enter_context(contextlib.closing(router.connect()))
        ask(session, "BEGIN; CREATE TEMPORARY TABLE kept AS SELECT 7")
        router.start(**park())
        assert ask(session, "TABLE kept") == 7
        assert router.query("SELECT pg_is_in_recovery()") is False

        inherit = park()
        router.settings["read_port"] = other.getsockname()[1]
        router.spawn(**inherit)
        assert router.process.wait(30) == 1
        assert "Address already in use\nhint: Stop the program that has this port, or set TTORCH_ROUTER_READ_PORT" in router.log()
        assert select.select([session], [], [], 30)[0], "the session hangs"
        with pytest.raises(psycopg2.OperationalError):
            ask(session, "COMMIT")
        with pytest.raises(psycopg2.OperationalError, match="Connection refused"):
            router.connect(connect_timeout=30)


def test_refusals_say_why(cluster):
    with Router(cluster, max_connections=1) as router, contextlib.closing(router.connect()):
        with pytest.raises(psycopg2.OperationalError, match="too many connections: ttorch-router allows 1 "):
            router.connect(reads=True, sslmode="disable")
    alone = Router(cluster, token=router.token, members=f"127.0.0.1:{free_ports(1)[0]}", hold="100ms").start()
    with pytest.raises(psycopg2.OperationalError, match="ttorch-router has not heard from the cluster within 0.1 s"):
        alone.connect(sslmode="disable")
    alone.stop()
    done = subprocess.run([alone.program, "--check"], env={**alone.variables(), "TTORCH_ROUTER_TOKEN": alone.token[:-1]},
                          capture_output=True, text=True, check=False)
    assert done.returncode == 78 and done.stderr.startswith("ttorch-router: TTORCH_ROUTER_TOKEN: ")
    assert alone.token[-20:-1] not in done.stderr


def test_it_routes_without_news(cluster, router):
    """Neither a restart of ttorchd nor its silence ends a session, and a new process uses the stored routes."""
    with contextlib.closing(router.connect()) as writer, contextlib.closing(router.connect(reads=True)) as reader:
        for member in (router.member_of(reader), cluster.primary()):
            with router.logging(f"connected to member {member}"):
                member.signal(signal.SIGUSR1)
                member.wait_exit()
                member.start()
            cluster.wait_redundant()
        assert ask(writer, "SELECT 1") == ask(reader, "SELECT 1") == 1
        router.wait_routes()
        router.remove()
        router.wait(lambda: not router.state()["heard"], "it hears no member")
        assert ask(writer, "SELECT 1") == ask(reader, "SELECT 1") == 1
    router.stop()
    router.start()
    assert router.query("SELECT pg_is_in_recovery()") is False
    assert router.query("SELECT pg_is_in_recovery()", reads=True) is True

    router.stop()  # with another token, they can be the routes of another cluster
    router.settings.update(token=router.token[:-8] + "0" * 8, hold="100ms")
    router.start()
    router.wait(lambda: "routes" not in router.state(), "it drops the routes")


def test_switchover(cluster, router):
    target = cluster.standbys()[0]
    with contextlib.closing(router.connect()) as before:
        cluster.primary().ttorch("switchover", "--to", target.name, "--yes")
        router.wait_routes()
        with contextlib.closing(router.connect()) as after:
            assert router.member_of(after) is target
        with pytest.raises(psycopg2.OperationalError):
            ask(before, "SELECT 1")


def test_failover_of_a_silent_primary(cluster, threads):
    """The router closes the old sessions, and a connection that comes meanwhile waits for the new primary."""
    old = cluster.primary()
    with Router(cluster, hold="60s") as router, contextlib.closing(router.connect()) as before:
        with old.frozen():
            meanwhile = threads.submit(router.connect)
            with contextlib.closing(meanwhile.result(90)) as after:
                assert router.member_of(after) is cluster.wait_new_primary(old)
            assert select.select([before], [], [], 30)[0]
            with pytest.raises(psycopg2.OperationalError):
                ask(before, "SELECT 1")
        cluster.wait_redundant(60)
