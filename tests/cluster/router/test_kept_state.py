"""A kept session has the same state after a move, or it does not move. With `test`, the router moves it whenever it is idle."""
import concurrent.futures
import contextlib
import random

import psycopg
import pytest

from cluster import Cluster
from routers import Router
from raw_client import FLUSH, SYNC, Ended, Wire, execute, message, parse, query

SCHEMA = """
    CREATE ROLE clerk; CREATE ROLE tenant LOGIN; CREATE SCHEMA other; CREATE SEQUENCE numbers;
    CREATE TABLE rows (who text, number int);
    CREATE TABLE secret AS SELECT n::text AS tenant FROM generate_series(1, 100) n;
    ALTER TABLE secret ENABLE ROW LEVEL SECURITY; GRANT SELECT ON secret TO tenant;
    CREATE POLICY own ON secret USING (tenant = coalesce(current_setting('app.tenant', true), tenant));
    CREATE FUNCTION enter(id text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('hidden.tenant', id, false) $$;
    CREATE FUNCTION enter_escaped() RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE E'\\nSET escaped.tenant = 7'; END $$;
    CREATE FUNCTION run(command text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN EXECUTE command; END $$"""
PID = "SELECT pg_backend_pid()"


@pytest.fixture
def cluster(of_file, limit):
    def start(one):
        one.start()
        one.wait(one.primary, 30, "a primary").query(SCHEMA)
    postgresql = {"hba": ["host all all 127.0.0.1/32 trust"], "parameters": {"max_connections": 120}}
    return of_file(lambda: Cluster(1, postgresql=postgresql), start)


@pytest.fixture
def router(cluster):
    with Router(cluster, keep_sessions="test") as one:
        yield one


@pytest.fixture
def session(router):
    with contextlib.closing(Wire(router.port)) as one:
        yield one


def moves(session):
    return session.value(PID) != session.value(PID)


KEPT = {
    "alias today": (query("PREPARE p AS SELECT 'x' AS today"), "EXECUTE p", "x"),
    "setting": (query("SET work_mem = '77MB'"), "SHOW work_mem", "77MB"),
    "search path": (query("SET search_path = other, \"a b\""), "SHOW search_path", 'other, "a b"'),
    "time zone": (query("SET TIME ZONE 'Asia/Tokyo'"), "SELECT timestamptz '2020-01-01 00:00Z'", "2020-01-01 09:00:00+09"),
    "encoding": (query("SET app.word = 'é'; SET client_encoding = LATIN1"), "SELECT ascii(current_setting('app.word'))", "233"),
    "isolation": (query("SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY"),
                  "SELECT current_setting('transaction_isolation') || current_setting('transaction_read_only')", "serializableon"),
    "role": (query("SET log_min_messages = error; SET ROLE clerk"),
             "SELECT current_user || current_setting('log_min_messages')", "clerkerror"),
    "user": (query("SET SESSION AUTHORIZATION clerk"), "SELECT session_user", "clerk"),
    "PREPARE": (query("PREPARE p (int) AS SELECT $1 + 1"), "EXECUTE p(1)", "2"),
    "Parse of an EXECUTE": (query("PREPARE q AS SELECT 8") + parse("EXECUTE q", "a") + parse("EXECUTE q", "z") + SYNC, "EXECUTE q", "8"),
    "Parse": (parse("SELECT 7", "p") + SYNC, "EXECUTE p", "7"),
    "custom": (query('SET /* a /* b */ */ SESSION "App" . tenant = 7'), "SHOW app.tenant", "7"),
    "custom by call": (query("SELECT pg_catalog.set_config('app.tenant'::text, '7', false)"), "SHOW app.tenant", "7"),
    "custom by parameter": (parse("SELECT set_config($2, $1, false)") + execute("", "7", "app.tenant") + SYNC, "SHOW app.tenant", "7"),
    "custom in a function": (query("SELECT enter('7')"), "SELECT current_setting('hidden' || '.tenant')", "7"),
    "custom in a block": (query("DO $$ BEGIN EXECUTE 'SELECT set_config(''app.tenant'', ''7'', false)'; END $$"), "SHOW app.tenant", "7"),
    "custom that has ended": (query("BEGIN; SET LOCAL app.tenant = 7; COMMIT"), "SELECT current_setting('app.tenant') = ''", "t"),
    "setting of a library": (query("DO $$ BEGIN END $$; SET plpgsql.check_asserts = off"), "SHOW plpgsql.check_asserts", "off"),
    "columns and texts that look like settings": (
        query("PREPARE p AS SELECT 'x'") +
        query("CREATE TABLE plant (seed int, time int, note text); UPDATE public.plant AS p SET seed = 1; "
              "UPDATE plant SET \"time\" = 1; INSERT INTO plant (note) VALUES ('Set ''dry'' and execute'), ('plants set seed')"),
        "SELECT 1", "1"),
    "custom by format": (query("DO $$ BEGIN EXECUTE format('SELECT set_config(%L, %L, false)', 'app.tenant', 7); END $$"),
                         "SHOW app.tenant", "7"),
    "custom in an escaped string": (query("SELECT enter_escaped()"), "SHOW escaped.tenant", "7"),
    "values that look like commands": (query("SELECT 'load', 'page load'"), "SELECT 1", "1"),
    "FETCH FIRST": (query("PREPARE p AS SELECT 3 FETCH FIRST 1 ROW ONLY"), "EXECUTE p", "3"),
    "jit": (query("SET jit = on; SET enable_seqscan = off"), "SELECT source || setting FROM pg_settings WHERE name = 'jit'", "sessionon"),
    "IS NULL": (query("PREPARE p AS SELECT 1 IS NOT NULL") + query("SET NAMES 'UTF8'"), "EXECUTE p", "t"),
    "dropped temporary table": (query("CREATE TEMP TABLE t (); DROP TABLE t"), "SELECT 1", "1"),
    "lastval": (query("SELECT nextval('numbers')"), "SELECT lastval()", "55000"),
}


def test_state_that_moves(router):
    for name, (request, check, expected) in KEPT.items():
        with contextlib.closing(Wire(router.port)) as session:
            rounds = 2 if name.startswith(("Parse of an", "columns", "IS NULL")) else 1
            assert not [answer for answer in session.ask(request, rounds) if len(answer) == 5], name
            assert moves(session), name
            assert session.value(check) == expected, name


STAYS = {
    "SELECT pg_advisory_lock(1)": "advisory lock",
    "SELECT run('SELECT pg_advisory_lock_shared(2)')": "advisory lock",
    "CREATE TEMP TABLE t ()": "temporary object",
    "SELECT run('CREATE FUNCTION pg_temp.f() RETURNS int RETURN 1')": "temporary object",
    "SELECT run('LISTEN news')": "LISTEN",
    "DECLARE c CURSOR WITH HOLD FOR SELECT 1": "held cursor",
    "SELECT set_config('app.' || 'tenant', '7', false)": "computed name",
    "DO $$ BEGIN EXECUTE format('SET %I.%I = 7', 'app', 'tenant'); END $$": "computed name",
    "DO $$ BEGIN -- insert into the log later\n EXECUTE format('SET app.%s = 7', 'tenant'); END $$": "computed name",
    f"SET app.{'n' * 70} = 7": "computed name",
    "SELECT setseed(0.5)": "seed",
    "LOAD 'plpgsql'": "LOAD",
    "SET dynamic_library_path = '/nowhere'; SET ROLE clerk": "LOAD",
    "DO $$ BEGIN EXECUTE format('\n SET %s = 7', 'app' || '.tenant'); END $$": "computed name",
    "INSERT INTO rows VALUES ('once', 1); PREPARE p AS SELECT 1": "prepared statement",
    "PREPARE p AS SELECT timestamptz 'now'": "prepared statement",
    "PREPARE p AS SELECT tstzrange '[now,)'": "prepared statement",
    "PREPARE p AS SELECT '{2020-01-01, today}'::date[]": "prepared statement",
}


def test_state_that_stays_is_named(cluster, router):
    with contextlib.ExitStack() as stack:
        for sql in STAYS:
            session = stack.enter_context(contextlib.closing(Wire(router.port)))
            assert not [answer for answer in session.ask(query(sql)) if len(answer) == 5], sql
            assert not moves(session), sql
        stack.enter_context(contextlib.closing(Wire(router.port)))
        stack.enter_context(contextlib.closing(router.connect(sslmode="require")))
        words = [*STAYS.values(), "1 session would move", "2 with an advisory lock", "1 with TLS"]
        for host in (router, cluster.primary()):
            router.wait(lambda: all(word in host.ttorch("status") for word in words), "the status counts them")
    assert router.query("SELECT count(*) FROM rows WHERE who = 'once'") == 1


def test_a_statement_keeps_its_constants_and_its_types(cluster, router, session):
    session.ask(query("PREPARE p AS SELECT extract(epoch FROM timestamptz '2020-01-01')"))
    before = session.value("EXECUTE p")
    session.ask(query("SET TIME ZONE 'Asia/Tokyo'"))
    assert not moves(session) and session.value("EXECUTE p") == before
    session.ask(query("DEALLOCATE p"))
    assert moves(session)

    with contextlib.closing(Wire(router.port)) as other:
        other.ask(parse("SELECT set_config('TimeZone', 'Asia/Tokyo', true)") + execute()
                  + parse("SELECT timestamptz '2020-01-01'", "p") + SYNC)
        assert not moves(other)

    router.query("CREATE TABLE changing AS SELECT 7 AS number")
    with contextlib.closing(Wire(router.port)) as other:
        other.ask(parse("SELECT number FROM changing", "p") + SYNC)
        assert moves(other)
        router.query("ALTER TABLE changing ALTER number TYPE real")
        assert not moves(other) and "0A000" in other.ask(execute("p", binary=True) + SYNC)


@pytest.mark.parametrize("code", [
    "CREATE FUNCTION sly(name text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('app.' || name, '1', false) $$",
    "CREATE FUNCTION sly() RETURNS text RETURN set_config('app.tenant', '1', false)",
    "CREATE FUNCTION sly() RETURNS text LANGUAGE sql AS $$ SELECT tenant FROM secret WHERE tenant = pg_backend_pid()::text $$",
    "CREATE FUNCTION sly() RETURNS void LANGUAGE sql AS $$ SELECT setseed(0.5) $$",
    "CREATE FUNCTION sly() RETURNS void LANGUAGE plpgsql AS $$ BEGIN SET seed = 0.5; END $$",
    "CREATE VIEW sly AS SELECT set_config('app.tenant', '1', false)"],
    ids=["computed", "parsed", "process id", "seed", "SET seed", "view"])
def test_code_with_unseen_state_stops_all_moves(cluster, router, session, code):
    assert moves(session)
    cluster.primary().query(code)
    try:
        assert not moves(session)
        router.wait(lambda: "view or policy sly" in cluster.primary().ttorch("doctor", check=False).stdout, "doctor names it")
    finally:
        cluster.primary().query(f"DROP {code.split()[1]} sly")


def test_unlogged_tables_stop_the_moves_of_writers(cluster, session):
    """The next primary has them empty, and a job that has filled one would not notice."""
    cluster.primary().query("CREATE UNLOGGED TABLE staging ()")
    assert not moves(session)
    cluster.primary().query("DROP TABLE staging")
    assert moves(session)


CHANGES = {  # before the login, in the session, while the session is open, and afterwards
    "default": ("", "", "ALTER ROLE tenant SET search_path = other", "ALTER ROLE tenant RESET ALL"),
    "default below SET": ("", "SET search_path = public", "ALTER ROLE tenant SET search_path = other", "ALTER ROLE tenant RESET ALL"),
    "custom default": ("ALTER ROLE tenant SET app.tenant = 1", "", "ALTER ROLE tenant SET app.tenant = 2", "ALTER ROLE tenant RESET ALL"),
    "no built-in default": ("", "", "ALTER ROLE tenant SET timezone_abbreviations = 'India'", "ALTER ROLE tenant RESET ALL"),
    "namesake": ("CREATE ROLE one ROLE tenant", "SET ROLE one", "ALTER ROLE one RENAME TO two; CREATE ROLE one ROLE tenant",
                 "DROP ROLE one, two"),
}


@pytest.mark.parametrize("name", CHANGES)
def test_a_session_that_would_get_other_defaults_ends(cluster, router, name):
    """RESET and DISCARD ALL return to the defaults of the login."""
    before, own, change, undo = (sql or "SELECT 1" for sql in CHANGES[name])
    cluster.primary().query(before)
    with contextlib.closing(Wire(router.port, user="tenant")) as session:
        session.ask(query(own))
        assert moves(session)
        session.ask(query("BEGIN"))
        cluster.primary().query(change)
        try:
            session.ask(query("COMMIT"))
            with pytest.raises(Ended):
                moves(session)
        finally:
            cluster.primary().query(undo)


def test_the_status_notices_a_migration_and_a_changed_role(cluster):
    def count_errors():
        return (primary.directory / "ttorch/postgresql/postgresql.log").read_text(encoding="utf-8").count("cached plan must not change")
    primary = cluster.primary()
    known_errors = count_errors()
    primary.query("CREATE TABLE migrated AS SELECT 7 AS number; CREATE TABLE locked ()")
    primary.query("CREATE ROLE changed LOGIN; CREATE ROLE barred LOGIN")
    with Router(cluster, keep_sessions="on") as router, contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(contextlib.closing(Wire(router.port, user=user)))
                    for user in ("postgres", "postgres", "changed", "barred", "tenant")]
        outdated, delayed = sessions[:2]
        outdated.ask(parse("SELECT number FROM migrated", "p") + SYNC)
        delayed.ask(parse("SELECT 1 FROM locked", "p") + SYNC)

        def wait_for(*words):
            def is_said():
                assert [session.value("SELECT 1") for session in sessions] == ["1"] * len(sessions)
                said = router.ttorch("status")
                return all(word in said for word in words)
            cluster.wait(is_said, 60, f"the status says {words}")
        wait_for("5 sessions would move")
        primary.query("ALTER TABLE migrated ALTER number TYPE real; ALTER ROLE changed SET search_path = other; ALTER ROLE barred NOLOGIN")
        primary.query("ALTER ROLE tenant SET work_mem = '5MB'")
        stack.callback(primary.query, "ALTER ROLE tenant RESET ALL")
        with contextlib.closing(Wire(primary.port)) as migration:  # the router's look must not wait for it
            migration.ask(query("BEGIN; LOCK locked"))
            wait_for("1 session would move", "2 with a prepared statement", "2 whose role or database has changed")
        wait_for("2 sessions would move", "1 with a prepared statement")
    assert count_errors() == known_errors + 1, "each look has logged the same error"


def test_a_failed_look_leaves_no_statement_behind(cluster):
    right = "EXECUTE ON FUNCTION pg_stat_get_activity"
    cluster.primary().query(f"REVOKE {right} FROM PUBLIC")
    try:
        with Router(cluster, keep_sessions="on") as router, contextlib.closing(Wire(router.port, user="tenant")) as session:
            router.wait(lambda: "query has failed" in router.ttorch("status"), "the status says so")
            assert session.value("SELECT count(*) FROM pg_prepared_statements WHERE name = 'ttorch-router'") == "0"
    finally:
        cluster.primary().query(f"GRANT {right} TO PUBLIC")


def test_a_default_of_a_library_ends_no_session(cluster, router):
    """The next backend has not loaded the library."""
    cluster.primary().query("ALTER ROLE tenant SET plpgsql.check_asserts = off")
    try:
        with contextlib.closing(Wire(router.port, user="tenant")) as session:
            session.ask(query("DO $$ BEGIN END $$"))
            assert moves(session) and session.value("SHOW plpgsql.check_asserts") == "off"
    finally:
        cluster.primary().query("ALTER ROLE tenant RESET ALL")


def test_a_new_setting_for_the_log_ends_no_session(cluster, router):
    with contextlib.closing(Wire(router.port, user="tenant")) as session:
        cluster.primary().query("ALTER ROLE tenant SET log_min_duration_statement = '1min'")
        cluster.primary().query("ALTER ROLE tenant SET lc_messages = 'POSIX'")
        try:
            assert moves(session) and moves(session)
        finally:
            cluster.primary().query("ALTER ROLE tenant RESET ALL")


@pytest.mark.parametrize("name", ["named", ""])
def test_a_fetch_that_outlives_its_cursor_is_not_described(cluster, session, name):
    """PostgreSQL crashes if it must describe such a statement."""
    started = cluster.primary().query("SELECT pg_postmaster_start_time()")
    session.ask(query("BEGIN; DECLARE c CURSOR FOR SELECT 1"))
    session.ask(parse("/* page */ FETCH 1 FROM c", name) + parse("COMMIT", "end") + execute("end") + SYNC)
    assert moves(session) == (name == "")
    assert cluster.primary().query("SELECT pg_postmaster_start_time()") == started


def test_each_of_100_tenants_sees_its_own_row(router):
    def work(tenant):
        with psycopg.connect(router.conninfo(), user="tenant", sslmode="disable", autocommit=True) as connection:
            connection.execute("SELECT set_config(%s, %s, false)", ["app.tenant", str(tenant)])
            rows = [connection.execute("SELECT tenant, pg_backend_pid() FROM secret", prepare=True).fetchall() for _ in range(3)]
        assert [[row[0] for row in each] for each in rows] == [[str(tenant)]] * 3 and len({each[0][1] for each in rows}) == 3
    with concurrent.futures.ThreadPoolExecutor(10) as threads:
        list(threads.map(work, range(1, 101)))


def test_moves_after_copy_and_pipelines(router, session):
    data = message("d", b"copied\t1\n") + message("c")
    requests = {
        "simple COPY": (query("COPY rows FROM STDIN") + data, 1),
        "extended COPY": (parse("COPY rows FROM STDIN") + execute() + SYNC + data + SYNC, 1),
        "failed COPY": (query("COPY rows FROM STDIN") + message("d", b"x\tx\n") + message("c"), 1),
        "COPY of a missing table": (parse("COPY missing FROM STDIN") + execute() + SYNC + data + SYNC, 2),
        "COPY out": (query("COPY (SELECT repeat('x', 99999) FROM generate_series(1, 99)) TO STDOUT"), 1),
        "pipeline": ((parse("SELECT 1") + execute() + SYNC) * 3 + parse("SELECT 1/0") + execute() + parse("SELECT 2") + SYNC, 4),
        "COPY of asyncpg": (parse("SELECT 1") + FLUSH + query("COPY rows FROM STDIN") + message("c"), 1),
        "trailing Flush": (parse("SELECT 1") + execute() + SYNC + FLUSH, 1),
        "long statement": (query(f"SELECT length('{'x' * 3_000_000}')"), 1),
    }
    for name, (request, syncs) in requests.items():
        assert session.ask(request, syncs)[-1] == "ZI", name
        assert moves(session), name
    assert session.value("SELECT count(*) FROM rows WHERE who = 'copied'") == "2"
    session.ask(parse("SELECT $1::int + 1") + SYNC)
    assert moves(session) and ["8"] in session.ask(execute("", "7") + SYNC)


def make_request(rng):
    """Returns a request, and how many times the server says that it is ready."""
    name, setting = rng.choice("pqr"), rng.choice(["app.a", "app.b", "work_mem", "extra_float_digits", "TimeZone", "search_path"])
    value = {"work_mem": f"{rng.randint(1, 9)}MB", "extra_float_digits": str(rng.randint(-3, 3)),
             "TimeZone": rng.choice(["UTC", "Asia/Tokyo"]), "search_path": rng.choice(["public", "other"])}.get(setting, str(rng.random()))
    statement = rng.choice([f"SELECT current_setting('{setting}', true), current_user, pi()", "SELECT count(*) FROM rows WHERE number < 0",
                            f"INSERT INTO public.rows VALUES (current_setting('application_name'), {rng.randint(1, 999)})",
                            f"SELECT set_config('{setting}', '{value}', {rng.choice(['true', 'false'])})", "SELECT 1/(random() * 0)::int"])
    return rng.choice([
        (query(statement), 1), (query(statement), 1), (query(f"SET {rng.choice(['', 'LOCAL'])} {setting} = '{value}'"), 1),
        (query(rng.choice([f"RESET {setting}", "RESET ALL", "DISCARD ALL", "SET ROLE clerk", "RESET ROLE", "RESET ROLE"])), 1),
        (query(rng.choice(["BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT s", "ROLLBACK TO s"])), 1),
        (query(f"PREPARE {name} AS {statement}"), 1), (query(f"EXECUTE {name}"), 1), (query(f"DEALLOCATE {name}"), 1),
        (parse(statement, name) + SYNC, 1), (execute(name) + SYNC, 1), (message("C", b"S", name) + SYNC, 1),
        (parse(statement) + SYNC + execute() + SYNC, 2), (parse(statement) + execute() + execute(name) + SYNC + FLUSH, 1),
        (parse("SELECT set_config($1, $2, false)") + execute("", setting, value) + SYNC, 1)])


@pytest.mark.parametrize("seed", range(4))
def test_random_requests_get_the_same_answers(cluster, router, seed):
    rng, member, backends = random.Random(seed), cluster.primary(), set()
    stored = "SELECT array_agg(number ORDER BY number) FROM rows WHERE who = %s"
    for round_ in range(5):
        names = [f"{kind} {seed} {round_}" for kind in ("moved", "plain")]
        with (contextlib.closing(Wire(router.port, application_name=names[0])) as moved,
              contextlib.closing(Wire(member.port, member.address, application_name=names[1])) as plain):
            history = []
            for _ in range(40):
                history.append(make_request(rng))
                assert moved.ask(*history[-1]) == plain.ask(*history[-1]), history
                backends.add(member.query("SELECT min(pid) FROM pg_stat_activity WHERE application_name = %s", names[0]))
        assert member.query(stored, names[0]) == member.query(stored, names[1])
    assert len(backends) > 30
