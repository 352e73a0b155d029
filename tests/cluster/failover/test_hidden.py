"""libpq tries no further host after one has rejected the login. A crashed primary rejects all clients until the cluster
knows which of its commits count, and must not keep them from the other members."""
import contextlib
import signal

import psycopg2
import pytest


def port_reached(dsn):
    with contextlib.closing(psycopg2.connect(dsn)) as connection:
        return connection.info.port


@pytest.mark.limit(240)
def test_readers_get_past_a_hidden_primary(make_cluster):
    """The primary crashes while the other daemons hang. Their servers still answer."""
    cluster = make_cluster(3).bootstrap()
    old, standbys = cluster.primary(), cluster.standbys()
    dsn = (f"host=127.0.0.1,127.0.0.1,127.0.0.1 port={','.join(str(member.port) for member in (old, *standbys))} "
           "user=postgres dbname=postgres")
    for standby in standbys:
        standby.signal(signal.SIGSTOP)
    old.kill_postgres()
    cluster.wait(lambda: old.status()["stranded"], 40, f"{old} has long missed the others")
    assert port_reached(dsn) in {standby.port for standby in standbys}
    for standby in standbys:
        standby.signal(signal.SIGCONT)
    cluster.wait_redundant()
