"""Clients that write to one server each, whoever that is at the moment, and keep every acknowledgement.

Each acknowledgement has the timeline on which the row was written, which tells the epoch, and the times of question
and answer on this machine's monotonic clock. So it can be said afterwards whether two servers acknowledged at the
same time. A reader on each server keeps the rows that it saw there: none of them may disappear.
"""
import contextlib
import threading
import time

import psycopg2

from ledger import CONNECT_TIMEOUT, UNSURE, WRITE_TIMEOUT, Ledger, TooSlow, finish, rows, vanished

WRITE = "INSERT INTO ledger (number) VALUES (%s) RETURNING left(pg_walfile_name(pg_current_wal_insert_lsn()), 8)"
CLIENTS_MAX = 100  # so many may share the numbers


class Tenure:
    """What one server acknowledged on one timeline."""

    def __init__(self):
        self.last_sent = 0.0
        self.first_received = float("inf")

    def add(self, sent, received):
        self.last_sent = max(self.last_sent, sent)
        self.first_received = min(self.first_received, received)


class Client(Ledger):
    def __init__(self, server, number, enter, namespace):
        super().__init__([server.conninfo()], pause=0.05)
        self.server, self.number = server, number
        self.tenures = {}
        self.written = {}  # number: its timeline, and when it was sent
        self._recording = threading.Lock()
        self._enter, self._namespace = enter, namespace

    def _run(self):
        if self._namespace:
            self._enter(self._namespace)
        super()._run()

    def _connect(self):
        if "session is read-only" in self.last_error:
            self.last_error = "the server was a standby"
            self._await_end_of_recovery()
        return super()._connect()

    def _await_end_of_recovery(self):
        """Asks a standby in one session: a new login for each question would take a sixth of a processor."""
        standby = self.conninfos[0]
        with contextlib.suppress(psycopg2.Error, TooSlow), \
                contextlib.closing(psycopg2.connect(standby, sslmode="disable", async_=True)) as connection:
            finish(connection, CONNECT_TIMEOUT)
            cursor = connection.cursor()
            while self.conninfos[0] == standby:  # the client of a published address moves to the next primary
                cursor.execute("SELECT pg_is_in_recovery()")
                finish(connection, CONNECT_TIMEOUT)
                if not cursor.fetchone()[0] or self._stop.wait(self.pause):
                    return

    def _write(self, connection, number):
        number = number * CLIENTS_MAX + self.number
        del connection.notices[:]
        cursor, sent = connection.cursor(), time.monotonic()
        cursor.execute(WRITE, (number,))
        finish(connection, WRITE_TIMEOUT)
        received, timeline = time.monotonic(), int(cursor.fetchone()[0], 16)
        if not any(UNSURE in notice for notice in connection.notices):
            self.record(number, timeline, sent, received)

    def record(self, number, timeline, sent, received):
        self.tenure(timeline).add(sent, received)
        with self._recording:
            self.written[number] = timeline, sent
            self.acknowledged.append((number, received))

    def forget(self, is_given_up):
        """Takes back acknowledgements after a restore. `is_given_up` gets a row's number and timeline."""
        with self._recording:
            self.written = {number: row for number, row in self.written.items() if not is_given_up(number, row[0])}
            self.acknowledged = [entry for entry in self.acknowledged if entry[0] in self.written]

    def first_number_on(self, timeline):
        """The lowest number that was acknowledged on this timeline or a later one."""
        with self._recording:
            return min((number for number, row in self.written.items() if row[0] >= timeline), default=float("inf"))

    def tenure(self, timeline):
        return self.tenures.setdefault(timeline, Tenure())


class Clients:
    """Of every server two: on the network, and on the server's own host. `readers` read from the network."""

    readers = ()

    def __init__(self, servers, enter, readers=()):
        self.servers, self.readers = servers, readers
        self.each = [Client(server, 2 * i + inside, enter, server.namespace if inside else None)
                     for i, server in enumerate(servers) for inside in (0, 1)]

    def start(self):
        for client in [*self.readers, *self.each]:
            client.start()
        return self

    def stop(self):
        for client in [*self.each, *self.readers]:
            client.stop()

    def wrote_after(self, moment):
        return any(client.wrote_after(moment) for client in self.each)

    def count(self):
        return sum(len(client.acknowledged) for client in self.each)

    def outage(self, since):
        """The longest time without an acknowledgement from anyone that reaches past `since`."""
        times = sorted(when for client in self.each for _, when in list(client.acknowledged)) + [time.monotonic()]
        return max((after - before for before, after in zip(times, times[1:]) if after > since), default=0)

    def lost(self, connection):
        acknowledged = [number for client in self.each for number, _ in list(client.acknowledged)]
        assert acknowledged, f"nothing was ever acknowledged: {[client.last_error for client in self.each]}"
        there = rows(connection)
        return [number for number in acknowledged if number not in there]

    def vanished(self, connection):
        """Rows that a reader saw and that are not there, as (number, where it was seen)."""
        return vanished(self.readers, connection)

    def overlaps(self):
        """Each timeline has one server, and none acknowledges what was sent when a later one has acknowledged."""
        found, tenures = [], {}
        for client in self.each:
            for timeline, tenure in list(client.tenures.items()):
                server, known = tenures.setdefault(timeline, (client.server, Tenure()))
                known.add(tenure.last_sent, tenure.first_received)
                if server is not client.server:
                    found.append(f"timeline {timeline}: {server} and {client.server} acknowledged on it")
        ordered = sorted(tenures)
        for i, earlier in enumerate(ordered):
            for later in ordered[i + 1:]:
                (old, before), (new, after) = tenures[earlier], tenures[later]
                if before.last_sent > after.first_received:
                    found.append(f"{old} acknowledged on timeline {earlier} {before.last_sent - after.first_received:.3f} s"
                                 f" after {new} had on timeline {later}")
        return found
