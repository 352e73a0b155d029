"""Clients with a list of hosts, of which the first one is a former primary that they still reach."""
import contextlib
import time

import psycopg2

from test_faults import strike


def test_writers_get_past_a_primary_that_is_cut_off(hosts):
    """libpq tries no further host after a rejected login, so that server must not run hidden."""
    old = hosts.primary()
    listed = [old, *hosts.standbys()]
    dsn = (f"host={','.join(host.address for host in listed)} port={','.join(str(host.port) for host in listed)} "
           "user=postgres dbname=postgres target_session_attrs=read-write")
    heal = strike("cut off from members", old)
    try:
        new = hosts.wait_new_primary(old, 25)
        until = time.monotonic() + 3  # a fallen primary would have started by then
        while time.monotonic() < until:
            with contextlib.closing(psycopg2.connect(dsn)) as connection:
                assert connection.info.port == new.port
    finally:
        heal()
