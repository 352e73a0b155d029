"""What operators do in the first weeks, on hosts that boot. Each scenario is what somebody types; what must hold
afterwards, whatever it was, the fixture `hosts` looks at."""
import concurrent.futures
import re
import time

import pytest

import breaking
import nameserver
import readme
from booted import waited

pytestmark = pytest.mark.limit(360)  # the first one has to install all

UNIT = "ttorchd@ttorch"
DISK = "/var/lib/postgresql"
DATA = f"{DISK}/main"
EXPOSURE_MAX = 2.5
SQL = "runuser -u postgres -- psql -Atc"
DAY_S = 86400
FEATURES = """\
  parameters: {archive_mode: "on", archive_command: "cp %p /srv/archive/%f"}
dns: {zone: db.example.org, listen: 0.0.0.0}
watchdog: automatic
"""


@pytest.mark.everyday
def test_power_cut(hosts, record_property):
    """Three bare hosts became a cluster, and the primary's loses its power"""
    record_property("took", f"a cluster after {hosts.founded_in:.0f} s")
    host = hosts.primary()
    host.power_cut()
    waited(lambda: hosts.primary() not in (None, host), 30, "another primary")
    host.boot()


@pytest.mark.everyday
def test_service_restarted(hosts):
    """ttorchd is restarted on the primary's host"""
    host = hosts.primary()
    before = host.type(f"head -n 1 {DATA}/postmaster.pid")
    host.type(f"systemctl restart {UNIT}")
    assert host.type(f"head -n 1 {DATA}/postmaster.pid") == before, "PostgreSQL goes on"


def test_service_restarted_on_a_standby(hosts):
    """ttorchd is restarted on a standby's host"""
    hosts.standbys()[0].type(f"systemctl restart {UNIT}")


def test_service_restarted_one_after_the_other(hosts):
    """ttorchd is restarted on all hosts, one after the other"""
    for host in hosts:
        host.type(f"systemctl restart {UNIT}")


def test_service_restarted_on_all(hosts):
    """ttorchd is restarted on all hosts at once"""
    hosts.type(f"systemctl restart {UNIT}")


@pytest.mark.everyday
def test_postgresql_upgraded(hosts):
    """PostgreSQL is restarted on all hosts after an upgrade"""
    for host in [*hosts.standbys(), hosts.primary()]:
        host.type("dpkg-reconfigure --frontend=noninteractive postgresql-$(ls /usr/lib/postgresql)")  # as apt does then
        readme.type_of(host, "OPERATIONS.md", "Restart PostgreSQL by systemd")
        hosts.wait_whole()


@pytest.mark.everyday
def test_reboot_of_the_primary(hosts):
    """The primary's host is rebooted"""
    hosts.primary().reboot()


def test_reboot_of_a_standby(hosts):
    """A standby's host is rebooted"""
    hosts.standbys()[0].reboot()


def test_reboot_one_after_the_other(hosts):
    """All hosts are rebooted, one after the other"""
    for host in hosts:
        host.reboot()
        hosts.wait_whole()


@pytest.mark.everyday
def test_reboot_of_all(hosts):
    """All hosts are rebooted at once"""
    hosts.type("systemctl --no-block reboot")
    for host in hosts:
        host.wait_rebooted()


def test_power_cut_of_a_standby(hosts):
    """A standby's host loses its power"""
    host = hosts.standbys()[0]
    host.power_cut()
    hosts.wait_writes(time.monotonic())
    host.boot()


def test_power_cut_of_all(hosts):
    """All hosts lose their power at once"""
    for host in hosts:
        host.power_cut()
    for host in hosts:
        host.boot()


@pytest.mark.parametrize("first", ["primary", "standbys"])
def test_everything_stopped(hosts, first):
    """Everything is stopped, the {first} first, and started three days later"""
    order = [*hosts.standbys(), hosts.primary()]
    for host in order if first == "standbys" else reversed(order):
        readme.type_of(host, "OPERATIONS.md", "Stop everything")
        assert not host.type("pgrep -u postgres -x postgres || true"), "no PostgreSQL is left"
    hosts.days_later += 3
    for host in order:
        host.set_clock(hosts.days_later * DAY_S)
        host.type(f"systemctl start --no-block {UNIT}")
    hosts.wait_whole()
    assert hosts.query("SELECT extract(epoch FROM now())") > time.time() + (hosts.days_later - 1) * DAY_S, "it is later"


def test_stopped_by_hand(hosts):
    """Somebody types pg_ctl stop on the primary's host"""
    hosts.primary().type(f"runuser -u postgres -- /usr/lib/postgresql/*/bin/pg_ctl stop -D {DATA} -m fast")


def test_promoted_by_hand(hosts):
    """Somebody types pg_ctl promote on a standby's host"""
    primary, standby, reason = hosts.primary(), hosts.standbys()[0], "somebody else has promoted it"
    before = standby.journal().count(reason)
    standby.type(f"runuser -u postgres -- /usr/lib/postgresql/*/bin/pg_ctl promote -W -D {DATA}")
    waited(lambda: standby.journal().count(reason) > before, 30, "ttorch notices")
    assert hosts.primary() in (None, primary), "the cluster's primary stays"
    hosts.replaced = 1  # it is cloned, because pg_rewind cannot undo its hint bits


@pytest.mark.everyday
def test_ttorch_upgraded(hosts):
    """A newer package of ttorch is installed on one host after the other, and then the older one again"""
    connection, status = hosts.connect(), hosts.status()
    version = status["version"]
    later = f"{version[:-1]}{(int(version[-1]) + 1) % 10}"
    for host in hosts:  # the same programs, which call themselves a later release
        host.type(f"mkdir older && mv ttorch_*.deb older && dpkg-deb -R older/ttorch_*.deb later && "
                  f"LC_ALL=C sed -i 's/{re.escape(version)}/{later}/' later/DEBIAN/control later/usr/sbin/ttorchd && "
                  f"dpkg-deb -b later ttorch_{later}.deb && rm -r later")
        readme.type_of(host, "OPERATIONS.md", "Upgrade ttorch")
        waited(lambda h=host: (h.status() or {}).get("version") == later, 30, f"{host} runs {later}")
        hosts.wait_whole()
    for host in hosts:
        host.type("rm ttorch_*.deb && mv older/* . && rmdir older && apt install -y --allow-downgrades ./ttorch_*.deb")
        waited(lambda h=host: (h.status() or {}).get("version") == version, 30, f"{host} runs {version}")
        hosts.wait_whole()
    assert hosts.status()["epoch"] == status["epoch"], "the primary stays"
    connection.cursor().execute("SELECT 1")  # in the session from before
    connection.close()


@pytest.mark.everyday
def test_ttorch_removed(hosts):
    """ttorch's package is removed from a standby's host, installed again and purged"""
    host = hosts.standbys()[0]
    host.type(f"systemctl disable {UNIT}")
    host.type("apt-get remove -y ttorch")
    assert not host.type("pgrep -u postgres -x postgres || true"), "nobody would renew its lease"
    files = f"find {DATA} /var/lib/ttorch /etc/ttorch -type f -exec sha256sum {{}} + | sort"
    before = host.type(files)
    assert f"{DATA}/PG_VERSION" in before and "/etc/ttorch/cluster.key" in before
    for line in ("apt-get install -y /root/ttorch_*.deb", "apt-get purge -y ttorch", "apt-get install -y /root/ttorch_*.deb"):
        host.type(line)
        assert host.type(files) == before
        assert host.ask("systemctl", "is-active", UNIT).strip() == "inactive"
    assert host.ask("systemctl", "is-enabled", UNIT).strip() == "disabled"
    host.type(f"systemctl enable --now --no-block {UNIT}")


def replaced(hosts, host):
    """It burns down, and a new machine stands there with ttorch's package installed. Returns the line that it wants. The
    cluster has 100 MB of data."""
    if hosts.primary() is host:
        host.type("ttorch switchover --yes")
        hosts.wait_whole()
    hosts.primary().type(f"{SQL} 'CREATE TABLE IF NOT EXISTS load AS SELECT n, repeat(md5(n::text), 30) AS text "
                         "FROM generate_series(1, 100000) n'")
    host.power_cut()
    host.make_bare()
    host.boot()
    host.wait_up()
    host.type("apt install -y ./ttorch_*.deb")
    said = readme.type_of(hosts["m1"], "MEMBERS.md", "Replace a dead host", answer="y\n")
    hosts.replaced = 1
    return readme.printed_for(said)[host.name]


@pytest.mark.everyday
def test_host_replaced(hosts, record_property):
    """A host burns down, and another one takes its place, with 100 MB"""
    line = replaced(hosts, hosts["m2"])
    began = time.monotonic()
    hosts["m2"].type(line)
    hosts.wait_whole()
    record_property("took", f"streams {time.monotonic() - began:.0f} s after ttorch join")


@pytest.mark.parametrize("how", breaking.WAYS)
def test_join_broken_off(hosts, how):
    """ttorch join is broken off by {how}, and typed again"""
    host = hosts["m2"]
    line = replaced(hosts, host)
    breaking.break_off(host, line, how, hosts.primary() if "primary" in how else None)
    host.type(line)
    hosts.wait_whole()
    breaking.check_clean(host)


def test_full_disk(hosts):
    """The disk of the primary's data directory is full"""
    host = hosts.primary()
    host.type(f"fallocate -l $(df --output=avail -B1 {DISK} | tail -n 1) {DISK}/dump")
    waited(lambda: hosts.primary() not in (None, host), 60, "another primary")
    # If PostgreSQL has crashed, its start has freed a part of the reserve.
    waited(lambda: re.search("its disk is (nearly )?full", host.type("ttorch status")), 30, "it says so")
    assert "disk is full" in host.type("ttorch history")
    host.type(f"rm {DISK}/dump")


def test_moved_to_another_disk(hosts):
    """The primary's data directory is moved to another disk, and back"""
    host, other = hosts.primary(), "/srv/postgresql/main"
    host.type("install -d -o postgres -m 0700 /srv/postgresql")
    for old, new in ((DATA, other), (other, DATA)):
        host.type(f"systemctl stop {UNIT}")
        host.type(f"cp -a {old} {new}")
        host.type(f"sed -i 's,{old},{new},' /etc/ttorch/ttorch.yaml")
        host.type(f"systemctl start {UNIT}")
        hosts.wait_whole()
        host.type(f"rm -r {old}")


def test_new_address(hosts):
    """The primary's host gets another address"""
    host = hosts["m3"]
    if hosts.primary() is not host:
        host.type("ttorch switchover --to m3 --yes")
        hosts.wait_whole()
    changes = host.journal().count("commits will wait for")
    hosts.move(host, "10.0.0.13")
    for each in hosts:
        readme.type_of(each, "DISASTER_RECOVERY.md", "A host with a new address")
    hosts.wait_whole()
    changes = host.journal().count("commits will wait for") - changes
    assert changes <= 4, f"the rule changed {changes} times"  # for two standbys that go and come


def test_restored_from_an_image(hosts):
    """A host is restored from an image of the whole machine, and was primary since"""
    host = hosts.standbys()[0]
    host.power_cut()
    host.save()
    host.boot()
    host.wait_up()
    host.type("ttorch status --wait")  # the others may not have missed it yet
    host.type(f"ttorch switchover --to {host} --yes")
    hosts.wait_whole()
    host.power_cut()
    host.restore()
    host.boot()
    host.wait_up()
    waited(lambda: "ttorch rejoin" in host.type("ttorch status || true"), 30, "it says what to type")
    host.type("ttorch rejoin --yes")


def test_sandbox(hosts):
    """What the unit forbids is in nobody's way: JIT, archive_command, tablespaces, port 53, the watchdog"""
    for host in [*hosts.standbys(), hosts.primary()]:
        host.type("mknod /dev/watchdog c 10 130 && chown postgres /dev/watchdog")
        host.type("install -d -o postgres /srv/archive /srv/fast")
        host.type(f"cat >>/etc/ttorch/ttorch.yaml <<'END'\n{FEATURES}END")
        readme.type_of(host, "OPERATIONS.md", "Restart PostgreSQL by systemd")
        hosts.wait_whole()
    host = hosts.primary()
    said = host.type(f"systemd-analyze security --no-pager {UNIT}")
    assert float(re.search(r"exposure level .*: ([\d.]+)", said)[1]) <= EXPOSURE_MAX, said
    host.type(f"{SQL} \"CREATE TABLESPACE fast LOCATION '/srv/fast'\" -c 'CREATE TABLE quick (n int) TABLESPACE fast'")
    assert "JIT:" in host.type(f"{SQL} 'SET jit_above_cost = 0' -c 'EXPLAIN ANALYZE SELECT sum(n) FROM quick'")
    host.type(f"{SQL} 'SELECT pg_switch_wal()'")
    waited(lambda: host.type("ls /srv/archive"), 30, "WAL is archived")
    assert nameserver.short(53, "primary.db.example.org", server=host.address) == [host.address]
    # This machine has no watchdog, which the kernel says only to those whom the unit lets open it. The guard writes nothing
    # to a disk, which might hang, before its PostgreSQL is none that it may have to kill in time.
    host.type("ttorch switchover --yes")
    waited(lambda: "/dev/watchdog: No such device" in host.type("cat /var/lib/ttorch/postgresql/postgresql.log"), 10,
           "the guard was let to the watchdog")


def test_init_broken_off(shared, limit):
    """ttorch init is broken off, on one host by each way, and typed again"""
    three = shared.bootstrap()

    def begin(host, how):
        host.type("apt install -y ./ttorch_*.deb")
        breaking.break_off(host, "ttorch init", how)
        assert "Run this on m9" in host.type("ttorch init m9")
        breaking.check_clean(host)
        assert "running" in host.type("ttorch status")
    with concurrent.futures.ThreadPoolExecutor() as people:
        list(people.map(begin, three, ("Ctrl-C", "kill -9", "a power cut")))
    assert not three.failed_units()
    shared.drop()


def test_postgresql_reinstalled(hosts):
    """PostgreSQL's package is installed again on the primary's host"""
    hosts.primary().type("apt-get install -y --reinstall postgresql-$(ls /usr/lib/postgresql)")


def test_left(hosts):
    """ttorch is left, as docs/EXISTING_CLUSTERS.md says: PostgreSQL goes on everywhere"""
    first = hosts.primary()
    for host in [first, *hosts.standbys()]:
        readme.type_of(host, "EXISTING_CLUSTERS.md", "Remove ttorch", answer="y\n")
    hosts.left = first
