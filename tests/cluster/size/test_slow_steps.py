"""A step that takes long is awaited as long as it makes progress. slow_disk.c makes the steps long."""
import concurrent.futures
import contextlib
import time

import psycopg2.extras
import pytest

from cluster import Cluster
from slow import Slow, change_pages

pytestmark = pytest.mark.limit(300)
SPARE = "pgsql_tmp.ttorch_spare"


@pytest.fixture
def cluster(of_file, limit):
    cluster = of_file(Slow, Cluster.start)
    cluster.wait_redundant(60)
    yield cluster
    for delay in "removals", "checkpoints", "archiving":
        (cluster.directory / delay).unlink(missing_ok=True)


def add_spare_wal(standby, count):
    """A promotion removes the files that lie far ahead, and does not read them."""
    timeline = standby.cluster.primary().query("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)")
    for number in range(count):
        (standby.pgdata / "pg_wal" / f"{timeline}00000009{number:08X}").touch()


def test_spare_wal_is_removed_after_the_promotion(cluster):
    old, standby = cluster.primary(), cluster.standbys()[0]
    add_spare_wal(standby, 200)  # PostgreSQL would need 80 s for them
    (cluster.directory / "removals").touch()
    old.kill_everything()
    assert cluster.wait_new_primary(old, 20) is standby
    cluster.wait(lambda: not (standby.pgdata / "pg_wal" / SPARE).exists(), 30, "the spare WAL is gone")
    assert not list((standby.pgdata / "pg_wal").glob("????????00000009*"))
    old.start()


def test_a_promotion_that_removes_much_spare_wal_is_not_killed(cluster):
    old, standby, epoch = cluster.primary(), cluster.standbys()[0], cluster.epoch()
    add_spare_wal(standby, 40)
    (standby.pgdata / "pg_wal" / SPARE).touch()  # so the files cannot be set aside
    (cluster.directory / "removals").touch()
    old.kill_everything()
    cluster.wait(lambda: "promote: it makes progress" in standby.ttorch("status", check=False).stdout, 30, "the status shows it")
    assert cluster.wait_new_primary(old, 60) is standby
    assert cluster.epoch() == epoch + 1 and "promote failed" not in standby.log()
    old.start()


def slow_next_restartpoint(cluster, pages):
    primary, standby = cluster.primary(), cluster.standbys()[0]
    change_pages(primary, pages)
    primary.query("CHECKPOINT")
    written = primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: standby.query("SELECT pg_last_wal_replay_lsn() >= %s", written), 30, "the standby has replayed that")
    (cluster.directory / "checkpoints").touch()
    return primary, standby


@pytest.fixture
def strict(cluster):
    cluster.primary().ttorch("config", "set", "durability=strict", "--yes")
    yield
    cluster.primary().ttorch("config", "set", "durability=quorum", "--yes")


@pytest.mark.usefixtures("strict")
def test_a_standby_that_commits_need_streams_until_it_has_written_its_pages(cluster):
    primary, standby = slow_next_restartpoint(cluster, 30)
    logged, began, streamed = len(standby.log()), time.monotonic(), []
    receiver = primary.query("SELECT pid FROM pg_stat_replication WHERE state = 'streaming'")  # a rehearsal has a sender too

    def has_stopped():
        if primary.query("SELECT count(*) FROM pg_stat_replication WHERE pid = %s", receiver):
            streamed.append(time.monotonic())
        return "stop done" in standby.log()[logged:]

    with concurrent.futures.ThreadPoolExecutor() as threads:
        restart = threads.submit(primary.ttorch, "restart", standby.name, "--yes", "--timeout", "120", timeout=130)
        cluster.wait(has_stopped, 120, "the standby stops")
        assert streamed[-1] - began > 10 and "stop failed" not in standby.log()[logged:]
        restart.result()


def test_a_stop_waits_for_a_session_that_removes_its_temporary_files(clusters, limit):
    cluster = Slow(1)
    clusters.own.append(cluster)
    primary = cluster.bootstrap().primary()
    primary.query("CREATE UNLOGGED TABLE staging AS SELECT generate_series(1, 1000)")
    with contextlib.closing(psycopg2.connect(primary.conninfo())) as session:
        session.cursor().execute("SET work_mem = '64kB'")
        for number in range(40):
            session.cursor().execute(f"DECLARE c{number} CURSOR FOR SELECT generate_series(1, 9000) ORDER BY 1 DESC; FETCH c{number}")
        (cluster.directory / "removals").touch()
        began = time.monotonic()
        primary.ttorch("restart", primary.name, "--yes", "--timeout", "120", timeout=130)
    assert time.monotonic() - began > 10 and primary.query("SELECT count(*) FROM staging") == 1000


def test_a_stop_waits_for_a_regular_restartpoint(cluster):
    primary, standby = slow_next_restartpoint(cluster, 45)
    with contextlib.closing(psycopg2.connect(standby.conninfo(), async_=True)) as session:
        psycopg2.extras.wait_select(session)
        session.cursor().execute("CHECKPOINT")
        cluster.wait(lambda: standby.query("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'CheckpointDone'"), 10, "it runs")
        logged, began = len(standby.log()), time.monotonic()
        primary.ttorch("restart", standby.name, "--yes", "--timeout", "120", timeout=130)
    assert time.monotonic() - began > 10 and "stop failed" not in standby.log()[logged:]


def test_a_switchover_waits_for_its_checkpoint(cluster):
    old, standby = cluster.primary(), cluster.standbys()[0]
    change_pages(old, 80)
    (cluster.directory / "checkpoints").touch()
    began = time.monotonic()
    old.ttorch("switchover", "--yes", "--timeout", "120", timeout=130)
    assert time.monotonic() - began > 30 and cluster.primary() is standby


def test_a_backup_waits_for_an_archiver_that_is_behind(cluster):
    primary = cluster.primary()
    primary.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 90, "the first restore test has ended")
    primary = cluster.primary()
    (cluster.directory / "archiving").touch()
    for _ in range(20):
        primary.query("SELECT pg_logical_emit_message(true, 'fill', 'x'), pg_switch_wal()")
    primary.ttorch("backup", "now", timeout=200)
    assert not any("was not archived before" in member.log() for member in cluster.members)
