"""Planned changes of primary."""
import os
import signal
import subprocess
import threading

import processes
from cluster import as_user, give, postgres_programs


def test_to_a_named_member(trio, ledger):
    """Nothing is lost, and the old primary streams without a rewind."""
    old, target = trio.primary(), trio.standbys()[-1]
    said_before = len(old.log())
    old.ttorch("switchover", "--yes", "--to", target.name)
    trio.wait(lambda: trio.primary() is target, 15, f"{target} is primary")
    trio.wait_redundant()
    trio.check_ledger(ledger)
    assert trio.row(old)["upstream"] == target.name
    assert "rewind" not in old.log()[said_before:]


def test_to_the_best(trio, ledger):
    """Asked of a standby, without a name."""
    old = trio.primary()
    trio.standbys()[0].ttorch("switchover", "--yes")
    trio.wait_new_primary(old)
    trio.wait_redundant()
    trio.check_ledger(ledger)


def test_daemon_killed_in_the_middle(trio, ledger):
    """The old primary's, once its PostgreSQL was stopped: started anew it does not know, and yet never starts it as the
    primary again."""
    old, epoch = trio.primary(), trio.epoch()
    postmaster = old.postmaster()
    asked = threading.Thread(target=old.ttorch, args=("switchover", "--yes"), kwargs={"check": False}, daemon=True)
    asked.start()
    trio.wait(lambda: old.postmaster() != postmaster, 15, f"PostgreSQL of {old} was stopped")
    old.kill_daemon()
    trio.wait_new_epoch(epoch, 30)
    asked.join()
    trio.wait_redundant(60)
    trio.check_ledger(ledger)
    assert trio.epoch() > epoch


def test_it_asks_first(trio):
    """Also a script, which answers nothing, and is told what to type."""
    primary, epoch = trio.primary(), trio.epoch()
    done = primary.ttorch("switchover", check=False)
    assert done.returncode == 1 and "Continue?" in done.stdout and "--yes" in done.stderr
    assert (trio.primary(), trio.epoch()) == (primary, epoch)


def test_to_a_dead_member_is_refused(trio, ledger):
    primary, epoch, target = trio.primary(), trio.epoch(), trio.standbys()[0]
    target.kill_everything()
    trio.wait(lambda: trio.row(target)["state"] == "unreachable", 15, f"{target} is missed")
    done = primary.ttorch("switchover", "--yes", "--to", target.name, check=False)
    assert done.returncode == 1 and target.name in done.stderr
    target.start()
    trio.wait_redundant()
    assert (trio.primary(), trio.epoch()) == (primary, epoch)
    trio.check_ledger(ledger)


# A fast stop waits for every WAL sender until this has passed: a switchover must not.
PATIENT = {"parameters": {"wal_sender_timeout": "60s"}}


def clean_switchover(cluster, *words):
    """Switches over, and returns the new primary. The old one's PostgreSQL was not killed, though it could send nobody
    who is frozen its last WAL."""
    old, epoch, said_before = cluster.primary(), cluster.epoch(), len(cluster.primary().log())
    old.ttorch("switchover", "--yes", *words, check=False)
    new = cluster.wait_new_epoch(epoch, 30)
    cluster.wait(lambda: "stop done" in old.log()[said_before:], 30, f"{old} completes its stop")  # the successor does not wait for it
    assert "kill" not in old.log()[said_before:]
    return new


def test_a_hung_archiver_is_not_waited_for(make_cluster):
    """pg_receivewal, or whatever else streams and is no member."""
    cluster = make_cluster(3, postgresql=PATIENT).bootstrap()
    ledger, old = cluster.ledger(), cluster.primary()
    archive = cluster.directory / "archive"
    archive.mkdir()
    give(archive)
    receiver = subprocess.Popen(
        as_user([postgres_programs() / "pg_receivewal", "--directory", archive, "--dbname",
                 f"host=127.0.0.1 port={old.port} user=ttorch application_name=archive "
                 f"passfile={old.directory}/ttorch/postgresql/pgpass"]),
        cwd=cluster.directory, start_new_session=True, env={**os.environ, "HOME": archive})  # for TLS it looks there
    try:
        streaming = "SELECT count(*) FROM pg_stat_replication WHERE application_name = 'archive' AND state = 'streaming'"
        cluster.wait(lambda: old.query(streaming), 20, "pg_receivewal streams")
        receiver.send_signal(signal.SIGSTOP)
        clean_switchover(cluster)
    finally:
        receiver.kill()
        receiver.wait()
    cluster.check_ledger(ledger)


def test_the_target_freezes(make_cluster):
    """Just when the old primary is stopped for it: its PostgreSQL is there, and takes nothing. Another one takes over."""
    cluster = make_cluster(3, postgresql=PATIENT).bootstrap()
    ledger, target = cluster.ledger(), cluster.standbys()[0]
    frozen = target.postgres_processes()
    processes.send(frozen, signal.SIGSTOP)
    try:
        assert clean_switchover(cluster, "--to", target.name) is not target
        cluster.check_ledger(ledger)
    finally:
        processes.send(frozen, signal.SIGCONT)
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)
