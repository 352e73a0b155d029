"""Work that stands still for some seconds is not broken off: a busy server, a reader with a slow disk, a clone, a backup.

All of them stall at the same time, so the tests of this file take that time only once.
"""
import concurrent.futures
import contextlib
import io
import signal
import subprocess
import time

import psycopg2
import pytest

import processes
from cluster import PASSWORD, Cluster, Member, as_user, free_ports, give, postgres_programs
from poolers import PgBouncer
from test_strangers import command_of

pytestmark = pytest.mark.limit(300)

STALL = 7  # seconds; ttorch gives up a silent standby after 5
ROWS = 40_000  # of 1 kB: more than the kernel's buffers take
RATE_KB = 256  # a second: no copy of the data ends before the tests do


class PooledMember(Member):
    def settings(self):
        base = super().settings()
        base["publish"] = {"pgbouncer_file": str(self.directory / "databases.ini"), "user": "postgres"}
        base["postgresql"]["hba"].append("host replication postgres 127.0.0.1/32 trust")
        return base


class Lone(Cluster):
    member_type = PooledMember

    def __init__(self):
        super().__init__(1, replication={"clone_rate": f"{RATE_KB}kB"})


def stall(pids):
    """As if they waited for a disk."""
    processes.send(pids, signal.SIGSTOP)
    try:
        time.sleep(STALL)
    finally:
        processes.send(pids, signal.SIGCONT)


def copy_to_busy_server(cluster):
    """Returns how many rows have arrived."""
    primary = cluster.primary()
    primary.query(f"""CREATE UNLOGGED TABLE load (number int, body text);
        CREATE FUNCTION busy() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_sleep({STALL}); RETURN NEW; END$$;
        CREATE TRIGGER busy BEFORE INSERT ON load FOR EACH ROW WHEN (NEW.number = 0) EXECUTE FUNCTION busy()""")
    rows = io.StringIO("".join(f"{number}\t{1000 * 'x'}\n" for number in range(ROWS)))
    with contextlib.closing(psycopg2.connect(primary.ttorch("dsn", "--user", "postgres", "--database", "postgres"))) as session:
        cursor = session.cursor()
        cursor.copy_expert("COPY load FROM STDIN", rows)
        return cursor.rowcount


def read_slowly_behind_pooler(cluster):
    """Returns how many rows have arrived."""
    pooler = PgBouncer(cluster.primary(), free_ports(1)[0]).start()
    command = [postgres_programs() / "psql", "-X", f"host=127.0.0.1 port={pooler.port} user=postgres password='{PASSWORD}'",
               "-c", f"COPY (SELECT repeat('x', 1000) FROM generate_series(1, {ROWS})) TO STDOUT"]
    try:
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as reader:
            assert reader.stdout.readline()
            stall([reader.pid])
            return 1 + sum(1 for _ in reader.stdout)
    finally:
        pooler.stop()


def keeps_its_sender(cluster, name, find_pids):
    """Whether the WAL sender of this application is still there after its processes have stalled."""
    primary = cluster.primary()
    sender = "SELECT min(pid) FROM pg_stat_replication WHERE application_name = %s AND state = 'streaming'"
    before = cluster.wait(lambda: primary.query(sender, name), 30, f"{name} receives WAL")
    stall(find_pids())
    return primary.query(sender, name) == before


def back_up_to_slow_disk(cluster):
    primary, directory = cluster.primary(), cluster.directory / "backup"
    directory.mkdir(mode=0o700)
    give(directory)
    command = [postgres_programs() / "pg_basebackup", "-D", directory, "-c", "fast", "--max-rate", f"{RATE_KB}k",
               "-d", f"host=127.0.0.1 port={primary.port} user=postgres application_name=nightly sslmode=disable"]
    with subprocess.Popen(as_user(command), stdin=subprocess.DEVNULL, cwd=directory) as backup:
        try:
            return keeps_its_sender(cluster, "nightly", lambda: processes.descendants(backup.pid))
        finally:
            processes.send(processes.descendants(backup.pid), signal.SIGKILL)


def clone_to_slow_disk(cluster):
    member = cluster.join("m2")
    return keeps_its_sender(cluster, "pg_basebackup", lambda: [
        pid for pid in processes.all_in(member.directory) if "pg_basebackup" in command_of(pid)])


@pytest.fixture
def outcome(of_file, limit):
    """outcome(work): what that function has returned."""
    def begin(cluster):
        cluster.bootstrap()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            cluster.works = {work: pool.submit(work, cluster) for work in (
                copy_to_busy_server, read_slowly_behind_pooler, back_up_to_slow_disk, clone_to_slow_disk)}
    cluster = of_file(Lone, begin)
    return lambda work: cluster.works[work].result()


def test_a_copy_waits_for_a_busy_server(outcome):
    """With the connection string of `ttorch dsn`."""
    assert outcome(copy_to_busy_server) == ROWS


def test_a_pooler_waits_for_a_slow_reader(outcome):
    """With the settings of `ttorch pgbouncer-config`."""
    assert outcome(read_slowly_behind_pooler) == ROWS


def test_a_users_backup_survives_a_stalled_disk(outcome):
    assert outcome(back_up_to_slow_disk)


def test_a_clone_survives_a_stalled_disk(outcome):
    assert outcome(clone_to_slow_disk)


def test_only_standbys_have_the_short_timeout(trio):
    """The WAL sender of a silent standby would keep the slot from its next connection, for a minute by PostgreSQL's default."""
    primary, standby = trio.primary(), trio.standbys()[0]
    assert primary.query("SHOW wal_sender_timeout") == "1min"
    with contextlib.closing(psycopg2.connect(standby.query("SHOW primary_conninfo"))) as session:
        cursor = session.cursor()
        cursor.execute("SHOW wal_sender_timeout")
        assert cursor.fetchone() == ("5s",)
