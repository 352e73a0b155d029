"""The copies on the standbys, which stream from the copy on the primary's host."""
import os
import signal
import subprocess

import psycopg2
import pytest

import processes
from cluster import as_user, give
from gates import gates  # noqa: F401
from upgrading import NEW, OLD, make_upgrading, programs  # noqa: F401


def postmaster_of_side(member):
    try:
        return int((member.side / "data" / "postmaster.pid").read_text(encoding="utf-8").split("\n")[0])
    except (OSError, ValueError):
        return None


def titles_of_side(member):
    """What the children of its postmaster call themselves."""
    return subprocess.run(["ps", "-o", "args=", "--ppid", str(postmaster_of_side(member))], capture_output=True, text=True,
                          check=False).stdout


def change_key(cluster):
    """All three steps. The copy on the primary's host must then accept the new password, and only that."""
    primary = cluster.primary()

    def password():
        return primary.ttorch("key", "--password", "--file", str(primary.key_file())).strip()

    def accepts(word):
        try:
            psycopg2.connect(host=primary.address, port=cluster.side_port, user="ttorch", password=word, dbname="postgres").close()
        except psycopg2.OperationalError:
            return False
        return True

    old = password()
    assert accepts(old)
    for step in "--add", "--swap", "--drop":
        primary.ttorch("key", step, "--file", str(primary.key_file()))
        for member in cluster.members:
            member.signal(signal.SIGHUP)
    new = password()
    cluster.wait(lambda: accepts(new) and not accepts(old), 60, "the copy has the new password")


@pytest.mark.limit(360)
def test_a_standbys_copy_is_cloned_only_if_it_has_to_be(make_upgrading, gates):  # noqa: F811
    cluster = make_upgrading(2, postgresql={**gates.settings, "parameters": {"shared_preload_libraries": "pg_prewarm"}})
    primary, (standby,), ledger = cluster.primary(), cluster.standbys(), cluster.ledger()
    cluster.upgrade(NEW)
    assert "autoprewarm" not in titles_of_side(primary), "the worker of an extension runs on the copy"

    def crash_and_wait():
        pid = postmaster_of_side(standby)
        os.kill(pid, signal.SIGKILL)
        cluster.wait(lambda: postmaster_of_side(standby) not in (pid, None) and "streaming" in titles_of_side(standby), 60,
                     "the copy streams again")

    def mark(directory):
        (directory / "global" / "witness").touch()
        give(directory / "global" / "witness")

    witness = standby.side / "data" / "global" / "witness"
    mark(standby.side / "data")
    change_key(cluster)
    crash_and_wait()
    assert witness.exists()
    (standby.side / "data" / "pg_twophase").rmdir()
    crash_and_wait()
    assert not witness.exists()

    mark(standby.side / "data")
    subprocess.run(as_user([programs(NEW) / "pg_ctl", "promote", "--no-wait", "-D", standby.side / "data"]), check=True, cwd="/")
    cluster.wait(lambda: "promoted or changed by hand" in standby.log(), 20, "the copy no longer counts")
    cluster.wait(lambda: not witness.exists() and cluster.task_of(standby)["state"] == "ready", 60, "it is cloned")

    pid = postmaster_of_side(primary)
    primary.write_config(postgresql={"slot_keep": "3GB"})
    primary.signal(signal.SIGHUP)
    cluster.wait(lambda: postmaster_of_side(primary) not in (pid, None), 60, "the copy starts with the new limit")

    mark(standby.pgdata)
    cluster.upgrade("switch", "--within", "20s")
    cluster.wait_ready()
    assert witness.exists() and (standby.side / "data" / "PG_VERSION").read_text(encoding="utf-8") == f"{OLD}\n"
    cluster.check_ledger(ledger)

    cluster.upgrade("back", "--accept-loss")
    cluster.wait_major(OLD)
    cluster.wait(lambda: cluster.primary().query("SELECT count(*) FROM pg_subscription WHERE subenabled") == 0, 30,
                 "the old version no longer subscribes to its own port")


@pytest.mark.limit(360)
def test_a_member_that_misses_the_switch_keeps_commits_of_its_own(make_upgrading):  # noqa: F811
    cluster = make_upgrading(3)
    lost, marker = cluster.primary(), "only the lost primary has this"
    lost.query("CREATE TABLE notes (note text)")
    cluster.upgrade(NEW)
    senders = lost.query("SELECT array_agg(pid) FROM pg_stat_replication")
    processes.send(senders, signal.SIGSTOP)
    lost.query("SET synchronous_commit = local; INSERT INTO notes VALUES (%s)", marker)
    lost.kill_everything()
    cluster.wait_new_primary(lost, 30)
    cluster.wait_ready()
    cluster.upgrade("switch", "--within", "20s")
    lost.start()
    cluster.wait_major(NEW)
    kept, = lost.pgdata.parent.glob(f"{lost.pgdata.name}.before-*")
    assert any(marker.encode() in path.read_bytes() for path in kept.glob("pg_wal/0*"))
    cluster.wait(lambda: str(kept) in lost.ttorch("history"), 30, "the history names the directory")

    behind, = (member for member in cluster.standbys() if member is not lost)
    cluster.wait_ready()
    behind.stop()
    cluster.upgrade("back", "--within", "20s")
    behind.start()
    cluster.wait_major(OLD)
    assert not list(behind.pgdata.parent.glob("*.before-*")), "it has only WAL that the primary had"
