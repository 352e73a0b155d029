"""A new copy of a large, busy database replays for long before it streams. slow_disk.c makes the replay long."""
import threading

import pytest

from cluster import Cluster
from slow import Slow

pytestmark = pytest.mark.limit(300)


def test_a_new_copy_receives_wal_during_its_long_replay(of_file):
    """The copy replays twice as fast as the primary writes. Meanwhile the primary writes more than slot_keep."""
    small_wal = {"max_wal_size": "32MB", "min_wal_size": "32MB"}
    cluster = of_file(lambda: Slow(3, slot_keep="64MB", parameters=small_wal), Cluster.start)
    cluster.wait_redundant(60)
    primary, copy = cluster.primary(), cluster.standbys()[0]
    copy.stop()
    copy.write_config(replication={"clone_rate": "800kB"})
    copy.start()
    cluster.wait_redundant(60)
    ended = threading.Event()

    def write():
        while not ended.wait(0.2):
            primary.query("SELECT pg_logical_emit_message(true, 'load', repeat('x', 1600000))")

    writer = threading.Thread(target=write)
    logged = len(copy.log())
    writer.start()
    try:
        primary.ttorch("reclone", copy.name, "--yes", "--timeout", "1", check=False)
        (cluster.directory / "reads").touch()
        cluster.wait(lambda: "clone done" in copy.log()[logged:], 90, "the clone is done")
        cluster.wait_redundant(120)
    finally:
        ended.set()
        writer.join()
    assert copy.log()[logged:].count("clone done") == 1
