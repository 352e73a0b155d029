"""In an upgrade in place, the standbys convert copies of their own, and the new version opens with them."""
import contextlib
import shutil

import pytest

from gates import make_directory
from test_in_place import move_wal
from upgrading import NEW, OLD, make_upgrading  # noqa: F401

DIGEST = "SELECT md5(string_agg(things::text, '' ORDER BY n)) || md5(lo_get(77)) FROM things"


def add_tablespace(cluster, place):
    """The members share one host, so each standby needs a clone, which gives it a directory of its own."""
    primary, standbys = cluster.primary(), cluster.standbys()
    for standby in standbys:
        standby.stop()
    primary.query(f"CREATE TABLESPACE other LOCATION '{make_directory(place)}'")
    for standby in standbys:
        shutil.rmtree(standby.pgdata)
        standby.start()
    cluster.wait_redundant(60)


@pytest.mark.limit(360)
def test_a_standby_takes_over_with_the_first_commit(make_upgrading):  # noqa: F811
    cluster = make_upgrading(2, witness=True, logical=False)
    keeper, (standby,) = cluster.primary(), cluster.standbys()
    add_tablespace(cluster, cluster.directory / "other")
    move_wal(standby, cluster.directory / "wal")
    keeper.query("""CREATE EXTENSION amcheck; CREATE EXTENSION unaccent; SELECT lo_from_bytea(77, 'large');
        CREATE TABLE things (n int PRIMARY KEY, word text) TABLESPACE other; CREATE INDEX rebuilt ON things (initcap(word));
        INSERT INTO things SELECT n, md5(n::text) FROM generate_series(1, 20000) n;
        CREATE UNLOGGED TABLE scratch (n int PRIMARY KEY); INSERT INTO scratch VALUES (1)""")
    keeper.query("VACUUM things")
    ledger = cluster.ledger()
    with standby.points.hold("upgrade: fetching the new catalogs") as fetching:
        with standby.points.hold(f"upgrade: creating an empty cluster of PostgreSQL {NEW}") as copied:
            cluster.begin_in_place(copied)
            keeper.query("UPDATE things SET word = word || 'x' WHERE n % 7 = 0; DELETE FROM things WHERE n % 11 = 0")
            digest, file = keeper.query(DIGEST), keeper.query("SELECT pg_relation_filepath('things')")
        fetching.wait(120)
        link = cluster.directory / "same-file"
        link.hardlink_to(standby.side / "copy" / file)
    cluster.wait_upgrade(lambda state: state["is_switched"] and state["open"], "the new version is open")
    assert keeper.query("CREATE TABLE first AS TABLE scratch; TABLE first") == 1
    keeper.kill_everything()

    assert cluster.wait_new_primary(keeper, 60) is standby and standby.major() == NEW
    assert standby.query("TABLE first") == 1 and standby.query(DIGEST) == digest
    assert link.samefile(standby.pgdata / standby.query("SELECT pg_relation_filepath('things')")), "the table was not sent"
    assert (standby.pgdata / "pg_wal").resolve().parent == cluster.directory / "wal"
    assert standby.query("SHOW data_checksums") == "on"
    assert standby.query("INSERT INTO scratch VALUES (1); SELECT count(*) FROM scratch") == 1
    assert standby.query("SELECT count(*) FROM pg_class, verify_heapam(oid) WHERE relkind IN ('r', 't')") == 0
    standby.query("SELECT count(bt_index_parent_check(oid, true)) FROM pg_class WHERE relkind = 'i'")
    keeper.start()
    cluster.wait_major(NEW)
    cluster.check_ledger(ledger)
    assert keeper.query(DIGEST) == digest


@pytest.mark.release
@pytest.mark.limit(360)
@pytest.mark.parametrize("step", ["waiting for pg_upgrade", "fetching the new catalogs", "starting the converted copy"])
def test_one_of_two_standbys_is_lost_in_the_switch(make_upgrading, step):  # noqa: F811
    cluster = make_upgrading(3, logical=False)
    (lost, _), ledger = cluster.standbys(), cluster.ledger()
    with lost.points.hold(f"upgrade: {step}") as point:
        cluster.begin_in_place(point)
        lost.kill_everything()
    cluster.wait_upgrade(lambda state: state["is_switched"] and state["open"], "the new version is open")
    assert not cluster.status()["degraded"]
    lost.start()
    cluster.wait_major(NEW)
    cluster.check_ledger(ledger)


@pytest.mark.release
@pytest.mark.limit(360)
def test_the_old_version_opens_again_if_no_standby_converts_its_copy(make_upgrading):  # noqa: F811
    cluster = make_upgrading(2, logical=False)
    keeper, (standby,), ledger = cluster.primary(), cluster.standbys(), cluster.ledger()
    file = keeper.query("SELECT pg_relation_filepath('ledger')")
    with standby.points.hold("upgrade: fetching the new catalogs") as point:
        cluster.begin_in_place(point)
        (standby.side / "copy" / file).unlink()
    assert "too few standbys have converted" in cluster.wait_phase("none")["reason"]
    cluster.wait_major(OLD)
    cluster.check_ledger(ledger)
    slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ 'upgrade'"
    cluster.wait(lambda: not any(member.side.exists() or member.query(slots) for member in cluster.members), 30, "the cleanup")


@pytest.mark.release
@pytest.mark.limit(360)
def test_the_primary_keeps_running_if_its_standby_is_lost_during_the_last_checks(make_upgrading):  # noqa: F811
    cluster = make_upgrading(2, witness=True, logical=False)
    keeper, (standby,) = cluster.primary(), cluster.standbys()
    postmaster = keeper.postmaster()
    with contextlib.ExitStack() as stack:
        with standby.points.hold(f"upgrade: creating an empty cluster of PostgreSQL {NEW}") as copied:
            cluster.begin_in_place(copied)
            keeper.query("CREATE TABLE later ()")
            checking = stack.enter_context(keeper.points.hold("upgrade: trying to convert the roles"))
        checking.wait(120)
        standby.kill_everything()
        assert "no standby can convert" in cluster.wait_phase("none", timeout=30)["reason"]
    keeper.query("DROP TABLE later")
    assert keeper.postmaster() == postmaster
