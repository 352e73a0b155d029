"""The logical replication between the live server and the copy, on one member: what it rejects, survives and cleans up."""
import contextlib
import os
import shutil
import signal
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import pytest

import ledger
import processes
from cluster import as_user
from upgrading import NEW, OLD, Upgrading, programs

SCHEMA = """
CREATE ROLE app;
CREATE SCHEMA shop AUTHORIZATION app;
CREATE TABLE held (n int PRIMARY KEY);
CREATE UNLOGGED TABLE basket (n int);
SET ROLE app;
CREATE TABLE shop.keyless (n int);
CREATE TABLE shop.deferred (n int PRIMARY KEY DEFERRABLE);
CREATE TABLE shop.nothing (n int PRIMARY KEY);
ALTER TABLE shop.nothing REPLICA IDENTITY NOTHING;
CREATE TABLE shop."Unique ""one"" too" (n int NOT NULL UNIQUE);
CREATE TABLE shop.parted (n int) PARTITION BY RANGE (n);
CREATE TABLE shop.part PARTITION OF shop.parted DEFAULT;
CREATE TABLE shop.secret (n int PRIMARY KEY);
CREATE MATERIALIZED VIEW shop.total AS SELECT 1 AS one, count(*) FROM shop.keyless;
CREATE UNIQUE INDEX ON shop.total (one);
CREATE FUNCTION shop.all_concurrently() RETURNS void LANGUAGE plpgsql AS 'BEGIN REFRESH MATERIALIZED VIEW CONCURRENTLY shop.total; END';
CREATE FUNCTION shop.again() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO shop.keyless VALUES (9); RETURN new; END';
CREATE TRIGGER again AFTER UPDATE ON shop.nothing FOR EACH ROW EXECUTE FUNCTION shop.again();
ALTER TABLE shop.secret ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
"""
SLOT_KEEP_SEGMENTS = 8
SETTINGS = {"slot_keep": f"{16 * SLOT_KEEP_SEGMENTS}MB", "parameters": {"max_prepared_transactions": "2", "wal_compression": "on"}}
TABLES = ("keyless", "deferred", "nothing", '"Unique ""one"" too"', "parted", "secret")
IDENTITIES = ("SELECT json_object_agg(relname, relreplident) FROM pg_class "
              "WHERE relnamespace = 'shop'::regnamespace AND relkind = 'r'")
LEFTOVERS = """SELECT ARRAY(SELECT nspname FROM pg_namespace WHERE nspname ~ 'ttorch' UNION ALL SELECT evtname FROM pg_event_trigger
    UNION ALL SELECT pubname FROM pg_publication UNION ALL SELECT subname FROM pg_subscription
    UNION ALL SELECT slot_name FROM pg_replication_slots WHERE slot_name ~ 'upgrade|_sync_')::text[]"""

SLOW_LOGIN = 1  # seconds between the TCP connection and the first message


def begin(cluster):
    member = cluster.bootstrap().primary()
    member.query(SCHEMA)
    cluster.identities = member.query(IDENTITIES)
    cluster.writer = cluster.ledger()
    cluster.upgrade(NEW)


@pytest.fixture
def cluster(of_file, limit):
    """Its copy follows, and a client writes. Only the last test switches."""
    shared = of_file(lambda: Upgrading(1, postgresql=SETTINGS), begin)
    shared.wait_ready()
    return shared


@contextlib.contextmanager
def socket_session(member, port, name="test"):
    """Yields a function that runs SQL as the user of the servers, whom no pg_hba.conf of ttorch rejects."""
    command = [programs(NEW) / "psql", "-qAtX", "-v", "ON_ERROR_STOP=1",
               f"host={member.directory} port={port} user=postgres dbname=postgres application_name={name}"]
    with subprocess.Popen(as_user(command), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd="/") as psql:
        def run(sql):
            print(f"{sql};\n\\echo .", file=psql.stdin, flush=True)
            lines = []
            while (line := psql.stdout.readline()) != ".\n":
                assert line, f"psql has ended at: {sql}"
                lines.append(line.strip())
            return "\n".join(lines)
        yield run


def on_side(cluster, sql):
    with socket_session(cluster["m1"], cluster.side_port) as run:
        return run(f"SET session_replication_role = replica; {sql}")


def wait_step(cluster, text):
    cluster.wait(lambda: text in str(cluster.task_of(cluster["m1"])), 60, f"the task says {text!r}")


@contextlib.contextmanager
def session_that_does_not_end(member):
    """The switch waits for it while clients are held."""
    with contextlib.closing(member.connect()) as connection:
        pid = connection.get_backend_pid()
        os.kill(pid, signal.SIGSTOP)
        try:
            yield f"waiting for the end of process {pid}"
        finally:
            processes.send([pid], signal.SIGCONT)


def check_called_off(cluster, done, why):
    assert done.returncode == 1 and why in done.stdout + done.stderr, done
    cluster.check_ledger(cluster.writer, timeout=30)
    assert cluster["m1"].major() == OLD


def test_ddl_is_rejected_and_leaves_nothing_behind(cluster):
    member = cluster["m1"]
    for sql in ("CREATE TABLE shop.more (n int)", "DROP TABLE shop.deferred", "ALTER TABLE shop.secret ALTER n TYPE bigint",
                "CREATE INDEX CONCURRENTLY more ON shop.keyless (n) -- and refresh materialized views",
                "GRANT SELECT ON shop.keyless TO PUBLIC",
                "SELECT 1 AS n INTO shop.more"):
        with contextlib.closing(member.connect(options="-c role=app")) as connection:
            with pytest.raises(psycopg2.Error, match="not possible during a major upgrade(.|\n)*ttorch upgrade finish"):
                connection.cursor().execute(sql)
    assert member.query("SELECT to_regclass('shop.more')") is None
    member.query("""SET ROLE app; CREATE TEMP TABLE scratch (id serial PRIMARY KEY, n int DEFAULT 1); CREATE INDEX ON scratch (n);
        ALTER TABLE scratch ALTER n TYPE bigint; CREATE TRIGGER again AFTER UPDATE ON scratch EXECUTE FUNCTION shop.again();
        DROP TRIGGER again ON scratch; DROP TABLE scratch; CREATE TABLE IF NOT EXISTS shop.keyless (n int); TRUNCATE shop.keyless;
        REINDEX TABLE shop.nothing; ANALYZE shop.keyless""")
    member.query("REFRESH MATERIALIZED VIEW CONCURRENTLY shop.total")
    member.query("SELECT shop.all_concurrently()")
    assert member.query("SELECT count(*) FROM pg_index WHERE NOT indisvalid") == 0


def test_a_switch_that_takes_too_long_changes_nothing(cluster):
    epoch = cluster.epoch()
    with session_that_does_not_end(cluster["m1"]):
        check_called_off(cluster, cluster.upgrade("switch", "--within", "300ms", check=False), "longer than --within")
    assert cluster.epoch() == epoch
    cluster.wait_ready()
    assert on_side(cluster, "SELECT count(*) FROM pg_replication_slots") == "0"


def test_a_prepared_transaction_calls_the_switch_off(cluster):
    member = cluster["m1"]
    member.query("BEGIN; INSERT INTO held VALUES (1); PREPARE TRANSACTION 'open'")
    done = cluster.upgrade("switch", check=False)
    cluster.wait(member.takes_writers, 30, "clients are let in")
    member.query("COMMIT PREPARED 'open'")
    check_called_off(cluster, done, "the prepared transaction 'open'")
    assert "hint: End it with COMMIT PREPARED" in done.stderr


def write_after_slow_login(connection):
    time.sleep(SLOW_LOGIN)
    with contextlib.suppress(psycopg2.Error), contextlib.closing(connection):
        ledger.finish(connection, 30)
        cursor = connection.cursor()
        cursor.execute("INSERT INTO held VALUES (5)")
        ledger.finish(connection, 30)


def switch_beside_slow_login(cluster, threads):
    """A client connects just before pg_hba.conf rejects it, and is still logging in when the other sessions have ended."""
    member = cluster["m1"]
    checkpointer, known = member.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"), len(member.log())
    os.kill(checkpointer, signal.SIGSTOP)
    try:
        switch = threads.submit(cluster.upgrade, "switch", "--within", "20s", check=False)
        cluster.wait(lambda: "checkpoint: before the planned stop" in member.log()[known:], 30, "the pause is about to begin")
        connection = psycopg2.connect(member.conninfo(), sslmode="disable", async_=True)
        latecomer = threads.submit(write_after_slow_login, connection)
    finally:
        processes.send([checkpointer], signal.SIGCONT)
    return switch, latecomer


def switch_with_late_statement(cluster, sql):
    """Runs it after the last mark. A session with ttorchd's name stands for a background worker, which is not ended either."""
    member = cluster["m1"]
    with ThreadPoolExecutor() as threads, socket_session(member, member.port, "ttorchd") as worker, \
            socket_session(member, cluster.side_port) as side:
        with session_that_does_not_end(member) as step:
            switch, latecomer = switch_beside_slow_login(cluster, threads)
            wait_step(cluster, step)
            side("BEGIN; LOCK held")
            worker("INSERT INTO held SELECT 10 + count(*) FROM held")
        wait_step(cluster, "applying the last commits")
        worker(sql)
        latecomer.result()
        side("COMMIT")
        return switch.result()


@pytest.mark.parametrize("table", ["held", "basket"])
def test_a_write_behind_the_last_mark_calls_the_switch_off(cluster, table):
    check_called_off(cluster, switch_with_late_statement(cluster, f"INSERT INTO {table} VALUES (3)"), "wrote after clients were stopped")


def test_a_restart_of_ttorchd_in_the_pause_calls_the_switch_off(cluster):
    member = cluster["m1"]
    with ThreadPoolExecutor() as threads, session_that_does_not_end(member) as step:
        threads.submit(cluster.upgrade, "switch", "--within", "20s", check=False)
        wait_step(cluster, step)
        member.kill_daemon()
        cluster.wait_upgrade(lambda state: "ttorchd has restarted" in state["reason"], "the switch is called off")
    cluster.check_ledger(cluster.writer, timeout=30)
    assert member.major() == OLD


def test_a_crash_instead_of_the_clean_stop_calls_the_switch_off(cluster):
    member = cluster["m1"]
    with ThreadPoolExecutor() as threads:
        checkpointer = member.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
        with session_that_does_not_end(member) as step:
            switch = threads.submit(cluster.upgrade, "switch", "--within", "20s", check=False)
            wait_step(cluster, step)
            known = len(member.log())
            os.kill(checkpointer, signal.SIGSTOP)
        cluster.wait(lambda: "stop: switchover" in member.log()[known:], 30, "the primary is to stop")
        os.kill(checkpointer, signal.SIGKILL)
        check_called_off(cluster, switch.result(), "did not stop cleanly")
    assert cluster.wait_ready()["failures"] == 0


def test_a_copy_that_reads_nothing_does_not_hold_up_a_restart(cluster):
    member = cluster["m1"]
    with socket_session(member, cluster.side_port) as side:
        side("BEGIN; LOCK held")
        member.query("INSERT INTO held SELECT generate_series(1000, 30000)")
        cluster.wait(lambda: member.query("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'WalSenderWriteData'"), 30,
                     "the sender is blocked")
        known = len(member.log())
        member.ttorch("restart", "--yes")
        assert "stop failed" not in member.log()[known:]
    member.query("DELETE FROM held WHERE n >= 1000")


def test_a_killed_copy_continues_and_an_error_is_reported_with_its_cause(cluster):
    member = cluster["m1"]
    on_side(cluster, "INSERT INTO held VALUES (4); CHECKPOINT")
    member.kill_side()
    member.query("INSERT INTO held VALUES (4)")
    wait_step(cluster, "conflict=insert_exists" if NEW >= 18 else "duplicate key value violates")
    assert not cluster.upgrade_state()["ready"]
    on_side(cluster, "DELETE FROM held WHERE n = 4")
    assert cluster.wait_ready()["failures"] == 0


def test_a_copy_that_has_lost_commits_is_built_again(cluster):
    member = cluster["m1"]
    data, applied = member.side / "data", member.side / "applied"
    segment, start = on_side(cluster, "SELECT pg_switch_wal(); CHECKPOINT; SELECT pg_switch_wal(); "
                                      "SELECT pg_walfile_name(lsn + 1), lsn - '0/0' FROM pg_current_wal_insert_lsn() lsn"
                             ).split()[-1].split("|")
    cluster.wait(lambda: int(applied.read_text(encoding="utf-8").split()[1]) > int(start), 30, "later commits are confirmed")
    with member.frozen():
        member.kill_side()
        shutil.move(data / "pg_wal" / segment, cluster.directory)
    state = cluster.wait_upgrade(lambda state: state["failures"] == 1, "the copy is given up")
    assert "has lost commits that it had confirmed" in state["reason"]


def invalidate_slot(cluster):
    member = cluster["m1"]
    with socket_session(member, cluster.side_port) as side:
        side("BEGIN; LOCK held")
        for number in range(SLOT_KEEP_SEGMENTS + 2):
            member.query("INSERT INTO held VALUES (%s); SELECT pg_switch_wal()", 100 + number)
        member.query("CHECKPOINT")


def test_all_kinds_of_tables_arrive_and_get_their_identities_back(cluster):
    member = cluster["m1"]
    assert member.query(IDENTITIES) == {"keyless": "f", "deferred": "f", "nothing": "d", 'Unique "one" too': "i", "part": "f",
                                        "secret": "d"}
    for table in TABLES:
        member.query(f"INSERT INTO shop.{table} VALUES (1), (2); UPDATE shop.{table} SET n = 3 WHERE n = 2; "
                     f"DELETE FROM shop.{table} WHERE n = 1")
    done = switch_with_late_statement(cluster, "VACUUM ANALYZE held")  # as autovacuum does
    assert done.returncode == 0, done
    cluster.wait_ready()
    invalidate_slot(cluster)
    assert "invalidated the replication slot" in cluster.wait_upgrade(lambda state: state["failures"], "a new copy")["reason"]
    with ThreadPoolExecutor() as threads, contextlib.closing(member.connect()) as reader:
        reader.cursor().execute("BEGIN; TABLE shop.keyless")
        finish = threads.submit(cluster.upgrade, "finish")
        cluster.wait(lambda: member.query(IDENTITIES)["part"] == "d", 60, "the tables that are not in use are restored")
        assert member.query("SELECT count(*) FROM shop.keyless") == 2
        # An owner's choice stays, and a table that is renamed before its turn still gets its identity back.
        member.query("ALTER TABLE shop.part REPLICA IDENTITY FULL")
        reader.cursor().execute("ALTER TABLE shop.keyless RENAME TO renamed; COMMIT")
        finish.result()
    assert member.query(IDENTITIES)["part"] == "f"
    member.query("ALTER TABLE shop.renamed RENAME TO keyless; ALTER TABLE shop.part REPLICA IDENTITY DEFAULT")
    cluster.check_ledger(cluster.writer)
    rows = [member.query(f"SELECT array_agg(n ORDER BY n) FROM shop.{table}") for table in TABLES]
    assert (member.major(), rows) == (NEW, [[3, 9]] + [[3]] * 5)
    assert member.query(IDENTITIES) == cluster.identities
    member.query("CREATE DATABASE later")
    for database in "postgres", "later":
        with contextlib.closing(member.connect(dbname=database)) as connection, connection.cursor() as cursor:
            cursor.execute(LEFTOVERS)
            assert cursor.fetchone() == ([],)
    assert not member.side.exists()
