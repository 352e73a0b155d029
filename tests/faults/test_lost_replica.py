"""ttorch-router on the clients' side of the network."""
import concurrent.futures
import contextlib

import psycopg2

from faults import FAULTS
from routers import Router, ask


def is_current(replica):
    """Earlier tests leave much WAL to replay, and a replica ends the sessions of its readers when its data gets too old."""
    lag_ms = next(row["lag_ms"] for row in replica.status()["members"] if row["name"] == replica.name)
    return lag_ms is not None and lag_ms < 500


def test_readers_leave_a_lost_replica(hosts):
    """The members still reach that host, so only the router can find out."""
    hosts.wait(lambda: all(map(is_current, hosts.standbys())), 60, "the replicas have caught up")
    with Router(hosts) as router, contextlib.closing(router.connect(reads=True)) as cut_off, \
            contextlib.closing(router.connect(reads=True)) as other:
        lost, kept = router.member_of(cut_off), router.member_of(other)
        assert lost is not kept
        heal = FAULTS["cut off from clients"](lost)
        try:
            query = concurrent.futures.ThreadPoolExecutor(1).submit(ask, cut_off, "SELECT 1")
            router.wait(query.done, "the query ends")
            assert isinstance(query.exception(), psycopg2.OperationalError)
            with contextlib.closing(router.connect(reads=True)) as again:
                assert router.member_of(again) is router.member_of(other) is kept
        finally:
            heal()
        router.wait_routes()
        with contextlib.closing(router.connect(reads=True)) as back:
            assert router.member_of(back) is lost
