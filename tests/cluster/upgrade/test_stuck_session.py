"""A session that ignores signals keeps PostgreSQL from stopping, and a kill would empty the unlogged tables."""
import contextlib
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from upgrading import NEW, make_upgrading  # noqa: F401


@pytest.mark.limit(300)
def test_an_upgrade_in_place_does_not_stop_the_server_for_it(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, logical=False)
    member = cluster.primary()
    member.query("CREATE UNLOGGED TABLE scratch AS SELECT 1")
    started = member.query("SELECT pg_postmaster_start_time()")
    with contextlib.closing(member.connect()) as session, ThreadPoolExecutor() as threads:
        threads.submit(session.cursor().execute, "SELECT pg_sleep(100)")
        pid = cluster.wait(lambda: member.query("SELECT max(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), 10, "it sleeps")
        os.kill(pid, signal.SIGSTOP)
        try:
            done = threads.submit(cluster.upgrade, NEW, "--in-place", check=False).result(90)
        finally:
            os.kill(pid, signal.SIGCONT)
    assert done.returncode != 0 and f"process {pid} " in done.stderr
    assert member.query("SELECT pg_postmaster_start_time()") == started
    cluster.wait_phase("none")
    cluster.upgrade(NEW, "--in-place")
    assert (member.major(), member.query("TABLE scratch")) == (NEW, 1)
