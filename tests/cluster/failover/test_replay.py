"""A standby has to replay what it received before it can take over: what holds that up, and what it costs."""
import contextlib
import signal

import psycopg2
import pytest

from slow_replay import SlowReplay

# PostgreSQL itself would let these readers wait for ever.
PATIENT = {"max_standby_streaming_delay": "-1", "max_standby_archive_delay": "-1"}


def read_for_long(member, *statements):
    """A session with an open transaction in which the statements have run."""
    connection = member.connect()
    cursor = connection.cursor()
    for statement in ("BEGIN ISOLATION LEVEL REPEATABLE READ", *statements):
        cursor.execute(statement)
    return connection


def lives(connection):
    try:
        connection.cursor().execute("SELECT 1")
        return True
    except psycopg2.Error:
        return False


# What the primary does, what then reads on a standby, what the primary does next, and for what replay waits.
CONFLICTS = {
    "lock": ([], ["SELECT * FROM report"], ["ALTER TABLE report ADD COLUMN more int"], "relation"),
    "snapshot": ([], ["SELECT * FROM report"], ["DELETE FROM report", "VACUUM report"], "RecoveryConflictSnapshot"),
    "pin": (["DELETE FROM report WHERE number = 2"], ["DECLARE rows CURSOR FOR SELECT * FROM report", "FETCH 1 FROM rows"],
            ["VACUUM report"], "BufferPin"),
}


@pytest.mark.parametrize("before, reads, writes, waits_for", CONFLICTS.values(), ids=CONFLICTS)
@pytest.mark.limit(240)
def test_a_report_does_not_hold_up_a_failover(make_cluster, before, reads, writes, waits_for):
    """Only who stands in the way of the replay is ended, and only once the primary is gone."""
    cluster = make_cluster(3, postgresql={"parameters": PATIENT}).bootstrap()
    old, standby = cluster.primary(), cluster.standbys()[0]
    old.query("CREATE DATABASE other")
    for statement in ("CREATE TABLE report AS SELECT generate_series(1, 3) AS number", *before, "CREATE TABLE ready ()"):
        old.query(statement)
    ledger = cluster.ledger()
    cluster.wait(lambda: standby.query("SELECT to_regclass('ready') IS NOT NULL"), 10, f"{standby} has the tables")
    other = standby.connect(dbname="other")
    other.cursor().execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
    other.cursor().execute("SELECT count(*) FROM pg_class")
    report = read_for_long(standby, *reads)
    for statement in writes:
        old.query(statement)
    waiting = "SELECT replace(wait_event, 'Cleanup', 'Pin') FROM pg_stat_activity WHERE backend_type = 'startup'"  # 19 has renamed it

    def is_held_up():
        if standby.query(waiting) == waits_for:
            return True
        if writes[-1].startswith("VACUUM"):  # it removes no row while an older transaction runs, such as one of the ledger
            old.query(writes[-1])
        return False
    cluster.wait(is_held_up, 15, f"the replay of {standby} waits for the report")
    assert lives(report)
    old.kill_everything()
    cluster.wait_new_primary(old)
    cluster.check_ledger(ledger)
    assert not lives(report) and lives(other)


@pytest.mark.limit(240)
def test_only_who_is_chosen_has_to_replay(make_cluster):
    """Both standbys have all WAL when the primary dies in a bulk load, and one of them has replayed nothing of it."""
    # A test write at the moment of the kill could reach only the slow standby, which would then have the most WAL.
    cluster = make_cluster(3, probe={"interval": "60s", "timeout": "61s"}).bootstrap()
    old, (slow, fast) = cluster.primary(), cluster.standbys()
    replay = SlowReplay(slow)
    try:
        old.query("CREATE TABLE bulk AS SELECT md5(number::text) FROM generate_series(1, 300000) number")
        end = old.query("SELECT pg_current_wal_lsn()")
        for standby, done in ((slow, "receive"), (fast, "replay")):
            cluster.wait(lambda s=standby, d=done: s.query(f"SELECT pg_last_wal_{d}_lsn() >= %s", end), 30, f"{standby} has it")
        replay.crawl()
        old.kill_everything()
        assert cluster.wait_new_primary(old) is fast
        assert not slow.query("SELECT pg_last_wal_replay_lsn() >= %s", end)
    finally:
        replay.end()
    assert fast.query("SELECT count(*) FROM bulk") == 300000
    old.start()
    cluster.wait_redundant(60)


@pytest.mark.limit(240)
def test_status_says_what_a_takeover_would_cost(trio):
    """Little, until both standbys have much to replay, and again once they have done it."""
    def time_ms():
        takeover = trio.status()["takeover"]
        return takeover and takeover["time_ms"]

    primary = trio.primary()
    trio.wait(lambda: time_ms() == 2300, 20, "a lease, and a moment")
    assert f"If {primary} fails: " in primary.ttorch("status")
    replays = [SlowReplay(standby) for standby in trio.standbys()]
    try:
        primary.query("CREATE TABLE bulk AS SELECT md5(number::text) FROM generate_series(1, 300000) number")
        for replay in replays:
            replay.crawl()
        trio.wait(lambda: (time_ms() or 0) > 5000, 30, "both were seen to replay slowly")
    finally:
        for replay in replays:
            replay.end()
    trio.wait(lambda: time_ms() == 2300, 40, "all is replayed")
    primary.query("DROP TABLE bulk")


def replays_with(primary, standby, value):
    """Whether it has as many connections, and replays what the primary writes now."""
    end = primary.query("SELECT pg_current_wal_lsn()")
    try:
        return (standby.query("SHOW max_connections") == value and
                standby.query("SELECT pg_last_wal_replay_lsn() >= %s", end))
    except psycopg2.OperationalError:
        return False  # it restarts


@pytest.mark.limit(360)
def test_more_connections_on_the_primary(make_cluster):
    """PostgreSQL pauses the replay for ever. The standbys start again with as much, and never both at once."""
    cluster = make_cluster(3).bootstrap()
    ledger = cluster.ledger()
    primary = cluster["m2"]
    primary.write_config(postgresql={"parameters": {"max_connections": 150}})
    primary.stop()
    primary.start()
    # Refused as long as the primary's member still takes m2 for what it was before its restart.
    cluster.wait(lambda: primary.ttorch("switchover", "--to", "m2", "--yes", check=False).returncode == 0, 60, "m2 leads")
    index = primary.status()["index"]
    for standby in cluster.standbys():
        cluster.wait(lambda s=standby: replays_with(primary, s, "150"), 40, f"{standby} replays")
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)
    rules = [entry for entry in primary.get("/v1/history")["history"] if entry["kind"] == "rule" and entry["index"] > index]
    assert not any("none" in entry["reason"] for entry in rules)


@pytest.mark.limit(360)
def test_more_connections_while_a_standby_was_away(make_cluster):
    """Its WAL tells on the way that the primary has more now, and PostgreSQL gives up: it is started with as much at once."""
    cluster = make_cluster(3).bootstrap()
    away = cluster.standbys()[0]
    away.kill_everything()
    others = [member for member in cluster.members if member is not away]
    for member in others:
        member.write_config(postgresql={"parameters": {"max_connections": 150}})
        member.stop()
        member.start()
    cluster.wait(cluster.primary, 60, "a primary")
    away.start()
    cluster.wait_redundant(60)
    cluster.wait(lambda: replays_with(cluster.primary(), away, "150"), 20, f"{away} replays")
    assert "insufficient parameter settings" in (away.directory / "ttorch/postgresql/postgresql.log").read_text(encoding="utf-8")
    assert "start failed" not in away.log()


@pytest.mark.limit(360)
def test_more_connections_and_one_standby(make_cluster):
    """Its restart would leave commits without a standby: it says what to type."""
    cluster = make_cluster(2, witness=True)
    cluster.options = {"members": {"m2": {"priority": 0}}}
    for member in cluster.members:
        member.write_config()
    cluster.bootstrap()
    primary, standby = cluster["m1"], cluster["m2"]
    primary.write_config(postgresql={"parameters": {"max_connections": 150}})
    primary.signal(signal.SIGHUP)
    cluster.wait(lambda: "max_connections waits for a restart" in primary.log(), 20, "the file is read")
    epoch = cluster.epoch()
    primary.kill_postgres()
    assert cluster.wait_new_epoch(epoch, 30) is primary
    says = cluster.wait(lambda: (row := cluster.row(standby)) and "replay is paused" in row["trouble"] and row["trouble"],
                        40, f"{standby} says why its replay is paused")
    assert "max_connections is 50 here, and 150 on the primary" in says
    with contextlib.suppress(psycopg2.OperationalError):  # the server shuts down at once, and may not answer before
        standby.query("SELECT pg_wal_replay_resume()")
    cluster.wait(lambda: replays_with(primary, standby, "150"), 40, f"{standby} replays")
    cluster.wait_redundant(60)
