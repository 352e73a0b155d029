"""The status tells within a factor of 1.5 how long a failover takes, also where the disk holds up the promotion."""
import time

import pytest

from test_pressure import fresh  # noqa: F401

pytestmark = pytest.mark.limit(400)
LEASE_MS = 2000


@pytest.mark.parametrize(("delay_ms", "tables"), [(0, 0), (60, 0), (3, 600), (15, 200)])
def test_the_forecast_includes_the_promotion(fresh, delay_ms, tables):  # noqa: F811
    hosts = fresh(data=2, witness=True)
    primary, (standby,) = hosts.primary(), hosts.standbys()
    for first in range(0, tables, 100):
        primary.query("".join(f"CREATE UNLOGGED TABLE t{number} (id int PRIMARY KEY);" for number in range(first, first + 100)))
    primary.query("CHECKPOINT")
    hosts.settle()
    standby.query("CHECKPOINT")
    for disk in standby.disks:
        disk.tell(f"slow {delay_ms}" if delay_ms else "well")

    def read_forecast():
        return (primary.status()["takeover"] or {}).get("time_ms") or 0

    # An estimate that began before the disk became slow also raises the forecast, but not by a delay for each file.
    least = max(read_forecast() + 500, LEASE_MS + 2 * tables * delay_ms)
    if delay_ms:
        hosts.wait(lambda: read_forecast() > least, 60, "the standby has timed its disk")
    forecast, began = read_forecast() / 1000, time.monotonic()
    primary.power_cut()
    hosts.wait_new_primary(primary, 120)
    assert forecast / 1.5 < time.monotonic() - began < forecast * 1.5
