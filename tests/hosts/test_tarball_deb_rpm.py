"""The portable packages of `./dev package`, installed as docs/INSTALL.md says."""
import concurrent.futures
import dataclasses
import re
import subprocess
import time

import pytest

import el9
import pgdg
import readme
from booted import ROOTS, Host, waited
from cluster import SOURCE
from hosts import NETNS
from test_router import add_router, check_restarts

pytestmark = pytest.mark.limit(600)

UNIT = "ttorchd@ttorch"
LIBRARIES = "apt-get install -y --no-install-recommends libpq5 libgnutls30 libcurl4 libsystemd0"
INSTALLED = ("find /usr/bin /usr/sbin /usr/lib/systemd /usr/share/bash-completion /usr/local /opt "
             "-path '*ttorch*' ! -type d 2>/dev/null | sort")


@dataclasses.dataclass
class Kind:
    pattern: str
    install: str
    upgrade: str  # with the same version, which runs the same scripts
    remove: str

    def package(self):
        [path] = (SOURCE / "build/package").glob(self.pattern)
        return path

    def copy_to(self, host):
        host.write(f"/root/portable/{self.package().name}", self.package().read_bytes())


UNPACK = "tar -xf /root/portable/ttorch-*-linux-*.tar.gz -C /root"
INSTALL = "/root/ttorch-*-linux-*/install"
UNINSTALL = "/usr/local/share/ttorch/uninstall"
APT = "apt-get install -y --no-install-recommends"
KINDS = {  # Debian's rpm does not know the libraries that apt has installed
    "tarball": Kind("*-linux-*.tar.gz", f"{UNPACK} && {INSTALL}", INSTALL, f"{UNINSTALL} --yes"),
    "deb": Kind("*.deb", f"{APT} ./portable/*.deb", f"{APT} --reinstall ./portable/*.deb", "apt-get remove -y ttorch"),
    "rpm": Kind("*.rpm", "rpm -U --nodeps portable/*.rpm", "rpm --reinstall --nodeps portable/*.rpm", "rpm -e ttorch")}


def kinds_from(first):
    return sorted(KINDS, key=lambda kind: kind != first)


def on_each(function, *arguments):
    with concurrent.futures.ThreadPoolExecutor() as people:
        return list(people.map(function, *arguments))


def install(host, kind):
    """The user postgres does not exist yet."""
    KINDS[kind].copy_to(host)
    if kind != "deb":
        host.type(LIBRARIES + " rpm" * (kind == "rpm"))
    host.type(KINDS[kind].install)
    assert host.type("systemctl list-units --plain --no-legend 'ttorch*'") == ""


def daemon_process(host):
    return host.type(f"systemctl show --property=MainPID --value {UNIT}").strip()


def check_upgrade(hosts, host, line):
    """ttorchd runs the new program, and neither the primary nor this host's PostgreSQL notices."""
    def state():
        epoch = waited(hosts.status, 30, "a status")["epoch"]
        return epoch, host.type("pgrep --oldest -u postgres -x postgres; stat -c '%U %a' /etc/ttorch")
    before, process = state(), daemon_process(host)
    host.type(line)
    assert daemon_process(host) not in (process, "0"), line
    assert host.type(f"readlink /proc/{daemon_process(host)}/exe").endswith("/sbin/ttorchd\n"), line
    host.type("ttorch status --wait")
    assert state() == before, line


def check_removal(hosts, host, kind):
    data = "/var/lib/pgsql /var/lib/postgresql /var/lib/ttorch /etc/ttorch"
    kept = f"find {data} -name pg_control -o -name cluster.key -o -name ttorch.yaml 2>/dev/null | sort"
    before = host.type(kept)
    assert "/global/pg_control" in before and "cluster.key" in before
    host.type(kind.remove)
    assert not host.type("pgrep -u postgres -x postgres || true"), "nothing would renew its lease"
    assert (host.type(INSTALLED), host.type(kept)) == ("", before)
    host.type(kind.install)
    assert host.ask("systemctl", "is-active", UNIT) == "inactive\n"
    host.type(f"systemctl start {UNIT}")
    hosts.wait_whole()


def check_failover(hosts):
    """Returns the host that is off."""
    lost = hosts.primary()
    lost.power_cut()
    hosts.wait_writes(time.monotonic())
    assert waited(hosts.primary, 30, "a new primary") is not lost
    assert not hosts.lost()
    return lost


def check_router(hosts, host, kind):
    """Its host has no server."""
    host.type(f"{APT} 'postgresql-client-[0-9]*'")
    host.type(add_router(hosts))
    check_restarts(host, kind.upgrade)
    host.type(kind.remove)
    assert host.ask("systemctl", "is-active", "ttorch-router") == "inactive\n"
    host.type("test -f /etc/ttorch/router.env")


@pytest.fixture
def fresh(shared, limit):
    yield shared.bootstrap()
    shared.drop()


@pytest.fixture
def fourth(fresh):
    host = Host(fresh, 4)
    host.boot()
    try:
        host.wait_up()
        yield host
    finally:
        host.power_cut()
        if (NETNS / host.name).exists():  # after a failure, the whole network is gone
            fresh.network.remove(host)


@pytest.mark.parametrize("layout, first", [("Debian", "tarball"), ("Debian", "deb"), ("PGDG", "rpm")])
def test_life_of_packages(fresh, fourth, layout, first):
    """In {layout}'s layout, a host with the {first} founds a cluster with the two other kinds; upgrades, a failover, removals"""
    hosts, kinds = fresh, kinds_from(first)
    on_each(install, [*hosts, fourth], [*kinds, first])
    on_each(pgdg.install if layout == "PGDG" else lambda host: host.type(f"{APT} postgresql"), hosts)
    lines = readme.printed_for(readme.type_on(hosts["m1"], "Create the cluster"))
    on_each(lambda name: hosts[name].type(lines[name]), lines)
    hosts.wait_whole()
    readme.let_in(hosts)
    hosts.begin_ledger()

    session = hosts.connect()
    for host, kind in zip(hosts, kinds):
        check_upgrade(hosts, host, KINDS[kind].upgrade)
        hosts.wait_whole()
    session.cursor().execute("SELECT 1")
    session.close()
    check_router(hosts, fourth, KINDS[first])

    lost = check_failover(hosts)
    lost.boot()
    lost.wait_up()
    hosts.wait_whole()
    for host, kind in zip(hosts, kinds):
        check_removal(hosts, host, KINDS[kind])
    assert not hosts.lost() and not hosts.failed_units()


def check_installer(host):
    files = "find /usr/local /opt /etc/ttorch 2>/dev/null | sort; getent passwd ttorch-router || true"
    host.type(f"{UNPACK} && mkdir -m 700 /opt/closed && mkdir -p /opt/taken/bin && echo other >/opt/taken/bin/ttorch")
    before = host.type(files)
    assert re.search("lacks libcurl.so.4 (libgnutls.so.30 )?libpq.so.5\n", host.type(INSTALL, fails=True))  # Debian 13 lacks GnuTLS, too
    host.type(LIBRARIES)
    for options, said in [("--prefix /usr/", "belongs to the system's packages"), ("--prefix 'my ttorch'", "invalid prefix"),
                          ("--prefix /home/me", "the units hide"), ("--prefix /opt/closed/ttorch", "/opt/closed is not a directory that"),
                          ("--prefix /opt/taken", "/opt/taken/bin/ttorch exists"), ("--prefix", "invalid arguments")]:
        assert said in host.type(f"{INSTALL} {options}", fails=True)
    assert host.type(files) == before

    host.type(f"umask 077 && {INSTALL} --prefix /opt/ttorch/ && {INSTALL}")
    host.type(f"systemd-analyze verify --man=no {UNIT}.service ttorch-router.service")
    host.type("runuser -u ttorch-router -- /opt/ttorch/sbin/ttorch-router --version")
    assert "ttorch is installed in /opt/ttorch" in host.type(f"{INSTALL} --prefix /usr/local", fails=True)
    host.type("touch /etc/ttorch/router.env /etc/ttorch/cluster.key && /opt/ttorch/share/ttorch/uninstall --purge")
    assert (host.type(INSTALLED), host.type("ls /etc/ttorch")) == ("/opt/taken/bin/ttorch\n", "cluster.key\n")
    host.type("rm -r /etc/ttorch /opt/taken")


@pytest.mark.everyday
def test_installer_and_switches(shared, limit):
    """The tarball's installer refuses what it cannot do; a running member changes to the portable .deb, to Debian's package and back"""
    hosts = shared.bootstrap(1)
    host = hosts["m1"]
    for kind in ("tarball", "deb"):
        KINDS[kind].copy_to(host)
    check_installer(host)

    host.write("/etc/postgresql-common/createcluster.d/none.conf", "create_main_cluster = false\n")
    host.type(f"{INSTALL} && {APT} postgresql && ttorch init")
    assert "nothing was changed" in host.type(UNINSTALL, answer="n\n", fails=True)
    assert f"run {UNINSTALL} to switch" in host.type(KINDS["deb"].install)
    for line in (UNINSTALL, f"{APT} --allow-downgrades ./ttorch_*.deb", KINDS["deb"].install):
        check_upgrade(hosts, host, line)
        assert "/usr/local" not in host.type(INSTALLED) and "ttorchd@.service" in host.type(INSTALLED)
    assert "a package of ttorch is installed" in host.type(INSTALL, fails=True)
    host.reboot()  # its unit was enabled in /usr/local
    assert daemon_process(host) != "0"
    shared.drop()


def install_into_root(host, kind):
    """This machine's dpkg and rpm unpack the package, and run its scripts in the host's root."""
    if kind == "tarball":
        KINDS[kind].copy_to(host)
        host.type(KINDS[kind].install)
    elif kind == "deb":
        (host.root / "var/lib/dpkg").mkdir()
        subprocess.run(["dpkg", f"--root={host.root}", "--log=/dev/null", "--force-depends", "--install", KINDS[kind].package()],
                       check=True)
    else:
        subprocess.run(["rpm", "--root", host.root, "--upgrade", "--nodeps", KINDS[kind].package()], check=True)


@pytest.mark.skipif(not (ROOTS / "el9/made").exists(), reason="tests/hosts/el9.sh needs micromamba to fetch glibc 2.34")
@pytest.mark.parametrize("first", KINDS)
def test_glibc_2_34(shared, limit, first):
    """With glibc 2.34 and PGDG's layout, a host with the {first} founds a cluster with the two other kinds; a failover"""
    shared.drop()
    hosts = shared.hosts = el9.OldHosts()
    hosts.start()
    members = "".join(f'  {host}: {{peer: "{host.address}:7432", postgres: "{host.address}:5432"}}\n' for host in hosts)
    for host, kind in zip(hosts, kinds_from(first)):
        install_into_root(host, kind)
        host.write("/etc/gnutls.config", el9.CRYPTO_POLICY if host.name != "m3" else "")
        host.write("/etc/ttorch/ttorch.yaml", f"cluster: shop\nmember: {host}\nmembers:\n{members}"
                   "postgresql:\n  data_directory: /var/lib/pgsql/17/data\n", owner="postgres")
    key = hosts["m1"].type("ttorch key >/dev/null && cat /etc/ttorch/cluster.key")
    for host in hosts:
        host.write("/etc/ttorch/cluster.key", key, "0600", "postgres")
        host.start_daemon()
    hosts.wait_whole()
    said = hosts["m1"].type("ttorchd --version; ldd --version")
    assert all(version in said for version in ("libpq 13.", "GnuTLS 3.7.6", " 2.34")), said
    assert "no version information" not in hosts["m1"].type("ttorch status")
    for statement in ("CREATE ROLE app LOGIN PASSWORD 'secret'", "CREATE DATABASE app OWNER app"):
        subprocess.run(hosts.primary().command("ttorch", "psql", "-c", statement, user=el9.POSTGRES_USER), check=True)
    hosts.begin_ledger()
    check_failover(hosts)
    shared.drop()
