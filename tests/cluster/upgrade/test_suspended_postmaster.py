"""A switch suspends the postmaster. No fault may leave the postmaster in that state."""
import pathlib
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

import processes
from upgrading import NEW, OLD, make_upgrading  # noqa: F401


@pytest.mark.limit(400)
@pytest.mark.parametrize("victim", ["ttorchd", "background writer"])
def test_the_old_version_opens_after_a_fault(make_upgrading, victim):  # noqa: F811
    """Each fault has its own cluster. For some seconds after a slow login, ttorchd keeps no session, and so suspends nothing."""
    cluster = make_upgrading(1)
    member, ledger = cluster.primary(), cluster.ledger()
    cluster.upgrade(NEW)
    writer = member.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'")
    cluster.wait_ready()
    with ThreadPoolExecutor() as threads, member.points.hold("upgrade: applying the last commits") as point:
        threads.submit(cluster.upgrade, "switch", "--within", "20s", check=False)
        point.wait(120)
        assert "T (stopped)" in pathlib.Path(f"/proc/{member.postmaster()}/status").read_text(encoding="utf-8")
        if victim == "ttorchd":
            member.kill_daemon()
        else:
            processes.send([writer], signal.SIGKILL)
    cluster.wait_major(OLD)
    cluster.check_ledger(ledger)
