"""The steps that a restore prints bring back what was dropped, with the rights that it had."""
import re
import time

import pytest

from cluster import Cluster
from test_restore_safety import sql_in
from test_wal_search import SHOP, dump_schema, paste, transactions

pytestmark = pytest.mark.limit(300)

RIGHTS = """
CREATE TABLE "user's $$" (id serial PRIMARY KEY, number int GENERATED ALWAYS AS IDENTITY, hash text);
REVOKE ALL ON "user's $$" FROM intern; GRANT SELECT (id) ON "user's $$" TO intern; REVOKE TRUNCATE ON "user's $$" FROM postgres;
GRANT SELECT ON "user's $$" TO clerk WITH GRANT OPTION; SET ROLE clerk; GRANT SELECT ON "user's $$" TO guest; RESET ROLE;
GRANT USAGE ON "user's $$_id_seq" TO clerk;
CREATE TABLE notes (id int); CREATE POLICY own ON orders USING (id > 0);
CREATE POLICY tenant ON notes AS RESTRICTIVE FOR UPDATE TO clerk, guest USING (id IN (SELECT id FROM orders)) WITH CHECK (id > 0);
CREATE POLICY by_view ON notes USING (id IN (TABLE recent));
"""
ONLY_NAMED = """
ALTER TABLE notes ADD copy orders, ALTER id SET DEFAULT nextval('"user''s $$_id_seq"');
CREATE FUNCTION counted() RETURNS bigint RETURN (SELECT count(*) FROM orders); CREATE VIEW by_function AS SELECT counted();
CREATE STATISTICS pairs ON id, parent FROM orders;
"""


def begin(cluster):
    cluster.bootstrap()
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=200)
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 120, "the first restore test has ended")
    cluster.wait(lambda: time.time() > cluster.status()["backup"]["last"]["ended_ms"] / 1000 + 1, 10, "the backup's last second is over")
    return cluster


@pytest.fixture
def member(of_file, limit):
    return of_file(lambda: Cluster(1), begin).members[0]


def find_restore(member):
    return re.findall(r"ttorch backup restore .*", paste(member, "ttorch backup search --since 2h"))[-1] + " --yes"


def drop_and_restore(member, statement):
    member.query(statement)
    said = paste(member, find_restore(member))
    assert "warning" not in said
    return said


def loads(said):
    return [f"(export PGUSER=postgres; {load})" for load in re.findall(r"^(?:.*\|\n)*  .* -d .* -h .*", said, re.MULTILINE)]


def test_privileges_and_policies_are_those_of_the_target(member):
    member.query(SHOP + RIGHTS)
    schema = dump_schema(member)
    member.query(ONLY_NAMED)
    said = drop_and_restore(member, 'DROP TABLE orders, "user\'s $$" CASCADE')
    assert re.findall(r"^    (\w.*)", said.split("The dump lacks")[0], re.M) == [
        "column copy of table public.notes", "default value for column id of table public.notes", "function public.counted()",
        "statistics object public.pairs", "view public.by_function"]
    kinds = "TABLES", "SEQUENCES"
    sql_in(member, "postgres", "CREATE ROLE newer", *(f"ALTER DEFAULT PRIVILEGES GRANT ALL ON {kind} TO newer, PUBLIC" for kind in kinds))
    paste(member, *loads(said))
    sql_in(member, "postgres", *transactions(said),
           *(f"ALTER DEFAULT PRIVILEGES REVOKE ALL ON {kind} FROM newer, PUBLIC" for kind in kinds))
    assert dump_schema(member) == schema and member.query("TABLE total") == 291


def test_a_partition_comes_back_also_after_a_referenced_row_was_deleted(member):
    member.query("CREATE TABLE places (id int PRIMARY KEY); INSERT INTO places VALUES (1), (2); "
                 "CREATE TABLE events (id int PRIMARY KEY, place int CHECK (place > 0)) PARTITION BY LIST (id); "
                 "CREATE INDEX ON events (place); CREATE TABLE early PARTITION OF events FOR VALUES IN (1, 2) PARTITION BY LIST (id); "
                 "CREATE TABLE leaf PARTITION OF early DEFAULT; INSERT INTO events VALUES (1, 1), (2, 2); "
                 "ALTER TABLE leaf ADD FOREIGN KEY (place) REFERENCES places, ENABLE ROW LEVEL SECURITY")
    schema = dump_schema(member)
    said = drop_and_restore(member, "DROP TABLE early")
    (load, load_without_keys), (*steps, add_keys) = loads(said), transactions(said)
    paste(member, load)
    sql_in(member, "postgres", *steps)
    assert dump_schema(member) == schema and member.query("SELECT count(*) FROM events") == 2

    member.query("DROP TABLE early; DELETE FROM places WHERE id = 2")
    assert "violates foreign key" in paste(member, "! " + load)
    paste(member, load_without_keys)
    sql_in(member, "postgres", *steps, "UPDATE events SET place = 1", add_keys)
    assert dump_schema(member) == schema and member.query("SELECT count(*) FROM events") == 2


def test_a_database_comes_back_with_its_owner_privileges_and_settings(member):
    sql_in(member, "postgres", "CREATE ROLE app", "CREATE DATABASE shop OWNER app", "REVOKE CONNECT ON DATABASE shop FROM PUBLIC")
    sql_in(member, "shop", "CREATE TABLE carts ()", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC",
           "ALTER DATABASE shop SET default_transaction_read_only = on", "ALTER ROLE app IN DATABASE shop SET timezone = 'UTC'")
    schema = dump_schema(member, "shop")
    said = paste(member, "ttorch backup restore --latest --database shop --into shop.sql")
    assert "does not create the database" in said and "GRANT ALL ON public.carts TO postgres;" in said
    load, = loads(drop_and_restore(member, "DROP DATABASE shop"))
    paste(member, load)
    assert "already exists" in paste(member, "! " + load)
    assert dump_schema(member, "shop") == schema


def test_the_search_prints_no_restore_without_a_usable_archive(member):
    sql_in(member, "postgres", "CREATE TABLE lost ()", "DROP TABLE lost")
    repository = member.cluster.directory / "repository"
    mode = repository.stat().st_mode
    repository.chmod(0)
    try:
        said = paste(member, "ttorch backup search")
    finally:
        repository.chmod(mode)
    assert "DROP public.lost" in said and "reading only this host's pg_wal" in said and "backup restore" not in said


def test_a_drop_that_is_not_archived_advises_the_repair_first(member):
    folder, = (member.cluster.directory / "repository/archive").rglob(member.query("SELECT pg_walfile_name(pg_current_wal_lsn())")[:16])
    mode = folder.stat().st_mode
    folder.chmod(0o500)
    try:
        sql_in(member, "postgres", "CREATE TABLE late ()", "DROP TABLE late")
        said = paste(member, "! " + find_restore(member))
    finally:
        folder.chmod(mode)
    assert "repair that first" in said and "only in pg_wal." in said
