"""If the disk is full while a slot is created, the slot keeps no WAL after the next start of PostgreSQL."""
import pytest

pytestmark = pytest.mark.short_periods
UNRESERVE = "SELECT pg_drop_replication_slot(%s), pg_create_physical_replication_slot(%s, false)"
KEEPS_WAL = "SELECT count(restart_lsn) = 1 FROM pg_replication_slots WHERE slot_name = %s"


def test_a_slot_that_keeps_no_wal_is_replaced(make_cluster):
    cluster = make_cluster().bootstrap()
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.query("SELECT pg_create_physical_replication_slot('archive', true)")
    primary.ttorch("slot", "add", "archive")
    for slot in f"ttorch_{primary}", "archive":
        cluster.wait(lambda slot=slot: standby.query(KEEPS_WAL, slot), 60, f"the standby has {slot}")
        standby.query(UNRESERVE, slot, slot)
        cluster.wait(lambda slot=slot: standby.query(KEEPS_WAL, slot), 20, f"{slot} keeps WAL again")
