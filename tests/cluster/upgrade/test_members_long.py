"""Members that leave and return during an upgrade."""
import shutil

import pytest

import processes
from upgrading import NEW, OLD, make_upgrading  # noqa: F401

pytestmark = pytest.mark.release

LOGICAL_SLOTS = "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'"


@pytest.mark.limit(300)
def test_a_member_that_is_taken_back_still_has_the_old_data(make_upgrading):  # noqa: F811
    cluster = make_upgrading(3, logical=False)
    keeper = cluster.primary()
    keeper.query("CREATE TABLE kept AS SELECT 1")
    cluster.upgrade(NEW, "--in-place")
    keeper.ttorch("switchover", "--yes")
    primary = cluster.wait_new_primary(keeper, 30)
    cluster.wait_redundant()
    cluster.wait(lambda: sum(member.side.exists() for member in cluster.members) == 1, 30, "the standbys remove their old data")
    primary.ttorch("member", "remove", keeper.name, "--yes")
    cluster.wait(lambda: not keeper.postmaster(), 30, "the removed member stops")
    assert "was removed" in primary.upgrade_state()["text"]
    primary.ttorch("member", "add", keeper.name)
    cluster.wait_redundant()
    cluster.wait(lambda: cluster.task_of(keeper)["state"] == "done", 30, "it has done its task")
    assert f"but {keeper.name} has data of that version" in primary.upgrade_state()["text"]
    cluster.upgrade("back", "--accept-loss", member=primary)
    cluster.wait_major(OLD)
    assert keeper.query("SELECT count(*) FROM kept") == 1
    cluster.upgrade("finish")
    cluster.wait(lambda: not any(member.side.exists() for member in cluster.members), 30, "no second directory stays")


@pytest.mark.limit(300)
def test_a_primary_that_misses_finish_drops_its_slots(make_upgrading):  # noqa: F811
    cluster = make_upgrading(3)
    former = cluster.primary()
    cluster.upgrade(NEW)
    former.stop()
    cluster.wait_new_primary(former, 30)
    cluster.upgrade("finish")
    former.start()
    cluster.wait(lambda: not former.side.exists(), 60, "it has removed its copy")
    assert former.query(LOGICAL_SLOTS) == 0


@pytest.mark.limit(300)
def test_a_former_primary_drops_its_slots_whenever_it_returns(make_upgrading):  # noqa: F811
    cluster = make_upgrading(3)
    first = cluster.primary()
    cluster.upgrade(NEW)
    first.stop()
    second = cluster.wait_new_primary(first, 30)
    cluster.wait_upgrade(lambda state: state["keeper"] == second.name and state["phase"] == "following", "the new copy follows")
    first.start()
    cluster.wait_redundant()
    cluster.wait(lambda: first.query(LOGICAL_SLOTS) == 0, 10, "it has dropped the slots during the upgrade")

    cluster.wait_ready()
    second.stop()
    cluster.wait_new_primary(second, 30)
    cluster.upgrade("finish")
    processes.kill_all_in(second.side)
    shutil.rmtree(second.side)
    second.start()
    cluster.wait_redundant()
    cluster.wait(lambda: second.query(LOGICAL_SLOTS) == 0, 10, "it has dropped the slots without its copy")
