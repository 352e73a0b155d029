"""An upgrade gives up its copy's slots, and then its copy, before the live server finds the disk full."""
import shutil
import subprocess

import pytest

from small_disks import LITTLE_WAL, MB, fill, mount, tmpfs  # noqa: F401
from upgrading import Upgrading


@pytest.fixture
def make_following(clusters, mount):  # noqa: F811
    """Returns a cluster whose members have disks of 700 MB, and whose copy is ready."""
    def make(count, *words, **options):
        cluster = Upgrading(count, **options)
        clusters.own.append(cluster)
        for member in cluster.members:
            mount(member, *tmpfs(700))
        cluster.found().primary().query("CREATE TABLE note (text text); ALTER TABLE note ALTER text SET STORAGE EXTERNAL")
        cluster.upgrade(cluster.new, *words)
        cluster.wait_ready()
        return cluster
    return make


def write(member):
    member.query("INSERT INTO note SELECT repeat('x', 1000000) FROM generate_series(1, 12); TRUNCATE note")


def measure_wal(directory):
    return 16 * MB * len(list((directory / "pg_wal").glob("0*")))


@pytest.mark.limit(300)
def test_the_copy_keeps_no_wal_for_an_absent_standby(make_following):
    cluster = make_following(2, postgresql=LITTLE_WAL)
    primary, (standby,) = cluster.primary(), cluster.standbys()
    standby.kill_everything()

    # ttorch drops a slot from 160 MB on. With more writes, PostgreSQL's own limit of about 200 MB could come first.
    for _ in range(14):
        write(primary)
        cluster.wait(lambda: cluster.task_of(primary)["state"] == "ready" and cluster.task_of(primary)["lag_bytes"] < MB, 30,
                     "the copy has caught up")

    def has_dropped_slot():
        if shutil.disk_usage(primary.directory).free > 124 * MB:
            fill(primary, 120)
        return "gave up the WAL" in (cluster.task_of(primary)["step"] or "")

    cluster.wait(has_dropped_slot, 60, "the copy drops its slot")
    assert "gave up the WAL" in primary.ttorch("upgrade", "status", check=False).stdout
    assert not list((primary.side / "data/pg_replslot").iterdir())
    assert measure_wal(primary.side / "data") <= 192 * MB
    assert cluster.upgrade_state()["phase"] == "following" and not cluster.upgrade_state()["reason"]


@pytest.mark.limit(300)
def test_a_full_disk_costs_the_copy(make_following):
    cluster = make_following(2)
    primary, (standby,) = cluster.primary(), cluster.standbys()
    epoch = cluster.epoch()
    assert "max_wal_size=64MB" in (primary.side / "data/postmaster.opts").read_text(encoding="utf-8")

    other = fill(standby, 55)
    cluster.wait(lambda: not standby.side.exists() and "are free" in cluster.upgrade_state()["text"], 30, "no room for a new copy")
    other.unlink()
    cluster.wait_ready()

    fill(primary, 55)
    assert "are free on the disk" in cluster.wait_phase("none")["reason"]
    assert "--rehearse" not in primary.ttorch("status", check=False).stdout, "the remedy is to make room"
    assert "was nearly full, so ttorch removed the copy" in primary.ttorch("history")
    assert not primary.side.exists() and cluster.epoch() == epoch
    write(primary)


@pytest.mark.limit(300)
def test_the_old_data_only_stops_following(make_following):
    cluster = make_following(1, "--switch")
    member = cluster.primary()
    fill(member, 55)
    assert "stopped the copy" in cluster.wait_phase("keeping")["reason"]
    assert (member.side / "mark").exists() and not (member.side / "data/postmaster.pid").exists()
    assert member.query("SELECT count(*) FROM pg_replication_slots") == 0


@pytest.mark.limit(300)
def test_a_single_large_loss_of_space_costs_no_copy(make_following):
    cluster = make_following(1)
    member = cluster.primary()
    for size in 60000, 6000:
        subprocess.run(["mount", "-o", f"remount,size={size}m", member.directory], check=True)
        cluster.wait(lambda mb=size: cluster.row(member)["disk_size_bytes"] == mb * MB, 20, "the status has the new size")
    cluster.upgrade("switch")
    assert "nearly full" not in member.ttorch("history")
