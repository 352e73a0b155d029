"""Hosts that are reverted or cloned, drills, and recoveries that are taken back."""
import os

import pytest

import api
from machines import clone, in_drill, power_off, revert, rows, snapshot, wait_shown, wait_side, write
from two_sites import TwoSites

pytestmark = pytest.mark.limit(300)


@pytest.fixture(name="make_sites")
def sites_of_this_test(clusters, make_cluster):
    """make_cluster closes them."""
    def make(*shape, **options):
        cluster = TwoSites(*shape, **options)
        clusters.own.append(cluster)
        cluster.start()
        cluster.wait_redundant(90)
        return cluster
    return make


def test_a_reverted_standby_repairs_itself_each_time(make_cluster):
    cluster = make_cluster(3).bootstrap()
    primary, coordinator = cluster.primary(), cluster.wait_coordinator()
    machine = next(member for member in cluster.standbys() if member is not coordinator)
    primary.ttorch("maintenance", machine.name, "--yes")
    snapshot(machine)
    primary.ttorch("maintenance", machine.name, "--end")
    for name in "first", "second":
        cluster.wait_redundant(60)
        revert(machine)
        write(primary, name, reaches=[machine])
    cluster.wait_redundant(60)
    assert "was restored to an older state" in primary.ttorch("history")


def test_a_clone_cannot_stop_production_and_becomes_independent(make_cluster):
    cluster = make_cluster(2, witness=True, postgresql={"parameters": {"archive_mode": "on"}}).bootstrap()
    primary, (standby,) = cluster.primary(), cluster.standbys()
    primary.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    write(primary, "both", reaches=[standby])
    epoch = cluster.epoch()
    snapshot(standby)
    with clone(standby) as copy:
        wait_side(copy, stop="copy")
        assert "ttorch recover --independent" in copy.ttorch("recover", "--yes", check=False).stderr
        assert "stop the other host" in copy.ttorch("rejoin", "--yes", check=False).stderr
        copy.ttorch("recover", "--independent", "--yes", timeout=90)
        write(copy, "copy")
        segment = copy.query("SELECT pg_walfile_name(pg_switch_wal())")
        cluster.wait((copy.pgdata / f"pg_wal/archive_status/{segment}.done").exists, 60, "the copy has passed its WAL on")
        assert not list(cluster.directory.glob(f"repository/archive/**/{segment[:8]}*"))
        assert copy.ttorch("backup", "now", check=False).returncode == 1
        assert copy.query("SHOW max_logical_replication_workers") == "0"
        standby.kill_daemon()
        write(primary, "production", reaches=[standby])
        cluster.wait_redundant(60)
        assert (rows(copy), rows(primary), cluster.epoch()) == (["both", "copy"], ["both", "production"], epoch)


@pytest.mark.parametrize("keeps_later", [True, False])
def test_a_reverted_site_waits_for_an_operator(make_sites, keeps_later):
    cluster = make_sites(2, 1, witness=True, lease="6s")  # it outlasts the snapshot
    first, second, west, witness = cluster.members
    write(first, "both", reaches=[second, west])
    snapshot(first, second, witness)
    cluster.wait_redundant(60)
    first.ttorch("switchover", "--yes")
    cluster.wait_redundant(60)
    write(second, "later", reaches=[west])
    revert(first, second, witness)
    for member in cluster.members:
        wait_side(member, diverged=True, serves=False)
    west.kill_daemon()
    wait_shown(west, 'on m3, run "ttorch recover" to keep its data')
    if keeps_later:
        west.ttorch("recover", "--yes", timeout=90)
        wait_side(first, stop="replaced")
    (first if keeps_later else west).ttorch("rejoin", "--yes", "--timeout", "120", timeout=130)
    cluster.wait_redundant(90)
    write(cluster.primary(), "now", reaches=cluster.data_members)
    for member in cluster.data_members:
        assert rows(member) == ["both", *["later"] * keeps_later, "now"]
    assert keeps_later or "every acknowledged commit" not in first.ttorch("history")


def test_a_reverted_site_fetches_the_wal_that_it_has_forgotten(make_sites):
    """The cluster has decided nothing since the snapshot, and no daemon remembers how much WAL there was."""
    cluster = make_sites(2, 1, witness=True, lease="6s")
    first, second, west, witness = cluster.members
    write(first, "both", reaches=[second, west])
    snapshot(first, second, witness)
    write(first, "later", reaches=[west])
    power_off(*cluster.members)
    west.start()
    revert(first, second, witness)
    cluster.wait_redundant(120)
    assert rows(cluster.primary()) == ["both", "later"]
    assert "every acknowledged commit" not in west.ttorch("history")


def test_a_recovery_is_taken_back(make_sites):
    cluster = make_sites(2, 1, witness=True)
    first, second, west, witness = cluster.members
    write(first, "both", reaches=[west])
    power_off(west)
    write(first, "east")
    first.ttorch("pause", "1h")
    with cluster.silenced("east"):
        west.start()
        cluster.wait(west.status, 30, "m3 answers")
        west.ttorch("recover", "--yes", timeout=90)
        write(west, "west")
    for member in first, second, witness:
        wait_side(member, stop="replaced", refused=True)
    assert "--keep-this-side" in first.ttorch("recover", "--yes", check=False).stderr
    assert "is given up" in witness.ttorch("recover", "--keep-this-side", "--yes", timeout=90)
    wait_side(west, stop="replaced")
    wait_shown(first, "m3 has another history")
    west.ttorch("rejoin", "--yes", "--timeout", "120", timeout=130)
    write(cluster.primary(), "now", reaches=[west])
    assert rows(west) == ["both", "east", "now"]


def test_a_drill_leaves_production_alone(make_sites):
    cluster = make_sites(1, 2)
    east, west, follower = cluster.members
    write(east, "both", reaches=[west, follower])
    with cluster.silenced("east"):
        west.ttorch("recover", "--independent", "--yes", timeout=90)
        assert str(in_drill(west).port) in west.ttorch("dsn")
        west.ttorch("psql", "-c", "INSERT INTO events VALUES ('drill')")
        cluster.wait(lambda: rows(in_drill(follower)) == ["both", "drill"], 60, "m3 follows the drill")
        assert rows(west) is None and rows(follower) is None, "production's clients must not reach the copy"
        assert "site east" not in west.ttorch("doctor", check=False).stdout
    wait_shown(east, "it belongs to an independent copy")
    write(east, "production")
    assert str(east.port) not in west.ttorch("dsn")
    assert "belongs to the original" in west.ttorch("psql", east.name, "-c", "DROP TABLE events", check=False).stderr
    wait_side(follower, independent=True, serves=True)
    for member in follower, west:
        member.ttorch("rejoin", "--yes", timeout=90)
    write(east, "then", reaches=[west, follower])
    assert rows(west) == rows(follower) == ["both", "production", "then"]
    assert west.query("SHOW max_logical_replication_workers") != "0"
    assert not list(cluster.directory.glob("*/*.before-*"))


def test_a_drill_becomes_real_when_production_is_lost(make_sites):
    cluster = make_sites(1, 1)
    east, west = cluster.members
    write(east, "both", reaches=[west])
    power_off(east)
    west.ttorch("recover", "--independent", "--yes", timeout=90)
    assert "--keep-this-side" in west.ttorch("rejoin", "--yes", check=False).stderr
    assert api.post(west.socket, "/v1/rejoin", {}) == 409
    west.ttorch("recover", "--keep-this-side", "--yes", timeout=90)
    assert rows(west) == ["both"] and str(west.port) in west.ttorch("dsn")
    east.start()
    wait_side(east, stop="replaced", can_rejoin=True)
    power_off(west)
    wait_side(east, refused=False)
    assert "--keep-this-side" in east.ttorch("recover", "--yes", check=False).stderr


def test_a_member_in_maintenance_is_recovered_if_it_has_the_most_wal(make_cluster):
    cluster = make_cluster(3, witness=True).bootstrap()
    primary, (ahead, behind) = cluster.primary(), cluster.standbys()
    primary.ttorch("maintenance", ahead.name, "--yes")
    power_off(behind)
    write(primary, "last", reaches=[ahead])
    power_off(primary, ahead, cluster.members[-1])
    for member in ahead, behind:
        member.start()
    cluster.wait(lambda: all((member.status() or {}).get("stranded") for member in (ahead, behind)), 40, "both miss the majority")
    assert f"{ahead} has more WAL" in behind.ttorch("recover", "--yes", check=False).stderr
    ahead.ttorch("recover", "--yes", timeout=90)
    assert rows(ahead) == ["last"]


def own_row(member):
    return next(row for row in member.status()["members"] if row["name"] == member.name)


def test_a_primary_that_still_replays_is_recovered_with_the_wal_on_its_disk(make_cluster):
    """Until its crash recovery ends, it reports no position. A pipe in place of a file holds that recovery."""
    cluster = make_cluster(3, witness=True).bootstrap()
    primary, (standby, lost) = cluster.primary(), cluster.standbys()
    write(primary, "last", reaches=[standby])
    power_off(lost, cluster.members[-1])
    cluster.wait(lambda: (primary.status() or {}).get("stranded"), 40, "the primary misses the majority")
    cluster.wait(lambda: own_row(primary)["lsn"], 20, "it runs as a standby")
    origins = primary.pgdata / "pg_logical/replorigin_checkpoint"
    saved = origins.rename(origins.with_name("saved"))
    os.mkfifo(origins)
    origins.chmod(0o666)
    primary.kill_postgres()
    cluster.wait(lambda: own_row(primary)["state"] == "starting", 20, "its PostgreSQL starts again")
    advised = "ttorch recover" in primary.status()["waiting"]
    assert (advised, api.post(primary.socket, "/v1/recover", {})) == (True, 202)
    with open(origins, "r+b", buffering=0) as pipe:
        pipe.write(saved.read_bytes())
        saved.replace(origins)
    cluster.wait(lambda: (primary.status() or {}).get("epoch", 0) > 100 and cluster.primary() is primary, 90, "it continues")
    assert rows(primary) == ["last"]


def test_a_promoted_relay_and_its_standby_do_not_both_give_way(make_sites):
    cluster = make_sites(1, 2)
    east, relay, behind = cluster.members
    cluster.wait(lambda: behind.query("SELECT max(sender_port) FROM pg_stat_wal_receiver") == relay.port, 40, "m2 relays to m3")
    write(east, "both", reaches=[behind])
    power_off(east)
    for member in relay, behind:
        member.kill_daemon(restart=False)
    relay.query("SELECT pg_promote()")
    relay.query("SET synchronous_commit = local; INSERT INTO events VALUES ('hand')")
    cluster.wait(lambda: rows(behind) == ["both", "hand"], 40, "m3 follows the promoted relay")
    power_off(relay, behind)
    for member in relay, behind:
        member.start()
    cluster.wait(relay.status, 30, "m2 answers")
    assert "becomes the primary at site west" in relay.ttorch("recover", "--dry-run")
