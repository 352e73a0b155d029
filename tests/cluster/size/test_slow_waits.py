"""Commands, systemd and ttorchd itself wait for a long step as long as it makes progress."""
import contextlib
import signal
import socket
import subprocess
import time

import pytest

from cluster import as_user, give, postgres_programs
from slow import Slow, SlowMember, change_pages

pytestmark = pytest.mark.limit(300)


class NotifyingMember(SlowMember):
    def daemon_command(self):
        return ["env", f"NOTIFY_SOCKET={self.directory}/systemd", *super().daemon_command()]


class Notifying(Slow):
    member_type = NotifyingMember


@pytest.fixture
def cluster(of_file, limit):
    cluster = of_file(Notifying, Notifying.start)
    cluster.wait_redundant(60)
    yield cluster
    for delay in "checkpoints", "archiving", "replay":
        (cluster.directory / delay).unlink(missing_ok=True)


def test_only_a_typed_timeout_ends_a_command_whose_work_progresses(cluster):
    first, second = cluster.primary(), cluster.standbys()[0]
    change_pages(first, 160)
    (cluster.directory / "checkpoints").touch()
    began = time.monotonic()
    first.ttorch("switchover", "--yes", timeout=200)
    assert time.monotonic() - began > 60 and cluster.primary() is second

    (cluster.directory / "checkpoints").unlink()
    cluster.wait_redundant(60)
    change_pages(second, 160)
    (cluster.directory / "checkpoints").touch()
    assert second.ttorch("switchover", "--yes", "--timeout", "5", check=False, timeout=30).returncode != 0
    (cluster.directory / "checkpoints").unlink()
    assert cluster.wait_new_primary(second, 60) is first


@pytest.mark.parametrize(("pages", "least_s"), [(20, 8), pytest.param(700, 280, marks=[pytest.mark.release, pytest.mark.limit(600)])])
def test_a_daemon_that_stops_waits_for_the_last_checkpoint(cluster, pages, least_s):
    primary, standby = cluster.primary(), cluster.standbys()[0]
    change_pages(primary, pages)
    primary.query("CHECKPOINT")
    written = primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: standby.query("SELECT pg_last_wal_replay_lsn() >= %s", written), 30, "the standby has replayed that")
    (cluster.directory / "checkpoints").touch()
    address, told, began = standby.directory / "systemd", [], time.monotonic()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(address))
        give(address)
        systemd.settimeout(1)
        standby.signal(signal.SIGTERM)
        while standby.runs():
            with contextlib.suppress(TimeoutError):
                told.append(systemd.recv(4096))
    address.unlink()
    status, took_s = standby.wait_exit(), time.monotonic() - began
    (cluster.directory / "checkpoints").unlink()
    standby.start()
    assert status == 0 and took_s > least_s
    assert told.count(b"EXTEND_TIMEOUT_USEC=300000000") > least_s / 4


def test_a_server_that_was_started_by_hand_finishes_its_last_checkpoint(cluster):
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.ttorch("pause", "1h")
    log = standby.directory / "by_hand.log"
    restart = as_user([f"{postgres_programs()}/pg_ctl", "-D", str(standby.pgdata), "-l", str(log), "restart"])
    subprocess.run(["env", f"LD_PRELOAD={cluster.program('slow_disk.so')}", *restart], cwd=standby.directory, check=True,
                   stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
    cluster.wait(lambda: cluster.row(standby)["state"] == "started by hand", 30, "ttorch has noticed that")
    primary.query("SET synchronous_commit = local; CREATE TABLE carts WITH (fillfactor = 10) AS SELECT generate_series(1, 2400)")
    primary.query("CHECKPOINT")
    written = primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: standby.query("SELECT pg_last_wal_replay_lsn() >= %s", written), 30, "the standby has replayed that")
    (cluster.directory / "checkpoints").touch()
    began = time.monotonic()
    primary.ttorch("start", standby.name, timeout=130)
    (cluster.directory / "checkpoints").unlink()
    assert time.monotonic() - began > 42, "an immediate stop or SIGKILL would have come earlier"
    primary.ttorch("resume", "--yes")


@pytest.mark.release
def test_a_failover_waits_for_a_long_replay(cluster):
    old, standby = cluster.primary(), cluster.standbys()[0]
    (cluster.directory / "replay").touch()
    change_pages(old, 180)
    logged, began = len(standby.log()), time.monotonic()
    old.kill_everything()
    assert cluster.wait_new_primary(old, 120) is standby
    (cluster.directory / "replay").unlink()
    old.start()
    assert time.monotonic() - began > 65 and "detach failed" not in standby.log()[logged:]


@pytest.mark.parametrize(("on_standby", "segments"), [(False, 7), pytest.param(True, 18, marks=pytest.mark.release)])
def test_a_restore_waits_for_an_archiver_that_works_off_a_backlog(cluster, on_standby, segments):
    dumps = cluster.directory / "dumps"
    if not dumps.exists():
        cluster.primary().ttorch("backup", "enable", *cluster.repository(), "--yes", timeout=120)
        cluster.wait_redundant(60)
        dumps.mkdir()
        give(dumps)
    primary, table = cluster.primary(), f"orders_{segments}"
    dump = dumps / f"{table}.sql"
    primary.query(f"CREATE TABLE {table} (number int)")
    (cluster.directory / "archiving").touch()
    for number in range(segments):
        primary.query(f"INSERT INTO {table} VALUES (%s)", 1001 + number)
        primary.query("SELECT pg_switch_wal()")
    member = cluster.standbys()[0] if on_standby else primary
    done = member.ttorch("backup", "restore", "--latest", "--table", table, "--into", str(dump), check=False, timeout=150)
    assert done.returncode == 0 and "has not archived" not in done.stderr, done
    assert f"\n{1000 + segments}\n" in dump.read_text(encoding="utf-8")
