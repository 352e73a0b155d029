"""An upgrade waits for an archiver that works off a backlog."""
import time

import pytest

from upgrading import NEW, make_upgrading  # noqa: F401

pytestmark = [pytest.mark.release, pytest.mark.limit(400)]


def test_a_switch_waits_while_the_archiver_makes_progress(make_upgrading):  # noqa: F811
    """The archive_command is slow for each file that has a namesake in the directory `slow`."""
    parameters = {"archive_mode": "on", "archive_command": "test ! -e ../slow/%f || sleep 20"}
    cluster = make_upgrading(1, postgresql={"parameters": parameters})
    member = cluster.primary()
    slow = member.pgdata.parent / "slow"
    slow.mkdir(mode=0o755)
    member.query("CREATE TABLE numbers (number int PRIMARY KEY)")
    cluster.upgrade(NEW)
    for number in range(5):
        member.query("INSERT INTO numbers VALUES (%s)", number)
        (slow / member.query("SELECT pg_walfile_name(pg_current_wal_lsn())")).touch()
        member.query("SELECT pg_switch_wal()")
    began = time.monotonic()
    cluster.upgrade("switch", "--within", "20s")
    assert time.monotonic() - began > 80
    cluster.wait_major(NEW)
