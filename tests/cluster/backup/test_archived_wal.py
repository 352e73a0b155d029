"""A standby gets WAL from the archive. Any server with the cluster's archive_command may have written it."""
import shutil

import pytest

from byhand import run
from cluster import Cluster, give, postgres_programs


def enable_backups(cluster):
    repository = cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    cluster.bootstrap()
    cluster.standbys()[0].ttorch("backup", "enable", "--yes", "--repository", str(repository), timeout=120)


@pytest.fixture
def pair(of_file, limit):
    """Two members with data and a witness: each commit depends on the one standby."""
    settings = {"slot_keep": "64MB", "parameters": {"autovacuum": "off"}}
    cluster = of_file(lambda: Cluster(2, witness=True, postgresql=settings), enable_backups)
    cluster.wait_redundant(60)
    return cluster


def archive_segment(cluster, member):
    member.query("SET synchronous_commit = local; SELECT pg_current_xact_id()")
    segment = member.query("SELECT pg_walfile_name(pg_switch_wal())")
    done = member.pgdata / "pg_wal" / "archive_status" / f"{segment}.done"
    cluster.wait(lambda: done.exists() or not (member.pgdata / "pg_wal" / segment).exists(), 60, f"{segment} is archived")
    return segment


def assert_the_archive_fills_the_gap(cluster):
    primary, standby = cluster.primary(), cluster.standbys()[0]
    standby.stop()
    before = (standby.pgdata / "global" / "pg_control").stat().st_ino
    primary.query("CREATE TABLE missed AS SELECT generate_series(1, 100)")
    first = archive_segment(cluster, primary)

    def is_removed():
        """The checkpoint comes after ttorchd's last test write, so an idle primary must notice what it has removed."""
        archive_segment(cluster, primary)
        last = primary.query("SET synchronous_commit = local; SELECT txid_current()")
        cluster.wait(lambda: primary.query("SELECT txid_snapshot_xmax(txid_current_snapshot())") > last + 1, 30, "a test write")
        primary.query("CHECKPOINT")
        return not (primary.pgdata / "pg_wal" / first).exists()

    cluster.wait(is_removed, 90, f"the primary has removed {first}")
    standby.start()
    cluster.wait_redundant(60)
    assert standby.query("SELECT count(*) FROM missed") == 100
    assert "verify done" in standby.log() and (standby.pgdata / "global" / "pg_control").stat().st_ino == before


@pytest.mark.limit(240)
def test_a_standby_that_is_too_far_behind_keeps_its_data(pair):
    assert_the_archive_fills_the_gap(pair)


@pytest.mark.limit(240)
def test_the_archive_comes_before_a_clone_from_another_standby(make_cluster):
    cluster = make_cluster(3, postgresql={"slot_keep": "64MB", "parameters": {"autovacuum": "off"}})
    enable_backups(cluster)
    assert_the_archive_fills_the_gap(cluster)


@pytest.mark.limit(240)
def test_a_clone_confirms_nothing_with_wal_of_another_server(pair):
    """The standby's data runs as a primary, and archives a segment before the cluster's primary does."""
    primary, standby = pair.primary(), pair.standbys()[0]
    archive_segment(pair, primary)
    primary.query("CREATE TABLE orders (number int)")
    standby.stop()
    (standby.pgdata / "standby.signal").unlink()
    with (standby.pgdata / "postgresql.conf").open("a", encoding="utf-8") as file:
        file.write(f"port = {standby.port}\nlisten_addresses = '127.0.0.1'\nunix_socket_directories = '{standby.directory}'\n"
                   f"archive_mode = on\narchive_command = 'pgbackrest --config={standby.directory}/ttorch/pgbackrest.conf "
                   "--stanza=test archive-push %p'\n")
    pg_ctl = (postgres_programs() / "pg_ctl", "-D", standby.pgdata, "-w", "-l", standby.directory / "by-hand.log")
    run(standby, *pg_ctl, "start")
    try:
        standby.query("INSERT INTO orders VALUES (-1)")
        archive_segment(pair, standby)
    finally:
        run(standby, *pg_ctl, "-m", "immediate", "stop")
    shutil.rmtree(standby.pgdata)
    primary.query("INSERT INTO orders SELECT generate_series(1, 100)")
    primary.query("SELECT pg_switch_wal()")
    standby.start()
    pair.wait_redundant(60)
    primary.query("INSERT INTO orders VALUES (101)")
    primary.kill_everything()
    assert pair.wait_new_primary(primary).query("SELECT array[min(number), count(*)] FROM orders") == [1, 101]
