"""Kept sessions in planned stops and faults of a real cluster. test_kept_state.py has the kinds of state."""
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import signal
import subprocess
import threading

import psycopg
import psycopg2
import psycopg2.errors
import pytest

from cluster import SOURCE, Cluster, give
from routers import Router, ask
from raw_client import Ended, Wire, query

HBA = ["hostssl all alice 127.0.0.1/32 scram-sha-256", "host all alice 127.0.0.1/32 reject", "host all careless 127.0.0.1/32 password",
       "host all postgres 127.0.0.1/32 trust"]
ALICE = {"user": "alice", "password": "wönderland", "sslmode": "disable"}


@pytest.fixture
def cluster(of_file, limit):
    three = of_file(lambda: Cluster(3, postgresql={"hba": HBA}), Cluster.start)
    three.wait_redundant(60)
    three.primary().query("""
        DO $$ BEGIN CREATE ROLE alice; CREATE ROLE careless LOGIN PASSWORD 'plain'; EXCEPTION WHEN duplicate_object THEN END $$;
        ALTER ROLE alice LOGIN PASSWORD 'wönderland'; DROP TABLE IF EXISTS notes; CREATE TABLE notes (number int);
        GRANT ALL ON notes TO alice""")
    return three


@pytest.fixture
def router(cluster):
    with Router(cluster, keep_sessions="on") as one:
        yield one


class Users:
    """Each has one connection with a setting and a prepared statement, and never retries. Half of them only read."""

    def __init__(self, router, count=6):
        self.numbers, self.stored, self.errors, self.counts = itertools.count(), [], [], [0] * count
        self.router, self.ends = router, threading.Event()
        self.threads = [threading.Thread(target=self.work, args=(number,), daemon=True) for number in range(count)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        self.wait_served()
        return self

    def __exit__(self, *_more):
        self.ends.set()
        for thread in self.threads:
            thread.join(30)
        assert not any(thread.is_alive() for thread in self.threads), "a client hangs"

    def work(self, user):
        try:
            with psycopg.connect(self.router.conninfo(reads=user % 2), **ALICE) as connection:
                connection.execute(f"SET app.user_id = {user}")
                connection.commit()
                seen = 0
                while not self.ends.wait(0.005 * user):
                    number = next(self.numbers)
                    if user % 2 == 0:
                        connection.execute("INSERT INTO notes VALUES (%s)", [number], prepare=True)
                    setting, rows = connection.execute("SELECT current_setting('app.user_id'), count(*) FROM notes",
                                                       prepare=True).fetchone()
                    connection.commit()
                    assert setting == str(user) and rows >= seen
                    self.stored += [number] * (user % 2 == 0)
                    self.counts[user], seen = self.counts[user] + 1, rows
        except (psycopg.Error, AssertionError) as error:
            self.errors.append((user, error))

    def wait_served(self):
        known = list(self.counts)
        self.router.cluster.wait(lambda: all(now > then + 2 or not thread.is_alive() for now, then, thread in
                                             zip(self.counts, known, self.threads)), 40, "each user is served, or has got an error")

    def check_rows(self):
        rows = self.router.cluster.primary().query("SELECT array_agg(number) FROM notes")
        assert len(rows) == len(set(rows)) and set(self.stored) <= set(rows)


def test_planned_stops_fail_no_request(cluster, router):
    def stop_and_start():
        old = cluster.primary()
        old.stop()
        old.start()

    with Users(router) as users, contextlib.closing(router.connect(**ALICE)) as idle:
        for stop in (lambda: cluster.primary().ttorch("switchover", "--yes"),
                     lambda: cluster.primary().ttorch("restart", "--yes", timeout=120),
                     lambda: cluster.primary().ttorch("restart", "--in-place", "--yes", timeout=120), stop_and_start, router.restart):
            stop()
            cluster.wait_redundant(60)
            users.wait_served()
            assert not users.errors, (stop, router.log())
        assert router.member_of(idle) is cluster.primary()
    users.check_rows()
    assert "sslmode=disable" in router.ttorch("dsn")
    assert "sslmode=disable" in (router.directory / "database.env").read_text(encoding="utf-8")


def test_readers_leave_a_server_that_has_become_the_primary(cluster, router):
    """Otherwise its member would close their sessions after read.move_back."""
    with contextlib.closing(router.connect(reads=True, **ALICE)) as reader:
        replica, pid = router.member_of(reader), ask(reader, "SELECT pg_backend_pid()")
        cluster.primary().ttorch("switchover", "--to", replica.name, "--yes")
        router.wait(lambda: not replica.query("SELECT count(*) FROM pg_stat_activity WHERE pid = %s", pid), "the idle reader leaves")
        assert ask(reader, "SELECT pg_is_in_recovery()")


def test_a_restart_of_the_router_waits_for_a_long_query(cluster, router):
    with contextlib.closing(router.connect(**ALICE)) as session, concurrent.futures.ThreadPoolExecutor() as threads:
        sleep = threads.submit(ask, session, "SELECT 7 FROM pg_sleep(6)")
        router.wait(lambda: cluster.primary().query("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep' AND usename = "
                                                    "'alice' AND query_start < now() - interval '1.2 s'"), "it is long")
        router.restart()
        assert sleep.result() == 7 and ask(session, "SELECT 1") == 1


def test_a_session_that_cannot_move_ends_with_the_stop(cluster, router):
    with contextlib.closing(Wire(router.port)) as locker, contextlib.closing(Wire(router.port)) as listener:
        locker.ask(query("SELECT pg_advisory_lock(1)"))
        cluster.primary().ttorch("switchover", "--yes")
        with pytest.raises(Ended, match="57P01"):
            locker.value("SELECT 1")
        listener.ask(query("LISTEN news"))
        router.restart()
        with pytest.raises(Ended, match="57P01"):
            listener.value("SELECT 1")


def test_a_moved_query_can_be_cancelled(cluster, router):
    with contextlib.closing(router.connect(**ALICE)) as session, concurrent.futures.ThreadPoolExecutor() as threads:
        router.restart()
        pid = ask(session, "SELECT pg_backend_pid()")
        assert pid != session.get_backend_pid()
        sleep = threads.submit(ask, session, "SELECT pg_sleep(200)")
        cluster.wait(lambda: cluster.primary().query("SELECT wait_event FROM pg_stat_activity WHERE pid = %s", pid) == "PgSleep",
                     10, "it runs")
        session.cancel()
        assert isinstance(sleep.exception(30), psycopg2.errors.QueryCanceled)


def test_a_request_that_is_cancelled_during_a_move_never_runs(cluster):
    primary = cluster.primary()
    with Router(cluster, keep_sessions="test") as router, contextlib.closing(router.connect(**ALICE)) as session:
        ask(session, "BEGIN")
        os.kill(primary.postmaster(), signal.SIGSTOP)  # no login ends
        try:
            ask(session, "COMMIT")
            os.write(session.fileno(), query("INSERT INTO notes VALUES (1)"))
            session.cancel()
        finally:
            os.kill(primary.postmaster(), signal.SIGCONT)
        router.wait(lambda: "cancelled before a server got it" in router.log(), "it ends the session")
    assert primary.query("SELECT count(*) FROM notes") == 0


@contextlib.contextmanager
def only_on(member, settings):
    """ALTER SYSTEM changes one server."""
    with contextlib.closing(member.connect()) as link:
        for name, value in settings.items():
            link.cursor().execute(f"SET {name} = %s", [value])  # before PostgreSQL 17, a custom name must be known
            link.cursor().execute(f"ALTER SYSTEM SET {name} = %s", [value])
    member.query("SELECT pg_reload_conf()")
    member.cluster.wait(lambda: member.query(f"SHOW {name}") == value, 10, "it has the settings")
    try:
        yield
    finally:
        member.cluster.wait_redundant(60)
        member.query("ALTER SYSTEM RESET ALL")
        member.query("SELECT pg_reload_conf()")


@pytest.mark.parametrize("name, value, own", [("statement_timeout", "1h", "SELECT 1"), ("DateStyle", "ISO, DMY", "SET DateStyle = MDY")])
def test_a_setting_that_only_the_old_server_has_ends_the_session(cluster, router, name, value, own):
    old = cluster.primary()
    with only_on(old, {name: value}), contextlib.closing(Wire(router.port)) as session:
        session.ask(query(own))
        old.ttorch("switchover", "--yes", "--accept-problems")
        with pytest.raises(Ended, match="57P01"):
            session.value("SELECT 1")
        router.wait(lambda: f"such as {name}" in router.log(), "it names the setting")


def test_a_custom_setting_of_the_old_server_moves_if_something_reads_it(cluster, router):
    old = cluster.primary()
    old.query("""CREATE POLICY own ON notes USING (current_setting('app.policy', true) = 'eu');
                 CREATE OR REPLACE FUNCTION region() RETURNS text LANGUAGE sql AS $$SELECT current_setting('app.function', true)$$""")
    names = ["policy", "function", "request"]
    with only_on(old, {f"app.{name}": "eu" for name in names}), contextlib.closing(Wire(router.port)) as session:
        assert session.value("SELECT current_setting('app.request')") == "eu"
        old.ttorch("switchover", "--yes", "--accept-problems")
        assert [session.value(f"SELECT current_setting('app.' || '{name}', true)") for name in names] == ["eu"] * 3


def test_a_reader_neither_writes_nor_loses_a_row_on_the_primary(make_cluster):
    cluster = make_cluster(2, witness=True, postgresql={"hba": HBA, "parameters": {"wal_writer_delay": "3s"}}).bootstrap()
    primary, [replica] = cluster.primary(), cluster.standbys()
    primary.query("CREATE TABLE notes (number int)")
    with Router(cluster, keep_sessions="on") as router, contextlib.closing(Wire(router.read_port)) as reader:
        assert reader.value("SELECT pg_is_in_recovery()") == "t"
        replica.stop()
        assert reader.value("SELECT pg_is_in_recovery()") == "f" and reader.value("INSERT INTO notes VALUES (0)") == "25006"
        replica.start()
        seen = [0]

        def has_returned():
            primary.query("SET synchronous_commit = off; INSERT INTO notes VALUES (1)")  # visible before its flush
            seen.append(int(reader.value("SELECT count(*) FROM notes")))
            return reader.value("SELECT pg_is_in_recovery()") == "t"

        cluster.wait(has_returned, 90, "the reader returns to the replica")
        seen.append(int(reader.value("SELECT count(*) FROM notes")))
        assert seen == sorted(seen)


def test_a_reader_does_not_move_across_a_restore(make_cluster):
    cluster = make_cluster(3, postgresql={"hba": HBA}).bootstrap()
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=150)
    cluster.wait_redundant(60)
    cluster.primary().query("CREATE TABLE notes ()")
    moment = cluster.primary().query("SELECT clock_timestamp()::text FROM pg_sleep(1)")  # a backup's end is known to the second
    cluster.primary().query("INSERT INTO notes DEFAULT VALUES")
    cluster.settle()
    with Router(cluster, keep_sessions="on") as router, contextlib.closing(Wire(router.read_port)) as reader:
        assert reader.value("SELECT count(*) FROM notes WHERE pg_is_in_recovery()") == "1"
        cluster.primary().ttorch("backup", "restore", "--to-time", moment, "--yes", timeout=150)
        cluster.wait_redundant(60)
        with pytest.raises(Ended):
            reader.value("SELECT count(*) FROM notes")


@pytest.mark.parametrize("change, reason", [("PASSWORD 'another'", "password has changed"), ("NOLOGIN", "not permitted to log in")])
def test_a_role_that_has_lost_its_right_does_not_move(cluster, router, change, reason):
    with contextlib.closing(router.connect(**ALICE)) as session:
        cluster.primary().query(f"ALTER ROLE alice {change}")
        router.restart()
        with pytest.raises(psycopg2.OperationalError):
            ask(session, "SELECT 1")
        router.wait(lambda: reason in router.log(), "it logs why")


def test_logins(cluster, router):
    with pytest.raises(psycopg2.OperationalError, match="password authentication failed"):
        router.connect(**{**ALICE, "password": "wrong"})
    with pytest.raises(psycopg2.OperationalError, match="has sent a SCRAM secret"):  # as PgBouncer does if it has no more
        router.connect(**{**ALICE, "password": cluster.primary().query("SELECT rolpassword FROM pg_authid WHERE rolname = 'alice'")})
    with pytest.raises(psycopg2.OperationalError, match="only by scram-sha-256 or trust"):
        router.connect(user="careless", password="plain", sslmode="disable")
    with pytest.raises(psycopg2.OperationalError, match='database "missing" does not exist'):
        router.connect(**ALICE, dbname="missing")
    with contextlib.closing(router.connect(**ALICE)) as session:
        assert ask(session, "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
        process = pathlib.Path(f"/proc/{router.process.pid}")
        assert (process / "environ").stat().st_uid == 0  # the kernel's sign of a process that leaves no core dump
        with (process / "mem").open("rb", 0) as memory:
            for start, end in re.findall(r"^(\w+)-(\w+) rw-p", (process / "maps").read_text(encoding="utf-8"), re.MULTILINE):
                if int(end, 16) - int(start, 16) < 1 << 28:  # the sanitizers reserve more
                    memory.seek(int(start, 16))
                    assert ALICE["password"].encode() not in memory.read(int(end, 16) - int(start, 16))


def test_the_router_verifies_the_server_as_its_clients_would(cluster, router):
    primary = cluster.primary()
    try:
        for options, refusal in (("sslmode=require channel_binding=require", None),
                                 ("sslmode=verify-full sslrootcert=system", "certificate")):
            primary.ttorch("config", "set", f"publish.options={options}", "--yes")
            router.wait(lambda: router.state()["routes"]["options"] == options, "it has the options")
            with pytest.raises(psycopg2.OperationalError, match=refusal) if refusal else contextlib.nullcontext():
                router.connect(**ALICE).close()
        primary.ttorch("config", "set", "publish.options=sslmode=require", "--yes")
        router.wait(lambda: router.state()["routes"]["options"] == "sslmode=require", "it has the options")
        router.stop()
        router.settings["keep_sessions"] = "off"
        router.start()
        with contextlib.closing(router.connect(sslmode="disable")) as former:  # it still has the URL of kept sessions
            assert ask(former, "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
    finally:
        primary.ttorch("config", "unset", "publish.options", "--yes")


def test_the_router_rejects_a_certificate_that_has_expired_or_names_another_host(make_cluster):
    cluster = make_cluster(1, postgresql={"hba": HBA}).bootstrap()
    primary, files = cluster.primary(), cluster.directory
    primary.query("CREATE ROLE alice LOGIN PASSWORD 'wönderland'")
    subprocess.run([SOURCE / "tests/certificates.sh", files], check=True, timeout=60)
    primary.ttorch("config", "set", f"publish.options=sslmode=verify-full sslrootcert={files}/ca.pem", "--yes")
    for name, refusal in ("server", None), ("m2", "is valid neither for"), ("expired", "has expired"):
        give(files / f"{name}.key")
        primary.query(f"ALTER SYSTEM SET ssl_cert_file = '{files}/{name}.pem'")
        primary.query(f"ALTER SYSTEM SET ssl_key_file = '{files}/{name}.key'")
        primary.query("SELECT pg_reload_conf()")
        cluster.wait(lambda: primary.query("SHOW ssl_key_file") == f"{files}/{name}.key", 20, "the certificate is loaded")
        with Router(cluster, keep_sessions="on") as router:
            with pytest.raises(psycopg2.OperationalError, match=refusal) if refusal else contextlib.nullcontext():
                router.connect(**ALICE).close()


def test_no_session_moves_across_a_loss_of_wal(cluster):
    """The session has left the primary and waits for its login, when that host is lost."""
    old = cluster.primary()
    with Router(cluster, keep_sessions="test") as router, contextlib.closing(Wire(router.port)) as session:
        session.ask(query("BEGIN"))
        pid = session.value("SELECT pg_backend_pid()")
        os.kill(old.postmaster(), signal.SIGSTOP)
        session.ask(query("COMMIT"))
        router.wait(lambda: ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8"), "the session has left")
        old.kill_everything()
        cluster.wait_new_primary(old)
        old.start()
        with pytest.raises(Ended, match="57P01"):
            session.value("SELECT 1")
        router.wait(lambda: "may lack commits" in router.log(), "it logs why")


@pytest.mark.parametrize("victim", ["router", "postgres", "daemon", "next"])
def test_a_crash_during_moves_doubles_no_row(cluster, victim):
    """With `test`, each user is at some step of a move at any time."""
    with Router(cluster, keep_sessions="test") as router:
        with Users(router) as users:
            old, epoch = cluster.primary(), cluster.epoch()
            if victim == "router":
                router.process.send_signal(signal.SIGKILL)
                router.process.wait()
            elif victim == "postgres":
                old.kill_postgres()
                cluster.wait_new_epoch(epoch)
            elif victim == "daemon":
                old.kill_daemon()
            else:
                cluster.standbys()[0].kill_postgres()
            users.wait_served()
        cluster.wait_redundant(60)
        users.check_rows()
        assert not [error for _, error in users.errors if isinstance(error, AssertionError)]
