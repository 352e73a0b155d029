"""No read on a replica is older than read.max_lag, and none misses what its own session has written: while a replay is paused,
while a replica is frozen, and during a failover. The readers keep their sessions, as the pool of an application does."""
import configparser
import signal
import threading
import time

import psycopg2
import pytest

import processes

MAX_LAG = 12  # seconds


def resume_replay(member):
    """ttorch ends every session of a replica that is too old, so this can take more than one try."""
    try:
        member.query("SELECT pg_wal_replay_resume()")
    except psycopg2.OperationalError:
        return False
    return True


class Worker(threading.Thread):
    """Calls `work` with a connection, and connects again when that ends."""

    def __init__(self, conninfo):
        super().__init__(daemon=True)
        self.conninfo, self.ends, self.trouble, self.connection = conninfo, threading.Event(), None, None
        self.start()

    def run(self):
        try:
            while not self.ends.wait(0.01):
                self.once()
        except AssertionError as error:
            self.trouble = error

    def once(self):
        try:
            if self.connection is None:
                self.connection = psycopg2.connect(self.conninfo())
                self.connection.autocommit = True
            self.work(self.connection.cursor())
        except psycopg2.Error:
            self.connection = None

    def finish(self):
        self.ends.set()
        self.join(60)
        assert not self.is_alive(), "it still waits for an answer"
        if self.trouble:
            raise self.trouble


class Writer(Worker):
    def __init__(self, conninfo):
        self.number, self.acknowledged = 0, [(0, 0)]  # (when, number)
        super().__init__(conninfo)

    def work(self, cursor):
        self.number += 1
        cursor.execute("INSERT INTO note VALUES (%s)", [self.number])
        self.acknowledged.append((time.monotonic(), self.number))

    def newest_before(self, moment):
        return max(number for at, number in self.acknowledged if at <= moment)


class Reader(Worker):
    def __init__(self, conninfo, writer):
        self.writer, self.on_replicas = writer, 0
        super().__init__(conninfo)

    def work(self, cursor):
        oldest = self.writer.newest_before(time.monotonic() - MAX_LAG)
        cursor.execute("SELECT coalesce(max(number), 0), pg_is_in_recovery(), current_setting('cluster_name') FROM note "
                       "WHERE number > 0")  # the negative numbers are the author's
        number, on_replica, member = cursor.fetchone()
        assert number >= oldest, f"{member} shows {number}, and {oldest} was acknowledged {MAX_LAG} s before the question"
        self.on_replicas += on_replica
        if not on_replica:  # its standby was promoted, and ttorch would send it back only after a minute
            self.connection.close()
            self.connection = None


class Author(Worker):
    """Reads what it has just written, as docs/clients/OWN_WRITES.md says."""

    def __init__(self, conninfo, replica):
        self.replica, self.number, self.read = replica, 0, 0
        super().__init__(conninfo)

    def work(self, cursor):
        self.number -= 1
        cursor.execute("INSERT INTO note VALUES (%s)", [self.number])
        cursor.execute("SELECT pg_current_wal_insert_lsn()::text")
        position, = cursor.fetchone()
        with psycopg2.connect(self.replica()) as connection, connection.cursor() as other:
            other.execute("SELECT pg_last_wal_replay_lsn() >= %s::pg_lsn", [position])
            reader = other if other.fetchone()[0] else cursor
            reader.execute("SELECT count(*) FROM note WHERE number = %s", [self.number])
            assert reader.fetchone() == (1,), f"{self.number} is missing"
        connection.close()
        self.read += 1


def wait_while_they_work(cluster, workers, predicate, what):
    """A worker that has seen a wrong answer stops. Then the test fails with that answer, and waits no longer."""
    cluster.wait(lambda: any(worker.trouble for worker in workers) or predicate(), 60, what)
    for worker in workers:
        if worker.trouble:
            raise worker.trouble


def lists_both_replicas(cluster):
    """Whether the service file sends readers to both. Until then it names the primary, and who connects there stays there."""
    readers = configparser.ConfigParser(interpolation=None)
    readers.read(cluster.members[0].directory / "services")
    ports = readers.get("ro", "port", fallback="").split(",")
    return {str(standby.port) for standby in cluster.standbys()} <= set(ports)


def begin(cluster):
    for member in cluster.members:
        member.write_config(read={"max_lag": f"{MAX_LAG}s"},
                            publish={"user": "postgres", "service_file": str(member.directory / "services")})
    cluster.bootstrap()
    cluster.wait_redundant()
    cluster.primary().query("CREATE TABLE note (number int)")
    cluster.wait(lambda: lists_both_replicas(cluster), 30, "the service file lists both replicas")


@pytest.mark.limit(240)
def test_no_read_is_too_old(make_cluster, monkeypatch, request):
    cluster = make_cluster(3)
    begin(cluster)
    monkeypatch.setenv("PGSERVICEFILE", str(cluster.members[0].directory / "services"))
    writer = Writer(lambda: "service=rw")
    readers = [Reader(lambda: "service=ro", writer) for _ in range(4)]
    author = Author(lambda: "service=rw", lambda: "service=ro")
    workers = (writer, author, *readers)
    for worker in workers:  # after a failure they would go on, with the cluster of a later test
        request.addfinalizer(worker.ends.set)
    paused, frozen = cluster.standbys()
    wait_while_they_work(cluster, workers, lambda: all(reader.on_replicas > 10 for reader in readers) and author.read > 10,
                         "all read on replicas")
    paused.query("SELECT pg_wal_replay_pause()")
    stopped = frozen.postmaster()
    processes.send(frozen.postgres_processes(), signal.SIGSTOP)
    cluster.wait(lambda: f"and read.max_lag is {MAX_LAG} s" in cluster.primary().ttorch("status"), 60, "a replica is too old")
    cluster.wait(lambda: frozen.postmaster() not in (stopped, None), 60, "the frozen PostgreSQL is started again")
    cluster.wait(lambda: resume_replay(paused), 10, f"{paused} replays again")
    cluster.wait_redundant()
    epoch = cluster.epoch()
    cluster.primary().kill_postgres()
    cluster.wait_new_epoch(epoch)
    before = [reader.on_replicas for reader in readers]
    wait_while_they_work(cluster, workers, lambda: sum(reader.on_replicas for reader in readers) > sum(before) + 10,
                         "they read on replicas again")
    for worker in workers:
        worker.finish()
