"""A delayed replica keeps its old data, and gives tables back. Types the commands of docs/DELAYED_REPLICA.md."""
import contextlib
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import threading

import psycopg2

from cluster import postgres_programs

PAGE = (pathlib.Path(__file__).parents[3] / "docs/DELAYED_REPLICA.md").read_text(encoding="utf-8")


def documented(start):
    """The words of the page's command that begins so."""
    return shlex.split(next(line for line in PAGE.splitlines() if line.startswith(f"ttorch {start}")))[1:]


def replay_of(d1):
    """As d1 says it: its own status knows of a change first."""
    rows = (d1.status() or {}).get("members", [])
    return next((row["delay"] for row in rows if row["name"] == "d1"), None) or {}


def wait_replay(cluster, d1, state):
    cluster.wait(lambda: replay_of(d1).get("replay") == state, 60, f"the replay of d1 is {state}")


def orders(member):
    return member.query("SELECT string_agg(id::text, ' ' ORDER BY id) FROM orders")


def now(member):
    return member.query("SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.MS') || '+00'")


def wait_past(cluster, member, moment):
    """`ttorch replay` compares whole seconds."""
    cluster.wait(lambda: member.query("SELECT clock_timestamp() > %s::timestamptz + interval '1 s'", moment), 10, "time passes")


def dumped_rows(path):
    text = subprocess.run([postgres_programs() / "pg_restore", "--data-only", "--file=-", path],
                          capture_output=True, text=True, check=True).stdout
    return text.split("FROM stdin;\n")[1].split("\\.")[0].split()


@contextlib.contextmanager
def steady_commits(primary):
    """So the WAL of a clone has commits after the end of the backup."""
    def write():
        while not done.wait(0.002):
            cursor.execute("INSERT INTO load VALUES (1)")

    done = threading.Event()
    writer = threading.Thread(target=write)
    with contextlib.closing(primary.connect()) as connection, connection.cursor() as cursor:
        cursor.execute("SET synchronous_commit = local; CREATE TEMPORARY TABLE load (n int)")
        writer.start()
        try:
            yield
        finally:
            done.set()
            writer.join()


def lose_primary_with_a_commit(cluster, d1):
    """Only d1 receives the order 99."""
    old = cluster.primary()
    with contextlib.closing(old.connect()) as connection, connection.cursor() as cursor:
        cursor.execute("SET synchronous_commit = local")
        cursor.execute("SELECT pid FROM pg_stat_replication WHERE sync_state = 'quorum'")
        for (pid,) in cursor.fetchall():
            os.kill(pid, signal.SIGSTOP)
        cursor.execute("INSERT INTO orders VALUES (99)")
        cursor.execute("SELECT pg_current_wal_flush_lsn()")
        lsn = cursor.fetchone()[0]
    cluster.wait(lambda: d1.query("SELECT pg_last_wal_receive_lsn() >= %s::pg_lsn", lsn), 10, "d1 receives the commit")
    old.kill_everything()
    new = cluster.wait_new_primary(old, 40)
    old.start()
    return new


def check_it_serves_nobody(cluster, d1):
    primary = cluster.primary()
    row = cluster.wait(lambda: (row := cluster.row(d1))["state"] == "streaming" and row, 30, "d1 streams")
    assert (row["serves_readers"], row["lag_ms"], row["delay"]["delay_s"]) == (False, None, 3600)
    assert "d1 has a delay of 1 h, but is only " in primary.ttorch("status")
    assert str(d1.port) not in primary.ttorch("dsn", "--read") + primary.ttorch("dsn")
    assert d1.query("SHOW hot_standby_feedback") == "off"
    refused = primary.ttorch("reclone", cluster.standbys()[0].name, "--from", "d1", "--yes", check=False)
    assert "d1 is a delayed replica, and no source of a clone" in refused.stderr
    refused = primary.ttorch("member", "set", primary.name, "--delay", "1h", check=False)
    assert "only an observer can have a delay" in refused.stderr


def check_it_survives_a_failover(cluster, d1):
    primary = lose_primary_with_a_commit(cluster, d1)
    cluster.wait(lambda: "d1 was trimmed: 1 commit" in primary.ttorch("history"), 60, "d1 keeps the lost commit aside")
    cluster.wait(lambda: cluster.row(d1)["state"] == "replaying", 60, "d1 replays its backlog")
    primary.ttorch("status", "--wait", timeout=90)
    primary.ttorch("restart", "d1", "--yes")
    wait_replay(cluster, d1, "delayed")
    assert orders(d1) == "1 2"
    assert not [row for row in primary.status()["conditions"] if row["member"] == "d1"]


def check_it_gives_a_dropped_table_back(cluster, d1, too_early):
    primary = cluster.primary()
    primary.query("INSERT INTO orders VALUES (4)")
    with contextlib.closing(primary.connect()) as connection, connection.cursor() as cursor:
        cursor.execute("BEGIN; DROP TABLE orders; SELECT pg_sleep(0.002)")
        moment = now(primary)  # the table is locked by then
        cursor.execute("COMMIT")
    wait_past(cluster, primary, moment)
    primary.ttorch("pause", "10min", "--yes")

    passed = d1.ttorch("replay", "d1", "--until", too_early, "--yes", check=False)
    assert passed.returncode == 1 and "d1 has already replayed beyond" in passed.stderr
    unasked = primary.ttorch("replay", "d1", "--until", moment, check=False)
    assert "the replay stays stopped" in unasked.stderr and "nothing was changed" not in unasked.stderr
    assert unasked.returncode == 1 and replay_of(d1)["replay"] == "stopped" and orders(d1) == "1 2"

    words = documented("replay d1 --until")
    words[words.index("--until") + 1] = moment
    done = d1.ttorch(*words, "--yes", check=False, timeout=120)
    assert done.returncode == 0 and "an unfinished transaction locks a table" in done.stderr, done.stderr
    assert dumped_rows(cluster.directory / "orders.dump") == ["1", "2", "3", "4"]
    done = d1.ttorch(*documented("replay d1 --stop"), "--table", "notes", "--into", "notes.dump", check=False)
    assert done.returncode == 0 and "Copying" not in done.stderr, done.stderr
    assert dumped_rows(cluster.directory / "notes.dump") == ["7"]
    assert not list(d1.pgdata.parent.glob("*.restored*"))
    primary.ttorch("resume", "--yes")


def check_the_stop_lasts(cluster, d1):
    primary = cluster.primary()
    d1.query("SELECT pg_wal_replay_resume()")
    d1.kill_everything()
    d1.start()
    wait_replay(cluster, d1, "reached")
    assert d1.query("SELECT pg_is_in_recovery() AND EXISTS (SELECT FROM pg_class WHERE relname = 'orders')")
    assert "ttorch replay d1 --resume" in primary.ttorch("reclone", "d1", "--yes", check=False).stderr
    assert json.loads(primary.ttorch(*documented("replay d1 --resume"), "--yes", "--json"))["stop"] is None

    lowered = primary.ttorch(*documented("member set"), check=False)
    assert lowered.returncode == 1 and "falls from 1 h to 30 min" in lowered.stdout
    primary.ttorch("member", "set", "d1", "--delay", "1s", "--yes")
    cluster.wait(lambda: not d1.query("SELECT count(*) FROM pg_class WHERE relname = 'orders'"), 30, "d1 replays the DROP")
    assert d1.log().count("clone done") == 1 and "rewind" not in d1.log()


def check_only_an_operator_clones_it(cluster, d1):
    primary = cluster.primary()
    d1.query("SELECT pg_promote(false)")
    wait_replay(cluster, d1, "stranded")
    cluster.wait(lambda: "ttorch reclone d1" in primary.ttorch("status", check=False).stdout, 20, "the status has the remedy")
    assert d1.log().count("clone done") == 1
    assert "The delay is lost" in primary.ttorch(*documented("reclone"), "--yes", timeout=120)
    wait_replay(cluster, d1, "delayed")


def check_it_works_without_sessions(cluster, d1):
    """PostgreSQL admits nobody after a start within a transaction that has more than 64 subtransactions."""
    primary = cluster.primary()
    primary.query("CREATE TABLE orders AS SELECT 1 AS id; CREATE TABLE batch (n int)")
    primary.ttorch("member", "set", "d1", "--delay", "1h", "--yes")
    cluster.wait(lambda: d1.query("SHOW recovery_min_apply_delay") == "1h", 30, "d1 has its delay")
    with contextlib.closing(primary.connect()) as connection, connection.cursor() as cursor:
        cursor.execute("BEGIN; DO $$BEGIN FOR n IN 1..100 LOOP BEGIN INSERT INTO batch VALUES (n); "
                       "EXCEPTION WHEN unique_violation THEN END; END LOOP; END$$")
        primary.query("CHECKPOINT")
        wait_past(cluster, primary, now(primary))
        moments = []
        for order in (2, 3):
            primary.query("INSERT INTO orders VALUES (%s)", order)
            cursor.execute("SELECT pg_sleep(0.002)")
            moments.append(now(primary))
        cursor.execute("DELETE FROM orders; COMMIT")
    primary.query("CHECKPOINT")
    wait_past(cluster, primary, moments[-1])

    def fetch(*words):
        done = d1.ttorch("replay", "d1", *words, "--table", "orders", "--into", "orders.dump", "--yes", "--timeout", "60",
                         check=False, timeout=120)
        assert done.returncode == 0 and "admits no session" in done.stderr, done.stderr
        return dumped_rows(cluster.directory / "orders.dump")

    assert fetch("--until", moments[0]) == ["1", "2"]
    status = d1.ttorch("status", check=False).stdout
    assert "admits no session" in status and "reclone" not in status and "not running" not in status, status
    assert fetch("--until", moments[1]) == ["1", "2", "3"]
    assert "replays again, with a delay of 1 h" in d1.ttorch("replay", "d1", "--resume", "--yes")

    trims = d1.log().count("trim done")
    primary.ttorch("switchover", "--yes", timeout=90)
    cluster.wait(lambda: d1.log().count("trim done") > trims, 60, "d1 is trimmed")
    wait_replay(cluster, d1, "delayed")
    assert fetch("--stop") == ["1", "2", "3"]
    d1.ttorch("replay", "d1", "--resume", "--yes")
    cluster.primary().ttorch("member", "set", "d1", "--delay", "1s", "--yes")
    cluster.wait(lambda: cluster.row(d1)["state"] == "streaming", 60, "d1 admits sessions, and follows")
    assert d1.query("SELECT count(*) FROM batch") == 100


@contextlib.contextmanager
def no_free_connection(d1):
    """A short session of ttorchd, or of the last command, frees its place a moment later."""
    with contextlib.ExitStack() as sessions:
        def connect():
            return sessions.enter_context(contextlib.closing(d1.connect(sslmode="disable", application_name="filler")))

        def fill():
            cursor.execute("SELECT count(*) = 0 FROM pg_stat_activity WHERE backend_type = 'client backend' AND "
                           "application_name <> 'filler' AND backend_start > now() - interval '2 s'")
            with contextlib.suppress(psycopg2.OperationalError):
                while True:
                    connect()
            return cursor.fetchone()[0]
        cursor = connect().cursor()
        fill()
        d1.cluster.wait(fill, 30, "only lasting sessions are left")
        yield


def check_it_works_when_logins_fail(cluster, d1):
    """Behind a lock on a catalog, logins time out and use up max_connections. The second is quicker to test."""
    primary = cluster.primary()
    primary.query("CREATE TABLE late AS SELECT 1 AS id")
    cluster.wait(lambda: d1.query("SELECT to_regclass('late') IS NOT NULL"), 30, "d1 replays the table")
    primary.ttorch("member", "set", "d1", "--delay", "1h", "--yes")
    d1.ttorch("replay", "d1", "--stop")
    wait_past(cluster, primary, now(primary))
    primary.query("DELETE FROM late")
    fetch = ("--table", "late", "--into", "late.dump", "--yes")

    with no_free_connection(d1):
        refused = d1.ttorch("replay", "d1", "--stop", *fetch, check=False)
    assert refused.returncode == 1 and "admits no session" in refused.stderr, refused.stderr
    until = ("replay", "d1", "--until", re.search(r'--until "(.*)"', refused.stderr)[1])
    d1.ttorch(*until, "--yes", timeout=90)
    with no_free_connection(d1):
        d1.ttorch(*until, *fetch, timeout=120)
    assert dumped_rows(cluster.directory / "late.dump") == ["1"]

    d1.kill_daemon(restart=False)
    cluster.wait(lambda: d1.query("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'") == 1,
                 30, "the sessions of ttorchd end")
    with no_free_connection(d1):
        d1.start()
        wait_replay(cluster, d1, "reached")
        assert "replays again" in d1.ttorch("replay", "d1", "--resume", "--yes")
    primary.ttorch("member", "set", "d1", "--delay", "1s", "--yes")
    cluster.wait(lambda: cluster.row(d1)["state"] == "streaming", 60, "d1 admits sessions, and follows")


def test_delayed_replica(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    primary = cluster.primary()
    too_early = now(primary)
    primary.query("CREATE TABLE orders (id int); INSERT INTO orders VALUES (1), (2)")
    with contextlib.closing(primary.connect()) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE DATABASE other")
    with contextlib.closing(primary.connect(dbname="other")) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE notes AS SELECT 7 AS id")
    with steady_commits(primary):
        d1 = cluster.join(*documented("member add")[2:])
        cluster.wait(lambda: "clone done" in d1.log(), 60, "d1 is cloned")
    wait_replay(cluster, d1, "delayed")
    primary.query("INSERT INTO orders VALUES (3)")

    check_it_serves_nobody(cluster, d1)
    check_it_survives_a_failover(cluster, d1)
    check_it_gives_a_dropped_table_back(cluster, d1, too_early)
    check_the_stop_lasts(cluster, d1)
    check_it_works_without_sessions(cluster, d1)
    check_it_works_when_logins_fail(cluster, d1)
    check_only_an_operator_clones_it(cluster, d1)
