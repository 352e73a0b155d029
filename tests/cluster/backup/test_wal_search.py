"""`ttorch backup search` names the mistakes in the WAL, and its commands bring a table back with what depended on it."""
import os
import re
import subprocess
import sys
import time

import pytest

from cluster import SOURCE, Cluster, as_user, postgres_programs
from test_restore_safety import sql_in

sys.path.insert(0, str(SOURCE / "tests/checks"))
import commands  # noqa: E402

SHOP = """
CREATE ROLE clerk; CREATE ROLE guest;
CREATE TABLE orders (id int PRIMARY KEY, parent int REFERENCES orders, note text);
INSERT INTO orders SELECT generate_series(1, 300);
GRANT SELECT ON orders TO clerk;
CREATE TABLE items (order_id int REFERENCES orders ON DELETE CASCADE) PARTITION BY LIST (order_id);
CREATE TABLE other_items PARTITION OF items DEFAULT;
CREATE VIEW "Older view" AS SELECT 1 AS id;
CREATE VIEW recent WITH (security_barrier) AS SELECT id FROM orders WHERE id > 9 WITH CHECK OPTION;
CREATE OR REPLACE VIEW "Older view" AS SELECT id FROM recent JOIN orders USING (id);
ALTER VIEW recent OWNER TO clerk; ALTER VIEW recent ALTER id SET DEFAULT 10;
GRANT SELECT, UPDATE (id) ON recent TO guest;
CREATE RULE keep AS ON DELETE TO recent DO INSTEAD NOTHING;
CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM recent; CREATE UNIQUE INDEX ON total (count);
CREATE VIEW unrelated AS TABLE items; CREATE TABLE orders2 ();
CREATE ROLE intern; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO intern; GRANT SELECT ON orders TO intern;
"""


def paste(member, line):
    """Runs a line in a shell, in a time zone that is not the server's."""
    program = f'ttorch() {{ {member.cluster.program("ttorch")} --config {member.config} "$@"; }}; '
    done = subprocess.run(as_user(["bash", "-c", program + line]), cwd=member.cluster.directory, env={**os.environ, "TZ": "XST-5:30"},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=150, check=False)
    print(f"# {line}\n{done.stdout}")
    assert done.returncode == 0
    return done.stdout


def entries(said):
    return re.findall(r"^\S+ \S+  database (.*)", said, re.M)


def dump_schema(member, database="postgres"):
    text = subprocess.check_output([postgres_programs() / "pg_dump", "--schema-only", "--create", f"{member.conninfo()} dbname={database}"],
                                   text=True)
    return [line for line in text.splitlines() if not line.startswith("\\")]


def transactions(said):
    return re.findall(r"^BEGIN;.*?^COMMIT;", said, re.M | re.S)


def switch_wal(member):
    return member.query("SELECT pg_walfile_name(pg_switch_wal())")


@pytest.fixture
def alone(of_file, limit):
    parameters = {"max_prepared_transactions": 2, "wal_keep_size": "1GB"}
    return of_file(lambda: Cluster(1, postgresql={"parameters": parameters}), Cluster.bootstrap).members[0]


@pytest.mark.limit(200)
def test_each_kind_of_mistake_is_named_and_routine_work_is_not(alone):
    alone.query("CREATE DATABASE gone")
    alone.query('CREATE SCHEMA "Old"; CREATE TABLE "Old"."a""b" (); CREATE TABLE "Old".c (); CREATE TABLE packed (); '
                "CREATE TABLE log (id int); CREATE TABLE t (id serial PRIMARY KEY, note text); CREATE INDEX spare ON t (note); "
                "CREATE TABLE child (id int REFERENCES t); INSERT INTO t SELECT generate_series(1, 500)")
    sql_in(alone, "postgres", "CHECKPOINT", "VACUUM FULL t", "REINDEX TABLE t", "DROP INDEX spare", "DELETE FROM t WHERE id > 490",
           "BEGIN; DELETE FROM t; DROP TABLE child; ROLLBACK", "CREATE TEMP TABLE brief (note text)", "DROP TABLE brief")
    said = paste(alone, "ttorch backup search")
    assert "Found no DROP" in said and "reading only this host's pg_wal: backups are not enabled" in said
    sql_in(alone, "postgres", "BEGIN; UPDATE t SET note = 'a' WHERE id <= 60; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s",
           "SELECT pg_logical_emit_message(true, 'spans two segments', repeat('x', (setting::int - file_offset))) "
           "FROM pg_settings, pg_walfile_name_offset(pg_current_wal_insert_lsn()) WHERE name = 'wal_segment_size'",
           "UPDATE t SET note = 'b' WHERE id <= 60; COMMIT",
           "BEGIN; DELETE FROM t WHERE id <= 100; PREPARE TRANSACTION 'p'", "COMMIT PREPARED 'p'",
           "TRUNCATE log", "TRUNCATE log", "DROP TABLE log; CREATE TABLE log ()", "DROP TABLE child",
           'DROP SCHEMA "Old" CASCADE', "DROP DATABASE gone")
    expected = ["postgres: UPDATE of 120 rows in public.t", "postgres: DELETE of 100 rows in public.t",
                *2 * ["postgres: TRUNCATE public.log"], "postgres: DROP public.log", "postgres: DROP public.child",
                'postgres: DROP "Old"."a""b", "Old".c', "gone: DROP DATABASE"]
    typed = [line for line in commands.commands((SOURCE / "docs/RUNBOOKS.md").read_text(encoding="utf-8")) if "backup search" in line]
    said, more = (paste(alone, line) for line in typed)
    assert entries(said) == expected and "(the oldest available)" in said and "Could not read" not in said
    assert entries(more) == ["postgres: DELETE of 10 rows in public.t", *expected]
    assert "Read no commit of that time" in paste(alone, "ttorch backup search --until '2020-01-01 10:00'")
    assert not list(alone.directory.glob("data.search*"))

    switch_wal(alone)
    sql_in(alone, "postgres", "SELECT pg_current_xact_id()", "ALTER SYSTEM SET wal_compression = on", "SELECT pg_reload_conf()",
           "SET wal_compression = on", "CHECKPOINT", "TRUNCATE t", "DROP TABLE packed")
    current = alone.query("SELECT pg_walfile_name(pg_current_wal_lsn())")
    for segment in (alone.pgdata / "pg_wal").glob("0" + 23 * "?"):
        if segment.name < current:
            segment.unlink()
    assert entries(paste(alone, "ttorch backup search")) == ["postgres: TRUNCATE public.t", "postgres: DROP 1 relation of unknown name"]


@pytest.mark.limit(200)
def test_a_dropped_table_has_the_name_that_a_restore_finds(alone):
    sql_in(alone, "postgres", "CREATE DATABASE shop", "ALTER DATABASE shop SET wal_compression = off")
    sql_in(alone, "shop", "CREATE SCHEMA app CREATE TABLE users ()", "CREATE SCHEMA trash", "VACUUM FULL pg_class, pg_namespace",
           *(f"CREATE TABLE {name} ()" for name in "abcde"),
           "CHECKPOINT", "DROP TABLE a", "DROP SCHEMA app CASCADE",
           "CHECKPOINT", "ALTER TABLE b RENAME TO b_old; CREATE TABLE b (); DROP TABLE b_old",
           "CHECKPOINT", "BEGIN; SAVEPOINT s; ALTER TABLE c RENAME TO c_old; RELEASE s", "CHECKPOINT",
           "ALTER TABLE c_old SET SCHEMA trash; DROP TABLE trash.c_old; COMMIT",
           "ALTER TABLE d RENAME TO d_new", "CHECKPOINT", "DROP TABLE d_new",
           # The new tables fill the catalog's page, so that the renamed row moves to another one.
           "BEGIN", *(f"CREATE TABLE filler{number} ()" for number in range(50)), "ALTER TABLE e RENAME TO e_old; DROP TABLE e_old; COMMIT")
    found = [entry for entry in entries(paste(alone, "ttorch backup search")) if entry.startswith("shop")]
    assert found == [f"shop: DROP {name}" for name in ("public.a", "app.users", "public.b", "public.c", "public.d_new", "public.e")]


def test_a_wrong_range_is_refused(alone):
    for words, error in ((["--since", "soon"], "--since: "), (["--until", "+1h"], "in the future"),
                         (["--since", "1 hour ago", "--until", "2 hours ago"], "--since is later than --until")):
        done = alone.ttorch("backup", "search", *words, check=False)
        assert done.returncode == 1 and error in done.stderr and "--latest" not in done.stderr


@pytest.mark.limit(400)
def test_a_table_that_an_earlier_primary_has_dropped_comes_back_with_its_dependents(make_cluster):
    pair = make_cluster(2).bootstrap()
    pair.primary().ttorch("backup", "enable", "--yes", *pair.repository(), timeout=200)
    pair.wait(lambda: pair.status()["backup"]["drill"], 120, "the first restore test has ended")
    pair.wait(lambda: time.time() > pair.status()["backup"]["last"]["ended_ms"] / 1000 + 1, 10, "the backup's last second is over")
    old = pair.primary()
    new = next(member for member in pair.members if member is not old)
    old.query(SHOP)
    schema = dump_schema(old)
    switch_wal(old)
    sql_in(old, "postgres", "CHECKPOINT", "UPDATE orders SET note = 'last'", "DROP TABLE orders CASCADE")
    segment = switch_wal(old)
    pair.wait(lambda: old.query("SELECT last_archived_wal FROM pg_stat_archiver") >= segment, 60, "the DROP is archived")
    old.query("TRUNCATE items")
    old.ttorch("switchover", "--yes", timeout=120)
    pair.wait_redundant()
    odd = '"it\'s\n$HOME"'
    sql_in(new, "postgres", f"CREATE TABLE {odd} ()", f"DROP TABLE {odd}", "CHECKPOINT")
    for member in new, old:
        member.query("CHECKPOINT")
        (member.pgdata / "pg_wal" / segment).unlink(missing_ok=True)

    said = paste(old, "ttorch backup search")
    later = ["postgres: TRUNCATE public.other_items", 'postgres: DROP public."it\'s $HOME"']
    assert entries(said) == ["postgres: UPDATE of 300 rows in public.orders", "postgres: DROP public.orders", *later]
    assert "Could not read" not in said and "warning" not in said
    restores = re.findall(r"ttorch backup restore .*", said)
    assert restores[0].endswith("+05:30' --serve") and f"<--table=public.{odd}>" in paste(old, f"printf '<%s>' {restores[3]}")

    said = paste(new, restores[1])
    assert "warning" not in said and "restore fails" not in said and "orders2" not in said
    assert re.findall(r"^    (\w.*)", said.split("If they are gone")[0], re.M) == [
        "foreign key items_order_id_fkey of public.items", "view public.recent", 'view public."Older view"',
        "materialized view public.total"]
    paste(new, "PGUSER=postgres " + re.search(r"check -p and -h:\n(.*)", said)[1])
    sql_in(new, "postgres", *transactions(said))
    assert dump_schema(new) == schema and new.query("TABLE total") == 291
    assert new.query("SELECT count(*) FROM orders WHERE note = 'last'") == 300

    next((pair.directory / "repository").rglob(f"{segment}-*")).unlink()
    said = paste(new, "ttorch backup search")
    assert entries(said) == later and re.search(r"Could not read the WAL between 2.* and 2.*: the segment at \S+ is missing", said)
    sql_in(new, "postgres", "CREATE SCHEMA app CREATE TABLE users ()", "DROP SCHEMA app CASCADE")
    assert re.search(r"DROP app.users\n.* --serve .*pg_dump --schema", paste(new, "ttorch backup search"))
    names = [f"part{number}" for number in range(12)]
    sql_in(new, "postgres", *(f"CREATE TABLE {name} ()" for name in names), f"DROP TABLE {', '.join(names)}")
    assert paste(new, "ttorch backup search").count("--table=public.part") == 12
