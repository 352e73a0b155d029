"""Operators promote PostgreSQL by hand, or start it as a primary. Its WAL then has numbers that the cluster uses, too."""
import contextlib
import re
import shutil
import signal

import pytest

from byhand import run
from cluster import Cluster, postgres_programs
from test_backup import copy_of


@pytest.fixture
def pair(of_file, limit):
    """Two members with data and a witness: each commit depends on the one standby."""
    cluster = of_file(lambda: Cluster(2, witness=True), Cluster.start)
    cluster.wait_redundant(60)
    return cluster


def pg_ctl(member, *words):
    """Without ttorch's settings, so its commits wait for no standby."""
    run(member, postgres_programs() / "pg_ctl", "-D", member.pgdata, "-w", "-l", member.directory / "by-hand.log", "-o",
        f"-p {member.port} -c listen_addresses=127.0.0.1 -k {member.directory} -c max_connections=50", *words)


def write_alone(member, table):
    member.query(f"SET synchronous_commit = local; CREATE TABLE {table} AS SELECT generate_series(1, 20000)")


def has_table(member, table):
    return member.query("SELECT to_regclass(%s) IS NOT NULL", table)


def notes(cluster):
    return "\n".join(entry["reason"] for entry in cluster.primary().get("/v1/history")["history"])


@contextlib.contextmanager
def daemon_away(member):
    """Its ttorchd sees nothing of what happens meanwhile; PostgreSQL runs on."""
    member.signal(signal.SIGUSR1)
    member.wait_exit()
    yield
    member.start()


def check_standby_takes_over(cluster, table):
    """What the standby confirms, it must have."""
    cluster.wait_redundant(60)
    old = cluster.primary()
    old.query(f"CREATE TABLE {table} AS SELECT generate_series(1, 100)")
    old.kill_everything()
    assert cluster.wait_new_primary(old).query(f"SELECT count(*) FROM {table}") == 100
    old.start()
    cluster.wait_redundant(60)


def test_a_promoted_standby_has_the_timeline_of_the_next_epoch(pair):
    """The primary begins a new epoch while the standby's ttorchd is away, so both write timeline n + 1."""
    primary, standby = pair.primary(), pair.standbys()[0]
    with daemon_away(standby):
        standby.query("SELECT pg_promote()")
        write_alone(standby, "by_hand")
        epoch = pair.epoch()
        primary.kill_postgres()
        assert pair.wait_new_epoch(epoch, 30) is primary
        timeline = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"
        assert standby.query(timeline) == primary.query(timeline)
    check_standby_takes_over(pair, "after_collision")
    assert not has_table(standby, "by_hand") and f"{standby} was cloned: " in notes(pair)


def test_a_standby_has_run_as_a_primary_on_the_same_timeline(pair):
    """No history file shows it. The whole data directory stays, because nobody knows where its own WAL begins."""
    standby = pair.standbys()[0]
    standby.stop()
    signal_file = standby.pgdata / "standby.signal"
    signal_file.rename(standby.directory / "standby.signal")
    pg_ctl(standby, "start")
    write_alone(standby, "same_timeline")
    pg_ctl(standby, "stop")
    (standby.directory / "standby.signal").rename(signal_file)
    pair.primary().query("CREATE TABLE longer AS SELECT generate_series(1, 100000)")
    standby.start()
    check_standby_takes_over(pair, "after_own_wal")
    assert not has_table(standby, "same_timeline") and has_table(standby, "longer")
    kept, = standby.directory.glob("data.before-*")
    assert f"is kept in {kept}" in notes(pair)


def test_a_doubt_without_own_wal_costs_no_clone(pair):
    standby = pair.standbys()[0]
    standby.stop()
    before = (standby.pgdata / "global" / "pg_control").stat().st_ino
    (standby.pgdata / "standby.signal").write_text("", encoding="utf-8")
    standby.start()
    pair.wait_redundant(60)
    assert "verify done" in standby.log() and (standby.pgdata / "global" / "pg_control").stat().st_ino == before


def test_a_standby_promoted_in_a_pause_keeps_its_commits(pair):
    """The primary was stopped cleanly, so the standby has everything, and the operator's choice stands."""
    primary, standby = pair.primary(), pair.standbys()[0]
    primary.ttorch("pause", "10min")
    pg_ctl(primary, "stop")
    standby.query("SELECT pg_promote()")
    write_alone(standby, "in_the_pause")
    primary.ttorch("resume", "--yes", check=False)
    assert pair.wait(lambda: (now := pair.primary()) is standby and not pair.status()["paused"] and now, 40, "it is chosen")
    check_standby_takes_over(pair, "after_the_pause")
    assert has_table(primary, "in_the_pause")


def stop_both_in_a_pause(cluster):
    """The primary's last commits wait for no standby."""
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.ttorch("pause", "10min")
    primary.ttorch("stop", standby.name, "--yes")
    cluster.wait(lambda: primary.status()["degraded"] and len(primary.status()["rules"]) == 1, 20, "the rule names no standby")
    primary.ttorch("stop", primary.name, "--yes")
    return primary, standby


def write_without_the_signal(member, table):
    (member.pgdata / "standby.signal").unlink(missing_ok=True)
    pg_ctl(member, "start")
    write_alone(member, table)
    pg_ctl(member, "stop")


def test_a_lone_primary_that_ran_by_hand_is_compared_with_a_standby(pair):
    primary, standby = stop_both_in_a_pause(pair)
    write_without_the_signal(primary, "while_alone")
    assert "start the other members" in primary.ttorch("start", primary.name, "--timeout", "8", check=False).stderr
    primary.ttorch("start", standby.name, check=False)
    pair.wait(lambda: pair.primary() is primary, 30, "it is the primary again")
    primary.ttorch("resume", "--yes")
    pair.wait_redundant(60)
    assert has_table(primary, "while_alone")


def test_an_older_copy_of_a_lone_primary_does_not_replace_the_standby(pair):
    """It has written past the place where the cluster was."""
    copy = copy_of(pair.primary(), pair.primary().directory / "copy")
    pair.primary().query("CREATE TABLE after_the_copy ()")
    primary, standby = stop_both_in_a_pause(pair)
    shutil.rmtree(primary.pgdata)
    copy.rename(primary.pgdata)
    write_without_the_signal(primary, "in_the_copy")
    assert primary.ttorch("start", primary.name, "--timeout", "2", check=False).returncode == 1
    primary.ttorch("resume", "--yes", "--timeout", "1", check=False)
    pair.wait(lambda: pair.row(standby)["state"] != "down", 40, "the standby runs")
    pair.wait(lambda: "ttorch failover" in primary.ttorch("status", check=False).stdout, 40, "the cluster waits")
    pair.wait(lambda: primary.ttorch("failover", "--to", standby.name, "--accept-loss=unknown", "--yes", check=False).returncode == 0,
              30, "the operator chooses the standby")
    pair.wait_redundant(90)
    assert has_table(pair.primary(), "after_the_copy")


def test_a_standby_keeps_its_directory_if_the_operator_chooses_the_copy(pair):
    """The copy has no WAL any more with which the standby's could be compared."""
    copy = copy_of(pair.primary(), pair.primary().directory / "copy")
    pair.primary().query("CREATE TABLE only_on_the_standby ()")
    primary, standby = stop_both_in_a_pause(pair)
    kept_before = set(standby.pgdata.parent.glob("*.before-*"))
    shutil.rmtree(primary.pgdata)
    copy.rename(primary.pgdata)
    (primary.pgdata / "standby.signal").unlink(missing_ok=True)
    pg_ctl(primary, "start")
    for number in range(4):
        write_alone(primary, f"far_{number}")
        primary.query("SELECT pg_switch_wal(); CHECKPOINT")
    pg_ctl(primary, "stop")
    primary.ttorch("start", primary.name, "--timeout", "2", check=False)
    primary.ttorch("resume", "--yes", "--timeout", "1", check=False)
    pair.wait(lambda: primary.ttorch("failover", "--to", primary.name, "--accept-loss=unknown", "--yes", check=False).returncode == 0,
              30, "the operator chooses the copy")
    pair.wait_redundant(90)
    assert set(standby.pgdata.parent.glob("*.before-*")) - kept_before


def test_a_directory_that_comes_back_is_not_cloned_over_unseen(pair):
    """ttorchd saw it vanish, and has not looked since."""
    primary, standby = stop_both_in_a_pause(pair)
    kept_before = set(primary.pgdata.parent.glob("*.before-*"))
    away = primary.pgdata.rename(primary.directory / "away")
    pair.wait(lambda: pair.row(primary)["state"] == "empty", 20, "ttorchd misses it")
    away.rename(primary.pgdata)
    write_without_the_signal(primary, "moved_back")
    primary.ttorch("resume", "--yes", "--timeout", "1", check=False)
    pair.wait(lambda: primary.ttorch("failover", "--to", standby.name, "--accept-loss=unknown", "--yes", check=False).returncode == 0,
              60, "the operator chooses the standby")
    pair.wait_redundant(90)
    assert set(primary.pgdata.parent.glob("*.before-*")) - kept_before or "rewind done" in primary.log()
    assert "has changed since ttorch decided to clone" in primary.log()


def test_a_standby_is_promoted_after_a_crash_in_a_pause(pair):
    """It takes the timeline that the next epoch would get. The failover after the pause must lose nothing."""
    primary, standby, epoch = pair.primary(), pair.standbys()[0], pair.epoch()
    primary.ttorch("pause", "10min")
    primary.kill_postgres()
    standby.query("SELECT pg_promote()")
    write_alone(standby, "after_the_crash")
    primary.ttorch("resume", "--yes", check=False)
    pair.wait_new_epoch(epoch, 40)
    check_standby_takes_over(pair, "after_both")


def test_a_standby_promoted_in_a_pause_lacks_commits(pair):
    """The primary went on without it. Its commits are set aside by a rewind."""
    primary, standby = pair.primary(), pair.standbys()[0]
    primary.ttorch("pause", "10min")
    standby.query("SELECT pg_promote()")
    write_alone(standby, "too_early")
    primary.query("CREATE TABLE went_on ()")
    primary.kill_postgres()
    primary.ttorch("resume", "--yes", check=False)
    check_standby_takes_over(pair, "after_the_rewind")
    assert has_table(standby, "went_on") and not has_table(standby, "too_early")
    # Its own checkpoint may have removed WAL that pg_rewind needs. It is cloned then.
    assert re.search(f"{standby} was (rewound|cloned): .* that no primary has", notes(pair))


def test_the_primary_is_restarted_and_promoted_in_a_pause(trio):
    """Its standbys follow it to a timeline that no epoch has, and confirm commits there."""
    primary, epoch = trio.primary(), trio.epoch()
    primary.ttorch("pause", "10min")
    control = (postgres_programs() / "pg_ctl", "-D", primary.pgdata, "-w", "-l", primary.directory / "by-hand.log")
    run(primary, *control, "restart")
    run(primary, *control, "promote")
    trio.wait(lambda: sum((member["timeline"] or 0) > epoch + 1 for member in trio.status()["members"]) >= 2,
              20, "the standbys have seen the new timeline")
    primary.query("CREATE TABLE promoted_by_hand ()")
    run(primary, *control, "stop")
    primary.ttorch("resume", "--yes", check=False)
    assert trio.wait_new_epoch(epoch, 40) is primary
    trio.wait_redundant(60)
    for member in trio.members:
        assert has_table(member, "promoted_by_hand")
        assert "verify done" in member.log() or member is primary
    primary.query("DROP TABLE promoted_by_hand")


def test_a_former_primary_makes_no_slot_for_a_standby_that_still_points_to_it(trio):
    """After a rewind or a clone it has no slots. That standby may have WAL that an operator wrote there."""
    old, (absent, heir) = trio.primary(), trio.standbys()
    slots = "SELECT coalesce(string_agg(slot_name, ','), '') FROM pg_replication_slots"
    with daemon_away(absent):
        old.ttorch("switchover", "--to", heir.name, "--yes")
        trio.wait(lambda: trio.row(old)["state"] == "streaming", 20, "the former primary follows")
        # ttorchd drops and creates a slot that holds rows in one statement. The drop here must not fall between the two.
        replaces = ("SELECT FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid() "
                    "AND query ~ 'pg_drop_replication_slot'")
        old.query("DO $$BEGIN LOOP BEGIN PERFORM pg_drop_replication_slot(slot_name) FROM pg_replication_slots; "
                  f"PERFORM pg_stat_clear_snapshot(); IF NOT EXISTS ({replaces}) THEN "
                  "PERFORM pg_drop_replication_slot(slot_name) FROM pg_replication_slots; EXIT; END IF; "
                  "EXCEPTION WHEN object_in_use THEN PERFORM pg_terminate_backend(active_pid) FROM pg_replication_slots; "
                  "WHEN undefined_object THEN NULL; "  # ttorchd replaces a slot that holds rows
                  "END; END LOOP; END$$")  # the absent standby connects again at once
        trio.wait(lambda: old.query(slots), 20, "it has made slots again")
        assert old.query(slots) == f"ttorch_{heir.name}"
    trio.wait(lambda: f"ttorch_{absent.name}" in old.query(slots), 20, "it has a slot for the standby")
    trio.wait_redundant(60)


def test_a_standby_was_cut_off_at_the_beginning_of_the_new_timeline(pair):
    """It has made the new timeline's first file, and has not filled it. Its WAL is in the file of the old timeline."""
    primary, standby = pair.primary(), pair.standbys()[0]
    primary.ttorch("pause", "10min")
    primary.ttorch("stop", standby.name, "--yes")
    primary.ttorch("stop", primary.name, "--yes")
    pg_ctl(primary, "start")
    pg_ctl(primary, "promote")
    segment = primary.query("SELECT pg_walfile_name(pg_current_wal_lsn())")
    write_alone(primary, "after_the_cut")
    run(standby, "truncate", "--size=16M", standby.pgdata / "pg_wal" / segment)
    rewinds = standby.log().count("it must be rewound")
    primary.ttorch("resume", "--yes")
    pair.wait_redundant(60)
    assert has_table(pair.primary(), "after_the_cut")
    assert standby.log().count("it must be rewound") == rewinds


@pytest.mark.limit(240)
@pytest.mark.parametrize("is_stop_heard", [True, False], ids=["ttorch stop", "ttorchd stops first"])
def test_async_waits_for_a_primary_that_ran_by_hand(make_cluster, is_stop_heard):
    """The standby answers long before it, and seems to lack nothing."""
    cluster = make_cluster(2, witness=True, durability="async").start()
    cluster.wait(lambda: cluster.primary() and cluster.row(cluster.standbys()[0])["state"] == "streaming", 60, "the standby streams")
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.ttorch("pause", "10min")
    if is_stop_heard:
        primary.ttorch("stop", primary.name, "--yes")
    with daemon_away(primary):
        if not is_stop_heard:
            pg_ctl(primary, "stop")
        write_without_the_signal(primary, "by_hand")
        cluster.wait(lambda: "--primary-is-off" in standby.ttorch("status", check=False).stdout, 20, "the others miss it")
        standby.ttorch("resume", "--primary-is-off", "--yes", "--timeout", "1", check=False)
        cluster.wait(lambda: "amount of lost WAL would be unknown" in standby.ttorch("status", check=False).stdout, 40, "the cluster waits")
    cluster.wait(lambda: cluster.primary() is primary and primary.takes_writers(), 40, "it is the primary again")
    assert has_table(primary, "by_hand")
