"""A client that writes numbered rows without a pause and keeps every acknowledgement with its time; and a reader on each
server, which keeps every row that it ever saw there.

So two promises are checked: no row that was acknowledged is lost (`lost`), and no row that anybody saw disappears
(`vanished`). What a primary shows was acknowledged to its writer; so what counts is what standbys show. Not all of them
promise anything (docs/REPLICATION.md): `Cluster.readers` says where to read.

The writer connects as an application with a list of hosts would, but bounds each attempt and each write itself, so that
what hangs costs it a known time. A reader takes any server that lets it in, be it for a few milliseconds.
"""
import datetime
import itertools
import select
import threading
import time

import psycopg2
import psycopg2.extensions

CONNECT_TIMEOUT = 0.5  # a host that is frozen answers nothing
WRITE_TIMEOUT = 1.0  # then it tries the next one; whether that row is in, it does not know
DENSE_PAUSE = 0.005  # between two commits: a fault often meets one in flight. With its readers, this takes half a processor
SPARSE_PAUSE = 0.03
READ_PAUSE = 0.01
PRIMARY_PAUSE = 0.2
VISIBLE_WITHIN = 5.0  # a standby may show a row before its commit has returned on the primary
UNSURE = "might not have been replicated"  # PostgreSQL's warning when a wait was cancelled: no acknowledgement


class TooSlow(Exception):
    pass


def finish(connection, timeout):
    """Drives a non-blocking connection until it is done."""
    deadline = time.monotonic() + timeout
    while (state := connection.poll()) != psycopg2.extensions.POLL_OK:
        left = deadline - time.monotonic()
        if left <= 0:
            raise TooSlow()
        reading = [connection] if state == psycopg2.extensions.POLL_READ else []
        writing = [connection] if state == psycopg2.extensions.POLL_WRITE else []
        select.select(reading, writing, [], left)


def first_number():
    """Later ledgers have higher numbers: a standby may still show the rows of an earlier one, emptied since."""
    return time.time_ns() // 1000


def rows(connection):
    with connection.cursor() as cursor:
        cursor.execute("SELECT number FROM ledger")
        return {number for number, in cursor.fetchall()}


def vanished(readers, connection):
    """Rows that somebody saw and that are not there, as (number, where it was seen first)."""
    seen = {number: where for reader in readers for number, where in reader.rows_seen().items()}
    deadline = time.monotonic() + VISIBLE_WITHIN
    while (gone := seen.keys() - rows(connection)) and time.monotonic() < deadline:
        time.sleep(READ_PAUSE)
    return sorted((number, seen[number]) for number in gone)


class Reader:
    """Reads the end of the ledger on one server, whatever that server is at the moment. The table only grows, so each
    look begins two pages before the last one seen."""

    QUERY = ("SELECT (max(ctid)::text::point)[0]::bigint, array_agg(number), pg_is_in_recovery() "
             "FROM ledger WHERE ctid >= '(%s,0)'")

    def __init__(self, name, conninfo, above, pause=READ_PAUSE):
        self.name, self.conninfo, self.above, self.pause = name, conninfo, above, pause
        self._seen = {}  # number: where and when
        self._seen_lock = threading.Lock()  # tests look at the rows while the thread adds some
        self.last_error = ""
        self._page = 0
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def start(self):
        self._thread.start()
        return self

    def stop(self):
        self._stop.set()
        self._thread.join(timeout=10)

    def _look(self, connection):
        cursor = connection.cursor()
        cursor.execute(self.QUERY, (max(self._page - 2, 0),))
        finish(connection, WRITE_TIMEOUT)
        page, numbers, is_standby = cursor.fetchone()
        self._page = page or 0
        where = f"{self.name} at {datetime.datetime.now():%T.%f}"
        with self._seen_lock:
            for number in numbers or ():
                if is_standby and number > self.above:
                    self._seen.setdefault(number, where)
        if not is_standby:  # it becomes one only by a restart, which ends this connection
            select.select([connection], [], [], PRIMARY_PAUSE)

    def rows_seen(self):
        with self._seen_lock:
            return dict(self._seen)

    def forget(self, is_given_up):
        with self._seen_lock:
            self._seen = {number: where for number, where in self._seen.items() if not is_given_up(number)}

    def _run(self):
        connection = None
        while not self._stop.wait(self.pause):
            try:
                if connection is None:
                    connection = psycopg2.connect(self.conninfo, async_=True)
                    finish(connection, CONNECT_TIMEOUT)
                self._look(connection)
            except (psycopg2.Error, TooSlow) as error:
                self.last_error = str(error) or "timed out"
                if connection is not None:
                    connection.close()
                connection = None
        if connection is not None:
            connection.close()


class Ledger:
    """`conninfos`: one a data member. `readers` are started and stopped with it."""

    def __init__(self, conninfos, pause=DENSE_PAUSE, writers=1, readers=(), retry_pause=0):
        self.conninfos = conninfos
        self.pause = pause
        self.retry_pause = retry_pause  # added while no server takes writes: each attempt starts a backend on all of them
        self.acknowledged = []  # (number, when), in order
        self.last_error = ""
        self.readers = readers
        self._numbers = itertools.count(first_number())
        self._stop = threading.Event()
        self._threads = [threading.Thread(target=self._run, daemon=True) for _ in range(writers)]

    def start(self):
        for thread in [*self._threads, *self.readers]:
            thread.start()
        return self

    def stop(self):
        self._stop.set()
        for thread in self._threads:
            thread.join(timeout=10)
        for reader in self.readers:
            reader.stop()

    # ---- what was seen ----

    def wrote_after(self, moment):
        return bool(self.acknowledged) and self.acknowledged[-1][1] > moment

    def lost(self, connection):
        """Numbers that were acknowledged and are not there."""
        acknowledged = [number for number, _ in list(self.acknowledged)]
        assert acknowledged, f"the ledger never got an acknowledgement: {self.last_error}"
        there = rows(connection)
        return [number for number in acknowledged if number not in there]

    def vanished(self, connection):
        """Rows that a reader saw and that are not there, as (number, where it was seen)."""
        return vanished(self.readers, connection)

    # ---- the threads ----

    def _connect(self):
        for conninfo in self.conninfos:
            connection = None
            try:
                connection = psycopg2.connect(conninfo + " target_session_attrs=read-write", async_=True)
                finish(connection, CONNECT_TIMEOUT)
                return connection
            except (psycopg2.Error, TooSlow) as error:
                self.last_error = str(error) or "timed out"
                if connection is not None:
                    connection.close()
        return None

    def _write(self, connection, number):
        del connection.notices[:]
        cursor = connection.cursor()  # the connection does not hold it
        cursor.execute("INSERT INTO ledger (number) VALUES (%s)", (number,))
        finish(connection, WRITE_TIMEOUT)
        if not any(UNSURE in notice for notice in connection.notices):
            self.acknowledged.append((number, time.monotonic()))

    def _run(self):
        connection = None
        while not self._stop.is_set():
            try:
                connection = connection or self._connect()
                if connection is not None:
                    self._write(connection, next(self._numbers))
            except (psycopg2.Error, TooSlow) as error:
                self.last_error = str(error) or "timed out"
                connection.close()
                connection = None
                continue
            self._stop.wait(self.pause + (self.retry_pause if connection is None else 0))
        if connection is not None:
            connection.close()
