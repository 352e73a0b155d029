"""With `durability: strict` no commit returns without a standby, whatever came before."""
import shutil
import threading

import pytest

from cluster import give

WAITS = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query LIKE 'CREATE TABLE%%'"


def commit_waits(cluster, table):
    """Begins a commit, and returns its thread once PostgreSQL shows that it waits for a standby."""
    primary = cluster.wait(lambda: (found := cluster.primary()).takes_writers() and found, 30, "a primary that lets clients in")
    commit = threading.Thread(target=primary.query, args=(f"CREATE TABLE {table} ()",), daemon=True)
    commit.start()
    cluster.wait(lambda: not commit.is_alive() or primary.query(WAITS), 10, "the commit waits or returns")
    assert commit.is_alive(), "a commit was acknowledged without a standby"
    return commit


def check_returns(cluster, commit):
    cluster.wait_redundant(120)
    cluster.wait(lambda: not commit.is_alive(), 10, "the commit returns")


@pytest.mark.limit(360)
def test_strict_from_the_first_commit_on_and_after_a_restore(make_cluster):
    cluster = make_cluster(1, durability="strict").start()
    cluster.wait(lambda: "every commit on m1 waits" in cluster.members[0].ttorch("doctor", check=False).stdout, 30,
                 "ttorch tells it before a client finds out")
    assert cluster.members[0].ttorch("check", check=False).returncode == 2
    commit = commit_waits(cluster, "before_the_first_standby")
    first, second = cluster.members[0], cluster.join("m2")
    check_returns(cluster, commit)

    repository = cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    first.ttorch("backup", "enable", "--repository", str(repository), "--yes", timeout=180)
    cluster.wait_redundant(60)
    primary = cluster.primary()
    standby = second if primary is first else first
    standby.kill_everything()
    primary.ttorch("backup", "restore", "--latest", "--yes", timeout=180)
    commit = commit_waits(cluster, "after_the_restore")
    standby.start()
    check_returns(cluster, commit)


def test_strict_is_chosen_while_no_standby_is_left(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    primary, standby = cluster.primary(), cluster.standbys()[0]
    standby.kill_everything()
    cluster.wait(lambda: cluster.status()["degraded"], 20, "commits wait for no standby")
    primary.ttorch("config", "set", "durability=strict", "--yes")
    commit = commit_waits(cluster, "after_the_change")
    assert not cluster.status()["degraded"]
    standby.start()
    check_returns(cluster, commit)

    cluster.lose(standby)  # the rule names it, and it is replaced
    commit = commit_waits(cluster, "without_the_last_standby")
    cluster.join(standby.name, action="replace")
    check_returns(cluster, commit)


def test_the_clone_of_the_only_standby_does_not_advance_its_slot(make_cluster):
    """PostgreSQL 17 sends subscribers all WAL up to that slot, but a failover can still choose the old data."""
    cluster = make_cluster(2, witness=True, durability="strict", postgresql={"parameters": {"log_replication_commands": "on"}})
    cluster.start().wait_redundant(60)
    primary, standby = cluster.primary(), cluster.standbys()[0]
    log = primary.directory / "ttorch" / "postgresql" / "postgresql.log"
    before = log.stat().st_size
    primary.ttorch("reclone", standby.name, "--yes")
    assert b'START_REPLICATION SLOT "pg_basebackup_' in log.read_bytes()[before:]


def test_the_primary_that_waited_for_a_clone_stays(make_cluster):
    """Its epoch cannot open with the new data directory. That is no failure, which would count more than its priority
    and its subscribers' slots."""
    cluster = make_cluster(2, witness=True, durability="strict")
    cluster.start().wait_redundant(60)
    old, heir = cluster.primary(), cluster.standbys()[0]
    old.ttorch("member", "set", heir.name, "--priority", "200")
    old.kill_everything()
    shutil.rmtree(old.pgdata)
    cluster.wait(lambda: not heir.query("SELECT pg_is_in_recovery()"), 20, "the standby is promoted")
    old.start()
    cluster.wait_redundant(60)
    assert cluster.primary() is heir
