"""Large unlogged tables can make the last checkpoint last longer than a switchover would wait."""
import os
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from upgrading import NEW, make_upgrading  # noqa: F401

pytestmark = pytest.mark.release
SLOW_SECONDS = 35  # more than the limits for a stop and for a switchover


@pytest.mark.limit(360)
def test_an_upgrade_in_place_waits_for_a_slow_stop(make_upgrading):  # noqa: F811
    cluster = make_upgrading(3, logical=False)
    primary = cluster.primary()
    primary.query("CREATE UNLOGGED TABLE scratch AS SELECT generate_series(1, 300000) AS n")
    checkpointer = primary.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    control = primary.pgdata / "global/pg_control"
    with ThreadPoolExecutor() as threads:
        upgrade = threads.submit(cluster.upgrade, NEW, "--in-place")
        while control.read_bytes()[16] != 3 and not upgrade.done():  # "shutting down", which lasts only milliseconds
            pass
        os.kill(checkpointer, signal.SIGSTOP)
        time.sleep(SLOW_SECONDS)
        os.kill(checkpointer, signal.SIGCONT)
        upgrade.result()
    assert int(re.findall(r"stop done in (\d+) ms", primary.log())[-1]) > 1000 * SLOW_SECONDS
    assert (cluster.primary(), primary.major(), primary.query("SELECT count(*) FROM scratch")) == (primary, NEW, 300000)
