"""What operators do with a running cluster: restarts, maintenance, pauses."""
import signal
import subprocess
import time

import pytest


def started(cluster):
    """When each PostgreSQL was started."""
    return {member.name: member.query("SELECT pg_postmaster_start_time()::text") for member in cluster.data_members}


@pytest.mark.limit(240)
def test_all_restart_in_turn(trio, ledger):
    """The primary last, after another one took over; and the coordinator's daemon dies in the middle of it."""
    before, old = started(trio), trio.primary()
    leader = trio[trio.wait(lambda: trio.status()["leader"], 10, "a Raft leader")]
    plan = old.ttorch("restart", "--dry-run")
    assert plan.splitlines()[-1].endswith(f"restart {old}") and started(trio) == before
    old.ttorch("restart", "--yes", "--at", "+1s")
    trio.wait(lambda: (trio.status() or {"jobs": []})["jobs"] and trio.status()["jobs"][0]["now"], 30, "the first one restarts")
    leader.kill_daemon()
    trio.wait(lambda: (status := trio.status()) and not status["jobs"], 60, "the restart ends")
    trio.wait_redundant(60)
    after = started(trio)
    assert all(after[name] != before[name] for name in before) and trio.primary() is not old
    trio.check_ledger(ledger)


@pytest.mark.limit(240)
def test_a_restart_says_what_it_waits_for(trio):
    """One standby is away. Then the other one is needed."""
    primary, (away, other) = trio.primary(), trio.standbys()
    before = started(trio)
    away.signal(signal.SIGUSR1)
    away.wait_exit()
    trio.wait(lambda: trio.row(away)["state"] != "streaming", 30, f"{away} is missed")
    client = subprocess.Popen(primary.command("ttorch", "--config", primary.config, "restart", other.name, "--yes"),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=trio.directory)
    assert any(f"waiting for {away} to stream before {other} restarts" in line for line in client.stdout)
    assert f"restart of {other}" in primary.ttorch("cancel")
    assert client.wait(30) == 1 and "cancelled" in client.stdout.read()
    away.start()
    trio.wait_redundant(60)
    assert started(trio) == before


@pytest.mark.limit(240)
def test_maintenance_of_the_primary(trio, ledger):
    old = trio.primary()
    assert "takes over first" in old.ttorch("maintenance", old.name, "--yes")
    assert trio.primary() is not old
    assert trio.row(old)["maintenance"] and trio.row(old)["priority"] == 100
    refused = old.ttorch("switchover", "--to", old.name, "--yes", check=False)
    assert refused.returncode == 1
    new = trio.primary()  # it asks, and gets no answer
    trio.wait(lambda: f"Without {new} no standby confirms" in new.ttorch("maintenance", new.name, check=False).stdout, 30, "a warning")
    old.ttorch("maintenance", old.name, "--end")
    trio.wait_redundant()
    trio.check_ledger(ledger)


@pytest.mark.limit(240)
def test_a_member_without_a_majority_says_so(trio):
    """Its status is not fresh either, but no lease of its own has ended."""
    alone = trio.standbys()[0]
    others = [member for member in trio.members if member is not alone]
    for member in others:
        member.kill_everything()
    trio.wait(lambda: not alone.status()["fresh"], 30, f"{alone} notices that")
    told = alone.ttorch("status", check=False).stdout
    for member in others:
        member.start()
    assert "has lost contact with the majority" in told
    trio.wait_redundant(60)


@pytest.mark.limit(240)
def test_nothing_happens_in_a_pause(trio, ledger):
    """ttorchd is stopped on every host, and PostgreSQL runs on. One that dies stays down until the pause ends."""
    old, (standby, _) = trio.primary(), trio.standbys()
    before = started(trio)
    trio.check_ledger(ledger)
    assert "Paused" in standby.ttorch("pause", "2h")
    assert "PAUSED until" in old.ttorch("status")
    for words, why in ((["restart"], "is paused"), (["maintenance", old.name], "is paused"), (["reclone", standby.name], "is paused"),
                       (["reclone", old.name], "is the primary"), (["reclone", standby.name, "--from", standby.name], "cannot be copied")):
        refused = old.ttorch(*words, check=False)
        assert (refused.returncode, refused.stdout) == (1, "") and why in refused.stderr, words  # before any question
    for member in trio.members:
        member.stop()
    stopped = time.monotonic()
    trio.wait_ledger(ledger, lambda: ledger.wrote_after(stopped), 10)
    assert started(trio) == before
    for member in trio.members:
        member.start()
    trio.wait(lambda: all((status := member.status())["fresh"] and status["paused"] for member in trio.members), 30,
              "all know of the pause again")
    epoch = trio.epoch()
    old.kill_postgres()
    trio.wait(lambda: trio.row(old)["state"] == "down", 30, f"{old} is seen to be down")
    trio.wait(lambda: not old.status()["fresh"], 30, f"the lease of {old} has ended")
    for words in (["status"], ["why"], ["doctor"], ["switchover", "--yes"], ["failover"]):
        told = old.ttorch(*words, check=False)
        assert "majority" not in told.stdout + told.stderr, words  # it still hears all members
    assert "ttorch resume" in standby.ttorch("failover", check=False).stderr
    assert "ttorch chooses a primary" in old.ttorch("resume", "--yes")
    trio.wait_new_epoch(epoch, 30)
    trio.wait_redundant(60)
    trio.check_ledger(ledger)
