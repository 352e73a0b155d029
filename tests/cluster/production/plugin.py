"""A plugin for pytest (`./dev test cluster --production`): runs the tests of CHOSEN on the production cluster.

After each test, a cluster that is whole must still have all its databases.
"""
import pytest

import cluster
from production.clusters import Production

CHOSEN = ("failover/test_failover.py", "failover/test_switchover.py", "members/test_repair.py", "slots/test_slots.py",
          "backup/test_backup.py", "backup/test_restore_job.py",
          "members/test_takeover.py::test_a_witness_and_a_stopped_standby_are_released")
LEFT_OUT = ("test_tablespaces",  # it makes the first data directory itself
            "test_own_archive_has_no_gap_after_failovers",  # its pg_basebackup would write into the live tablespace
            "test_commits_that_skip_the_wait_are_reported_with_a_remedy")  # it needs a cluster without unlogged tables
WITHOUT_BACKUPS = ("backup/",  # these enable them
                   "test_wal_for_a_rewind_is_gone")  # an archive would have that WAL

cluster.Cluster = Production  # before any test imports it


def pytest_collection_modifyitems(items):
    items[:] = [item for item in items if any(name in item.nodeid for name in CHOSEN) and item.name not in LEFT_OUT]
    for item in items:
        item.add_marker(pytest.mark.limit(400), append=False)


def pytest_runtest_setup(item):
    Production.has_backups = not any(name in item.nodeid for name in WITHOUT_BACKUPS)


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item):
    for each in item.funcargs["clusters"].in_use():
        if each.is_redundant():
            assert not each.find_damage()
