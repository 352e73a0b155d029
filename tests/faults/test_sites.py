"""Two sites with a long link: commits and the primary do not depend on it, and readers stay at their site.

The tests share one cluster: m1 to m3 at east, m4 and m5 at west, and there also the observer m6."""
import contextlib
import re
import signal

import psycopg2
import pytest

import api
from nameserver import rcode, short
from poolers import HAProxy
from sites import EAST, WEST, Sites
from waiting import REPLAYS

ZONE, DNS_PORT, HTTP_PORT = "db.example", 5353, 8008
FAR = 0.3
HOUR = 3600


class Published(Sites):
    def _write_files(self):
        super()._write_files()
        for member in self.members:
            files = member.directory / "ttorch"
            member.write_config(
                dns={"zone": ZONE, "listen": [member.address], "port": DNS_PORT},
                http={"listen": member.address, "port": HTTP_PORT},
                publish={"service_file": str(files / "service"), "pgbouncer_file": str(files / "pgbouncer")})


@pytest.fixture
def sites(shared, limit):
    """The members meet, join and clone over the longest link."""
    if not isinstance(shared.hosts, Published):
        shared.drop()
        shared.hosts = Published(3, 2, readers=1, read={"max_lag": "20min"})
        shared.hosts.link.set_round_trip(FAR)
        shared.hosts.start().wait_redundant(90)
        shared.hosts.primary().query("CREATE TABLE notes (number int)")
    yield shared.hosts
    if shared.hosts is not None:
        assert not shared.hosts.violations()


@pytest.fixture(scope="module", autouse=True)
def give_back_network(shared):
    yield
    shared.drop()


def names(members):
    return sorted(member.name for member in members)


def offered(member):
    """Returns the replicas that each of this member's forms names."""
    def named_in(text):
        return names(other for other in member.cluster.members if re.search(re.escape(other.address) + r"\b", text))

    def find(file, pattern):
        return re.search(pattern, (member.directory / "ttorch" / file).read_text(encoding="utf-8"))[0]

    readers = [row for row in member.get("/v1/readers")["readers"] if not row["primary"]]
    primary = member.status()["primary"]
    return {"http": sorted(row["member"] for row in readers),
            "dns": named_in(" ".join(short(DNS_PORT, f"standbys.{ZONE}", server=member.address))),
            "service": [name for name in named_in(find("service", r"\[ro\]\nhost=.*")) if name != primary]}


def wait_offered(member, replicas):
    member.cluster.wait(lambda: member.status() and all(found == names(replicas) for found in offered(member).values()), 20,
                        f"{member} offers {replicas}")


def is_cut_off(member):
    return (status := member.status()) and not status["fresh"]


def test_slow_or_cut_link_leaves_the_primary_alone(sites):
    """The commits return while the link is cut, so none of them waits for it."""
    primary, epoch = sites.primary(), sites.epoch()
    sites.link.set_rate(100_000)
    primary.query("INSERT INTO notes SELECT generate_series(1, 20000)")
    primary.query("INSERT INTO notes VALUES (0)")
    assert sites["m4"].query("SELECT count(*) FROM pg_stat_wal_receiver WHERE flushed_lsn < %s",
                             primary.query("SELECT pg_current_wal_flush_lsn()::text")) == 1
    sites.link.cut()
    lost = [member for member in sites.at(EAST) if member is not primary][-1]
    lost.power_cut()
    while not all(member.has_missed(primary, 5500) for member in sites.at(WEST)):  # by then both ends dial
        primary.query("INSERT INTO notes VALUES (0); SELECT pg_sleep(0.1)")
    lost.power_on()
    sites.link.set_rate(0)
    sites.link.heal()
    sites.wait_redundant(60)
    assert (sites.primary(), sites.epoch()) == (primary, epoch)
    assert "ended the WAL sender" not in primary.log()


def test_readers_prefer_their_site(sites):
    east, west = [member for member in sites.at(EAST) if member is not sites.primary()], sites.at(WEST)
    sites.settle()  # after a cut link, a replica can be offered before its lag is known
    wait_offered(sites.primary(), east)
    wait_offered(sites["m4"], west)
    hosts = re.search(r"host=(\S+)", sites["m4"].ttorch("dsn", "--read"))[1].split(",")
    assert sorted(hosts[:3]) == [member.address for member in west]
    pooled = re.search(r"-read = host=(\S+)", (sites["m4"].directory / "ttorch/pgbouncer").read_text(encoding="utf-8"))[1]
    assert set(pooled.split(",")) <= {member.address for member in west}

    assert "no member with PostgreSQL is at site" in sites["m1"].ttorch("router", "add", "a", "--site", "north", check=False).stderr
    printed = sites["m1"].ttorch("router", "add", "near", "--site", WEST)
    assert f" --site {WEST}\n" in printed and f"TTORCH_ROUTER_SITE={WEST}\n" in printed

    proxy = HAProxy(sites["m1"], "haproxy", "--site", WEST).start()
    try:
        addresses = {member.address for member in west}
        sites.wait(lambda: {(proxy.leads_to(proxy.read_port) or [""])[0] for _ in range(6)} == addresses, 20,
                   "HAProxy uses the replicas at west, and no others")
    finally:
        proxy.stop()


def test_remote_site_serves_reads_without_the_link(sites):
    west, full = sites.at(WEST), sites.at(WEST)[:2]
    router = sites.router(WEST, site=WEST, hold="1s").start()
    sites.wait(lambda: {router.reader() for _ in range(6)} == set(west), 20, "the router uses the replicas at west")
    sites.wait(lambda: all((member.directory / "ttorch/data_age").exists() for member in west), 10, "the ages are stored")
    sites.link.cut()
    sites.primary().query("INSERT INTO notes VALUES (-1)")

    def check_served(why):
        sites.wait(lambda: all(is_cut_off(member) and api.get_text(member.socket, "/read")[0] == 200 for member in west), 30, why)
        wait_offered(sites["m4"], west)
        sites.wait(lambda: {router.reader() for _ in range(6)} == set(west), 20, f"through the router: {why}")

    check_served("the link is cut")
    assert rcode(DNS_PORT, f"primary.{ZONE}", server=sites["m4"].address) == "SERVFAIL"
    assert api.get(sites["m4"].socket, "/v1/readers")[0] == 200

    router.stop()
    (router.directory / "router.json").unlink()
    sites.lose_site(WEST)
    sites.power_on_site(WEST)
    router.start()
    check_served("the hosts and the router have restarted")
    assert [member.query("SELECT count(*) FROM pg_stat_wal_receiver") for member in west] == [0, 0, 0]

    before = sites["m5"].postmaster()
    sites["m5"].kill_postgres()
    sites.wait(lambda: sites["m5"].postmaster() not in (None, before), 20, "PostgreSQL starts again")
    check_served("PostgreSQL has restarted")

    # Its ttorchd was off for an hour, as far as it can tell. PostgreSQL continues, and has a session.
    with contextlib.closing(sites["m4"].connect()) as session:
        sites["m4"].set_clock(HOUR)
        sites["m4"].signal(signal.SIGKILL)
        wait_offered(sites["m5"], [sites["m5"], sites["m6"]])
        sites.wait(lambda: "its data is 36" in str(sites["m4"].get("/v1/readers")), 20, "m4 knows its age")
        sites.wait(lambda: {router.reader() for _ in range(6)} == set(west[1:]), 20, "the router avoids m4")
        sites.wait(lambda: is_ended(session), 20, "its readers must leave")
    sites["m4"].set_clock(0)

    sites.link.heal()
    sites.wait_redundant(60)
    sites.wait(lambda: all(member.query("SELECT count(*) FROM notes WHERE number = -1") for member in full), 20, "they catch up",
               despite=REPLAYS)
    wait_offered(sites["m4"], west)
    router.stop()


def is_ended(session):
    try:
        session.cursor().execute("SELECT 1")
    except psycopg2.Error:
        return True
    return False


def test_move_over_the_longest_link(sites):
    """Raft's leader and votes cross it, although a round trip is as long as the usual election timeout."""
    sites.primary().ttorch("switchover", "--site", WEST, "--yes", timeout=120)
    sites.wait_redundant(60)
    assert sites.primary().site == sites[sites.status()["leader"]].site == WEST
