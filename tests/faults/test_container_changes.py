"""Containers with other mounts and users, and their updates and upgrades."""
import json
import os
import re
import secrets
import signal
import subprocess
import sys

import pytest

from cluster import SOURCE
from containers import VOLUME, wait
from test_containers import site  # noqa: F401

sys.path.append(str(SOURCE / "tests/cluster/upgrade"))
from upgrading import NEW, OLD, ROOTS, programs  # noqa: E402


def stop(container):
    container.send(signal.SIGTERM)
    assert container.wait_exit() == 0


def run(container, *words):
    done = container.run(*words, timeout=240)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_two_mounts_are_refused_only_if_the_data_would_be_lost(site):  # noqa: F811
    member = site.members[0]
    for major, pgdata, is_inner_anonymous, is_refused in [
        ("17", VOLUME, False, True),
        ("17", f"{VOLUME}/mine", True, True),
        ("17", "/var/lib/postgresql/17/docker", True, False),
        ("18", "/var/lib/postgresql/18/docker", False, True),
        ("18", VOLUME, False, False),
        ("18", f"{VOLUME}/pgdata", False, False),
    ]:
        member.volume = site.make_volume()
        if is_inner_anonymous:
            (parent := site.top / secrets.token_hex(32)).mkdir()
            member.volume = member.volume.rename(parent / "_data")
        member.start(PG_MAJOR=major, PGDATA=pgdata, OUTER_VOLUME=str(site.make_volume()))
        wait(lambda: member.process.poll() is not None or "runs as member db1" in member.log(), "the container starts or exits")
        assert ("would not hold the data" if is_refused else "runs as member db1") in member.log(), (major, pgdata)
        member.kill()


@pytest.mark.limit(300)
def test_a_user_id_needs_no_name(site):  # noqa: F811
    member = site.members[0]
    member.uid = 54321
    os.chown(member.volume, member.uid, -1)
    member.variables = {**member.variables, "TTORCH_MEMBERS": "db1"}
    wait(member.start().is_healthy, "the container is healthy", 90)
    run(member, "mkdir", f"{VOLUME}/backups")
    run(member, "ttorch", "backup", "enable", "--repository", f"{VOLUME}/backups", "--yes")
    run(member, "ttorch", "backup", "restore", "--latest", "--yes")
    assert run(member, "ttorch", "psql", "--", "-Atc", "SELECT current_user") == "owner\n"


def replace_in_turn(site, **variables):  # noqa: F811
    """Does what the manual's loop tells Docker to do. The cluster commits a row while each member is away."""
    page = (SOURCE / "docs/CONTAINERS.md").read_text(encoding="utf-8")
    loop = re.search("```sh\n(for name in .*?)```", page, re.DOTALL)[1]
    containers = {container.name: container for container in (*site.members, site.router)}
    for line in subprocess.check_output(["sh", "-c", f'docker() {{ echo "$@"; }}\n{loop}'], text=True).splitlines():
        _, verb, *words = line.split()
        if verb == "exec":
            run(containers[words[0]], *words[1:])
            continue
        member = containers[words[-1]]
        stop(member)
        wait(lambda: site.query("INSERT INTO turns VALUES (DEFAULT) RETURNING 1"), "a commit")
        member.variables = {**member.variables, **variables}
        wait(member.start().is_healthy, f"{member.name} is healthy", 90)


@pytest.mark.limit(900)
def test_a_rolling_update_and_a_major_upgrade(site):  # noqa: F811
    site.write(site.scripts / "1.sql", "CREATE TABLE turns (n serial PRIMARY KEY)")
    for member in site.members:
        member.installation = ROOTS
        member.variables.update(TTORCH_POSTGRESQL_BIN_DIRECTORY=str(programs(OLD)),
                                TTORCH_POSTGRESQL_PARAMETERS="{shared_buffers: 16MB, wal_level: logical}")
        member.start()
    wait(site.router.start().is_healthy, "the router is healthy", 120)
    first = site.members[0]
    replace_in_turn(site, TTORCH_POSTGRESQL_OTHER_BIN_DIRECTORIES=str(programs(NEW)))
    run(first, "ttorch", "upgrade", str(NEW), "--yes")
    for member in site.members:  # the servers of both versions leave their lock files
        member.kill()
    for member in site.members:
        member.start()
    wait(first.is_healthy, "the cluster runs again", 90)
    run(first, "ttorch", "status", "--wait")
    wait(lambda: json.loads(run(first, "ttorch", "upgrade", "--json"))["ready"], "the copy is ready again", 120)
    run(first, "ttorch", "upgrade", "switch", "--yes")
    killed = next(member for member in site.members if member is not site.primary())
    killed.kill()
    wait(killed.start().is_healthy, "a member starts with data of the image's second version", 90)
    run(first, "ttorch", "status", "--wait")
    run(first, "ttorch", "upgrade", "finish", "--yes")
    replace_in_turn(site, TTORCH_POSTGRESQL_BIN_DIRECTORY=str(programs(NEW)), TTORCH_POSTGRESQL_OTHER_BIN_DIRECTORIES=None)
    state = "SELECT count(*) >= 6, current_setting('server_version_num')::int / 10000 FROM turns"
    assert wait(lambda: site.query(state), "the rows") == [(True, NEW)]
