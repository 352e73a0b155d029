"""The checks before an upgrade, its plan, and its rehearsal. One member serves all cases, and no upgrade begins."""
import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess

from cluster import give
from upgrading import NEW, OLD, make_upgrading  # noqa: F401

HAS_OLD_SETTING = OLD < 16 <= NEW  # vacuum_defer_cleanup_age

# What the default method must refuse: the topic, the statements, the objects, and what the remedy says to do.
REFUSED = [
    ("needs_key", "CREATE TYPE pair AS (a int, b xml); CREATE DOMAIN spot AS point;"
     "CREATE TABLE loose (a json, b pair, c spot[], d varchar, e jsonb, f int[], g int4range, h cidr, i xid);"
     "CREATE DOMAIN span AS interval; CREATE TABLE spans (a interval, b span[], c numeric, d text);"
     "CREATE TABLE summed (a int, b int GENERATED ALWAYS AS (a + 1) STORED)",
     ["public.loose.a", "public.loose.b", "public.loose.c", "public.spans.a", "public.spans.b"] + ["public.summed.b"] * (NEW >= 18),
     "ALTER TABLE loose ADD id int PRIMARY KEY; ALTER TABLE spans ADD id int PRIMARY KEY; ALTER TABLE summed ADD PRIMARY KEY (a)"),
    ("generated_key", "CREATE TABLE doubled (a int NOT NULL UNIQUE, b int GENERATED ALWAYS AS (2 * a) STORED PRIMARY KEY)",
     ["public.doubled"], "ALTER TABLE doubled REPLICA IDENTITY USING INDEX doubled_a_key"),
    ("generated_by_function", "CREATE FUNCTION day_of(timestamptz) RETURNS date IMMUTABLE RETURN $1::date;"
     "CREATE OPERATOR @@@ (function = day_of, rightarg = timestamptz); CREATE TABLE days (at timestamptz PRIMARY KEY, "
     "day date GENERATED ALWAYS AS (day_of(at)) STORED, same date GENERATED ALWAYS AS (@@@ at) STORED)",
     ["public.days.day", "public.days.same"], "ALTER TABLE days ALTER day DROP EXPRESSION, ALTER same DROP EXPRESSION"),
    ("invalid_index", "CREATE TABLE halfway (a int PRIMARY KEY); CREATE INDEX halfway_a ON halfway (a);"
     "UPDATE pg_index SET indisvalid = false WHERE indexrelid = 'halfway_a'::regclass", ["public.halfway_a"], "DROP INDEX halfway_a"),
    ("replica_trigger", "CREATE TABLE audited (id int PRIMARY KEY); CREATE TRIGGER audit BEFORE UPDATE ON audited FOR EACH ROW "
     "EXECUTE FUNCTION suppress_redundant_updates_trigger(); ALTER TABLE audited ENABLE ALWAYS TRIGGER audit",
     ["audit on public.audited"], "ALTER TABLE audited ENABLE TRIGGER audit"),
    ("replica_event_trigger", "CREATE FUNCTION note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';"
     "CREATE EVENT TRIGGER noted ON sql_drop EXECUTE FUNCTION note(); ALTER EVENT TRIGGER noted ENABLE REPLICA",
     ["noted"], "ALTER EVENT TRIGGER noted ENABLE"),
    ("apply_settings", "ALTER DATABASE postgres SET client_encoding = latin1",
     ["client_encoding of database postgres"], "ALTER DATABASE postgres RESET client_encoding"),
]
if OLD < 16 <= NEW:
    REFUSED.append(("reserved_word", "CREATE TABLE visits (system_user text PRIMARY KEY)", ["public.visits"],
                    "ALTER TABLE visits RENAME system_user TO who"))

# The same for both methods.
ALWAYS_REFUSED = [
    ("database_name", "CREATE DATABASE caf\u00e9 TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C'", None, "DROP DATABASE caf\u00e9"),
    ("reserved_name", "CREATE SCHEMA ttorch_upgrade", ["SCHEMA ttorch_upgrade"], "ALTER SCHEMA ttorch_upgrade RENAME TO mine"),
    ("prepared_transaction", "BEGIN; SELECT txid_current(); PREPARE TRANSACTION 'half'", ["'half' in postgres"],
     "ROLLBACK PREPARED 'half'"),
    ("libraries", "CREATE FUNCTION lost(int) RETURNS int LANGUAGE internal AS 'int4abs';"
     "UPDATE pg_proc SET prolang = 13, probin = '$libdir/lost' WHERE proname = 'lost'", ["$libdir/lost"], "DROP FUNCTION lost"),
]
if OLD < 17 <= NEW:  # a missing extension hides the missing libraries of its database
    ALWAYS_REFUSED[-1] = ("extensions", "CREATE EXTENSION adminpack", ["adminpack"], "DROP EXTENSION adminpack")

ACCEPTED = """
    CREATE DOMAIN page AS xml; CREATE TABLE keyed (id serial PRIMARY KEY, body json, page page);
    CREATE TABLE unique_enough (id int NOT NULL UNIQUE, body json);
    CREATE FUNCTION is_fine(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN true; END';
    CREATE TABLE journal (n int CHECK (is_fine(n)));
    CREATE TABLE months (day date PRIMARY KEY, id int REFERENCES keyed) PARTITION BY RANGE (day);
    CREATE UNLOGGED TABLE cache (body json, id int REFERENCES unique_enough (id));
    CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM keyed;
    CREATE FUNCTION pg_catalog.nvl(int) RETURNS int LANGUAGE sql AS 'SELECT 1';
    REVOKE SELECT ON information_schema.tables FROM PUBLIC;
    REVOKE USAGE ON LANGUAGE sql FROM PUBLIC;
    REVOKE pg_read_all_settings FROM pg_monitor;
    ALTER ROLE ALL SET work_mem = '7MB';
    SELECT pg_replication_origin_create('loader');
    SELECT lo_create(0)"""


def by_topic(findings):
    return {finding.get("topic"): finding for finding in findings}


def check(cluster, *words):
    done = cluster.upgrade(NEW, "--check", "--json", *words, check=False)
    plan = json.loads(done.stdout)["plan"]
    assert done.returncode == (1 if plan["failures"] else 0), done.stderr
    assert not cluster["m1"].side.exists()
    return plan


def test_checks_and_plan(make_upgrading):  # noqa: F811
    parameters = {"max_prepared_transactions": "2", "max_replication_slots": "4",
                  **({"vacuum_defer_cleanup_age": "1"} if HAS_OLD_SETTING else {})}
    cluster = make_upgrading(1, logical=False, postgresql={"parameters": parameters})
    member = cluster["m1"]
    member.query(ACCEPTED)
    for _, statements, _, _ in REFUSED + ALWAYS_REFUSED:
        member.query(statements)

    cluster.wait(lambda: member.query("SELECT prepared < now() - interval '2 s' FROM pg_prepared_xacts"), 30, "it counts as stuck")

    # Each failure is listed, although a member's report has room for three.
    with socket.create_server((member.address, cluster.side_port)):
        failures = check(cluster)["failures"]
    found = by_topic(failures)
    assert len(failures) == len(REFUSED + ALWAYS_REFUSED) + 2, failures
    assert "max_replication_slots=" in found["max_replication_slots"]["remedy"]  # for three databases
    assert f"port {cluster.side_port}" in found[None]["text"] and "--port" in found[None]["remedy"]
    for row in REFUSED + ALWAYS_REFUSED:
        assert row[2] in (None, found[row[0]]["objects"])
        assert ("--in-place" in found[row[0]]["remedy"]) == (row in REFUSED)
    in_place = check(cluster, "--in-place")
    assert set(by_topic(in_place["failures"])) == {row[0] for row in ALWAYS_REFUSED}
    assert by_topic(in_place["warnings"])["global_settings"]["objects"] == ["ALTER ROLE ALL SET work_mem"]
    assert by_topic(in_place["warnings"])["predefined_roles"]["objects"] == ["REVOKE pg_read_all_settings FROM pg_monitor"]
    assert by_topic(in_place["warnings"])["languages"]["objects"] == ["sql"]

    # Only pg_upgrade knows of this one.
    for _, _, _, remedy in ALWAYS_REFUSED:
        member.query(remedy)
    member.query("CREATE TABLE callers (id int PRIMARY KEY, callee regproc)")
    done = cluster.upgrade(NEW, "--in-place", check=False)
    assert done.returncode == 1 and "reg* data types" in done.stderr, done.stderr
    assert "public.callers.callee" in (member.directory / "ttorch" / "pg_upgrade.log").read_text(encoding="utf-8")
    assert cluster.upgrade_state()["phase"] == "none" and not member.side.exists()
    member.query("DROP TABLE callers")

    for _, _, _, remedy in REFUSED:
        member.query(remedy)
    started = member.postmaster()
    plan = check(cluster)
    assert plan["failures"] == [] and plan["restarts"] and plan["estimated_build_ms"] > 0
    assert 0 < plan["data_bytes"] < plan["hosts"][0]["needed_bytes"] < plan["hosts"][0]["free_bytes"]
    assert {topic: finding["objects"] for topic, finding in by_topic(plan["left_out"]).items()} == {
        "sequences": ["public.keyed_id_seq"], "materialized_views": ["public.totals"], "large_objects": ["1 in all"],
        "small_unlogged": ["public.cache"]}
    warnings = by_topic(plan["warnings"])
    assert [warnings[topic]["objects"] for topic in ("no_key", "search_path", "partitions")] == [
        ["public.journal"], ["public.is_fine(integer)"], ["public.months"]]
    assert warnings["xml"]["objects"] == ["public.keyed.page"]
    assert warnings["truncate"]["objects"] == ["public.keyed", "public.unique_enough"]
    assert [warnings[topic]["objects"] for topic in ("system_schemas", "information_schema", "origins", "recomputed_views")] == [
        ["function nvl(integer)"], ["information_schema.tables"], ["loader"], ["public.totals"]]
    assert not HAS_OLD_SETTING or "vacuum_defer_cleanup_age" in warnings["settings"]["text"]
    assert member.postmaster() == started and member.query("SELECT count(*) FROM pg_publication") == 0


def processes_in(directory):
    found = []
    for link in pathlib.Path("/proc").glob("[0-9]*/cwd"):
        with contextlib.suppress(OSError):
            found += [link.parent.name] if os.readlink(link).startswith(str(directory)) else []
    return found


def test_rehearsal(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1)
    member = cluster["m1"]
    place = member.pgdata.with_name(member.pgdata.name + ".rehearsal")
    location = member.directory / "space"
    location.mkdir()
    give(location)
    member.query(f"CREATE TABLESPACE space LOCATION '{location}'")
    member.query("CREATE TABLE far (id int PRIMARY KEY) TABLESPACE space; CREATE TABLE loose (body json); CHECKPOINT")
    before = sorted(member.pgdata.parent.glob(member.pgdata.name + "*")), sorted(location.iterdir())

    def is_all_gone():
        return not processes_in(place) and before == (sorted(member.pgdata.parent.glob(member.pgdata.name + "*")),
                                                      sorted(location.iterdir()))

    done = member.ttorch("upgrade", str(NEW), "--rehearse", "--json", timeout=300, check=False)
    report = json.loads(done.stdout)
    assert [step["name"] for step in report["steps"]] == ["copy", "conversion", "statistics"], report
    assert done.returncode == 1 and [failure["topic"] for failure in report["failures"]] == ["needs_key"]
    assert report["used_bytes"] > report["data_bytes"] / 2
    assert is_all_gone() and cluster.upgrade_state()["number"] == 0

    # pg_upgrade's servers have a session of their own, and would outlive the command.
    command = member.command("ttorch", "--config", member.config, "upgrade", str(NEW), "--rehearse", "--in-place")
    for number in (signal.SIGINT, signal.SIGKILL):
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              cwd=cluster.directory) as rehearsal:
            try:
                cluster.wait(lambda: list(place.glob("*.upgrade/copy/postmaster.pid")), 120, "pg_upgrade has started the copy")
            finally:
                rehearsal.send_signal(number)
        cluster.wait(is_all_gone, 0.1 if number == signal.SIGINT else 60, "nothing is left of the rehearsal")
    assert member.query("SELECT count(*) FROM far") == 0
