"""Readers are spread over the replicas, and none is sent to one that is too old."""
import asyncio
import collections
import contextlib
import os
import re

import dj_database_url
import django.conf
import django.db.utils
import psycopg
import psycopg2
import pytest
import sqlalchemy

import api
from cluster import PASSWORD, SOURCE, free_ports
from nameserver import short
from poolers import HAProxy, HostMember, PooledCluster

SESSIONS = 20
ZONE = "db.example.org"
USER = "an:n@x%y"  # as Azure and directory servers name people, and worse


class Replica(HostMember):
    """All have the same port, as hosts have: PgBouncer takes several hosts with one port only."""

    def __init__(self, cluster, name, peer_port, _port):
        super().__init__(cluster, name, peer_port, cluster.postgres_port)

    def settings(self):
        base = super().settings()
        base["read"] = {"max_lag": "2s", "longest_query": "10min", "move_back": "3s"}
        base["publish"] |= {"service_file": str(self.directory / "services"), "env_file": str(self.directory / "urls"), "user": USER}
        base["dns"] = {"zone": ZONE, "listen": [self.address], "port": self.cluster.dns_port}
        return base


class Readable(PooledCluster):
    member_type = Replica

    def __init__(self):
        self.postgres_port, self.dns_port = free_ports(2)
        self.haproxy = None
        super().__init__()

    def begin(self):
        self.bootstrap()
        self.start_poolers()
        self.haproxy = HAProxy(self.members[0]).start()
        self.primary().query("CREATE TABLE note (text text)")
        self.primary().query(f'CREATE ROLE "{USER}" SUPERUSER LOGIN')
        self.wait(lambda: all(member.query("SELECT count(*) FROM pg_roles WHERE rolname = %s", USER) for member in self.members),
                  10, "the replicas have the table and the role")

    def readers(self):
        """The replicas that take readers, as the first member says."""
        answer = self.members[0].get("/v1/readers") or {"readers": []}
        return {row["member"] for row in answer["readers"] if not row["primary"]}


@pytest.fixture
def served(of_file, limit):
    cluster = of_file(Readable, Readable.begin)
    cluster.wait_redundant(60)
    cluster.wait(lambda: len(cluster.readers()) == 2, 30, "both replicas serve readers")
    # PgBouncer learns of them last: its file is written after the other ones.
    cluster.wait(lambda: set(cluster.poolers["m1"].database("postgres-read")["host"].split(",")) ==
                 {member.address for member in cluster.standbys()}, 30, "the files and PgBouncer have both replicas")
    return cluster


def spread(conninfo, wait_turn=None):
    """How many of the sessions that are open at the same time are at each member."""
    with contextlib.ExitStack() as stack:
        found = collections.Counter()
        for _ in range(SESSIONS):
            if wait_turn:
                wait_turn(found)
            connection = psycopg2.connect(conninfo())
            stack.callback(connection.close)
            cursor = connection.cursor()
            cursor.execute("SHOW cluster_name")
            found[cursor.fetchone()[0]] += 1
    return found


def lead_to(form, cluster, member):
    """Whether all of them are there. Load balancers end sessions at a replica that they leave out."""
    try:
        return set(spread(lambda: FORMS[form](cluster))) == {member.name}
    except psycopg2.OperationalError:
        return False


def by_service(cluster):
    os.environ["PGSERVICEFILE"] = str(cluster.members[0].directory / "services")
    return "service=ro"


def by_name(cluster):
    """A program that knows only a host name, and asks for its address for each connection."""
    address, = short(cluster.dns_port, f"read.{ZONE}", server=cluster.members[0].address)
    return f"host={address} port={cluster.postgres_port} user=postgres dbname=postgres"


def published(cluster, name):
    return (cluster.members[0].directory / name).read_text(encoding="utf-8")


def by_url(cluster):
    """Of a program that has read the variables when it started. Debian 12's libpq takes the first host."""
    return re.search(r'^READ_REPLICA_POOL_URL="(.*)"$', published(cluster, "urls"), re.MULTILINE)[1]


def leader(cluster, name, pattern):
    """The first replica of a published file, read under another name: so ttorchd does not count a reader."""
    copy = cluster.members[0].directory / "unseen" / name
    copy.parent.mkdir(exist_ok=True)
    os.link(cluster.members[0].directory / name, copy)
    try:
        address = re.search(pattern, copy.read_text(encoding="utf-8"), re.DOTALL)[1]
    finally:
        copy.unlink()
    return next(member.name for member in cluster.members if member.address == address)


def in_turn(cluster, name, pattern):
    """A program that lets ttorchd write the order for the next reader first. Quicker ones share a text, and it makes up for them.
    `found` counts where the sessions really are, because ttorchd can replace the text between this look and the connection."""
    def wait_turn(found):
        fewest = min(found[member.name] for member in cluster.standbys())
        cluster.wait(lambda: found[leader(cluster, name, pattern)] == fewest, 30, f"the next turn in {name}")

    return wait_turn


FORMS = {
    "dns": by_name,
    "service": by_service,
    "dsn": lambda cluster: cluster.members[0].ttorch("dsn", "--read", "--user", "postgres", "--database", "postgres"),
    "haproxy": lambda cluster: f"host=127.0.0.1 port={cluster.haproxy.read_port} user=postgres dbname=postgres",
    "pgbouncer": lambda cluster: (f"host=127.0.0.1 port={cluster.poolers['m1'].port} user=postgres password='{PASSWORD}' "
                                  "dbname=postgres-read"),
}


@pytest.mark.limit(240)
def test_sessions_are_spread_evenly(served):
    """Also with a libpq that takes the first host of each list."""
    served.wait(served.haproxy.leads_right, 30, "HAProxy leads to a replica")
    turns = {"service": in_turn(served, "services", r"\[ro\]\nhost=([^,\n]+)"),
             "environment": in_turn(served, "urls", r'READ_REPLICA_POOL_URL="[^"]*[?&]host=([^,&]+)')}
    for name, form in {**FORMS, "environment": by_url}.items():
        found = spread(lambda form=form: form(served), turns.get(name))
        assert found.keys() == {member.name for member in served.standbys()}, f"{name}: {found}"
        assert max(found.values()) - min(found.values()) <= SESSIONS // 10, f"{name}: {found}"


WHO = "SELECT current_user, pg_is_in_recovery()"


def by_psycopg(url):
    with psycopg.connect(url) as connection:
        return connection.execute(WHO).fetchone()


def by_sqlalchemy(url):
    with sqlalchemy.create_engine(url).connect() as connection:
        return tuple(connection.execute(sqlalchemy.text(WHO)).one())


def by_django(url):
    """Its settings, in a program that is no web application."""
    if not django.conf.settings.configured:
        django.conf.settings.configure(USE_TZ=True)
    connection = django.db.utils.ConnectionHandler({"default": dj_database_url.parse(url)})["default"]
    try:
        with connection.cursor() as cursor:
            cursor.execute(WHO)
            return cursor.fetchone()
    finally:
        connection.close()


def test_common_libraries_accept_the_urls(served):
    """As they are published, also for a role whose name has characters that mean something in a URL."""
    served.wait(lambda: f"TTORCH_PRIMARY=\"{served.primary()}\"" in published(served, "urls"), 30, "the URLs name the primary")
    for name, is_replica in (("PRODUCTION_DATABASE_URL", False), ("READ_REPLICA_POOL_URL", True), ("READ_REPLICA_1_URL", True)):
        url = re.search(f'^{name}="(.*)"$', published(served, "urls"), re.MULTILINE)[1]
        for library in by_psycopg, by_sqlalchemy, by_django:
            assert library(url) == (USER, is_replica), f"{library.__name__} {name}"


def test_asyncpg_connects_as_the_manual_says(served):
    page = (SOURCE / "docs/clients/PYTHON.md").read_text(encoding="utf-8")
    program = re.search(r"^```python\n(import pathlib\n.*?)^```$", page, re.MULTILINE | re.DOTALL)[1]
    names = {}
    exec(program.replace("/run/ttorch/database.env", str(served.members[0].directory / "urls")), names)  # pylint: disable=exec-used

    async def who(name):
        connection = await names["connect"](name)
        try:
            return tuple(await connection.fetchrow(WHO))
        finally:
            await connection.close()

    assert asyncio.run(who("TTORCH_PLAIN_WRITE_URL")) == (USER, False)
    assert asyncio.run(who("TTORCH_PLAIN_READ_URL")) == (USER, True)


def session_at(member, conninfo):
    """None if it leads to another one."""
    connection = psycopg2.connect(conninfo)
    connection.autocommit = True
    with connection.cursor() as cursor:
        cursor.execute("SHOW cluster_name")
        if cursor.fetchone()[0] == member.name:
            return connection
    connection.close()
    return None


def is_ended(connection):
    """By the server, between two transactions."""
    try:
        connection.cursor().execute("SELECT 1")
    except psycopg2.OperationalError:
        return True
    return False


@pytest.mark.limit(240)
def test_a_replica_that_replays_nothing_serves_nobody(served):
    """PostgreSQL itself goes on to tell no lag. Status and load balancers say why the replica is left out."""
    stuck, good = served.standbys()
    stuck.query("SELECT pg_wal_replay_pause()")
    try:
        served.wait(lambda: served.readers() == {good.name}, 30, "only the other one serves readers")
        served.wait(lambda: api.get(stuck.socket, "/read")[0] == 503, 10, f"{stuck} finds its data too old, too")
        assert api.get(stuck.socket, "/replica?lag=2s")[0] == 503
        served.wait(lambda: re.search(rf"{stuck} does not serve readers: its data is .* old, and read.max_lag is 2 s",
                                      served.members[0].ttorch("status")), 10, "the status says why")
        for form in FORMS:
            served.wait(lambda form=form: lead_to(form, served, good), 20, f"{form} leaves it out")
        good.query("SELECT pg_wal_replay_pause()")
        primary = served.primary()
        served.wait(lambda: api.get(primary.socket, "/read")[0] == 200, 30, "readers use the primary")
        for form in FORMS:
            served.wait(lambda form=form: lead_to(form, served, primary), 40, f"{form} leads to the primary")
        reader = served.wait(lambda: session_at(primary, "service=ro"), 20, "the service leads to the primary")
        writer = session_at(primary, "service=rw")
    finally:
        for member in stuck, good:  # ttorch ends the sessions of a replica that is too old, so this can take another try
            served.wait(lambda m=member: m.query("SELECT true FROM pg_wal_replay_resume()"), 10, f"{member} replays again")
    served.wait(lambda: len(served.readers()) == 2, 30, "both serve readers again")
    served.wait(lambda: api.get(primary.socket, "/read")[0] == 503, 30, "readers leave the primary")
    served.wait(lambda: is_ended(reader), 30, "the session of a reader at the primary is ended")
    assert not is_ended(writer)
    writer.close()


@pytest.mark.limit(240)
def test_what_clients_meet_is_told(served):
    """Refused logins, and the query for which a replay waits; `ttorch check` has it, too."""
    primary, replica = served.primary(), served.standbys()[0]
    report = replica.connect()
    report.autocommit = False
    try:
        report.cursor().execute("SELECT count(*) AS long_report, 'password' FROM note")
        primary.query("ALTER TABLE note ADD COLUMN IF NOT EXISTS more text")
        for _ in range(10):
            with pytest.raises(psycopg2.OperationalError):
                psycopg2.connect(primary.conninfo().replace("dbname=postgres", "dbname=nowhere"))

        def problems():
            return {problem["kind"]: problem["text"] for row in served.status()["members"] for problem in row["problems"]}

        served.wait(lambda: {"logins", "delayed_replay"} <= problems().keys(), 40, "both are told")
        assert problems()["delayed_replay"].endswith(" s old: SELECT"), "the rest can be a secret"
        checked = served.members[0].ttorch("check", check=False)
        assert checked.returncode in (1, 2) and "PostgreSQL rejected" in checked.stdout
    finally:
        report.close()
    served.wait(lambda: len(served.readers()) == 2, 30, "the replay continues")
