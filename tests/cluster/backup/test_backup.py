"""Backups: the archive of WAL has no gap, whatever dies, and what is in it can be restored."""
import concurrent.futures
import contextlib
import datetime
import shutil
import signal
import subprocess
import time

import psycopg2
import pytest

import processes
from bucket import Bucket
from cluster import as_user, free_ports, give, postgres_programs


class Archive:
    """A directory with an archive_command as docs/BACKUP.md has it. It can be unplugged."""

    def __init__(self, path):
        self.path, self.plug = path / "archive", path / "plugged"
        self.path.mkdir()
        give(self.path)
        self.plug.touch()
        there = f"{self.path}/%f"
        self.command = (f"test -e {self.plug} && {{ cmp -s %p {there} || "
                        f"{{ test ! -e {there} && cp %p {there}.new && mv {there}.new {there}; }}; }}")


def run(*command):
    done = subprocess.run(as_user(command), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


class Restored:
    """A PostgreSQL of its own, made of a copy of a member's data directory and of the archive."""

    def __init__(self, directory, archive, *settings):
        self.directory, self.port = directory, free_ports(1)[0]
        (directory / "standby.signal").unlink()
        (directory / "recovery.signal").touch()
        lines = [f"restore_command = 'cp {archive.path}/%f %p'", "recovery_target_timeline = latest",
                 "recovery_target_action = promote", "archive_mode = off", "shared_buffers = 16MB",
                 "max_connections = 100", "max_wal_senders = 48", "dynamic_shared_memory_type = mmap",
                 "listen_addresses = '127.0.0.1'", f"port = {self.port}", f"unix_socket_directories = '{directory}'"]
        (directory / "postgresql.conf").write_text("\n".join([*lines, *settings, ""]), encoding="utf-8")
        (directory / "pg_hba.conf").write_text("host all all 127.0.0.1/32 trust\n", encoding="utf-8")

    def __enter__(self):
        log = self.directory / "log"
        try:
            run(postgres_programs() / "pg_ctl", "-D", self.directory, "-l", log, "-w", "-t", "60", "start")
        except AssertionError as error:
            raise AssertionError(f"{error}{log.read_text(encoding='utf-8')}") from None
        while self.query("SELECT pg_is_in_recovery()"):  # the test's limit ends this
            time.sleep(0.05)
        return self

    def __exit__(self, *_):
        run(postgres_programs() / "pg_ctl", "-D", self.directory, "-m", "immediate", "-w", "stop")

    def connect(self):
        connection = psycopg2.connect(f"host=127.0.0.1 port={self.port} user=postgres dbname=postgres")
        connection.autocommit = True
        return connection

    def query(self, sql):
        with self.connect() as connection, connection.cursor() as cursor:
            cursor.execute(sql)
            return cursor.fetchone()[0]


def copy_of(member, directory):
    """A base backup, as pg_basebackup makes it of a server that is in use."""
    run(postgres_programs() / "pg_basebackup", "-d", f"host={member.directory} port={member.port} user=postgres",
        "-D", directory, "-c", "fast")
    return directory


@pytest.mark.limit(240)
def test_own_archive_has_no_gap_after_failovers(make_cluster):
    """The repository is away while the primary writes, and then the primary's host is lost."""
    cluster = make_cluster(3)
    archive = Archive(cluster.directory)
    cluster.bootstrap()
    said = cluster.primary().ttorch("config", "set", f"archive_command={archive.command}", "--yes")
    assert "To restart the members: ttorch restart --pending" in said, "archive_mode is off"
    cluster.primary().ttorch("restart", "--pending", "--yes", timeout=60)
    cluster.wait_redundant()
    first = cluster.primary()
    backup = copy_of(first, cluster.directory / "backup")
    ledger = cluster.ledger()
    try:
        archive.plug.unlink()
        for _ in range(4):
            cluster.check_ledger(ledger)
            first.query("SELECT pg_switch_wal()")
        for standby in cluster.standbys():  # a standby keeps no WAL for itself after this
            standby.query("CHECKPOINT")
        first.kill_everything()
        second = cluster.wait_new_primary(first)
        cluster.check_ledger(ledger)
        archive.plug.touch()
        first.start()
        cluster.wait_redundant()
        second.ttorch("switchover", "--yes")
        cluster.check_ledger(ledger)
    finally:
        ledger.stop()
    last = cluster.primary()
    segment = last.query("SELECT pg_walfile_name(pg_switch_wal())")
    cluster.wait(lambda: (archive.path / segment).exists(), 60, f"{segment} is archived")
    with Restored(backup, archive) as restored, restored.connect() as connection:
        assert not ledger.lost(connection)
    for directory in (backup, archive.path):  # a busy disk takes long for them
        shutil.rmtree(directory)


def archive_all(cluster):
    """What is committed, and one commit more: a restore to a time ends at the next commit."""
    primary = cluster.primary()
    primary.query("SELECT pg_current_xact_id()")
    segment = primary.query("SELECT pg_walfile_name(pg_switch_wal())")
    wal = primary.pgdata / "pg_wal"  # a backup's checkpoint can remove an archived segment, and its mark
    cluster.wait(lambda: (wal / "archive_status" / f"{segment}.done").exists() or not (wal / segment).exists(), 60,
                 f"{segment} is archived")


@pytest.fixture
def backed_up(make_cluster):
    """A cluster whose table `orders` was dropped after `moment`, and is in its archive."""
    cluster = make_cluster(2, witness=True)
    cluster.bootstrap()
    cluster.primary().query("CREATE TABLE orders AS SELECT generate_series(1, 1000) AS number")
    said = cluster.standbys()[0].ttorch("backup", "enable", "--yes", *cluster.repository(), "--keep", "7d", timeout=120)
    assert "PostgreSQL has to restart once" in said
    primary = cluster.primary()
    assert f"backup: done on {cluster.standbys()[0]}" in said, "the primary is spared"
    primary.query("SELECT pg_sleep(1)")  # pgBackRest knows in which second a backup ended, not when
    primary.query("INSERT INTO orders VALUES (1001)")
    moment = primary.query("SELECT clock_timestamp()")
    primary.query("DROP TABLE orders")
    archive_all(cluster)
    return cluster, str(moment)


def restore_a_table(cluster, moment):
    """While the cluster goes on."""
    standby, dump = cluster.standbys()[0], cluster.directory / "orders.sql"
    assert "full" in standby.ttorch("backup", "list")
    standby.ttorch("backup", "restore", "--to-time", moment, "--table", "orders", "--into", str(dump), timeout=120)
    assert len([line for line in dump.read_text(encoding="utf-8").splitlines() if line.isdigit()]) == 1001


def lose_a_data_directory(cluster):
    """The only other one is the primary's: the backup spares it, unless the cluster has tablespaces."""
    standby = cluster.standbys()[0]
    standby.stop()
    shutil.rmtree(standby.pgdata)
    standby.start()
    cluster.wait_redundant(60)
    source = "pg_basebackup" if any((standby.pgdata / "pg_tblspc").iterdir()) else "pgBackRest"
    assert source in (standby.pgdata / "backup_label.old").read_text(encoding="utf-8")


def restore_all(cluster, member, *target):
    """On that member, while the others go on."""
    said = member.ttorch("backup", "restore", "--yes", *target, timeout=180)
    assert f"{member} is the primary, with the restored data" in said
    cluster.wait_redundant(60)


@pytest.mark.limit(400)
def test_backup_and_restore(backed_up):
    """Somebody dropped a table. It comes back from a backup, and then the whole cluster goes back."""
    cluster, moment = backed_up
    restore_a_table(cluster, moment)
    assert "restore test: done on" in cluster.primary().ttorch("backup", "drill", timeout=120)
    assert cluster.status()["backup"]["drill"]["failure"] == ""
    assert not list(cluster.directory.glob("m*/data.*")), "nothing is left of what was restored"
    lose_a_data_directory(cluster)
    cluster.primary().query("CREATE TABLE later AS SELECT 1 AS number")
    given_up = str(cluster.primary().query("SELECT clock_timestamp()"))
    archive_all(cluster)
    cluster.primary().ttorch("switchover", "--yes")  # the restored history file will name a switch that it never reaches
    cluster.wait_redundant(60)
    archive_all(cluster)
    restore_all(cluster, cluster.standbys()[0], "--to-time", moment)
    archive_all(cluster)
    lose_a_data_directory(cluster)
    assert [member.query("SELECT count(*) FROM orders") for member in cluster.data_members] == [1001, 1001]
    dump = cluster.directory / "later.sql"
    cluster.standbys()[0].ttorch("backup", "restore", "--to-time", given_up, "--table", "later", "--into", str(dump), timeout=180)
    assert "CREATE TABLE public.later" in dump.read_text(encoding="utf-8")


@pytest.mark.limit(300)
def test_backups_judge_the_contents_of_files(backed_up):
    """A standby's file can lack pages that are still in its buffers, while the primary's file has its final time already.
    The zeros here stand for that: the first backup copies them, and the second one must not reuse that copy. Then the
    file is damaged on disk, of which pgBackRest only warns."""
    cluster, _ = backed_up
    primary, standby, dump = cluster.primary(), cluster.standbys()[0], cluster.directory / "stock.sql"
    primary.query("CREATE TABLE stock AS SELECT generate_series(1, 1000) AS number")
    primary.query("VACUUM (FREEZE, ANALYZE) stock")
    primary.query("CHECKPOINT")
    end = primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: standby.query("SELECT pg_last_wal_replay_lsn() >= %s", end), 30, "the standby has the table")
    standby.query("CHECKPOINT")
    file = standby.pgdata / primary.query("SELECT pg_relation_filepath('stock')")
    pages = file.read_bytes()
    file.write_bytes(bytes(len(pages)))
    assert f"backup: done on {standby}" in primary.ttorch("backup", "now", timeout=120)
    file.write_bytes(pages)
    primary.ttorch("backup", "now", timeout=120)
    standby.ttorch("backup", "restore", "--latest", "--table", "stock", "--into", str(dump), timeout=120)
    assert len([line for line in dump.read_text(encoding="utf-8").splitlines() if line.isdigit()]) == 1000
    file.write_bytes(pages[:8000] + b"damage" + pages[8006:])
    primary.ttorch("backup", "now", timeout=120, check=False)
    assert f"the data of {standby} has pages with wrong checksums" in primary.ttorch("history")
    assert "incr, damaged" in primary.ttorch("backup", "list")
    dump.unlink()
    ended_s = primary.status()["backup"]["failed"]["ended_ms"] // 1000  # the primary's backup has ended in a later second
    after_damage = datetime.datetime.fromtimestamp(ended_s + 1, datetime.timezone.utc).isoformat(" ")
    archive_all(cluster)
    restored = standby.ttorch("backup", "restore", "--to-time", after_damage, "--table", "stock", "--into", str(dump), timeout=120,
                              check=False)
    assert restored.returncode == 0 and "using the earlier backup" in restored.stderr, restored
    assert len([line for line in dump.read_text(encoding="utf-8").splitlines() if line.isdigit()]) == 1000


@pytest.mark.limit(200)
def test_backup_before_the_first_checkpoint_of_a_new_primary(backed_up):
    """Until that checkpoint ends, pg_control has the old timeline, and pgBackRest refuses to go on."""
    cluster, _ = backed_up
    old, new = cluster.primary(), cluster.standbys()[0]
    checkpointer = new.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    processes.send([checkpointer], signal.SIGSTOP)
    old.kill_everything()
    cluster.wait_new_primary(old, 30)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            backup = pool.submit(new.ttorch, "backup", "now", timeout=120, check=False)
            begun = "SELECT count(*) FROM pg_stat_activity WHERE application_name ~ '^pgBackRest' AND wait_event ~ '^Checkpoint'"
            cluster.wait(lambda: backup.done() or new.query(begun), 60, "the backup waits for its checkpoint")
        finally:
            processes.send([checkpointer], signal.SIGCONT)
    assert f"backup: done on {new}" in backup.result().stdout, backup.result()
    assert "failed" not in new.ttorch("history")


@pytest.fixture
def bucket(tmp_path):
    with contextlib.closing(Bucket(tmp_path)) as server:
        yield server


def enable_s3(member, bucket, **more):
    return member.ttorch("backup", "enable", "--yes", *bucket.words(member.directory), timeout=150, **more)


def restore_a_lost_cluster(make_cluster, bucket):
    """All hosts are gone, and a new one has a cluster without data."""
    cluster = make_cluster(1)
    cluster.bootstrap()
    member = cluster.members[0]
    refused = enable_s3(member, bucket, check=False)
    assert refused.returncode == 1 and "of an earlier cluster" in refused.stderr, refused.stderr
    member.ttorch("backup", "restore", "--latest", "--yes", timeout=180)
    assert member.query("SELECT count(*) FROM orders") == 100


@pytest.mark.limit(400)
def test_s3(make_cluster, bucket):
    """A table comes back from a bucket, and so does the cluster."""
    cluster = make_cluster(1)
    cluster.bootstrap()
    member, dump = cluster.members[0], cluster.directory / "orders.sql"
    member.query("CREATE TABLE orders AS SELECT generate_series(1, 100) AS number")
    enable_s3(member, bucket)
    member.ttorch("backup", "restore", "--latest", "--table", "orders", "--into", str(dump), timeout=150)
    assert len([line for line in dump.read_text(encoding="utf-8").splitlines() if line.isdigit()]) == 100
    member.stop()
    restore_a_lost_cluster(make_cluster, bucket)
