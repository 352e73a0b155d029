"""One cluster of `./dev bench busy` with its data and its clients, and one round of an event on it."""
import bisect
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import sys
import threading
import time

import psycopg2

from app_host import SCHEMA, AppHost, as_conninfo
from busy_figures import WINDOW, find_pause, find_usual_rate
from busy_hosts import SYSTEMS
from cluster import BUILD
from faults import FAULTS
from usage import Usage

CLIENTS = pathlib.Path(__file__).resolve().with_name("busy_clients.py")
ROWS_PER_GIGABYTE = 1_310_720  # ten rows fill a page
BULK_ROWS = 1_000_000
TABLES = """
    CREATE TABLE account (id int PRIMARY KEY, balance int, name char(750)) WITH (autovacuum_enabled = off);
    CREATE TABLE bulk (id int PRIMARY KEY, balance int, name char(84)) WITH (autovacuum_enabled = off);
    CREATE TABLE receipt (number bigint);
    GRANT ALL ON account, receipt TO writer"""
LARGE_UPDATE = "UPDATE bulk SET balance = balance + 1"
REPORT = "SELECT pg_sleep(600) FROM (SELECT count(*) FROM item) counted"
HELD_BYTES, UPDATED_BYTES = 300 << 20, 100 << 20  # of WAL before the event, with reports and during a large UPDATE
POSITION = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - '0/0'"
PATIENCE, POLL = 180, 0.1  # seconds


class Clients:
    """Runs busy_clients.py, and reads its commits."""

    def __init__(self, stage, load):
        self.load, self.moments, self.numbers = load, [], set()
        path = stage.hosts.directory / "commits"
        words = [as_conninfo(stage.way.keywords("writer")), load.connections, load.rate, stage.rows, time.monotonic_ns()]
        with path.open("wb") as output:
            self.process = stage.host.start("clients", [sys.executable, "-B", CLIENTS, *words], output)
        self.file, self._rest = path.open("rb"), b""

    def read(self):
        """Returns the moments of all commits."""
        *lines, self._rest = (self._rest + self.file.read()).split(b"\n")
        for moment, number in map(bytes.split, lines):
            bisect.insort(self.moments, float(moment))
            self.numbers.add(int(number))
        return self.moments


@contextlib.contextmanager
def repeating(member, sql):
    """Runs the statement again and again, also after PostgreSQL has cancelled it, until its session ends."""
    connection, is_over = member.connect(keepalives_idle=1, keepalives_interval=1), threading.Event()

    def repeat():
        while not connection.closed and not is_over.is_set():
            with contextlib.suppress(psycopg2.Error):
                connection.cursor().execute(sql)
    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        while thread.is_alive():
            with contextlib.suppress(psycopg2.Error):
                connection.cancel()
            thread.join(POLL)
        connection.close()


class Stage:
    def __init__(self, system, gigabytes):
        hosts_type, way_type = SYSTEMS[system]
        self.name, self.rows = f"busy-{system}-{gigabytes:g}", max(int(gigabytes * ROWS_PER_GIGABYTE), 1000)
        self.hosts, self.host, self.clients = hosts_type(gigabytes).start(), None, None
        try:
            self.wait_streaming()
            self.host = AppHost(self.hosts)
            self.hosts.primary().query(f"{SCHEMA}; {TABLES}")
            self.fill("account", self.rows)
            self.way = way_type(self.hosts, self.host)
            self.way.wait_open()
            for member in self.hosts.primary(), *self.hosts.standbys():
                member.query("CHECKPOINT")
        except BaseException:
            self.close()
            raise

    def close(self):
        self.hosts.keep_logs(BUILD / "bench-logs" / self.name)
        self.stop_clients()
        if self.host is not None:
            self.host.close()
        self.hosts.close()

    # ---- waiting ----

    def wait(self, predicate, what):
        """Asks seldom, because the questions run on the processors that are measured."""
        return self.hosts.wait(lambda: predicate() or time.sleep(POLL), PATIENCE, what, despite=psycopg2.Error)

    def wait_streaming(self):
        self.wait(self.hosts.is_redundant, "all members stream")

    def wait_replayed(self):
        written = self.hosts.primary().query(POSITION)
        self.wait(lambda: all(member.query(POSITION) >= written for member in self.hosts.members), "the standbys replay")

    def wait_usual_rate(self, since):
        return self.wait(lambda: find_usual_rate(self.clients.read(), since, self.clients.load.rate), "the usual rate")

    def wait_logins(self):
        primary, count = self.hosts.primary(), "SELECT count(*) FROM pg_stat_activity WHERE usename = 'writer'"
        self.wait(lambda: primary.query(count) == self.clients.load.connections, "all clients are connected")

    # ---- data and load ----

    def fill(self, table, rows):
        for first in range(1, rows + 1, BULK_ROWS):
            self.hosts.primary().query(f"INSERT INTO {table} SELECT id, 0, '' FROM generate_series(%s, %s) id", first,
                                       min(first + BULK_ROWS - 1, rows))
            self.wait_replayed()

    def stop_clients(self):
        if self.clients is not None:
            self.host.stop(self.clients.process)
            self.clients.file.close()

    def start_clients(self, load):
        self.stop_clients()
        self.clients = Clients(self, load)

    def prepare_bulk(self):
        if self.hosts.primary().query("SELECT pg_relation_size('bulk')") == 0:
            self.fill("bulk", BULK_ROWS)
        self.hosts.primary().query("VACUUM (TRUNCATE off) bulk")
        self.wait_replayed()

    def begin_update(self, stack):
        primary = self.hosts.primary()
        self.prepare_bulk()
        goal = primary.query(POSITION) + UPDATED_BYTES
        stack.enter_context(repeating(primary, LARGE_UPDATE))
        self.wait(lambda: primary.query(POSITION) >= goal, "the UPDATE writes")

    def begin_reports(self, stack):
        """Each standby runs a report whose rows VACUUM removes. Then the primary writes the WAL that the reports hold back."""
        primary = self.hosts.primary()
        self.prepare_bulk()
        for standby in self.hosts.standbys():
            stack.enter_context(repeating(standby, REPORT))
            self.wait(lambda: standby.query("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), "a report runs")
        primary.query("UPDATE item SET name = name")
        primary.query("VACUUM item")
        goal, portion = primary.query(POSITION) + HELD_BYTES, BULK_ROWS // 10
        for first in itertools.cycle(range(0, BULK_ROWS, portion)):
            primary.query(f"{LARGE_UPDATE} WHERE id > %s AND id <= %s", first, first + portion)
            if primary.query(POSITION) >= goal:
                return

    def cool_standbys(self, _stack):
        for standby in self.hosts.standbys():
            self.hosts.primary().query("CHECKPOINT")  # Otherwise the replay after the restart would warm the cache.
            self.wait_replayed()
            self.hosts.restart_standby(standby)
            self.wait_streaming()
            standby.drop_cache()

    # ---- a round ----

    def strike(self, blow, primary):
        """Returns the function that heals the fault, if it needs one."""
        if blow == "logins":
            primary.query("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'writer'")
            return None
        if blow != "switchover":
            return FAULTS[blow](primary)
        self.hosts.switchover()
        self.wait(lambda: self.hosts.primary() not in (None, primary), "another member is the primary")
        return None

    def time_streaming(self, struck):
        """Returns when all members stream again. It does not ask before the pause is over."""
        self.wait(lambda: self.clients.moments[-1] > struck + 2 * POLL and all(member.is_on for member in self.hosts.members), "a commit")
        self.wait_streaming()
        return time.monotonic()

    def read_processor_seconds(self):
        return Usage([self.clients.process.pid]).seconds, sum(member.processor_seconds() for member in self.hosts.members)

    def count_lost_rows(self):
        self.clients.read()
        numbers = self.clients.numbers
        return len(numbers - set(self.hosts.primary().query("SELECT array_agg(number) FROM receipt WHERE number >= %s", min(numbers))))

    def measure(self, event):
        """Returns the figures of one round, in seconds. A lost host stays off until the usual rate is back."""
        self.hosts.wait_ready()
        self.wait_replayed()
        self.wait_logins()
        self.wait_usual_rate(time.monotonic() - WINDOW)
        with contextlib.ExitStack() as stack:
            if event.condition:
                {"update": self.begin_update, "reports": self.begin_reports, "cold": self.cool_standbys}[event.condition](stack)
            primary = self.hosts.primary()
            time.sleep(random.uniform(0, self.way.period))
            forecast = self.hosts.forecast() if event.blow == "power cut" else None
            used, begun = self.read_processor_seconds(), time.monotonic()
            heal = self.strike(event.blow, primary)
            struck = time.monotonic()
            streaming = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1)).submit(self.time_streaming, struck)
            try:
                ended = self.wait_usual_rate(struck)
                clients, servers = (now - then for now, then in zip(self.read_processor_seconds(), used))
            finally:
                healed = time.monotonic()
                if heal is not None:
                    heal()
            streamed = streaming.result()
        stopped, resumed = (begun, begun) if event.blow == "logins" else find_pause(self.clients.moments, begun, ended)
        commits = sum(begun <= moment < ended for moment in self.clients.moments)
        return {"missed": max(ended - begun - commits / self.clients.load.rate, 0.0),
                "when": time.strftime("%H:%M:%S", time.gmtime(time.time() - time.monotonic() + stopped)),
                "pause": resumed - stopped or None,
                "usual": find_usual_rate(self.clients.moments, resumed, self.clients.load.rate) - resumed,
                "stream": None if event.blow == "logins" else streamed - (healed if event.blow == "power cut" else min(stopped, struck)),
                "forecast": forecast, "clients": clients, "servers": servers, "lost": self.count_lost_rows()}
