"""`ttorch upgrade VERSION --in-place`: pg_upgrade runs on a copy while the primary is stopped."""
import contextlib
import re
import shutil

import pytest

from gates import gates, make_directory  # noqa: F401
from live_files import find_paths
from upgrading import NEW, OLD, make_upgrading  # noqa: F401
from waiting import REPLAYS

ICU = "SELECT pg_collation_actual_version('pg_catalog.\"und-x-icu\"'::regcollation)"


def move_wal(member, disk):
    member.stop()
    shutil.move(member.pgdata / "pg_wal", disk)
    (member.pgdata / "pg_wal").symlink_to(disk)
    member.start()
    member.cluster.wait_redundant()


def versions_in(place):
    return sorted(path.name.split("_")[1] for path in find_paths(place, "**/PG_*_*"))


@pytest.mark.limit(360)
def test_one_member_keeps_all_that_it_has_and_can_go_back(make_upgrading, gates):  # noqa: F811
    cluster = make_upgrading(1, logical=False, postgresql=gates.settings)
    member, wal = cluster.primary(), cluster.directory / "wal"
    early, late = (make_directory(cluster.directory / name) for name in ("early", "late"))
    make_directory(member.pgdata / "conf.d").joinpath("own.conf").write_text("work_mem = '7MB'\n", encoding="utf-8")
    with open(member.pgdata / "postgresql.conf", "a", encoding="utf-8") as settings:
        settings.write("include_dir 'conf.d'\n")
    member.query("ALTER SYSTEM SET lock_timeout = '77s'")
    move_wal(member, wal)
    member.query(f"CREATE TABLESPACE early LOCATION '{early}'")
    member.query("CREATE UNLOGGED TABLE scratch (n int PRIMARY KEY USING INDEX TABLESPACE early);"
                 "INSERT INTO scratch SELECT generate_series(1, 1000)")
    ledger = cluster.ledger()

    with gates.hold(cluster, "initdb") as command:  # the copy must not replay this, so it is made again
        member.query(f"CREATE TABLESPACE late LOCATION '{late}'")
        member.query("CREATE TABLE newer TABLESPACE late AS SELECT generate_series(1, 1000) AS n")
        member.query("SELECT pg_switch_wal()")
    assert command.result().returncode == 0, command.result()
    assert "a tablespace was created" in member.ttorch("history")
    cluster.wait_major(NEW)
    cluster.check_ledger(ledger)
    assert member.query("SELECT count(*) FROM scratch JOIN newer USING (n)") == 1000
    assert member.query("SET enable_seqscan = off; SELECT n FROM scratch WHERE n = 500") == 500
    assert member.query("SELECT current_setting('work_mem') || ' ' || current_setting('lock_timeout')") == "7MB 77s"
    assert (member.pgdata / "pg_wal").resolve().parent == wal
    assert versions_in(early) == versions_in(late) == [str(OLD), str(NEW)]
    cluster.wait(lambda: member.query("SELECT count(*) FROM pg_stats WHERE tablename = 'newer'"), 30, "statistics")

    member.query("DELETE FROM newer")
    assert "--accept-loss" in cluster.upgrade("back", check=False).stderr
    rules = member.pgdata / "pg_hba.conf"
    before = rules.read_text(encoding="utf-8")
    for line, what in [("host all \\\n/^b ::1/128 reject", "has a regular expression"), (" include more", "includes")] * (OLD < 16 <= NEW):
        rules.write_text(f"# include /not\n{line}\n{before}", encoding="utf-8")
        assert f"pg_hba.conf {what}" in cluster.upgrade("back", "--accept-loss", check=False).stderr
    rules.write_text(before, encoding="utf-8")
    make_directory(member.side / "data" / "pg_replslot" / "reader")  # PostgreSQL would not start with this slot
    assert "SKIP NEW COMMITS" in cluster.upgrade("back", "--accept-loss")
    cluster.wait_major(OLD)
    assert not (member.pgdata / "pg_replslot" / "reader").exists()
    if OLD < 16:
        rules.write_text(rules.read_text(encoding="utf-8") + "host all a,/^b ::1/128 reject\n", encoding="utf-8")
        cluster.wait(lambda: "a rule has no effect" in str(cluster.row(member)["problems"]), 30, "the status names the rule")
    assert member.query("SELECT count(*) FROM scratch JOIN newer USING (n)") == 1000
    cluster.upgrade("finish")
    assert not member.side.exists() and not list(wal.glob("ttorch-*")) and not list(early.glob("ttorch-*"))
    assert versions_in(early) == versions_in(late) == [str(OLD)]
    assert member.query("SELECT count(*) FROM pg_replication_slots") == 0


@pytest.mark.parametrize("has_same_icu", [True, False], ids=["the same ICU", "another ICU"])
def test_indexes_are_rebuilt_if_their_order_can_differ(make_upgrading, has_same_icu):  # noqa: F811
    """From 17 to 18, because conda-forge's 14 and 15 lack ICU. 18 knows a capital of the letter 411."""
    cluster = make_upgrading(1, old=17, new=18, logical=False)
    member = cluster.primary()
    member.query("CREATE TABLE words AS SELECT 'a' AS word; CREATE INDEX sorted ON words (word COLLATE \"en-x-icu\")")
    member.query("CREATE TABLE letters AS SELECT chr(411) COLLATE pg_c_utf8 AS letter; CREATE INDEX ON letters (upper(letter))")
    if not has_same_icu:  # ttorch asks this collation for ICU's version, and Swedish has another one
        for database in "postgres", "template1":
            with contextlib.closing(member.connect(dbname=database)) as session:
                session.cursor().execute("UPDATE pg_collation SET colllocale = 'sv' WHERE collname = 'und-x-icu'")
    icu, index = member.query(ICU), member.query("SELECT pg_relation_filenode('sorted')")
    cluster.upgrade(18, "--in-place")
    cluster.wait_major(18)
    assert has_same_icu or member.query(ICU) != icu
    assert (member.query("SELECT pg_relation_filenode('sorted')") == index) == (member.query(ICU) == icu)
    assert member.query("SET enable_seqscan = off; SELECT count(*) FROM letters "
                        "WHERE upper(letter) = upper(chr(411) COLLATE pg_c_utf8)") == 1


@pytest.mark.limit(360)
def test_the_old_version_opens_again_after_each_failure(make_upgrading, gates):  # noqa: F811
    cluster = make_upgrading(1, logical=False, postgresql={**gates.settings, "parameters": {"max_prepared_transactions": "1"}})
    member, ledger = cluster.primary(), cluster.ledger()

    def wait_reopened(reason):
        state = cluster.wait_phase("none")
        assert state["end"] == "failed" and reason in state["reason"], state
        cluster.wait_major(OLD)
        assert not member.side.exists() and member.query("SELECT count(*) FROM pg_replication_slots") == 0

    with gates.hold(cluster, "initdb") as command:
        member.query("BEGIN; CREATE TABLE prepared (); PREPARE TRANSACTION 'p'")
        assert "--within cannot limit" in cluster.upgrade("switch", "--within", "1s", check=False).stderr
        said = cluster.upgrade("status", "--wait", "--timeout", "0.2", check=False).stderr
        assert "to withdraw it: ttorch upgrade switch --cancel" in said
        assert "a switch is requested" in member.ttorch("status")
    assert command.result().returncode != 0
    assert f'"ttorch upgrade {NEW} --in-place --port {cluster.side_port}" again' in command.result().stderr
    wait_reopened("1 prepared transaction")
    member.query("COMMIT PREPARED 'p'")

    with gates.hold(cluster, "initdb") as command:
        member.query("CREATE TABLE rejected (function regproc)")
    assert command.result().returncode != 0
    wait_reopened("reg*")
    assert "rejected.function" in (member.directory / "ttorch" / "pg_upgrade.log").read_text(encoding="utf-8")
    member.query("DROP TABLE rejected")

    with gates.hold(cluster, "pg_upgrade"):
        limits = [re.findall(r"^max_slot_wal_keep_size\W+?(-?\d+)", path.read_text(encoding="utf-8"), re.MULTILINE)[-1]
                  for path in member.side.glob("*/postgresql.conf")]
        assert limits == ["-1", "-1"], "17.0 to 17.5 reject any other value under pg_upgrade"
        member.kill_daemon()
    wait_reopened("")
    cluster.check_ledger(ledger)


@pytest.mark.limit(360)
def test_only_the_primary_keeps_the_old_data(make_upgrading, gates):  # noqa: F811
    cluster = make_upgrading(3, logical=False, durability="strict", postgresql=gates.settings)
    primary, ledger = cluster.primary(), cluster.ledger()
    cluster.upgrade(NEW, "--in-place")
    cluster.wait_major(NEW)
    cluster.wait(lambda: [member for member in cluster.members if member.side.exists()] == [primary], 30,
                 "the standbys remove their old data")
    cluster.wait(lambda: cluster.upgrade("status").count(" keep ") == 1, 30, "only one member is shown to keep data")
    cluster.wait(lambda: not (primary.side / "copy").exists(), 30, "the primary removes pg_upgrade's input")
    cluster.wait(lambda: all(member.query("SHOW wal_init_zero") == "on" for member in cluster.members), 30, "WAL is allocated again")
    cluster.upgrade("finish")
    assert not primary.side.exists()
    cluster.check_ledger(ledger)


def lose_keeper_before_a_clone(cluster):
    """The standbys lose their converted copies just before the exchange."""
    keeper, standbys = cluster.primary(), cluster.standbys()
    with keeper.points.hold("upgrade: stopping the copy") as point:
        cluster.begin_in_place(point)
        for standby in standbys:
            cluster.wait((standby.side / "mark").exists, 30, "the copy is converted")
            (standby.side / "mark").unlink()
        (keeper.side / "data" / "unreadable").touch(mode=0)  # so that every clone fails
    cluster.wait_upgrade(lambda state: state["is_switched"] and state["open"], "the new version is open")
    keeper.kill_everything()


@pytest.mark.limit(360)
def test_a_standby_has_the_way_back_if_the_primary_is_lost_before_a_clone(make_upgrading, gates):  # noqa: F811
    cluster = make_upgrading(3, logical=False, postgresql=gates.settings)
    keeper = cluster.primary()
    standbys = [member for member in cluster.members if member is not keeper]
    keeper.query("CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
    lose_keeper_before_a_clone(cluster)

    cluster.wait(lambda: "ttorch upgrade back --accept-loss" in standbys[0].ttorch("status", check=False).stdout, 60,
                 "status names the way back")
    assert "CAN ALSO LACK COMMITS" in cluster.upgrade("back", "--accept-loss", member=standbys[0])
    assert cluster.primary() in standbys and cluster.primary().query("SELECT count(*) FROM kept") == 1000
    cluster.primary().query("INSERT INTO kept VALUES (0)")
    keeper.start()
    cluster.wait_major(OLD)
    cluster.wait(lambda: keeper.query("SELECT count(*) FROM kept") == 1001, 30, "the former primary follows", despite=REPLAYS)


@pytest.mark.release
@pytest.mark.limit(360)
def test_the_last_member_starts_anew_from_its_old_data(make_upgrading, gates):  # noqa: F811
    cluster = make_upgrading(2, logical=False, postgresql=gates.settings)
    keeper, (survivor,) = cluster.primary(), cluster.standbys()
    keeper.query("CREATE TABLE kept AS SELECT generate_series(1, 1000) AS n")
    lose_keeper_before_a_clone(cluster)
    cluster.wait(lambda: "docs/UPGRADE.md" in survivor.ttorch("recover", "--yes", check=False).stderr, 60, "recover names the page")

    survivor.stop()
    shutil.rmtree(survivor.pgdata, ignore_errors=True)
    (survivor.side / "data").rename(survivor.pgdata)
    (survivor.directory / "ttorch/addresses").unlink(missing_ok=True)
    (survivor.directory / "ttorch/postgresql/programs").unlink()
    cluster.members.remove(keeper)
    survivor.write_config()
    shutil.rmtree(survivor.directory / "ttorch/raft")
    (survivor.pgdata / "ttorch.label").unlink()
    survivor.start()
    cluster.wait_major(OLD, 30)
    assert survivor.query("INSERT INTO kept VALUES (0); SELECT count(*) FROM kept") == 1001
