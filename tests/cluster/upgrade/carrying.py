"""Two plain servers of different versions, one made of the other by pg_upgrade, and carrier.c between them."""
import contextlib
import json
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

import psycopg2

from cluster import BUILD, as_user, give
from upgrading import programs

SETTINGS = """
wal_level = logical
fsync = off
shared_buffers = 32MB
dynamic_shared_memory_type = mmap
listen_addresses = ''
wal_retrieve_retry_interval = 100ms
max_logical_replication_workers = 6
"""
OPTIONS = "-c statement_timeout=60s -c default_transaction_read_only=off"
PAST_THE_GUARD = "SET session_replication_role = replica"


def wait(condition, what):
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for this: {what}"
        time.sleep(0.02)


class Server:
    def __init__(self, pair, major):
        self.pair, self.major, self.data, self.process = pair, major, pair.directory / str(major), None
        self.log = pair.directory / f"{major}.log"
        pair.run(programs(major) / "initdb", "-D", self.data, "-U", "postgres", "-A", "trust", "--no-sync", "-E", "UTF8",
                 "--locale=C", *(["--no-data-checksums"] if major >= 18 else []))
        with (self.data / "postgresql.conf").open("a", encoding="utf-8") as file:
            file.write(f"{SETTINGS}port = {major}\nunix_socket_directories = '{pair.directory}'\n")

    def start(self):
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(as_user([programs(self.major) / "postgres", "-D", self.data]), cwd=self.data,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait(self.answers, f"PostgreSQL {self.major} answers")

    def answers(self):
        with contextlib.suppress(psycopg2.OperationalError):
            return self.run("SELECT 1", database="postgres")

    def stop(self, how):
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait()

    def connect(self, database="shop"):
        connection = psycopg2.connect(host=str(self.pair.directory), port=self.major, user="postgres", dbname=database,
                                      options=OPTIONS, client_encoding="UTF8")
        connection.autocommit = True
        return connection

    def run(self, *statements, database="shop"):
        """Returns the rows of the last statement."""
        with contextlib.closing(self.connect(database)) as connection:
            cursor = connection.cursor()
            for statement in statements:
                cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None

    def databases(self):
        return self.run("SELECT datname, oid FROM pg_database WHERE datallowconn", database="postgres")


class Pair:
    """`fill(server)` makes the data in the old version. The new one then follows it, until `turn`."""

    def __init__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="ttorch-"))
        self.live = self.side = self.carrier = None
        (self.directory / "data.upgrade").mkdir()
        shutil.copy(BUILD / "tests/carrier", self.directory)
        give(self.directory)
        give(self.directory / "data.upgrade")

    def run(self, *command):
        done = subprocess.run(as_user(command), cwd=self.directory, capture_output=True, text=True, check=False)
        logs = self.directory.rglob("pg_upgrade_dump_*.log")
        assert done.returncode == 0, "\n".join([done.stdout[-500:], done.stderr, *(log.read_text(errors="replace")[-900:] for log in logs)])

    def build(self, old, new, fill):
        self.live, self.side = Server(self, old), Server(self, new)
        self.live.start()
        fill(self.live)
        self.start_carrier()
        self.succeeds("prepare")
        self.live.stop(signal.SIGINT)
        self.run(programs(new) / "pg_upgrade", "-b", programs(old), "-d", self.live.data, "-D", self.side.data, "-U", "postgres",
                 "--no-sync")
        self.live.start()
        self.side.start()
        self.subscribe()

    def subscribe(self):
        for name, oid in self.live.databases():
            slot = f"ttorch__upgrade_from_{self.live.major}_{oid}"
            self.live.run(f"SELECT pg_create_logical_replication_slot('{slot}', 'pgoutput')", database=name)
            self.side.run(PAST_THE_GUARD, f"CREATE SUBSCRIPTION ttorch_upgrade CONNECTION $$host={self.directory} "
                          f"port={self.live.major} user=postgres dbname='{name}'$$ PUBLICATION ttorch_upgrade "
                          f"WITH (slot_name = '{slot}', create_slot = false, copy_data = false, streaming = off)", database=name)

    def turn(self):
        """Both servers change places. Nobody may be writing."""
        self.succeeds("begin", "complete")
        for name, _ in self.live.databases():
            self.side.run(PAST_THE_GUARD, "DROP SUBSCRIPTION ttorch_upgrade", database=name)
        self.live, self.side = self.side, self.live
        self.subscribe()
        self.start_carrier()

    def start_carrier(self):
        self.stop_carrier()
        self.carrier = subprocess.Popen(as_user([self.directory / "carrier", self.directory, self.live.major, self.side.major]),
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=self.directory)

    def stop_carrier(self):
        if self.carrier is not None:
            with self.carrier:
                self.carrier.terminate()

    def catch_up(self):
        (lsn,), = self.live.run("SELECT pg_logical_emit_message(true, 'test', '')")
        wait(lambda: self.live.run(f"SELECT count(*) FROM pg_stat_replication WHERE write_lsn >= '{lsn}'") ==
             self.live.run("SELECT count(*) FROM pg_replication_slots"), "the side has all commits")

    def step(self, name):
        if name == "complete":
            self.catch_up()
        print(name, file=self.carrier.stdin, flush=True)
        return json.loads(self.carrier.stdout.readline())

    def succeeds(self, *names):
        """Returns the steps that the last one has reported."""
        for name in names:
            answer = self.step(name)
            assert answer["ok"], f"{name}: {answer}"
        return answer["steps"]

    @property
    def note(self):
        """Of the last step that succeeded. Without it, the next one examines everything."""
        return self.directory / "data.upgrade/carried"

    def agree(self, sql, database="shop"):
        """Asserts that both servers give the same answer, and returns it."""
        rows = self.live.run(sql, database=database)
        assert self.side.run(sql, database=database) == rows
        return rows

    def close(self):
        self.stop_carrier()
        for server in filter(None, (self.live, self.side)):
            server.stop(signal.SIGQUIT)
        shutil.rmtree(self.directory)
