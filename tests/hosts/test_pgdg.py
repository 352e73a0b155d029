"""Hosts with PGDG's layout of PostgreSQL, as pgdg.py imitates it, and with units that people have written themselves."""
import concurrent.futures
import re

import pytest

import patronis
import pgdg
import readme
from booted import NETWORK, SHARED, waited

pytestmark = pytest.mark.limit(600)

INSTALL = "apt-get install -y --no-install-recommends /root/ttorch_*.deb"
HELPERS = "chmod go-x /usr/bin/setpriv /usr/bin/env /usr/bin/rm /usr/bin/cp /usr/bin/sync /usr/bin/find"  # ttorchd needs none
UNITS = "cd /etc && find systemd/system tmpfiles.d | grep -v ttorchd@ | sort"
OWN_UNIT = """\
[Service]
Type=forking
User=postgres
RuntimeDirectory=shop
EnvironmentFile=/etc/sysconfig/shop
ExecStart=/usr/local/bin/start-shop
ExecStop=/usr/pgsql-{major}/bin/pg_ctl stop -D ${{SHOP}}
[Install]
WantedBy=multi-user.target
"""


@pytest.fixture
def boot(shared, limit):
    """Boots that many hosts with ttorch and with PostgreSQL, but without a database. Returns them, and its major version."""
    def prepare(host, packages):
        major = pgdg.install(host)
        host.type(f"{INSTALL} {packages} && {HELPERS}")
        return major

    def start(count, packages=""):
        shared.bootstrap(count)
        with concurrent.futures.ThreadPoolExecutor() as people:
            major, *_ = people.map(lambda host: prepare(host, packages), shared.hosts)
        return shared.hosts, major
    yield start
    shared.drop()


def sql(host, statement, sockets="/run/postgresql"):
    """Returns nothing if it fails."""
    return host.ask("runuser", "-u", "postgres", "--", "psql", "-h", sockets, "-XAtc", statement).strip()


def postmaster(host, data):
    return host.type(f"head -n 1 {data}/postmaster.pid").strip()


def unit_of(host, data):
    return host.type(f"cat /proc/{postmaster(host, data)}/cgroup").strip().rpartition("/")[2]


def reboot(hosts, host):
    host.reboot()
    waited(lambda: hosts.primary() is host, 60, "ttorch has started it")


def check_own_again(host, unit, data, major):
    """The unit stops the released server cleanly, and starts it at boot."""
    assert unit_of(host, data) == f"{unit}.service"
    host.type(f"systemctl stop {unit}")
    assert re.search(r"cluster state: +shut down", host.type(f"/usr/pgsql-{major}/bin/pg_controldata {data}"))
    assert not host.type("pgrep -x postgres; pgrep ttorch; true").strip()
    host.reboot()
    waited(lambda: host.type(f"grep ^ready {data}/postmaster.pid || grep ^standby {data}/postmaster.pid || true"), 30, "it starts at boot")
    assert unit_of(host, data) == f"{unit}.service"


@pytest.mark.everyday
def test_adopt_reboot_release(boot):
    """A running PostgreSQL in PGDG's layout is adopted, rebooted and released"""
    hosts, major = boot(1)
    host, unit = hosts["m1"], f"postgresql-{major}"
    data = pgdg.start(host, major)
    sql(host, "CREATE TABLE kept AS SELECT 7")
    first, units = postmaster(host, data), host.type(UNITS)
    assert f"{unit}.service will no longer start or stop it" in host.type("ttorch init --yes")
    pgdg.upgrade(host, major)
    host.type(f"systemctl start {unit} && systemctl restart {unit} && systemctl stop {unit}")
    assert postmaster(host, data) == first and host.type("ttorch psql -- -Atc 'TABLE kept'").strip() == "7"

    reboot(hosts, host)
    host.type(f"systemctl start {unit}")
    assert unit_of(host, data) == "ttorchd@ttorch.service" and not hosts.failed_units()
    assert "not properly shut down" not in host.type(f"cat {data}/log/*")
    assert sql(host, "TABLE kept", "/tmp") == "7"

    second = postmaster(host, data)
    assert f"in the unit {unit}" in host.type("ttorch release --yes")
    assert postmaster(host, data) == second and host.type(UNITS) == units
    assert host.type(f"systemctl show --value -p DropInPaths {unit}").strip() == ""
    check_own_again(host, unit, data, major)
    assert sql(host, "INSERT INTO kept VALUES (8)") == "INSERT 0 1"


def test_own_unit(boot):
    """A unit with a script of its own is disarmed; a release that is killed at each step, and typed again, gives it back"""
    hosts, major = boot(1, "strace")
    host, data, programs = hosts["m1"], "/var/lib/pgsql/shop", f"/usr/pgsql-{major}/bin"
    host.write("/etc/sysconfig/shop", f"SHOP={data}\n")
    host.write("/usr/local/bin/start-shop", f"#!/bin/sh\n{programs}/pg_ctl start -D $SHOP -o '-k /run/shop'\n", "0755")
    host.write("/etc/systemd/system/shop.service", OWN_UNIT.format(major=major))
    host.write("/etc/systemd/system/shop.service.d/zz.conf", "[Service]\nKillMode=mixed\n")
    host.type(f"cd / && runuser -u postgres -- {programs}/initdb --no-sync {data} && systemctl enable --now shop")
    assert "a drop-in overrides" in host.type("ttorch init --yes", fails=True)
    host.type("mv /etc/systemd/system/shop.service.d/{zz,aa}.conf && ttorch init --yes && systemctl restart shop")
    assert sql(host, "SELECT 1", "/run/shop") == "1"
    reboot(hosts, host)
    assert unit_of(host, data) == "ttorchd@ttorch.service"
    before = postmaster(host, data)
    for step in range(1, 100):
        host.type(f"strace -qqo /dev/null --inject=clone:signal=KILL:when={step} ttorch release --yes || [ $? = 137 ]")
        if not host.type("ls /etc/ttorch").strip():
            break
    assert step > 5 and postmaster(host, data) == before
    assert not host.type("find /etc/systemd/system /run/systemd/system /etc/tmpfiles.d -name '*ttorch*.conf' -o -name 'postgresql-*'")
    check_own_again(host, "shop", data, major)


def test_new_cluster(boot):
    """ttorch init creates a PostgreSQL there, warns of a unit that would take its port, and leaves a unit when it is released"""
    hosts, major = boot(1)
    host, data = hosts["m1"], "/var/lib/pgsql/main"
    pgdg.start(host, major)
    assert f"systemctl disable --now postgresql-{major}" in host.type("ttorch init --new", fails=True)
    host.type(f"systemctl stop postgresql-{major} && ttorch init")
    waited(lambda: f"run: systemctl disable postgresql-{major}" in hosts.status()["members"][0]["trouble"], 30, "it warns")
    host.type(f"systemctl disable postgresql-{major} && ttorch release --yes")
    check_own_again(host, f"postgresql-{major}-main", data, major)


def test_clone_rewind_restore(boot):
    """Standbys in PGDG's layout are cloned, a primary is rewound and keeps its own logs, and a backup is restored"""
    hosts, major = boot(3, "pgbackrest")
    first, *others = hosts
    data = pgdg.start(first, major)
    sql(first, "ALTER SYSTEM SET listen_addresses = '*'")
    first.type(f"systemctl stop postgresql-{major}")
    if "version: 0" in " ".join(first.type(f"/usr/pgsql-{major}/bin/pg_controldata {data} | grep checksum").split()):
        first.type(f"runuser -u postgres -- /usr/pgsql-{major}/bin/pg_checksums --enable {data}")  # else it would be cloned
    first.type(f"systemctl start postgresql-{major}")
    sql(first, "CREATE TABLE kept AS SELECT 7")
    lines = readme.printed_for(first.type("ttorch init m2 m3 --yes"))
    with concurrent.futures.ThreadPoolExecutor() as people:
        list(people.map(lambda host: host.type(lines[host.name]), others))
    hosts.wait_whole()
    first.type(f"echo mine >{data}/log/why.log && chown postgres {data}/log/why.log")
    for host in others:
        hosts.network.unplug(host)
    sql(first, "SET synchronous_commit = local; CREATE TABLE lost AS SELECT 1")
    first.power_cut()
    for host in others:
        hosts.network.plug(host)
    waited(lambda: hosts.primary() in others, 60, "a failover")
    first.boot()
    first.wait_up()
    hosts.wait_whole(120)
    assert "m1 was rewound" in first.type("ttorch history") and first.type(f"cat {data}/log/why.log") == "mine\n"

    first.type("ttorch switchover --to m1 --yes")
    hosts.wait_whole()
    first.type(f"install -d -o postgres {SHARED}/repository && ttorch backup enable --repository {SHARED}/repository --yes && "
               "ttorch backup now && ttorch backup drill", timeout=300)
    first.type("ttorch backup restore --latest --table kept --into /root/kept.sql")
    assert "COPY public.kept" in first.type("cat /root/kept.sql")
    hosts.wait_whole()
    standbys = hosts.standbys()  # the restart for archive_mode has moved the primary
    for host in hosts.primary(), *standbys:
        host.type("ttorch release --yes")
    check_own_again(standbys[-1], f"postgresql-{major}", data, major)


def test_from_patroni(boot):
    """Patroni's cluster in PGDG's layout moves in, and PGDG's unit stays out of the way"""
    hosts, major = boot(1, "patroni python3-etcd etcd-server etcd-client")
    host, data = hosts["m1"], f"/var/lib/pgsql/{major}/data"
    words = {"host": host, "version": major, "network": NETWORK, "etcd": f"{host.address}:2379", "never": "false",
             "cluster": f"m1=http://{host.address}:2380"}
    host.write("/etc/default/etcd", patronis.ETCD.format(**words))
    settings = patronis.PATRONI.format(**words).replace(f"/var/lib/postgresql/{major}/main", data)
    host.write("/etc/patroni/patroni.yml", settings.replace("/usr/lib/postgresql/", "/usr/pgsql-"), "0640", "postgres")
    host.write("/etc/systemd/system/patroni.service", "[Service]\nUser=postgres\nExecStart=/usr/bin/patroni /etc/patroni/patroni.yml\n"
               "KillMode=process\n[Install]\nWantedBy=multi-user.target\n")
    host.type("systemctl stop etcd && rm -rf /var/lib/etcd/* && systemctl daemon-reload && systemctl enable --now etcd patroni")
    waited(lambda: patronis.check(host) == 200, 120, "Patroni leads")
    before = postmaster(host, data)
    host.type(f"ttorch init --from-patroni /etc/patroni/patroni.yml --yes && systemctl start postgresql-{major}")
    assert postmaster(host, data) == before and hosts.primary() is host and not hosts.failed_units()
    host.type("ttorch release --yes && systemctl start patroni")
    waited(lambda: patronis.check(host) in (200, 503), 120, "Patroni answers")
    host.type("patronictl -c /etc/patroni/patroni.yml resume")
    waited(lambda: patronis.check(host) == 200, 120, "Patroni leads again")
    assert postmaster(host, data) == before and not host.type("find /etc/systemd/system -name ttorch.conf")


def test_firewalld(boot):
    """A closed firewalld is named by init, join and doctor, and doctor's remedies open it"""
    hosts, _ = boot(2, "firewalld")
    first, second = hosts
    first.type("systemctl start firewalld && firewall-cmd --state")
    second.type("systemctl disable --now firewalld")
    printed = first.type("ttorch init m2")
    assert "firewalld closes TCP port 7432" in printed
    line = readme.printed_for(printed)["m2"]
    assert "firewall-cmd --add-port=7432/tcp" in second.type(line, fails=True)
    remedies = re.findall(r"firewall-cmd .*", first.ask("ttorch", "doctor", timeout=60))
    assert len(remedies) == 2
    first.type(" && ".join(remedies))
    second.type(line)
    assert "firewalld" not in first.ask("ttorch", "doctor", timeout=60)
    first.type("firewall-cmd --remove-port=5432/tcp && firewall-cmd --add-service=postgresql && "
               "firewall-cmd --permanent --remove-port=7432/tcp")
    assert re.findall(r"firewalld .*?(?= remedy)", " ".join(first.ask("ttorch", "doctor", timeout=60).split())) == [
        "firewalld will close TCP port 7432 for m2 in zone public at its next reload or boot"]
