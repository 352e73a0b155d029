"""Schemas with which pg_upgrade or logical replication would change results without an error."""
import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

import psycopg2
import pytest
from gates import gates, make_directory  # noqa: F401
from upgrading import NEW, make_upgrading, programs  # noqa: F401

SCHEMA = """
    CREATE EXTENSION citext;
    CREATE TABLE users (id int PRIMARY KEY, email citext, former citext);
    CREATE TABLE invites (id int PRIMARY KEY, email citext);
    INSERT INTO users VALUES (1, 'Bob', 'bob'), (2, NULL, 'ann'), (3, NULL, NULL), (4, 'eve', 'ann');
    INSERT INTO invites VALUES (1, 'bob')"""

# A dump of each of these would compare text. The second form is the manual's, and must give the same rows.
COMPARISONS = {
    "by_case": ("SELECT id, CASE email WHEN 'bob' THEN 1 END FROM users", "SELECT id, CASE WHEN email = 'bob' THEN 1 END FROM users"),
    "by_distinct": ("SELECT id FROM users WHERE email IS DISTINCT FROM former",
                    "SELECT id FROM users WHERE NOT coalesce(email = former, email IS NULL AND former IS NULL)"),
    "by_nullif": ("SELECT id, nullif(email, former) FROM users", "SELECT id, CASE WHEN email = former THEN NULL ELSE email END FROM users"),
    "by_row": ("SELECT id FROM users WHERE (id, email) >= (1, 'bob')", "SELECT id FROM users WHERE (id > 1 OR id = 1 AND email >= 'bob')"),
    "by_rows_in": ("SELECT id FROM users WHERE (email, id) IN (SELECT email, id FROM invites)",
                   "SELECT id FROM users u WHERE EXISTS (SELECT FROM invites i WHERE i.email = u.email AND i.id = u.id)"),
    "by_rows_unequal": ("SELECT id FROM users WHERE (id, email) <> ALL (SELECT id, email FROM invites)",
                        "SELECT id FROM users u WHERE NOT EXISTS "
                        "(SELECT FROM invites i WHERE (i.email = u.email AND i.id = u.id) IS NOT FALSE)"),
    "by_using": ("SELECT email < 'c' FROM users JOIN invites USING (email) ORDER BY email < 'c'",
                 "SELECT u.email < 'c' FROM users u JOIN invites i ON u.email = i.email ORDER BY u.email < 'c'"),
}
OTHER_PLACES = """
    CREATE POLICY hide ON users USING (email IS DISTINCT FROM 'secret');
    CREATE INDEX present ON users (id) WHERE email IS DISTINCT FROM 'deleted';
    ALTER TABLE invites ADD CONSTRAINT known CHECK (email IS DISTINCT FROM 'nobody');
    CREATE TRIGGER changed BEFORE UPDATE ON users FOR EACH ROW WHEN (old.email IS DISTINCT FROM new.email)
        EXECUTE FUNCTION suppress_redundant_updates_trigger();
    CREATE FUNCTION given(citext) RETURNS citext RETURN nullif($1, 'none');
    CREATE FUNCTION invites(id int) RETURNS int8 RETURN (SELECT count(*) FROM invites WHERE id = $1);
    CREATE TABLE former (id int); CREATE FUNCTION renamed(id int) RETURNS int8 RETURN (SELECT count(*) FROM former WHERE id = $1);
    ALTER TABLE former RENAME TO renamed;
    CREATE DOMAIN maybe AS citext DEFAULT nullif('a'::citext, 'A')"""
# pg_upgrade creates functions, and all that they need, before citext's operator classes.
GROUPINGS = """
    CREATE VIEW names AS SELECT former FROM users UNION SELECT email FROM users;
    CREATE FUNCTION all_names() RETURNS SETOF names LANGUAGE sql AS 'TABLE public.names';
    CREATE FUNCTION how_many() RETURNS int8 RETURN (SELECT count(DISTINCT email) FROM users);
    CREATE FUNCTION is_later(a citext, b citext) RETURNS bool RETURN (a, b) > (b, a)"""
QUOTED_FUNCTIONS = """
    DROP FUNCTION all_names; CREATE FUNCTION all_names() RETURNS TABLE (former citext) LANGUAGE sql AS 'TABLE public.names';
    CREATE OR REPLACE FUNCTION invites(id int) RETURNS int8 RETURN (SELECT count(*) FROM invites i WHERE i.id = $1);
    CREATE OR REPLACE FUNCTION how_many() RETURNS int8 LANGUAGE sql SET search_path = public, pg_temp
        AS 'SELECT count(DISTINCT email) FROM users'"""
WARNED = """
    ALTER TABLE invites ADD FOREIGN KEY (id) REFERENCES users; ALTER TABLE invites DISABLE TRIGGER ALL;
    CREATE TABLE orders (buyer int REFERENCES users ON DELETE CASCADE); ALTER TABLE orders ADD approver int REFERENCES users;
    CREATE TABLE parts (a int, b int, CONSTRAINT z FOREIGN KEY (a) REFERENCES users ON DELETE CASCADE) PARTITION BY LIST (a);
    CREATE TABLE part PARTITION OF parts DEFAULT; ALTER TABLE part ADD CONSTRAINT y FOREIGN KEY (b) REFERENCES users;
    CREATE TABLE in_order (approver int REFERENCES users, buyer int REFERENCES users ON DELETE CASCADE);
    CREATE FUNCTION statistics() RETURNS SETOF pg_stat_user_tables LANGUAGE sql AS 'TABLE pg_catalog.pg_stat_user_tables';
    CREATE VIEW monitor AS SELECT n_live_tup FROM statistics();
    CREATE FUNCTION live() RETURNS int8 RETURN (SELECT max(n_live_tup) FROM statistics())"""
HARMLESS = """
    CREATE VIEW plain AS SELECT email, count(*) FROM users WHERE email IN ('a', 'b') OR email IN (former, 'c')
        OR email IN (SELECT email FROM invites) OR email BETWEEN 'a' AND 'b' OR (email, former) < ('a', 'b')
        OR (id, id) IN (SELECT id, id FROM invites WHERE email = 'a') OR id IS DISTINCT FROM 1
        OR email::text IS DISTINCT FROM 'a' GROUP BY email ORDER BY email;
    CREATE TRIGGER whole BEFORE UPDATE ON users FOR EACH ROW WHEN (old.* IS DISTINCT FROM new.*)
        EXECUTE FUNCTION suppress_redundant_updates_trigger()"""

INDEXES = """
    CREATE TABLE tokens (token text, sure text NOT NULL);
    CREATE INDEX misses_null ON tokens USING hash (token);
    CREATE INDEX ON tokens USING hash (sure);
    CREATE INDEX ON tokens USING hash (token) WHERE sure <> '';
    CREATE INDEX ON users USING hash (former);
    CREATE TABLE logins (tenant int, name text, low text GENERATED ALWAYS AS (lower(name)) STORED);
    CREATE INDEX misses_all ON logins (tenant, low);
    CREATE INDEX ON logins (low, tenant);
    CREATE INDEX ON logins (tenant) INCLUDE (low);
    CREATE EXTENSION seg; CREATE TABLE searches (wanted tsquery, span seg);
    CREATE TABLE saved (wanted tsquery PRIMARY KEY, other tsquery);
    CREATE TABLE doubled (a int, b int GENERATED ALWAYS AS (2 * a) STORED PRIMARY KEY);
    ALTER TABLE doubled REPLICA IDENTITY NOTHING"""


def check(cluster, *words):
    plan = json.loads(cluster.upgrade(cluster.new, "--check", "--json", *words, check=False).stdout)["plan"]
    return [{finding["topic"]: finding.get("objects") for finding in plan[level]} for level in ("failures", "warnings")]


def interrupt_detaching(member):
    member.query("CREATE TABLE days (day int PRIMARY KEY) PARTITION BY LIST (day); CREATE TABLE day_1 PARTITION OF days FOR VALUES IN (1)")
    conninfo = member.conninfo()
    with contextlib.closing(psycopg2.connect(conninfo)) as reader, contextlib.closing(psycopg2.connect(conninfo)) as other:
        reader.cursor().execute("TABLE days")
        other.autocommit = True
        other.cursor().execute("SET lock_timeout = '200ms'")
        with pytest.raises(psycopg2.errors.LockNotAvailable):
            other.cursor().execute("ALTER TABLE days DETACH PARTITION day_1 CONCURRENTLY")


def rows_of_views(member):
    return {name: member.query(f"SELECT array_agg(v::text ORDER BY v::text) FROM (SELECT * FROM {name}) v")
            for name in (*COMPARISONS, "all_names()", "invites(2)")}


def test_they_are_refused_and_the_remedies_keep_the_results(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1)
    member = cluster["m1"]
    member.query(";".join([SCHEMA, OTHER_PLACES, GROUPINGS, HARMLESS, WARNED, INDEXES]))
    for name, (query, _) in COMPARISONS.items():
        member.query(f"CREATE VIEW {name} AS {query}")
    rows = rows_of_views(member)
    interrupt_detaching(member)

    failures, warnings = check(cluster)
    assert failures["unnamed_operator"] == [
        "constraint known on table public.invites", "function public.given(public.citext)", "index public.present",
        "policy hide on table public.users", "trigger changed on table public.users", "type public.maybe",
        *(f"view public.{name}" for name in COMPARISONS)]
    assert failures["early_sorting"] == [
        "function public.how_many()", "function public.is_later(public.citext,public.citext)", "view public.names"]
    assert failures["hidden_argument"] == ["public.invites(integer)", "public.renamed(integer)"]
    assert failures["detaching"] == ["public.days DETACH PARTITION public.day_1"]
    assert failures["needs_key"] == (["public.doubled.b", "public.logins.low"] * (NEW >= 18)
                                     + ["public.misses_all", "public.misses_null"] * (NEW >= 16)
                                     + ["public.saved.wanted", "public.searches.span", "public.searches.wanted"])
    assert failures["generated_key"] == ["public.doubled"]
    assert "invites_id_fkey on public.invites" in warnings["foreign_key_triggers"]
    assert warnings["foreign_key_order"] == ["public.orders", "public.part"]
    assert warnings["catalog_rows"] == ["public.live()", "public.monitor"]
    assert set(check(cluster, "--in-place")[0]) == {"unnamed_operator", "early_sorting", "hidden_argument", "detaching"}

    member.query(f"ALTER TABLE {failures['detaching'][0]} FINALIZE")
    member.query("DROP POLICY hide ON users; DROP INDEX present; ALTER TABLE invites DROP CONSTRAINT known; DROP TRIGGER changed ON users;"
                 "DROP FUNCTION given, is_later, renamed;"
                 " DROP TABLE saved, doubled; ALTER TABLE searches ADD id int PRIMARY KEY;"
                 "ALTER TABLE logins ADD id int PRIMARY KEY; DROP INDEX misses_null; DROP DOMAIN maybe;"
                 + QUOTED_FUNCTIONS)
    for name, (_, query) in COMPARISONS.items():
        member.query(f"DROP VIEW {name}; CREATE VIEW {name} AS {query}")
    assert rows_of_views(member) == rows
    member.query("CREATE EXTENSION ltree SCHEMA pg_catalog; CREATE FUNCTION paths() RETURNS int8 RETURN (SELECT count(DISTINCT ltree 'a'))")
    assert check(cluster)[0] == {"early_sorting": ["function public.paths()"]}
    member.query("DROP EXTENSION ltree CASCADE")
    cluster.upgrade(NEW, "--in-place")
    assert int(member.query("SHOW server_version_num")) // 10000 == NEW and rows_of_views(member) == rows


def test_18_would_reject_updates_of_published_tables(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, old=17, new=18)
    columns = "(id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED)"
    cluster["m1"].query(f"""
        CREATE TABLE whole {columns}; CREATE TABLE keyed {columns}; CREATE TABLE private {columns};
        CREATE TABLE root {columns} PARTITION BY LIST (id); CREATE TABLE leaf PARTITION OF root DEFAULT;
        CREATE TABLE by_twice (id int, twice int GENERATED ALWAYS AS (2 * id) STORED PRIMARY KEY);
        ALTER TABLE whole REPLICA IDENTITY FULL; ALTER TABLE private REPLICA IDENTITY FULL; ALTER TABLE leaf REPLICA IDENTITY FULL;
        CREATE PUBLICATION mine FOR TABLE whole, keyed, root, by_twice WITH (publish_via_partition_root)""")
    cluster["m1"].query("CREATE FUNCTION slug(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT lower($1)';"
                        "CREATE TABLE posts (title text, slug text GENERATED ALWAYS AS (slug(title)) STORED)")
    failures, warnings = check(cluster, "--in-place")
    assert failures == {"published_generated": ["public.by_twice", "public.leaf", "public.whole"]}
    assert warnings["search_path"] == ["public.slug(text)"]


def test_the_checks_are_repeated_when_ddl_is_rejected(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1)
    member = cluster["m1"]
    member.query(SCHEMA + "; CREATE TABLE notes (state citext, n int NOT NULL UNIQUE)")
    # The upgrade needs a lock to give this table a replica identity, so it waits for the migration.
    with contextlib.closing(psycopg2.connect(member.conninfo())) as migration, ThreadPoolExecutor() as pool:
        migration.cursor().execute("TABLE notes")
        command = pool.submit(cluster.upgrade, NEW, check=False)
        cluster.wait_phase("building")
        migration.cursor().execute("SET session_replication_role = replica; CREATE POLICY hide ON notes USING (state IS DISTINCT FROM 'a')")
        migration.commit()
        done = command.result()
    assert done.returncode == 1 and "policy hide on table public.notes" in done.stderr, done


def test_the_repeated_checks_give_way_to_a_transaction(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1)
    member = cluster["m1"]
    member.query(SCHEMA + "; CREATE VIEW first AS SELECT FROM invites WHERE email = 'a';"
                 "CREATE MATERIALIZED VIEW second AS SELECT id FROM users WHERE email = 'a'")
    conninfo = member.conninfo()
    with ThreadPoolExecutor() as pool:
        with contextlib.closing(psycopg2.connect(conninfo)) as gate, contextlib.closing(psycopg2.connect(conninfo)) as job:
            job.cursor().execute("SELECT")
            command = pool.submit(cluster.upgrade, NEW)
            # Before these checks, the build waits twice for all transactions that have begun.
            for older, newer, statement in (job, gate, "SELECT"), (gate, job, "REFRESH MATERIALIZED VIEW second"):
                step = f"transaction of process {older.get_backend_pid()}"
                cluster.wait_upgrade(lambda state, step=step: state["text"].endswith(step), step, 60)
                newer.cursor().execute(statement)
                older.commit()
            waits = "SELECT count(*) FROM pg_locks WHERE relation = 'second'::regclass AND NOT granted"
            cluster.wait(lambda: member.query(waits), 30, "the checks wait for the view")
            job.cursor().execute("TRUNCATE invites")  # the checks have locked it; without their timeout, this is a deadlock
            job.commit()
            command.result()
    assert member.query("SELECT sum(deadlocks) FROM pg_stat_database") == 0


@pytest.mark.release
def test_the_build_and_the_switch_check_the_minor_release_again(make_upgrading, gates):  # noqa: F811
    """A host that joins after the checks can have other programs."""
    directory, release = make_directory(gates.directory / "15"), gates.directory / "release"
    for program in programs(15).iterdir():
        if program.name != "postgres":
            (directory / program.name).symlink_to(program)
    (directory / "postgres").write_text(f'#!/bin/sh\n[ "$1" = --version ] && [ -e {release} ] && exec cat {release}\n'
                                        f'exec {programs(15)}/postgres "$@"\n', encoding="utf-8")
    (directory / "postgres").chmod(0o755)
    cluster = make_upgrading(1, old=14, new=15, postgresql={"other_bin_directories": [str(directory)]})
    member, faulty = cluster["m1"], "postgres (PostgreSQL) 15.5\n"
    member.query("CREATE TABLE notes (n int NOT NULL UNIQUE)")
    with contextlib.closing(psycopg2.connect(member.conninfo())) as gate, ThreadPoolExecutor() as pool:
        gate.cursor().execute("TABLE notes")
        command = pool.submit(cluster.upgrade, 15, check=False)
        cluster.wait_phase("building")
        release.write_text(faulty, encoding="utf-8")
        gate.commit()
        done = command.result()
    assert done.returncode == 1 and "with PostgreSQL 15.5, logical" in done.stderr, done
    cluster.wait_phase("none")
    release.unlink()
    cluster.upgrade(15)
    release.write_text(faulty, encoding="utf-8")
    done = cluster.upgrade("switch", check=False)
    assert done.returncode == 1 and "with PostgreSQL 15.5, logical" in done.stderr, done
    release.unlink()
    cluster.upgrade("switch", "--within", "20s")
