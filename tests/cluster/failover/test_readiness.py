"""Reports hold the replay of standbys back, and one standby stays ready to take over."""
import contextlib
import signal

import psycopg2
import pytest

import processes
from slow_replay import SlowReplay

# Writes about 64 MB of WAL, which cost little to replay.
MUCH_WAL = "SELECT count(pg_logical_emit_message(true, 'test', repeat('x', 65536))) FROM generate_series(1, 1000)"


def has_wal(standby, how, lsn):
    return standby.query(f"SELECT pg_last_wal_{how}_lsn() >= %s", lsn)


def is_open(report):
    try:
        report.execute("SELECT 1")
    except psycopg2.Error:
        return False
    return True


def hold_back(cluster, standbys, write=MUCH_WAL):
    """Returns a report for each standby, and the end of the WAL that waits for these reports."""
    primary = cluster.primary()
    primary.query("CREATE TABLE report ()")
    cluster.settle()
    reports = [standby.connect().cursor() for standby in standbys]
    for report in reports:
        report.execute("BEGIN; SELECT FROM report")
    primary.query("DROP TABLE report")
    primary.query(write)
    end = primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: all(has_wal(standby, "receive", end) for standby in cluster.standbys()), 20, "the standbys have the WAL")
    return reports, end


def test_one_report_ends_and_a_switchover_ends_the_other(make_cluster):
    cluster = make_cluster(3).bootstrap()
    first, second = standbys = cluster.standbys()
    bystander = first.connect().cursor()
    reports, end = hold_back(cluster, standbys)
    cluster.wait(lambda: has_wal(first, "replay", end), 15, f"{first} replays")
    assert [is_open(each) for each in (*reports, bystander)] == [False, True, True]
    cluster.wait(lambda: first.query("SHOW max_standby_streaming_delay") == "30s", 10, "queries get their time again")
    assert f"{first} ends queries that hold its replay back" in first.ttorch("history")
    first.ttorch("switchover", "--to", second.name, "--yes")
    assert cluster.primary() is second
    assert "the switchover needs this standby" in second.log()


@pytest.mark.parametrize("setting", [{"read": {"longest_query": "10min"}},
                                     {"postgresql": {"parameters": {"max_standby_streaming_delay": "30s"}}}],
                         ids=["longest_query", "delay"])
def test_the_users_setting_protects_a_report(make_cluster, setting):
    cluster = make_cluster(3).bootstrap()
    first, second = standbys = cluster.standbys()
    first.write_config(**setting)
    first.signal(signal.SIGHUP)
    cluster.wait(lambda: first.query("SELECT source <> 'default' FROM pg_settings WHERE name = 'max_standby_streaming_delay'"), 10,
                 "the setting is loaded")
    reports, end = hold_back(cluster, standbys)
    cluster.wait(lambda: has_wal(second, "replay", end), 15, f"{second} replays")
    assert [is_open(each) for each in reports] == [True, False]


def test_a_dump_is_not_ended(make_cluster):
    cluster = make_cluster(3).bootstrap()
    first, second = standbys = cluster.standbys()
    with contextlib.closing(first.connect(application_name="pg_dump")):
        reports, end = hold_back(cluster, standbys)
        cluster.wait(lambda: has_wal(second, "replay", end), 15, f"{second} replays")
        assert [is_open(each) for each in reports] == [True, False]


def test_strict_keeps_two_standbys_ready(make_cluster):
    cluster = make_cluster(3, durability="strict").bootstrap()
    held = cluster.standbys()[1]
    (report,), end = hold_back(cluster, [held])
    cluster.wait(lambda: has_wal(held, "replay", end), 15, f"{held} replays")
    assert not is_open(report)


@pytest.mark.parametrize("switches", [0, 2], ids=["within a segment", "after an empty segment"])
def test_the_ready_standby_takes_over_although_it_lacks_the_last_commit(make_cluster, request, switches):
    cluster = make_cluster(3).bootstrap()
    old, (slow, ready) = cluster.primary(), cluster.standbys()
    replay = SlowReplay(slow)
    request.addfinalizer(replay.end)
    old.query("CREATE TABLE bulk AS SELECT generate_series(1, 1000000)")
    for _ in range(switches):
        old.query("SELECT pg_switch_wal(); INSERT INTO bulk VALUES (0)")
    end = old.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: has_wal(ready, "replay", end) and has_wal(slow, "receive", end), 30, "the standbys have the WAL")
    processes.send([old.query("SELECT pid FROM pg_stat_replication WHERE application_name LIKE %s", f"{ready}%")], signal.SIGSTOP)
    old.query("CREATE TABLE last AS SELECT 7")
    replay.crawl()
    old.kill_everything()
    assert cluster.wait_new_primary(old) is ready
    assert ready.query("TABLE last") == 7


def test_a_failover_does_not_wait_for_a_small_backlog_behind_a_report(make_cluster, request):
    cluster = make_cluster(3, probe={"interval": "60s", "timeout": "61s"}).bootstrap()
    old, (slow, ready) = cluster.primary(), cluster.standbys()
    (report,), end = hold_back(cluster, [slow], "CREATE TABLE bulk AS SELECT generate_series(1, 220000)")  # 14 MB of WAL
    cluster.wait(lambda: has_wal(ready, "replay", end), 30, f"{ready} replays")
    replay = SlowReplay(slow)
    request.addfinalizer(replay.end)
    replay.crawl()
    old.kill_everything()
    assert cluster.wait_new_primary(old) is ready
    assert not has_wal(slow, "replay", end) and not is_open(report)
    assert ready.query("SELECT count(*) FROM bulk") == 220000


def test_a_pinned_buffer_ends_no_reader_of_another_table(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.query("CREATE DATABASE shop")
    shop = primary.connect(dbname="shop").cursor()
    shop.execute("CREATE TABLE report AS SELECT generate_series(1, 3) AS number")
    shop.execute("VACUUM FULL report")  # now the file's number is not the table's OID
    shop.execute("DELETE FROM report WHERE number = 2")
    cluster.settle()
    older, report = (standby.connect(dbname="shop").cursor() for _ in range(2))
    older.execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    report.execute("BEGIN; DECLARE rows CURSOR FOR TABLE report; FETCH 1 FROM rows")

    def waits_for_pin():
        shop.execute("VACUUM report")
        return standby.query("SELECT wait_event_type LIKE 'Buffer%%' FROM pg_stat_activity WHERE backend_type = 'startup'")
    cluster.wait(waits_for_pin, 15, "replay waits for the buffer")
    primary.query(MUCH_WAL)
    end = primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: has_wal(standby, "replay", end), 15, f"{standby} replays")
    assert [is_open(older), is_open(report)] == [True, False]


def test_the_lag_names_the_query_as_its_cause(make_cluster):
    cluster = make_cluster(3, publish={"health": {"lag_warning": "1s"}}).bootstrap()
    (report,), _ = hold_back(cluster, cluster.standbys()[:1])
    cluster.wait(lambda: "replay waits for a query" in cluster.primary().ttorch("status", check=False).stdout, 25, "status says why")
    assert is_open(report)
