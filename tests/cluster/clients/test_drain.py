"""A planned stop lets the transactions of a router's clients finish."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import pytest
import sqlalchemy

from cluster import Cluster
from routers import Router, ask

WAITS = "drain: open transactions get"
ANNOUNCES = "drain: routers send no new clients here"


@pytest.fixture
def routed(of_file, limit):
    """A cluster whose planned stops wait for as long as they can, and its router."""
    cluster = of_file(lambda: Cluster(3), Cluster.bootstrap)
    cluster.wait_redundant()
    set_timeout(cluster, "10s")
    with Router(cluster, hold="60s") as router:
        for member in cluster.members:
            cluster.wait(lambda member=member: "up to 10 s to finish" in plan_of(member), 20, f"{member} plans to wait")
        yield cluster, router


def set_timeout(cluster, value):
    cluster.primary().ttorch("config", "set", f"drain_timeout={value}", "--yes")


def plan_of(member):
    return member.get("/v1/jobs/plan?kind=restart")["text"]


def watch_log(member):
    """Returns a function that waits until the member logs a text, from now on."""
    known = len(member.log())
    return lambda text: member.cluster.wait(lambda: text in member.log()[known:], 30, f"{member} logs {text!r}")


def test_a_switchover_waits_for_a_transaction_and_a_pool_sees_no_error(routed):
    cluster, router = routed
    old = cluster.primary()
    router.query("CREATE TABLE orders (number int)")
    pool = sqlalchemy.create_engine(f"postgresql://postgres@127.0.0.1:{router.port}/postgres", pool_pre_ping=True)
    old.ttorch("restart", "--at", "+2h", "--yes")
    cluster.wait(lambda: old.status()["jobs"], 20, "a restart is scheduled")
    wait_for_log = watch_log(old)
    with ThreadPoolExecutor() as threads:
        with pool.begin() as transaction:
            transaction.execute(sqlalchemy.text("INSERT INTO orders VALUES (1)"))
            switchover = threads.submit(old.ttorch, "switchover", "--yes")
            wait_for_log(WAITS)
            router.query("INSERT INTO orders VALUES (2)")  # others are served meanwhile
            assert "a switchover is under way" in old.ttorch("cancel", check=False).stderr
            transaction.execute(sqlalchemy.text("INSERT INTO orders VALUES (3)"))
        wait_for_log(ANNOUNCES)
        wait_for_log("stop done")
        with pool.begin() as transaction:
            transaction.execute(sqlalchemy.text("INSERT INTO orders VALUES (4)"))
        switchover.result()
    pool.dispose()
    assert cluster.wait_new_primary(old).query("SELECT array_agg(number ORDER BY number) FROM orders") == [1, 2, 3, 4]
    cluster.wait(lambda: not old.status()["switchover"], 20, "the switchover has ended")
    assert "Cancelled: restart" in old.ttorch("cancel")


def test_an_advisory_lock_is_held_until_the_stop(routed):
    cluster, router = routed
    old = cluster.primary()
    holder, idle, worker = (router.connect() for _ in range(3))
    ask(holder, "SELECT pg_advisory_lock(1)")
    idle_pid = ask(idle, "SELECT pg_backend_pid()")
    ask(worker, "BEGIN")
    wait_for_log = watch_log(old)
    with ThreadPoolExecutor() as threads:
        switchover = threads.submit(old.ttorch, "switchover", "--yes")
        wait_for_log(WAITS)
        # The next transaction is too young for the first step, so the second one waits for it.
        ask(worker, "COMMIT AND CHAIN")
        is_closed = f"SELECT pg_stat_clear_snapshot() IS NOT NULL AND {idle_pid} NOT IN (SELECT pid FROM pg_stat_activity)"
        # After a stall of this test, the stop can come first.
        with contextlib.closing(worker), contextlib.suppress(psycopg2.OperationalError, psycopg2.InterfaceError):
            cluster.wait(lambda: ask(worker, is_closed), 30, "the drain closes the idle session")
            assert not ask(worker, "SELECT pg_try_advisory_xact_lock(1)")
        switchover.result()
    cluster.wait_new_primary(old)


@pytest.mark.parametrize("mode, line", [("transaction", "server_check_delay = 0"), ("session", "server_idle_timeout = 5")])
def test_pgbouncer_is_told_to_check_and_renew_its_sessions(routed, mode, line):
    _, router = routed
    assert {line, "server_lifetime = 60"} <= set(router.ttorch("pgbouncer-config", "--pool-mode", mode).splitlines())


def test_a_cancelled_restart_leaves_the_readers_alone(routed):
    cluster, router = routed
    reader = router.connect(reads=True)
    standby = router.member_of(reader)
    ask(reader, "BEGIN")
    wait_for_log = watch_log(standby)
    with ThreadPoolExecutor() as threads:
        restart = threads.submit(standby.ttorch, "restart", standby.name, "--yes", check=False)
        wait_for_log(WAITS)
        cluster.primary().ttorch("cancel")
        wait_for_log("drain: the stop is called off")
        assert restart.result().returncode == 1
    ask(reader, "COMMIT")
    assert router.member_of(reader) is standby
    reader.close()


def test_a_transaction_that_outlasts_the_timeout_is_aborted(routed):
    cluster, router = routed
    reader = router.connect(reads=True)
    standby = router.member_of(reader)
    set_timeout(cluster, "200ms")
    cluster.wait(lambda: "up to 0.2 s to finish" in plan_of(standby), 20, f"{standby} has the new timeout")
    ask(reader, "BEGIN")
    wait_for_log = watch_log(standby)
    standby.ttorch("restart", standby.name, "--yes")
    wait_for_log(ANNOUNCES)
    with pytest.raises(psycopg2.Error):
        ask(reader, "COMMIT")
    cluster.wait_redundant()
    router.wait_routes()


@pytest.mark.parametrize("each_turn, is_aborted", [("pg_logical_emit_message(true, 'test', repeat('x', 300))", True), ("1", False)],
                         ids=["writes", "computes"])
def test_held_clients_do_not_wait_for_a_statement_that_keeps_writing(routed, each_turn, is_aborted):
    cluster, router = routed
    primary = cluster.primary()
    wait_for_log = watch_log(primary)
    with contextlib.closing(router.connect()) as awaited, contextlib.closing(router.connect()) as late, ThreadPoolExecutor() as threads:
        ask(awaited, "BEGIN")
        switchover = threads.submit(primary.ttorch, "switchover", "--yes")
        wait_for_log(WAITS)
        ask(awaited, "SELECT pg_sleep(0.4)")  # After such a wait, the primary makes another checkpoint.
        with primary.points.hold("checkpoint: repeat") as point:
            ask(awaited, "COMMIT")
            point.wait()
            ask(late, "BEGIN; SELECT pg_current_xact_id()")
        wait_for_log(ANNOUNCES)
        with pytest.raises(psycopg2.Error) if is_aborted else contextlib.nullcontext():
            ask(late, f"""DO $$ BEGIN WHILE clock_timestamp() < now() + '3 s' LOOP
                              PERFORM md5(repeat(random()::text, 100)), {each_turn};
                          END LOOP; END $$; COMMIT""")
        switchover.result()
