"""One upgrade from 17 to 18 without data checksums, which is interrupted in its build and on both sides of its switch."""
import contextlib
import itertools
import pathlib
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import processes
from cluster import as_user
from upgrading import make_upgrading, programs  # noqa: F401

OLD, NEW = 17, 18
ORIGINS_OF_18 = 10  # by default; the upgrade needs one more for each database
CREATOR = "FROM pg_stat_activity WHERE query ~ 'pg_create_logical_replication_slot' AND pid <> pg_backend_pid()"


def disable_checksums(member):
    """The initdb of 18 enables them by default, and pg_upgrade then rejects the pair."""
    member.stop()
    subprocess.run(as_user([programs(OLD) / "pg_checksums", "--disable", "-D", member.pgdata]), check=True, capture_output=True)
    member.start()
    member.cluster.wait_redundant()


def use_own_certificate(member):
    """In the data directory, where PostgreSQL looks by default."""
    subprocess.run(as_user(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=m1", "-keyout", "server.key",
                            "-out", "server.crt"]), cwd=member.pgdata, check=True, capture_output=True)
    member.ttorch("config", "set", "ssl_cert_file=server.crt", "ssl_key_file=server.key", "--yes")


class Writer:
    """A new slot waits for the open transactions. One of this writer's is always open, so it controls each step of a slot."""

    def __init__(self, member):
        self.member, self.numbers = member, itertools.count()
        self.connection = self.begin()

    def begin(self):
        connection = self.member.connect()
        connection.cursor().execute("BEGIN; INSERT INTO chain VALUES (%s)", (next(self.numbers),))
        return connection

    def commit(self):
        with contextlib.closing(self.connection):
            self.connection.cursor().execute("COMMIT")

    def renew(self):
        following = self.begin()
        self.commit()
        self.connection = following

    def wait_first_slot(self):
        """Before it publishes the tables, the build waits for older transactions, too."""
        def look():
            if f"process {self.connection.get_backend_pid()}" in str(self.member.upgrade_state()):
                self.renew()
            return self.holds_up_a_slot()
        self.member.cluster.wait(look, 60, "a slot waits")

    def holds_up_a_slot(self):
        return self.member.query(f"SELECT count(*) {CREATOR} AND %s = ANY (pg_blocking_pids(pid))", self.connection.get_backend_pid())

    def has_slot_ended(self):
        return self.member.query(f"SELECT count(*) {CREATOR} AND state = 'active'") == 0

    def commit_behind_the_last_slot(self):
        """The copy is replayed up to the end of that slot's last record. The slot also sends this commit, which begins there."""
        member, wait = self.member, self.member.cluster.wait
        while True:
            wait(self.holds_up_a_slot, 20, "a slot waits")
            with frozen_task(member):
                self.renew()
                wait(lambda: self.holds_up_a_slot() or self.has_slot_ended(), 30, "the slot gets on")
                if member.query("SELECT count(confirmed_flush_lsn) = (SELECT count(*) FROM pg_database WHERE datallowconn) "
                                "FROM pg_replication_slots"):
                    self.commit()
                    return next(self.numbers)


@contextlib.contextmanager
def frozen_task(member):
    def is_task(pid):
        with contextlib.suppress(OSError):
            return b"--worker\0upgrade" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
        return False
    pid = next(filter(is_task, processes.descendants(member.daemon.pid)))
    processes.send([pid], signal.SIGSTOP)
    try:
        yield
    finally:
        processes.send([pid], signal.SIGCONT)


@pytest.mark.limit(360)
def test_each_step_continues_or_begins_again(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, old=OLD, new=NEW)
    member = cluster["m1"]
    disable_checksums(member)
    use_own_certificate(member)
    member.query("CREATE TABLE chain (number int); ALTER TABLE chain REPLICA IDENTITY FULL")
    for number in range(ORIGINS_OF_18):
        member.query(f"CREATE SUBSCRIPTION idle{number} CONNECTION 'dbname=none' PUBLICATION none WITH (connect = false)")
        member.query("SELECT pg_replication_origin_advance('pg_' || oid, '0/1') FROM pg_subscription WHERE subname = %s", f"idle{number}")

    # ttorchd is killed when the first copy exists, and its slots are half made.
    writer = Writer(member)
    with ThreadPoolExecutor() as threads:
        threads.submit(cluster.upgrade, NEW, check=False)
        writer.wait_first_slot()
        first = member.query(f"SELECT pid {CREATOR}")
        member.kill_daemon()
        cluster.wait(lambda: member.query(f"SELECT count(*) {CREATOR} AND pid <> %s", first), 60, "the build begins again")
        rows = writer.commit_behind_the_last_slot()
    assert cluster.wait_ready()["failures"] == 0

    # It is killed again when the new version is open, and the way back is not set up yet.
    with ThreadPoolExecutor() as threads:
        threads.submit(cluster.upgrade, "switch", "--within", "20s", check=False)
        state = cluster.wait_upgrade(lambda state: state["is_switched"] and state["open"] or state["failures"], "the switch has ended")
        assert state["failures"] == 0, state["reason"]
        member.kill_daemon()
    assert member.query("SELECT array_agg(number ORDER BY number) FROM chain") == list(range(rows))
    assert (member.major(), member.query("SHOW data_checksums")) == (NEW, "off")

    member.query("INSERT INTO chain VALUES (%s)", rows)
    cluster.wait_ready()
    member.kill_side()
    end = member.query("INSERT INTO chain VALUES (%s) RETURNING pg_current_wal_insert_lsn()", rows + 1)
    cluster.wait(lambda: member.query("SELECT bool_and(confirmed_flush_lsn >= %s) FROM pg_replication_slots", end), 60,
                 "the old version follows again")
    cluster.wait_ready()
    rules = member.pgdata / "pg_hba.conf"
    before = rules.read_text(encoding="utf-8")
    rules.write_text(before + "host all all ::1/128 oauth issuer=x scope=y\n", encoding="utf-8")
    assert "pg_hba.conf uses oauth" in cluster.upgrade("back", check=False).stderr
    rules.write_text(before, encoding="utf-8")
    cluster.upgrade("back", "--within", "20s")
    state = cluster.upgrade_state()
    assert (member.major(), state["failures"]) == (OLD, 0)
    assert member.query("SELECT array_agg(number ORDER BY number) FROM chain") == list(range(rows + 2))
