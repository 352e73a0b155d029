"""Large unlogged tables can make the last checkpoint last longer than a switchover would wait."""
import fcntl
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from upgrading import NEW, make_upgrading  # noqa: F401

pytestmark = pytest.mark.release
SLOW_SECONDS = 35  # more than the limits for a stop and for a switchover


@pytest.mark.limit(360)
@pytest.mark.parametrize("words", [["--in-place"], ["--switch", "--within", "20s"]], ids=["in place", "default"])
def test_a_switch_waits_for_a_slow_stop(make_upgrading, words):  # noqa: F811
    cluster = make_upgrading(3)
    primary = cluster.primary()
    primary.query("CREATE UNLOGGED TABLE scratch AS SELECT generate_series(1, 300000) AS n")
    cluster.wait(lambda: "scratch" in str(primary.status()), 120, "ttorchd knows the table")
    with ThreadPoolExecutor() as threads, primary.points.hold("stop: signal") as stop:
        upgrade = threads.submit(cluster.upgrade, NEW, *words)
        stop.wait(120)
        if "--in-place" in words:  # the default method has just committed by itself
            primary.query("SELECT pg_current_xact_id()")
        with (primary.pgdata / "pg_xact/0000").open("rb") as commits:  # the last checkpoint writes this file, and waits for the lease
            fcntl.fcntl(commits, fcntl.F_SETSIG, signal.SIGURG)  # which is ignored, unlike SIGIO
            fcntl.fcntl(commits, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            stop.release()
            time.sleep(SLOW_SECONDS)
        upgrade.result()
    assert int(re.findall(r"stop done in (\d+) ms", primary.log())[-1]) > 1000 * SLOW_SECONDS
    assert (cluster.primary(), primary.major(), primary.query("SELECT count(*) FROM scratch")) == (primary, NEW, 300000)
