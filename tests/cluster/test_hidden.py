"""libpq tries no further host after one has rejected the login. A crashed primary rejects all clients until the cluster
knows which of its commits count, and must not keep them from the other members."""
import contextlib
import signal

import psycopg2
import pytest

from test_readers import answer


def port_reached(dsn):
    with contextlib.closing(psycopg2.connect(dsn)) as connection:
        return connection.info.port


@pytest.mark.limit(120)
def test_readers_get_past_a_hidden_primary(make_cluster):
    """The primary crashes while the other daemons hang. Their servers still answer."""
    cluster = make_cluster(3).bootstrap()
    old, standbys = cluster.primary(), cluster.standbys()

    def printed():
        return [old.ttorch("dsn", kind, "--user", "postgres", "--database", "postgres") for kind in ("--read", "--any")]
    before = printed()
    for standby in standbys:
        standby.signal(signal.SIGSTOP)
    old.kill_postgres()
    cluster.wait(lambda: "pg_hba.conf rejects connection" in answer(old), 40, f"{old} runs, and lets nobody in")
    for dsn in before + printed():
        assert port_reached(dsn) in {standby.port for standby in standbys}, dsn
