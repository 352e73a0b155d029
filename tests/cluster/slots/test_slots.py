"""A slot that is listed as ready gives its subscriber every row, whether that is behind, ahead or away. If it cannot,
ttorch waits, refuses or reports it."""
import contextlib
import json
import re
import signal
import subprocess
import time
from pathlib import Path

import psycopg2
import pytest

import api
import processes
from byhand import run
from cluster import Cluster, as_user, postgres_programs
from waiting import RESTARTS

SLOT = "2026_feed"  # a replication command needs quotes for this name
pytestmark = pytest.mark.limit(360)


def in_shop(member, sql, **more):
    connection = member.connect(dbname="shop", sslmode="disable", **more)
    try:
        with connection.cursor() as cursor:
            cursor.execute(sql)
            return [row[0] for row in cursor.fetchall()] if cursor.description else None
    finally:
        connection.close()


def rows(member, verb="peek", **more):
    """The numbers that a subscriber would get now. With the verb "get", it confirms them."""
    changes = in_shop(member, f"SELECT data FROM pg_logical_slot_{verb}_changes('{SLOT}', NULL, NULL)", **more)
    return [int(number) for number in re.findall(r"id\[integer\]:(\d+)", " ".join(changes))]


def listed(cluster, name=SLOT):
    return next(slot for slot in cluster.primary().get("/v1/slots")["slots"] if slot["name"] == name)


def is_ready(cluster):
    return len(listed(cluster)["ready"]) == 3 and cluster.is_redundant()


def postgres_copies(cluster):
    return int(cluster.primary().query("SHOW server_version_num")) >= 170000


def read_until_ready(cluster):
    def read():
        cluster.primary().query("SELECT txid_current(); CHECKPOINT")
        try:
            rows(cluster.primary(), "get")
        except psycopg2.errors.ObjectInUse:
            return False
        return is_ready(cluster)
    cluster.wait(read, 90, "the slot is ready on every member")


def problems(cluster, kind):
    return [problem for problem in cluster.row(cluster.primary())["problems"] if problem["kind"] == kind]


def switch_to(cluster, member, *words):
    cluster.primary().ttorch("switchover", "--to", member.name, "--yes", *words)
    cluster.wait_redundant()


def add_slot(cluster):
    cluster.primary().ttorch("slot", "add", SLOT, "--logical", "test_decoding", "--database", "shop")


@pytest.fixture
def shop(of_file, limit):
    """The slot exists in a database other than postgres. The first test that needs it adds it to the cluster's list."""
    cluster = of_file(lambda: Cluster(3, postgresql={"parameters": {"wal_level": "logical"}, "hba": [
        "host all,replication all 127.0.0.1/32 trust"]}), Cluster.start)
    cluster.wait_redundant(60)
    primary = cluster.primary()
    if not primary.query("SELECT count(*) FROM pg_database WHERE datname = 'shop'"):
        primary.query("CREATE DATABASE shop")
        in_shop(primary, "CREATE TABLE item (id int)")
        in_shop(primary, f"SELECT pg_create_logical_replication_slot('{SLOT}', 'test_decoding')")
    return cluster


def adopt_while_it_is_read(cluster):
    """PostgreSQL 17 can mark only a slot that is not in use, so ttorch ends the subscriber's session, but only once."""
    primary = cluster.primary()
    with subprocess.Popen(as_user([postgres_programs() / "pg_recvlogical", "-d", primary.conninfo() + " dbname=shop", "-S", SLOT,
                                   "--start", "--no-loop", "-f", "/dev/null"]), stderr=subprocess.DEVNULL) as reader:
        try:
            of_slot = f"FROM pg_replication_slots WHERE slot_name = '{SLOT}'"
            cluster.wait(lambda: primary.query(f"SELECT active {of_slot}"), 20, "the subscriber reads")
            add_slot(cluster)
            cluster.wait(lambda: primary.query(f"SELECT failover {of_slot}"), 45, "the slot is marked for copies")
        finally:
            reader.kill()
    read_until_ready(cluster)


def test_a_subscriber_that_is_away_misses_nothing_in_two_switchovers(shop):
    """Its slot begins in the middle of transactions that overlap, where decoding needs a saved snapshot."""
    first = shop.primary()
    if postgres_copies(shop):
        adopt_while_it_is_read(shop)
    early, late = (first.connect(dbname="shop").cursor() for _ in range(2))
    early.execute("BEGIN; INSERT INTO item VALUES (1001)")
    first.query("CHECKPOINT")
    late.execute("BEGIN; INSERT INTO item VALUES (1002)")
    early.execute("COMMIT")
    for _ in range(3):
        first.query("CHECKPOINT")
        rows(first, "get")
    in_shop(first, "INSERT INTO item VALUES (1), (2), (3)")
    late.execute("COMMIT")
    add_slot(shop)
    shop.wait(lambda: is_ready(shop), 60, "the slot is ready on every member")
    in_shop(first, "INSERT INTO item VALUES (4)")
    second = shop.standbys()[0]
    switch_to(shop, second)
    assert rows(second)[-5:] == [1, 2, 3, 1002, 4]  # rows that it has confirmed may come again before these
    in_shop(second, "INSERT INTO item VALUES (5)")
    switch_to(shop, first)
    assert rows(first, "get") == [1, 2, 3, 1002, 4, 5]
    assert listed(shop)["gap_epoch"] == 0
    confirmed = f"SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots WHERE slot_name = '{SLOT}'"
    position = first.query(confirmed)
    read_until_ready(shop)
    shop.wait(lambda: all((standby.query(confirmed) or 0) >= position for standby in shop.standbys()), 45, "the copies follow")


def test_a_planned_change_waits_for_a_subscriber_that_is_behind(shop):
    """A new clone lacks the WAL that the subscriber still needs."""
    add_slot(shop)
    read_until_ready(shop)
    old, (clone, other) = shop.primary(), shop.standbys()
    in_shop(old, "INSERT INTO item VALUES (10); SELECT pg_switch_wal()")
    old.ttorch("reclone", clone.name, "--from", old.name, "--yes")
    shop.wait_redundant()
    shop.wait(lambda: shop.row(clone)["slots_not_ready"] == [SLOT], 10, "the slot is not ready on the clone")
    assert shop.status()["takeover"]["by"] == other.name
    code, answer = api.get_text(old.socket, "/v1/switchover", 10, "POST", json.dumps({"to": clone.name}))
    assert code == 409 and f"the slot {SLOT} is not ready on {clone.name}" in answer
    old.ttorch("switchover", "--yes")
    shop.wait_redundant()
    assert shop.primary() is other and rows(other)[-1] == 10
    api.post(other.socket, "/v1/jobs", {"kind": "switchover", "member": clone.name})
    shop.wait(lambda: f"waiting for the slot {SLOT} to be ready on {clone.name}" in str(shop.status()), 20, "the job waits")
    other.ttorch("cancel")
    read_until_ready(shop)
    in_shop(other, "INSERT INTO item VALUES (11)")
    switch_to(shop, clone)
    assert rows(clone)[-1] == 11 and listed(shop)["gap_epoch"] == 0


def test_a_planned_change_waits_while_a_table_is_copied(shop):
    """The copy begins while the operator reads the plan."""
    add_slot(shop)
    read_until_ready(shop)
    primary, sync_slot = shop.primary(), "pg_16394_sync_16389_7723695994485727540"
    with subprocess.Popen(primary.command("ttorch", "--config", primary.config, "switchover"), stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd="/") as switchover:
        assert any("Writes pause briefly" in line for line in switchover.stdout)
        in_shop(primary, f"SELECT pg_create_logical_replication_slot('{sync_slot}', 'test_decoding')")
        shop.wait(lambda: listed(shop)["ready"] == [primary.name], 15, "the slot is ready on no standby")
        code, answer = api.get_text(primary.socket, "/v1/switchover", 10, "POST", "{}")
        assert code == 409 and f"the slot {SLOT} is not ready" in answer
        print("y", file=switchover.stdin, flush=True)
        assert any(f"waiting for the slot {SLOT}" in line for line in switchover.stdout)
        in_shop(primary, f"SELECT pg_drop_replication_slot('{sync_slot}')")
        said = switchover.stdout.read()
    assert switchover.returncode == 0, said
    shop.wait_redundant()
    read_until_ready(shop)


def test_a_restarted_daemon_still_tells_that_a_table_was_being_copied(shop):
    """Its PostgreSQL is down by then, and the failover waits for no answer of that."""
    add_slot(shop)
    read_until_ready(shop)
    old, sync_slot = shop.primary(), "pg_16394_sync_16389_7723695994485727540"
    in_shop(old, f"SELECT pg_create_logical_replication_slot('{sync_slot}', 'test_decoding')")
    shop.wait(lambda: listed(shop)["ready"] == [old.name], 15, "the slot is ready on no standby")
    epoch = shop.epoch()
    old.kill_everything()
    old.start()
    new = shop.wait_new_epoch(epoch, 30)
    shop.wait_redundant(60)
    assert new is old or any("not ready on the new primary" in problem["text"] for problem in shop.wait(
        lambda: problems(shop, "slot_gap"), 20, "it is reported"))
    drop = f"SELECT count(pg_drop_replication_slot(slot_name)) FROM pg_replication_slots WHERE slot_name = '{sync_slot}'"
    shop.wait(lambda: old.query(drop) == 0, 20, "the extra slot is gone", despite=RESTARTS)  # after a rewind, it restarts for its copy
    if listed(shop)["gap_epoch"]:
        new.ttorch("slot", "resolve", SLOT, "--yes")


def test_rows_can_arrive_twice_as_the_manual_says(shop):
    add_slot(shop)
    read_until_ready(shop)
    old, new = shop.primary(), shop.standbys()[0]
    in_shop(old, "INSERT INTO item VALUES (12)")
    assert rows(old, "get")[-1] == 12
    switch_to(shop, new)
    in_shop(new, "INSERT INTO item VALUES (13)")
    assert rows(new, "get")[-2:] in ([13], [12, 13])
    assert "Rows arrive at least once" in (Path(__file__).parents[3] / "docs/SLOTS.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("durability", ["quorum", "async"])
def test_a_subscriber_that_is_ahead_of_the_fork_is_reported(shop, durability):
    """Only PostgreSQL 17 and newer hold a subscriber back, and only while commits wait for standbys."""
    if durability == "async" and not postgres_copies(shop):
        pytest.skip("before PostgreSQL 17, durability makes no difference to a subscriber")
    add_slot(shop)
    read_until_ready(shop)
    old, is_held_back = shop.primary(), postgres_copies(shop) and durability == "quorum"
    if durability == "async":
        old.ttorch("config", "set", "durability=async", "--yes")
        shop.wait(lambda: old.query("SHOW synchronous_standby_names") == "", 30, "commits wait for no standby")
    senders = old.query("SELECT array_agg(pid) FROM pg_stat_replication")
    processes.send(senders, signal.SIGSTOP)
    in_shop(old, "SET synchronous_commit = local; INSERT INTO item VALUES (20)")
    if is_held_back:
        with pytest.raises(psycopg2.errors.QueryCanceled):
            rows(old, "get", options="-c statement_timeout=150ms")
    else:
        assert rows(old, "get")[-1] == 20
    old.kill_everything()
    new = shop.wait_new_primary(old, 30)
    old.start()
    if durability == "async":
        shop.wait(lambda: shop.row(old)["state"] == "streaming", 60, "the old primary follows")
        new.ttorch("config", "set", "durability=quorum", "--yes")
    shop.wait_redundant(60)
    in_shop(new, "INSERT INTO item VALUES (21)")
    assert rows(new)[-1] == 21, "the slot stays"
    assert (listed(shop)["gap_epoch"] == 0) == is_held_back
    if not is_held_back:
        report, = shop.wait(lambda: problems(shop, "slot_gap"), 20, "the report")
        assert report["critical"] and f"{SLOT} can have missed rows" in new.ttorch("doctor", check=False).stdout
        new.ttorch(*report["remedy"].split("ttorch ")[1].split(), "--yes")
        shop.wait(lambda: not problems(shop, "slot_gap"), 20, "the report ends")
    read_until_ready(shop)  # until then, a copy that is ahead keeps PostgreSQL from copying any slot


def test_a_standby_that_was_promoted_while_its_daemon_was_away_is_reported(shop):
    """The primary never fails, so no epoch begins. A subscriber with a list of hosts can still have moved."""
    add_slot(shop)
    read_until_ready(shop)
    primary, standby = shop.primary(), shop.standbys()[0]
    standby.signal(signal.SIGUSR1)
    standby.wait_exit()
    standby.query("SELECT pg_promote()")
    in_shop(standby, "SET synchronous_commit = local; INSERT INTO item VALUES (30)")
    run(standby, postgres_programs() / "pg_ctl", "-D", standby.pgdata, "stop")
    standby.start()
    shop.wait(lambda: listed(shop)["gap_epoch"], 30, "the slot is reported")
    shop.wait_redundant(60)
    shop.wait(lambda: "a member that ran outside of ttorch" in str(problems(shop, "slot_gap")), 20, "the report says why")
    primary.ttorch("slot", "resolve", SLOT, "--yes")
    shop.wait(lambda: not problems(shop, "slot_gap"), 20, "the report ends")


def test_the_copies_get_two_phase_when_the_subscriber_turns_it_on(shop):
    """Without it, the next primary sends a prepared transaction again, and the subscription waits for itself."""
    primary = shop.primary()
    if int(primary.query("SHOW server_version_num")) < 150000:
        pytest.skip("before PostgreSQL 15, a slot has two_phase from its creation on, or never")
    read = ("SELECT count(*) FROM pg_logical_slot_get_binary_changes('xa', NULL, NULL, 'proto_version', '3', "
            "'publication_names', 'none', 'two_phase', '{}')")

    def is_ready_with(two_phase):
        primary.query("SELECT txid_current(); CHECKPOINT")
        with contextlib.suppress(psycopg2.errors.UndefinedObject, psycopg2.errors.ObjectInUse):
            primary.query(read.format(two_phase))
        with contextlib.suppress(psycopg2.OperationalError):  # a standby restarts for its copy
            return len(listed(shop, "xa")["ready"]) == 3 and all(
                member.query("SELECT bool_or(two_phase) FROM pg_replication_slots WHERE slot_name = 'xa'") is two_phase
                for member in shop.members)
    primary.ttorch("slot", "add", "xa", "--logical", "pgoutput", "--database", "postgres")
    shop.wait(lambda: is_ready_with(False), 60, "the slot is ready")
    shop.wait(lambda: is_ready_with(True), 60, "the slot is ready with two_phase")
    primary.ttorch("slot", "drop", "xa", "--yes")


def test_a_slot_that_a_switchover_leaves_behind_is_not_replaced(shop):
    add_slot(shop)
    read_until_ready(shop)
    first, second = shop.primary(), shop.standbys()[0]
    in_shop(first, "SELECT pg_create_logical_replication_slot('own', 'test_decoding')")
    first.query("SELECT pg_reload_conf()")

    def reported(member, words):
        return any(words in problem["text"] and "own" in problem["text"] for problem in shop.row(member)["problems"])
    shop.wait(lambda: reported(first, "a change of primary can lose"), 20, "the primary reports the slot")
    switched = first.ttorch("switchover", "--to", second.name, "--yes", check=False)
    assert switched.returncode == 0 and "ttorch slot add" in switched.stderr
    shop.wait(lambda: reported(first, "this standby retains"), 20, "the former primary reports the slot")
    first.stop()
    shop.wait(lambda: shop.row(first)["state"] != "streaming" and shop.row(first)["age_ms"] > 3000, 20, "it is silent")
    refused = second.ttorch("slot", "add", "own", check=False)
    first.start()
    shop.wait_redundant(60)
    assert refused.returncode == 1 and f"only {first.name} has the slot own" in refused.stderr
    first.query("SELECT pg_drop_replication_slot('own')")


def test_a_slot_that_can_skip_rows_is_never_created_anew(shop):
    """The cluster records that it exists, so a primary that lacks it reports that."""
    add_slot(shop)
    read_until_ready(shop)
    old = shop.primary()
    in_shop(old, "SELECT pg_create_logical_replication_slot('stale', 'test_decoding')")
    (old.pgdata / "pg_replslot/stale/ttorch.left").touch()
    old.ttorch("slot", "add", "stale")
    shop.wait(lambda: listed(shop, "stale")["made"], 20, "the cluster has recorded it")
    assert listed(shop, "stale")["kind"] == "logical" and listed(shop, "stale")["ready"] == []
    shop.wait(lambda: any("stale can skip rows" in problem["text"] for problem in problems(shop, "slot_gap")), 20, "it is reported")
    switch_to(shop, shop.standbys()[0])
    shop.wait(lambda: any("stale is missing" in problem["text"] for problem in problems(shop, "slot_gap")), 30, "it is reported")
    shop.primary().ttorch("slot", "drop", "stale", "--yes")


def test_a_lower_wal_level_is_reverted(shop):
    """PostgreSQL would not start with its copy of the slot."""
    add_slot(shop)
    read_until_ready(shop)
    standby = shop.standbys()[0]
    standby.stop()
    with (standby.pgdata / "postgresql.auto.conf").open("a", encoding="utf-8") as file:
        file.write("wal_level = 'replica'\n")
    standby.start()
    shop.wait_redundant(30)
    too_low = "minimal" if int(standby.query("SHOW server_version_num")) >= 190000 else "replica"
    standby.query(f"ALTER SYSTEM SET wal_level = {too_low}")
    shop.wait(lambda: "reverted wal_level" in standby.log(), 10, "it is reverted")


def test_a_failover_before_the_adoption_of_a_slot_is_reported(shop):
    """The new primary creates another slot of that name."""
    add_slot(shop)
    read_until_ready(shop)
    old = shop.primary()
    old.ttorch("config", "set", "probe.timeout=30s", "--yes")  # the frozen server must stay the primary until the slot is added
    old.query("SELECT pg_create_physical_replication_slot('late', true)")
    old.query("SELECT pg_reload_conf()")
    shop.wait(lambda: any("late" in problem["text"] for problem in problems(shop, "slot_not_kept")), 20, "it is reported")
    processes.send(old.postgres_processes(), signal.SIGSTOP)
    old.ttorch("slot", "add", "late")
    old.kill_everything()
    new = shop.wait_new_primary(old)
    shop.wait(lambda: any("slot late" in problem["text"] for problem in problems(shop, "slot_gap")), 30, "it is reported")
    assert listed(shop, "late")["gap_epoch"] == shop.epoch()
    new.ttorch("slot", "drop", "late", "--yes")
    new.ttorch("config", "unset", "probe.timeout", "--yes")
    old.start()
    shop.wait_redundant(60)
    if listed(shop)["gap_epoch"]:
        new.ttorch("slot", "resolve", SLOT, "--yes")


def test_a_member_that_was_off_removes_a_dropped_slot(shop):
    """Meanwhile the subscriber creates another slot of that name, which ttorch does not manage."""
    primary, absent = shop.primary(), shop.standbys()[0]
    exists = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'archive'"
    primary.ttorch("slot", "add", "archive")
    shop.wait(lambda: len(listed(shop, "archive")["ready"]) == 3, 45, "the slot is ready on every member")
    absent.stop()
    primary.ttorch("slot", "drop", "archive", "--yes")
    dropped_at = time.monotonic()
    shop.wait(lambda: not primary.query(exists), 20, "the primary has dropped it")
    shop.wait(lambda: time.monotonic() > dropped_at + 31, 40, "the time for which the list keeps a dropped slot has passed")
    primary.query("SELECT pg_create_physical_replication_slot('archive', true)")
    primary.query("SELECT pg_reload_conf()")
    shop.wait(lambda: any("archive" in problem["text"] for problem in problems(shop, "slot_not_kept")), 20, "it is reported")
    absent.start()
    shop.wait_redundant(60)
    shop.wait(lambda: not absent.query(exists), 20, "the member has dropped its copy")
    primary.query("SELECT pg_drop_replication_slot('archive')")


def test_commits_that_skip_the_wait_are_reported_with_a_remedy(shop):
    primary = shop.primary()
    shop.wait(lambda: "no synchronous commit is lost" in primary.ttorch("status"), 20, "nothing to report yet")
    primary.query('CREATE DATABASE "Tom\'s"')
    cursor = primary.connect(dbname="Tom's").cursor()
    cursor.execute("""CREATE SUBSCRIPTION "Feed" CONNECTION '' PUBLICATION feed WITH (connect = false, slot_name = NONE)""")
    cursor.execute("""CREATE UNLOGGED TABLE cache (id int);
        CREATE FUNCTION hurry() RETURNS void LANGUAGE plpgsql AS 'BEGIN SET LOCAL synchronous_commit TO off; END';
        CREATE FUNCTION harmless() RETURNS int LANGUAGE sql SET synchronous_commit = off AS 'SELECT 1';
        CREATE FUNCTION rush() RETURNS text BEGIN ATOMIC SELECT set_config('synchronous_commit', 'off', true); END;
        ALTER ROLE ALL SET synchronous_commit = remote_write""")
    cursor.execute("BEGIN; SELECT harmless(); SHOW synchronous_commit")
    assert cursor.fetchone() == ("on",), "the SET clause of a function ends before the commit"
    cursor.connection.close()
    expected = "subscription Feed in Tom's, all roles, function public.hurry in Tom's and 1 more"
    shop.wait(lambda: shop.status()["unwaited"] == expected, 45, "the status names them")
    # While a standby restarts for its copy of the slot, the status foresees no failover.
    shop.wait(lambda: "Unlogged tables are emptied: public.cache in Tom's" in primary.ttorch("status"), 45, "it names the table")
    assert "no synchronous commit is lost" not in primary.ttorch("status")
    remedy = problems(shop, "subscription")[0]["remedy"]
    subprocess.run(["sh", "-c", f'ttorch() {{ {" ".join(map(str, primary.command("ttorch")))} --config {primary.config} "$@"; }}; '
                    + remedy], check=True, cwd=shop.directory)
    shop.wait(lambda: not problems(shop, "subscription"), 60, "the remedy ends the problem")
    assert "ALTER ROLE ALL RESET synchronous_commit" in shop.status()["unwaited_remedy"]
    primary.query("ALTER ROLE ALL RESET synchronous_commit")


def test_a_database_with_names_that_are_no_utf8_is_searched(shop):
    primary = shop.primary()
    primary.query("CREATE DATABASE legacy ENCODING 'SQL_ASCII' LOCALE 'C' TEMPLATE template0")
    with contextlib.closing(primary.connect(dbname="legacy")) as connection:
        connection.cursor().execute(r"DO $$BEGIN EXECUTE format('CREATE UNLOGGED TABLE %I ()', E'b\xfccher'); END$$")
    shop.wait(lambda: 'cher" in legacy' in shop.status()["unlogged"], 45, "the status names the table")
    primary.query("DROP DATABASE legacy WITH (FORCE)")


def test_the_copies_stay_if_the_database_is_renamed(shop):
    """This is the last test of the file, because the others need the former name."""
    add_slot(shop)
    read_until_ready(shop)
    shop.primary().query("ALTER DATABASE shop RENAME TO store")
    shop.primary().query("SELECT pg_reload_conf()")  # ttorchd then looks at the slots at once
    shop.wait(lambda: listed(shop)["database"] == "store" and is_ready(shop), 30, "the list has the new name")
    assert not any("earlier slot of this name" in member.log() for member in shop.members)


def test_the_stream_has_nothing_of_ttorch(make_cluster):
    """ttorchd commits in the database postgres: to probe, and when the first standby joins. The log stays quiet too.
    An ANALYZE of autovacuum would show as an empty transaction."""
    cluster = make_cluster(1, postgresql={"parameters": {"wal_level": "logical", "autovacuum": "off"}}).bootstrap()
    primary = cluster.primary()
    primary.query("CREATE TABLE item (id int)")
    primary.query("SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
    primary.query("INSERT INTO item VALUES (1)")
    next_id = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint"
    first = primary.query(next_id)
    cluster.wait(lambda: primary.query(next_id) > first + 2, 20, "the probe commits")
    assert primary.query("SELECT string_agg(split_part(data, ' ', 1), ' ') FROM pg_logical_slot_peek_changes('feed', NULL, NULL)"
                         ) == "BEGIN table COMMIT"
    cluster.join("m2")
    cluster.wait_redundant(60)
    assert primary.query("SELECT count(*) FROM pg_logical_slot_peek_changes('feed', NULL, NULL) WHERE data LIKE 'message%'") == 0
    assert b"restore point" not in (primary.directory / "ttorch/postgresql/postgresql.log").read_bytes()
