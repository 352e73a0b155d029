"""A program brings the same mistake to all hosts, and restarts ttorchd everywhere."""
import signal

import pytest


def problems(cluster, member):
    row = cluster.row(member) or {"problems": []}
    return " ".join(f"{problem['text']} {problem['remedy']}" for problem in row["problems"])


@pytest.mark.limit(300)
def test_restarted_with_a_key_that_cannot_be_used(trio, ledger):
    """A program gives the key a wrong mode on all hosts, and restarts ttorchd everywhere."""
    key, epoch = trio.members[0].key_file(), trio.epoch()
    for member in trio.members:
        trio.wait(lambda each=member: (each.directory / "ttorch/last_good/of").exists(), 30, "copies are kept")
    key.chmod(0o644)
    try:
        for member in trio.members:
            member.signal(signal.SIGUSR1)
            member.wait_exit()
            member.start()
            trio.wait_redundant(60)  # the lease can end if all three start at once, and then elect a leader
        trio.wait(lambda: all("the last valid version" in problems(trio, member) for member in trio.members), 60, "status says it")
        trio.wait_redundant(60)
        assert trio.epoch() == epoch
    finally:
        key.chmod(0o600)
    for member in trio.members:
        member.signal(signal.SIGHUP)
    trio.wait(lambda: not any("the last valid version" in problems(trio, member) for member in trio.members), 30, "it has ended")
    trio.check_ledger(ledger)
