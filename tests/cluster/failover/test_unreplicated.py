"""The loss of a failover is known, also after the members that heard the primary last have restarted."""
import pytest

WRITTEN = 12_000_000  # more than the kernel's buffers take: the standby can still read those after the primary's death


@pytest.mark.limit(240)
def test_a_restarted_witness_remembers_what_the_standby_lacks(make_cluster):
    """The standby is off, and its own memory could only say that it lacks nothing."""
    cluster = make_cluster(2, witness=True, durability="async", max_loss="1MB", lease="1s").start()
    cluster.wait(lambda: any(row["state"] == "streaming" for row in (cluster.status() or {}).get("members", [])), 60,
                 "the standby streams")
    primary, standby = cluster.primary(), cluster.standbys()[0]
    witness = next(member for member in cluster.members if member.port is None)
    cluster.wait(lambda: standby.status()["possible_loss_bytes"] == 0, 10, "the standby has heard the primary")
    with standby.frozen():
        primary.query("SELECT pg_logical_emit_message(true, 'fill', repeat('x', %s))", WRITTEN)
        written = primary.query("SELECT (pg_current_wal_flush_lsn() - '0/0')::bigint")
        stored = witness.directory / "ttorch" / "unreplicated"
        cluster.wait(lambda: stored.exists() and int(stored.read_text(encoding="utf-8").split()[2], 16) >= written, 10,
                     "the witness has stored the position")
        primary.kill_everything()
        witness.kill_daemon()
    cluster.wait(lambda: not standby.status()["open"], 30, "the lost primary's epoch has ended")
    cluster.wait(lambda: "max_loss is 1.0 MB" in standby.ttorch("status", check=False).stdout, 30, "the failover is refused")
    assert not standby.status()["open"]
