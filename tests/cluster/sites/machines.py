"""What people do with virtual machines: snapshots, reverts and clones."""
import contextlib
import subprocess
from copy import copy as shallow_copy

import psycopg2

from ports import DRILL_PORT_OFFSET, free_ports


def _update_disk(member, check):
    subprocess.run(["rsync", "--archive", "--delete", "--modify-window=-1", f"{member.directory}/", f"{member.directory}.disk"],
                   check=check)


def snapshot(*members):
    """Like a hypervisor, it copies the disks first, and freezes the machines only for the changes. So no lease ends."""
    for member in members:
        _update_disk(member, check=False)  # files can vanish
    with contextlib.ExitStack() as stack:
        for member in members:
            stack.enter_context(member.frozen())
        for member in members:
            _update_disk(member, check=True)


def _put_disk(source, member):
    """The lock files name processes that may still exist on this machine."""
    subprocess.run(["rm", "-rf", member.directory], check=True)
    subprocess.run(["cp", "-a", f"{source.directory}.disk", member.directory], check=True)
    for path in member.pgdata / "postmaster.pid", *member.directory.glob(".s.PGSQL*"):
        path.unlink(missing_ok=True)


def power_off(*members):
    with contextlib.ExitStack() as stack:
        for member in members:
            stack.enter_context(member.frozen())
        for member in members:
            member.kill_everything()


def revert(*members):
    power_off(*members)
    for member in members:
        _put_disk(member, member)
    for member in members:
        member.start()


@contextlib.contextmanager
def clone(member):
    """Starts the member's snapshot with other ports."""
    copy = type(member)(member.cluster, f"{member.name}-copy", *free_ports(2))
    _put_disk(member, copy)
    text = member.config.read_text(encoding="utf-8").replace(str(member.directory), str(copy.directory))
    text = text.replace(f":{member.peer_port}", f":{copy.peer_port}").replace(f":{member.port}", f":{copy.port}")
    copy.config.write_text(text, encoding="utf-8")
    copy.start()
    try:
        yield copy
    finally:
        copy.kill_everything()
        print(copy.log())


def in_drill(member):
    """Returns the member with the port that it has during a drill."""
    moved = shallow_copy(member)
    moved.port += DRILL_PORT_OFFSET
    return moved


def rows(member):
    try:
        return member.query("SELECT coalesce(array_agg(name ORDER BY name), '{}') FROM events")
    except psycopg2.Error:
        return None


def write(primary, name, reaches=()):
    primary.query("CREATE TABLE IF NOT EXISTS events (name text); INSERT INTO events VALUES (%s)", name)
    for member in reaches:
        primary.cluster.wait(lambda member=member: name in (rows(member) or []), 60, f"{member} has {name}")


def wait_side(member, **wanted):
    member.cluster.wait(lambda: wanted.items() <= (member.status() or {}).get("side", {}).items(), 40, f"{member} shows {wanted}")


def wait_shown(member, text):
    member.cluster.wait(lambda: text in member.ttorch("status", check=False).stdout, 30, f"{member} shows: {text}")
