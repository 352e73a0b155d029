"""VACUUM goes on after a promotion, and while a member is away."""
import contextlib

import pytest

pytestmark = pytest.mark.short_periods
ANALYZES_SLOWLY = """CREATE FUNCTION f(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1 FROM pg_sleep(60)';
    CREATE TABLE t AS SELECT 1 AS i; CREATE STATISTICS s ON (f(i)) FROM t"""


def test_autovacuum_knows_dead_rows_after_a_switchover(make_cluster):
    cluster = make_cluster(postgresql={"parameters": {"autovacuum_naptime": "1d"}}).bootstrap()
    old, new = cluster.primary(), cluster.standbys()[0]
    old.query("CREATE TABLE t AS SELECT generate_series(1, 20000) AS i")
    old.query("DELETE FROM t WHERE i > 10000")
    old.query("ALTER TABLE t ADD long text, ALTER long SET STORAGE EXTERNAL; INSERT INTO t VALUES (0, repeat('x', 2000000))")
    old.query("CREATE DATABASE slow")
    with contextlib.closing(old.connect(dbname="slow")) as slow:
        slow.cursor().execute(ANALYZES_SLOWLY)
    old.ttorch("switchover", "--to", new.name, "--yes")
    cluster.wait(lambda: new.query("SELECT n_dead_tup FROM pg_stat_user_tables") == 10000, 30, "the new primary has counted them")
    cluster.wait(lambda: new.query("SELECT pg_stat_get_vacuum_count(reltoastrelid) FROM pg_class WHERE relname = 't'"), 30, "TOAST too")
    cluster.wait(lambda: new.query("SELECT count(*) FROM pg_stat_progress_analyze WHERE datname = 'slow'"), 30, "the next database")
    new.query("DROP DATABASE slow")


def test_an_absent_member_holds_wal_but_no_rows(make_cluster):
    cluster = make_cluster(postgresql={"parameters": {"hot_standby_feedback": "on"}}).bootstrap()
    primary, standby = cluster.primary(), cluster.standbys()[0]
    slot = f"FROM pg_replication_slots WHERE slot_name = 'ttorch_{standby}'"
    with contextlib.closing(standby.connect()) as reader:
        reader.cursor().execute("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
        cluster.wait(lambda: primary.query(f"SELECT xmin {slot}"), 30, "the slot holds rows")
        standby.kill_everything()
    cluster.wait(lambda: primary.query(f"SELECT xmin IS NULL AND restart_lsn IS NOT NULL {slot}"), 30, "it holds only WAL")
