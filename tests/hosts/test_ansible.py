"""docs/ANSIBLE.md on hosts that boot. tests/cluster/docs/test_ansible_plan.py has the role's other decisions."""
import contextlib
import json
import os
import subprocess

import pytest

from booted import ROOTS, SHARED, Hosts, waited
from playbook import EXAMPLE, SECRET, SECRETS, Playbook

pytestmark = pytest.mark.limit(900)

PSQL = 'PGPASSWORD=secret psql "$(ttorch dsn --user app --database postgres)" -XAtq -v ON_ERROR_STOP=1'
AWKWARD = """it's: "a" #b, \\ ü"""


def find_package(hosts):
    package, = (ROOTS / f"{hosts.release}-bare/root").glob("ttorch_*.deb")
    return package


def install_python(host):
    host.type("apt-get install -qy --no-install-recommends python3-apt")  # images for servers have it


def type_released_command(play):
    """The example's own inventory has m1 to m3."""
    return play.run("-e", json.dumps(play.variables), inventory=EXAMPLE / "hosts.ini")


@pytest.fixture(scope="module")
def play():
    """The tests continue one story, so each leaves a cluster of m1 to m3 that works."""
    with contextlib.closing(Hosts(os.environ["TTORCH_RELEASE"], 4)) as hosts:
        hosts.start()
        for host in hosts:
            install_python(host)
        with contextlib.closing(Playbook(hosts, find_package(hosts))) as made:
            assert min(type_released_command(made).values()) > 0
            yield made


def ask(host, sql):
    return host.ask("ttorch", "psql", "--", "-XAtc", sql).strip()


def read_daemons(play):
    return {name: play.hosts[name].type("systemctl show --property=MainPID --value ttorchd@ttorch") for name in play.members}


@contextlib.contextmanager
def surviving_transaction(host):
    """It goes through the router of that host."""
    with subprocess.Popen(host.command("bash", "-c", PSQL), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as psql:
        print("BEGIN; INSERT INTO notes VALUES (1); SELECT 'begun';", file=psql.stdin, flush=True)
        assert psql.stdout.readline() == "begun\n"
        yield
        assert psql.communicate("COMMIT; SELECT 'committed';\n")[0] == "committed\n"


def add_everything(play):
    play.routers = [play.hosts.hosts[-1].name]
    play.variables |= {
        "ttorch_parameters": {"work_mem": "7MB", "shop.note": AWKWARD, "shop.password": SECRET},
        "ttorch_hba": ["host all app 10.0.0.0/8 scram-sha-256"], "ttorch_router": {"port": 6432},
        "ttorch_alerts": {"webhook": f"{play.web.url}/{SECRET}?a=1&b=2"},
        "ttorch_backup": {"repository": SHARED, "keep": "7d", "settings": {"repo1-cipher-pass": f"{SECRET}: 'x'"}}}


def check_everything(play):
    """An application writes through the router, the repository has an encrypted backup, and an alert arrives."""
    member, application = waited(play.hosts.primary, 30, "a primary"), play.hosts[play.routers[0]]
    ask(member, "CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE TABLE notes (n int); GRANT ALL ON notes TO app")
    assert application.type(f"{PSQL} -c 'INSERT INTO notes VALUES (0) RETURNING n'") == "0\n"
    assert "port=6432" in application.type("ttorch dsn")
    assert ask(member, "SHOW shop.note") == AWKWARD
    waited(lambda: (member.status()["backup"] or {}).get("last"), 30, "this member knows the backup")
    assert (member.status()["backup"]["keep_days"], member.status()["backup"]["cipher"]) == (7, "aes-256-cbc")
    assert "full" in member.type("ttorch backup list")
    member.type("ttorch alert --test")
    waited(lambda: play.web.posts, 30, "the alert arrives")
    assert {path for path, _ in play.web.posts} == {f"/{SECRET}?a=1&b=2"}
    assert not [host for host in play.hosts if SECRETS.search(host.type("journalctl --no-pager --output=cat"))]


def test_everything(play):
    """Ansible installs a cluster, and adds backups, alerts and a router"""
    hosts = play.hosts
    assert hosts["m1"].type("pg_lsclusters --no-header") == ""
    hosts["m1"].type("ttorch config set read.max_lag=7s --yes")
    add_everything(play)
    before = read_daemons(play)
    assert min(play.run("--check").values()) > 0 and "+postgresql.parameters.work_mem: 7MB" in play.output
    assert read_daemons(play) == before and hosts["m1"].status()["backup"] is None
    play.run()
    version, = hosts["m1"].type("ls /usr/lib/postgresql").split()
    hosts["m4"].type(f"! test -e /usr/lib/postgresql && apt-get install -qy postgresql-client-{version}")
    check_everything(play)
    assert "7s" in hosts["m1"].type("ttorch config show read.max_lag")


def test_second_run(play):
    """A second run changes nothing, with another primary and another order of hosts"""
    play.hosts["m1"].type("ttorch switchover --yes && ttorch status --wait")
    play.members.reverse()
    before = read_daemons(play)
    with surviving_transaction(play.hosts["m4"]):
        assert play.run() == {"m1": 0, "m2": 0, "m3": 0, "m4": 0}
    assert read_daemons(play) == before
    play.members.reverse()


def repack(play, version, daemon=None):
    """Returns the URL of the package under a later version. `daemon` is a script in the place of ttorchd."""
    tree, name = play.directory / version, f"ttorch_{version}.deb"
    subprocess.run(["dpkg-deb", "--raw-extract", find_package(play.hosts), tree], check=True)
    subprocess.run(["sed", "-i", f"s/^Version: .*/&+{version}/", tree / "DEBIAN/control"], check=True)
    if daemon:
        (tree / "usr/sbin/ttorchd").write_text(daemon, encoding="utf-8")
    subprocess.run(["dpkg-deb", "-Znone", "--build", tree, play.directory / name], check=True, stdout=subprocess.DEVNULL)
    return f"{play.web.url}/{name}"


def test_upgrade(play):
    """Ansible upgrades one host after the other, and stops at a broken package"""
    def list_upgraded(version):
        return [host.name for host in play.hosts if host.type("dpkg-query -W ttorch").endswith(f"+{version}\n")]
    primary = waited(play.hosts["m1"].status, 30, "a status")["primary"]
    with surviving_transaction(play.hosts["m4"]):
        play.variables["ttorch_package"] = repack(play, "a", daemon="#!/bin/sh\nexit 78\n")
        play.run("-e", "ttorch_timeout=3", fails=True)
        first, = list_upgraded("a")
        assert first != primary
        play.run("-e", "ttorch_timeout=3", fails=True)
        assert list_upgraded("a") == [first], "nor does the next run continue"
        play.variables["ttorch_package"] = repack(play, "b")
        play.run()
        assert len(list_upgraded("b")) == 4


def test_first_host_is_rebuilt(play):
    """The first host is lost, and Ansible sets up its empty successor"""
    first, second = play.hosts["m1"], play.hosts["m2"]
    key, cluster = second.type("cat /etc/ttorch/cluster.key"), second.status()["cluster_id"]
    first.power_cut()
    play.refuse("--limit '!m1'")
    assert not any(play.run("--limit", "!m1").values())
    first.make_bare()
    first.boot()
    first.wait_up()
    install_python(first)
    first.write("/etc/ttorch/cluster.key", "0" * 64)
    play.refuse("m1 has another key", "--limit", "m1")
    first.type("rm -r /etc/ttorch")
    play.run("--limit", "m1")
    play.wait_whole()
    assert (first.type("cat /etc/ttorch/cluster.key"), first.status()["cluster_id"]) == (key, cluster)
    assert key.split()[-1] not in play.output


def test_host_comes_and_goes(play):
    """Ansible adds a member, and removes none"""
    hosts = play.hosts
    play.members.append("m4")
    play.of_host["m4"] = {"ttorch_witness": True}
    hosts["m4"].type("rm /etc/ttorch/router.env && systemctl stop ttorch-router")  # it has lost its token
    before = read_daemons(play)
    play.run()
    play.wait_whole()
    assert hosts["m4"].type(f"{PSQL} -c 'SELECT min(n) FROM notes'") == "0\n"
    play.members.remove("m4")
    assert not any(play.run().values()) and "The inventory lacks the member m4" in play.output
    assert read_daemons(play).items() <= before.items() and len(hosts["m2"].status()["members"]) == 4
