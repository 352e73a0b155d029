"""`Member.query` gets its answer from a standby that lags, although ttorch ends the TCP sessions there."""
import contextlib

import psycopg2
import pytest

from lagging import CLOSED

SLOW_THE_FIRST_TIME = """DO $$ BEGIN
    IF (pg_stat_file('{0}', true)).size IS NULL THEN COPY (SELECT 1) TO '{0}'; PERFORM pg_sleep(20); RAISE 'not ended'; END IF;
END $$; SELECT 1"""


def test_only_a_query_that_was_ended_for_the_lag_is_repeated(make_cluster):
    cluster = make_cluster(2, witness=True, read={"max_lag": "2s"}).bootstrap()
    standby, = cluster.standbys()
    once = SLOW_THE_FIRST_TIME.format(standby.directory / "other").replace("pg_sleep(20)", "pg_terminate_backend(pg_backend_pid())")
    with pytest.raises(psycopg2.OperationalError):
        standby.query(once)

    standby.query("SELECT pg_wal_replay_pause()")
    with contextlib.closing(standby.connect()):
        cluster.primary().query("CREATE TABLE later ()")
        cluster.wait(lambda: CLOSED in standby.log(), 30, "the idle session is ended")
    assert standby.query(SLOW_THE_FIRST_TIME.format(standby.directory / "lag")) == 1
