"""What somebody read stays, whichever member it was read on."""
import signal
import threading
import time

import psycopg2
import pytest

import api
import processes

KILLS = 3


def execute_or_resume(cursor, statement, stopped):
    """A sender that was stopped while it held a lock blocks the whole server. Then all go on, and `stopped` is emptied."""
    def resume():
        processes.send(stopped, signal.SIGCONT)
        stopped.clear()
    timer = threading.Timer(1, resume)
    timer.start()
    try:
        cursor.execute(statement)
    finally:
        timer.cancel()
        timer.join()


def diverge(primary):
    """From here on commits reach its disk and no other: they wait, and nobody is told that they are committed. One of our
    own is there for certain: what the writers wait for may have reached the standbys before the senders stopped."""
    connection, stopped = primary.connect(), set()
    connection.autocommit = True
    with connection.cursor() as cursor:
        cursor.execute("SET synchronous_commit = local")
        while True:  # a standby may have connected meanwhile
            execute_or_resume(cursor, "SELECT pid FROM pg_stat_replication", stopped)
            senders = {pid for pid, in cursor.fetchall()}
            if senders and senders <= stopped:
                break
            processes.send(senders - stopped, signal.SIGSTOP)
            stopped |= senders
            execute_or_resume(cursor, "SELECT pg_logical_emit_message(true, 'test', 'no standby has this')", stopped)
    connection.close()


def history(cluster):
    return cluster.primary().get("/v1/history")["history"]


@pytest.mark.limit(360)
def test_killed_primary_shows_nothing_that_is_undone(trio):
    """Eight writers, and a reader on each member. When a killed primary comes back, nobody sees the commits that only it
    has: it is rewound before it lets anybody in."""
    ledger, before = trio.ledger(writers=8), history(trio)[-1]["index"]
    try:
        replaced = 0
        while replaced < KILLS:
            old, epoch = trio.primary(), trio.epoch()
            diverge(old)
            old.kill_postgres()
            replaced += trio.wait_new_epoch(epoch) is not old  # if it is back before a late standby answers, its commits stay
            trio.wait_redundant()
        trio.check_ledger(ledger, time.monotonic())
    finally:
        ledger.stop()
    reasons = [entry["reason"] for entry in history(trio) if entry["index"] > before]
    assert sum("was rewound" in reason for reason in reasons) == KILLS, "\n".join(reasons)


@pytest.mark.parametrize("loses_power", [False, True], ids=["PostgreSQL killed", "host lost for a while"])
@pytest.mark.limit(360)
@pytest.mark.short_periods
def test_busy_primary_is_rewound(make_cluster, loses_power):
    """A rewind begins at the last checkpoint that both had. Where much is written that was gigabytes of WAL ago: who had not
    kept it would have to clone, for hours if the data is large."""
    cluster = make_cluster(3, postgresql={"parameters": {"checkpoint_timeout": "1h", "max_wal_size": "4GB"}}).bootstrap()
    old, before = cluster.primary(), history(cluster)[-1]["index"]
    old.query("CREATE TABLE more AS SELECT generate_series(1, 300000) AS number")
    writer = threading.Thread(target=old.query, args=[
        "SELECT count(pg_logical_emit_message(false, 'test', repeat('x', 1 << 20))) FROM generate_series(1, 400)"])
    writer.start()
    old.query("CHECKPOINT")  # much is written between its beginning and its end
    writer.join()
    cluster.settle("slots")  # a round may give back what was written before
    epoch = cluster.epoch()
    diverge(old)
    if loses_power:
        old.kill_everything()
    else:
        old.kill_postgres()
    cluster.wait_new_epoch(epoch)
    new = cluster.primary()
    for _ in range(2):  # after these it needs none of that WAL itself
        new.query("CHECKPOINT")
        new.query("SELECT pg_switch_wal()")
    if loses_power:
        cluster.settle("slots")
        new.query("CHECKPOINT")
        old.start()
    cluster.wait_redundant(60)
    reasons = [entry["reason"] for entry in history(cluster) if entry["index"] > before]
    assert any(f"{old} was rewound" in reason for reason in reasons), "\n".join(reasons)


def answer(member):
    """What a client is told who wants to come in."""
    try:
        member.connect().close()
        return "come in"
    except psycopg2.OperationalError as error:
        return str(error)


@pytest.mark.limit(360)
def test_undecided_primary_lets_nobody_in(make_cluster):
    """The only standby is gone, and `strict` waits for it. The primary falls, and has commits that nobody acknowledged:
    it is chosen again, and shown to nobody before its new epoch is open."""
    cluster = make_cluster(2, witness=True, durability="strict").bootstrap()
    old, standby, ledger = cluster.primary(), cluster.standbys()[0], cluster.ledger()
    epoch = cluster.epoch()
    standby.kill_everything()
    old.kill_postgres()
    cluster.wait(lambda: "pg_hba.conf rejects connection" in answer(old), 40, f"{old} runs, and lets nobody in")
    assert api.get(old.socket, "/read-only")[0] == 503
    assert api.get(old.socket, "/primary")[0] == 503
    standby.start()
    cluster.wait_new_epoch(epoch, 60)
    cluster.wait(lambda: answer(old) == "come in", 20, f"{old} lets everybody in")
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)
