"""A subscription's worker that restarts confirms a commit without waiting for a standby. Nothing prevents that, so ttorch
reports when it can happen."""
import os
import signal

import pytest

from cluster import Cluster

WORDS = "a failover can lose a commit of subscription feed in postgres"


@pytest.fixture
def strict(of_file, limit):
    cluster = of_file(lambda: Cluster(3, durability="strict"), Cluster.start)
    cluster.wait_redundant(60)
    return cluster


def is_reported(cluster, member):
    return any(problem["kind"] == "subscription_at_risk" for problem in cluster.row(member)["problems"])


@pytest.mark.limit(240)
def test_the_status_and_the_history_name_the_risk(strict):
    primary, standbys = strict.primary(), strict.standbys()
    primary.query("CREATE SUBSCRIPTION feed CONNECTION 'host=/nonexistent' PUBLICATION feed "
                  "WITH (connect = false, synchronous_commit = on)")
    primary.query("ALTER SUBSCRIPTION feed ENABLE")
    primary.query("CREATE ROLE importer; ALTER ROLE importer SET synchronous_commit = local")
    strict.wait(lambda: strict.status()["unwaited"] == "role importer", 30, "ttorchd has read the catalogs")
    assert not is_reported(strict, primary)

    receivers = [standby.query("SELECT pid FROM pg_stat_wal_receiver") for standby in standbys]
    try:
        for pid in receivers:
            os.kill(pid, signal.SIGSTOP)
        primary.query("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication WHERE sync_state = 'quorum'")
        strict.wait(lambda: all(WORDS in standby.ttorch("status", check=False).stdout for standby in standbys), 10,
                    "all members know it")
        primary.kill_everything()
    finally:
        for pid in receivers:
            os.kill(pid, signal.SIGCONT)
    strict.wait_new_primary(primary, 40)
    assert "commits can be lost of subscriptions, role importer" in standbys[0].ttorch("history")
    primary.start()
    strict.wait_redundant(60)
    strict.wait(lambda: not is_reported(strict, strict.primary()), 10, "the report ends when the standbys stream")
