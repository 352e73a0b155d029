"""Faults of ttorchd itself, and restarts: PostgreSQL goes on where it can."""
import contextlib
import os
import pathlib
import signal
import time

import pytest

import api
from cluster import BUILD, give


def stat(pid):
    """Fields of /proc/PID/stat from the state on."""
    return pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()


def servers(cluster):
    return cluster.primary(), cluster.epoch(), [member.postmaster() for member in cluster.data_members]


@pytest.mark.parametrize("duty", ["primary", "standby"])
def test_daemon_killed(make_cluster, duty):
    """kill -9 of ttorchd alone: no restart of PostgreSQL, no new epoch. The next ttorchd must be ready within the lease,
    and ThreadSanitizer makes its start several times slower."""
    trio = make_cluster(3, **({"lease": "10s"} if BUILD.name == "build-tsan" else {})).bootstrap()
    before, ledger = servers(trio), trio.ledger()
    member = trio.primary() if duty == "primary" else trio.standbys()[0]
    member.kill_daemon(restart=True)
    trio.wait(member.status, 10, f"{member} answers again")
    trio.wait_redundant()
    trio.check_ledger(ledger)
    assert servers(trio) == before


def test_daemon_restarted(trio, ledger):
    """SIGUSR1 leaves PostgreSQL to its guard, as an upgrade of ttorchd does."""
    before = servers(trio)
    for member in trio.members:
        member.signal(signal.SIGUSR1)
        assert member.wait_exit(5) == 0
        member.start()
        trio.wait_redundant()
    assert servers(trio) == before
    trio.check_ledger(ledger)


def test_a_slow_restart_is_no_failover(trio, ledger):
    """The next ttorchd of the primary starts later than a lease allows. No session ends."""
    before, primary, other = servers(trio), trio.primary(), trio.standbys()[0]
    lease_ms = trio.status()["lease_ms"]
    assert "can restart without a pause" in primary.ttorch("pause", "--for-upgrade", check=False).stderr
    ends = primary.log().count("has restarted; a failover waits for the lease only")
    with contextlib.closing(primary.connect()) as session:
        primary.signal(signal.SIGUSR1)
        assert primary.wait_exit(10) == 0
        try:
            trio.wait(lambda: other.has_missed(primary, lease_ms + 300), 20, "the lease is over")
        finally:
            primary.start()
        trio.wait(lambda: primary.log().count("has restarted; a failover waits for the lease only") > ends, 20, "the grant has ended")
        session.cursor().execute("SELECT 1")
    trio.wait_redundant()
    assert servers(trio) == before
    trio.check_ledger(ledger)


def test_restarted_from_a_snapshot(trio, ledger):
    """So much was recorded that the log no longer has its beginning: the daemons start with a snapshot."""
    member = trio.members[0]

    def post(resource, body):  # 503: it is proposing something else at the moment
        trio.wait(lambda: api.post(member.socket, resource, body) < 300, 10, resource)

    for _ in range(300):
        post("/v1/tokens/add", {"name": "often", "right": "read", "sha256": "0" * 64})
        post("/v1/tokens/revoke", {"name": "often"})
    for each in trio.members:
        trio.wait(lambda raft=each.directory / "ttorch/raft/log": any(raft.glob("snapshot-*")), 10, f"{each} has a snapshot")
        each.signal(signal.SIGUSR1)
        assert each.wait_exit(5) == 0
        each.start()
        trio.wait_redundant()
    assert "often" in member.ttorch("history")
    trio.check_ledger(ledger)


def test_guard_killed(trio, ledger):
    """No guard, no PostgreSQL: the kernel ends it with its guard, and another member takes over."""
    old, epoch = trio.primary(), trio.epoch()
    postmaster = old.postmaster()
    guard = int(stat(postmaster)[1])
    assert "ttorch-guard" in pathlib.Path(f"/proc/{guard}/cmdline").read_text(encoding="utf-8")
    os.kill(guard, signal.SIGKILL)
    trio.wait_new_epoch(epoch)
    trio.wait_redundant()
    trio.check_ledger(ledger)
    assert old.postmaster() != postmaster


def test_primary_without_daemon_is_fenced(trio, ledger):
    """Nobody renews the lease: the guard kills PostgreSQL at the deadline, and another member takes over."""
    old = trio.primary()
    postmaster = old.postmaster()
    old.kill_daemon(restart=False)
    trio.wait_new_primary(old)
    trio.wait(lambda: old.postmaster() is None, 5, f"the guard has killed {postmaster}")
    trio.check_ledger(ledger)
    old.start()
    trio.wait_redundant()
    trio.check_ledger(ledger)


def test_primary_stopped(trio, ledger):
    """SIGTERM hands over first, and the old one comes back without a rewind."""
    old = trio.primary()
    old.stop()
    trio.wait_new_primary(old)
    assert old.postmaster() is None
    trio.check_ledger(ledger)
    old.start()
    trio.wait_redundant()
    trio.check_ledger(ledger)


def test_all_stopped_and_started(trio, ledger):
    for member in trio.members:
        member.signal(signal.SIGTERM)
    for member in trio.members:
        member.wait_exit(30)
        assert member.postmaster() is None
    stopped = time.monotonic()
    trio.start()
    trio.wait_redundant(60)
    trio.check_ledger(ledger, stopped)


def test_all_killed_and_started(trio, ledger):
    """As after a power cut of the whole room."""
    epoch = trio.epoch()
    for member in trio.members:
        member.kill_everything()
    killed = time.monotonic()
    trio.start()
    trio.wait_redundant(60)
    assert trio.epoch() > epoch, "a primary is one at most once per epoch"
    trio.check_ledger(ledger, killed)


@pytest.mark.skipif(BUILD.name in ("build-asan", "build-tsan", "build-coverage"), reason="sanitizers cost memory and time, as counters do")
def test_idle_cost(make_cluster):
    """An idle ttorchd needs little memory, once it has given back what its start took, and does not spin; `./dev bench
    idle` has the figures. What it takes is the least of three samples: more than that other processes, and work that is
    just due, may cause."""
    cluster = make_cluster(3).bootstrap()  # its members have had no reason to connect anew
    pids = [member.daemon.pid for member in cluster.members]

    def share(pid, seconds):
        """Of a core, by the time that its threads ran."""
        def spent():
            return sum(int((task / "schedstat").read_text(encoding="utf-8").split()[0])
                       for task in pathlib.Path(f"/proc/{pid}/task").iterdir()) / 1e9
        before, begun = spent(), time.monotonic()
        time.sleep(seconds)  # what is measured is time that passes
        return (spent() - before) / (time.monotonic() - begun)

    for pid in pids:
        cluster.wait(lambda pid=pid: int(stat(pid)[21]) * os.sysconf("SC_PAGESIZE") < 12 * 2**20, 30, "memory is given back")
        shares = []
        while len(shares) < 3 and min(shares, default=1) > 0.008:
            shares.append(share(pid, 2))
        assert min(shares) < 0.015, f"shares of a core: {shares}"


def test_a_disk_that_hangs_silences_no_voter(trio, ledger):
    """PostgreSQL's disk, on a standby's host: a file of its data directory cannot be read. Its daemon votes on, and the
    primary needs that vote, as the third member is lost."""
    voter, lost = trio.standbys()
    primary, epoch = trio.primary(), trio.epoch()
    file, aside = voter.pgdata / "postgresql.auto.conf", voter.directory / "hangs"
    text = file.read_text(encoding="utf-8")
    file.unlink()
    os.mkfifo(file, mode=0o600)  # who opens it waits until somebody writes
    give(file)
    try:
        os.kill(voter.postmaster(), signal.SIGKILL)
        trio.wait(lambda: "pg_controldata" in voter.log() or (row := trio.row(voter)) and row["activity"] in ("compare", "start"),
                  20, f"{voter} is about to start its PostgreSQL")
        lost.kill_everything()
        begun = time.monotonic()
        trio.wait_ledger(ledger, lambda: ledger.wrote_after(begun + 3), 30)
        assert (trio.primary(), trio.epoch()) == (primary, epoch)
        assert voter.status()["fresh"]
    finally:
        file.rename(aside)
        file.write_text(text, encoding="utf-8")
        file.chmod(0o600)
        give(file)
        with aside.open("w", encoding="utf-8"):
            aside.unlink()
    lost.start()
    trio.wait_redundant()
    trio.check_ledger(ledger)
