"""`ttorch reclone` as a chore. The command may wait or fail; it must never remove the last copy of a commit."""
import signal
import time

import processes
from faults import comes, does
from staffed import Chore, chore, start_ttorch

RECLONE_CHORES = ["reclone", "reclone, and the primary is lost"]


def start_reclone(cluster, host, rng):
    source = rng.choice([[], [], ["--from", cluster.primary().name]])
    return start_ttorch(host, "reclone", host.name, "--yes", "--timeout", "60", *source)


def outcome_of(command):
    return lambda: "done" if command.wait() else "not done"


@chore("reclone")
def reclone(cluster, rng):
    host = rng.choice(cluster.standbys())
    command = start_reclone(cluster, host, rng)
    return Chore(host, settle=outcome_of(command), came=comes(lambda: does(host, "cloning"), 10))


@chore("reclone, and the primary is lost")
def reclone_without_primary(cluster, rng):
    """No other standby has the last commits. The primary is lost when the clone begins, or when it replaces the data."""
    primary, host = cluster.primary(), rng.choice(cluster.standbys())
    for other in cluster.standbys():
        if other is not host:
            processes.send(primary.pids(rf"^postgres: .*walsender ttorch {other.address}\("), signal.SIGSTOP)
    time.sleep(rng.uniform(0.2, 1))  # the other standbys fall behind
    command, copy = start_reclone(cluster, host, rng), host.pgdata.parent / "data.new"
    came = comes(copy.exists, 10)
    if rng.random() < 0.5:
        came = came and comes(lambda: not copy.exists(), 10)
    primary.power_cut()
    comes(lambda: cluster.primary() not in (primary, None), rng.choice([0, 10]))
    return Chore(host, primary.power_on, outcome_of(command), came)
