"""A restore to a time has each commit that was acknowledged before that time, and none that began later."""
import contextlib

import pytest

from ledger import rows
from restores import archive_rest


@pytest.mark.limit(400)
def test_a_restore_across_a_failover(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    cluster.wait_redundant()
    ledger, old = cluster.ledger(), cluster.primary()
    old.kill_everything()
    new = cluster.wait_new_primary(old, 30)
    cluster.check_ledger(ledger)
    before = {number for number, _ in list(ledger.acknowledged)}
    moment = new.query("SELECT clock_timestamp()").isoformat(" ")
    first_later = len(ledger.acknowledged) + 1  # one commit may have been under way
    cluster.wait_ledger(ledger, lambda: len(ledger.acknowledged) > first_later + 20, 30)
    ledger.stop()
    old.start()
    cluster.wait_redundant(60)
    archive_rest(cluster)

    old.ttorch("backup", "restore", "--to-time", moment, "--yes", timeout=240)
    cluster.wait_redundant(120)
    cluster.settle()
    for member in cluster.data_members:
        with contextlib.closing(member.connect()) as connection:
            restored = rows(connection)
        assert not before - restored
        assert not restored & {number for number, _ in ledger.acknowledged[first_later:]}
