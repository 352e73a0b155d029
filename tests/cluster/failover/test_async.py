"""`durability: async`: commits wait for nobody; what a failover loses is measured, bounded, kept and told."""
import pathlib
import re
import signal
import time

import processes


def streams(cluster):
    """One open primary, and every standby streams; in async no rule counts them."""
    status = cluster.status()
    return bool(status and status["open"] and all(row["state"] == "streaming" or row["duty"] == "primary"
                                                  for row in status["members"]))


def bootstrap(make_cluster, max_loss):
    """Its standbys wait for a silent primary, however long a test needs to write what they lack."""
    cluster = make_cluster(3, durability="async", max_loss=max_loss, lease="1s",
                           postgresql={"parameters": {"wal_receiver_timeout": "2min"}}).start()
    cluster.wait(lambda: streams(cluster), 60, "every standby streams")
    assert cluster.status()["rules"] == ["none"]
    return cluster


def cut_off(primary):
    """Nothing leaves it any more; it notices nothing."""
    connection = primary.connect()
    with connection.cursor() as cursor:
        cursor.execute("SELECT pid FROM pg_stat_replication")
        processes.send([pid for pid, in cursor.fetchall()], signal.SIGSTOP)
    connection.close()


def wait_known(cluster, old, loss):
    """What the primary has not yet told the others, several times a second, is in nobody's measure."""
    cluster.wait(lambda: all((member.status()["possible_loss_bytes"] or 0) > loss
                             for member in cluster.members if member is not old), 5, "the others know the loss")


def entries(cluster, kind):
    history = next(member for member in cluster.members if member.runs()).get("/v1/history")
    return [entry for entry in history["history"] if entry["kind"] == kind]


def test_loss_is_measured_and_kept(make_cluster):
    """What a lost host had alone is told in bytes; once it is back, in commits, and kept."""
    cluster = bootstrap(make_cluster, "16MB")
    old, epoch, ledger = cluster.primary(), cluster.epoch(), cluster.ledger()
    cut_off(old)
    written = len(ledger.acknowledged)
    cluster.wait_ledger(ledger, lambda: len(ledger.acknowledged) > written + 100, 10)  # it waits for no standby
    wait_known(cluster, old, 5000)
    assert "a failover now would lose" in old.ttorch("status")
    old.kill_everything()
    cluster.wait_new_primary(old)
    cluster.wait_ledger(ledger, lambda: ledger.wrote_after(time.monotonic() - 0.5), 10)
    ledger.stop()

    lost = ledger.lost(cluster.primary().connect())
    assigned = next(entry for entry in entries(cluster, "assigned") if entry["epoch"] == epoch + 1)
    assert len(lost) > 50
    assert 5000 < assigned["lost_bytes"] <= 16 << 20
    assert "known loss" in cluster.primary().ttorch("history")

    old.start()
    cluster.wait(lambda: streams(cluster), 40, "the old primary follows")
    note = cluster.wait(lambda: entries(cluster, "note"), 10, "the history names what was kept")[-1]
    assert note["member"] == old.name
    commits, path = re.fullmatch(r"m\d was rewound: (\d+) commits \(.* of WAL\) that no primary has, kept in (/.*)",
                                 note["reason"]).groups()
    # All that is lost is listed; one more row may have been written whose client did not hear of it.
    assert len(lost) <= int(commits) <= len(lost) + 5
    listed = (pathlib.Path(path) / "transactions.txt").read_text(encoding="utf-8").splitlines()
    assert len([line for line in listed if not line.startswith("#")]) == int(commits)
    assert f"# WAL of member {old}" in listed[0]


def test_larger_loss_waits_for_the_old_primary(make_cluster):
    """Above max_loss nobody takes over, and the status says why, until the old primary is back with everything."""
    cluster = bootstrap(make_cluster, "64kB")
    old, epoch, ledger = cluster.primary(), cluster.epoch(), cluster.ledger()
    cut_off(old)
    old.query("SELECT pg_logical_emit_message(true, 'fill', repeat('x', 300000))")
    wait_known(cluster, old, 300000)
    old.kill_everything()

    def refused():
        status = cluster.status()
        return status and status["sealed"] and any("max_loss is 64 kB" in row["activity"] for row in status["members"])

    cluster.wait(refused, 15, "the failover is refused")
    survivor = next(member for member in cluster.members if member is not old)
    assert "max_loss is 64 kB" in survivor.ttorch("status")
    moment = time.monotonic()
    old.start()
    assert cluster.wait_new_epoch(epoch, 30) is old
    cluster.check_ledger(ledger, moment)
    cluster.wait(lambda: streams(cluster), 40, "every standby streams")
