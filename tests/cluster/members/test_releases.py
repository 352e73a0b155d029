"""Members of two releases in one cluster. The later one is the same source with one more command (`ttorchd-next`)."""
import shutil

import pytest

from cluster import BUILD
from forged import PROTOCOL

OUTDATED = f"the cluster uses protocol {PROTOCOL + 1}, but"


def restart(member, release):
    """As an upgrade of the package does: PostgreSQL runs on."""
    member.release = release
    member.kill_daemon()


def reasons(member):
    """What the history says, the newest last."""
    history = member.get("/v1/history")
    return [entry["reason"] for entry in history["history"]] if history else []


@pytest.mark.limit(300)
def test_one_after_the_other(make_cluster):
    """Under load. The leader is upgraded first, so that the later release leads while an older one is there, and while it is
    off. The new command is used as soon as all know it, and once. Who goes back to the older release then is refused."""
    cluster = make_cluster(3, observers=1)
    shutil.copy2(BUILD / "tests/ttorchd-next", cluster.directory / "bin")
    cluster.bootstrap()
    cluster.wait(lambda: cluster.status()["protocol"] == PROTOCOL, 10, "all members know the protocol of this release")
    ledger, epoch = cluster.ledger(), cluster.epoch()
    first = cluster[cluster.wait(lambda: cluster.status()["leader"], 10, "a Raft leader")]
    *others, last = [member for member in cluster.members if member is not first]
    for member in (first, *others):
        restart(member, "ttorchd-next")
        cluster.wait_redundant(30)
        cluster.wait(lambda m=member: cluster.row(m)["protocol"] == PROTOCOL + 1, 10, f"{member} says what it knows")
        assert cluster.status()["protocol"] == PROTOCOL
    last.kill_daemon(restart=False)
    first.ttorch("switchover", "--yes")  # something is recorded meanwhile
    cluster.wait(lambda: cluster.epoch() > epoch and cluster.primary(), 15, "another epoch")
    assert cluster.status()["protocol"] == PROTOCOL, "it has to read the log when it comes back"
    assert not any(f"protocol {PROTOCOL + 1}" in reason for reason in reasons(first))

    last.release = "ttorchd-next"
    last.start()
    cluster.wait(lambda: all("a command of the next protocol" in reasons(member) for member in cluster.members), 20,
                 "the new command is used")
    assert reasons(first).count("a command of the next protocol") == 1
    assert cluster.status()["protocol"] == PROTOCOL + 1
    cluster.wait_redundant(30)

    back = cluster.standbys()[0]
    restart(back, "ttorchd")
    cluster.wait(lambda: OUTDATED in back.log() and OUTDATED in (back.status() or {"waiting": ""})["waiting"], 20,
                 "it says what is wrong")
    back.kill_daemon(restart=False)
    back.release = "ttorchd-next"
    back.start()
    cluster.wait_redundant(30)
    cluster.check_ledger(ledger)
