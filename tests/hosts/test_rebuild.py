"""All hosts of a cluster that looks like production are destroyed, and new ones get it back from its encrypted bucket."""
import concurrent.futures
import http.server
import pathlib
import re
import shutil
import tempfile
import threading
import time

import psycopg2
import pytest

import readme
from booted import NETWORK, waited
from bucket import URL, Bucket
from cluster import SOURCE, give
from ledger import Ledger
from outside import execute
from production import authority, content
from production.traffic import Anywhere, Traffic

OUTSIDE = f"{NETWORK}.254"
TLS = "/etc/ssl/ttorch"
DATA = "/var/lib/postgresql/main"
REPOSITORY = f"--repository {URL} --settings /root/s3.conf"
LOCKED_OUT = "host all billing all reject"


class Webhook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.bodies.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


class World:
    """What outlives the hosts."""

    def __init__(self, hosts):
        self.hosts, self.directory = hosts, pathlib.Path(tempfile.mkdtemp(prefix="ttorch-world-"))
        give(self.directory)
        authority.issue(self.directory / "tls", [host.address for host in hosts])
        self.verify = f"sslmode=verify-full sslrootcert={self.directory}/tls/ca.pem"
        self.dba = self.address_dba(hosts)
        self.bucket = Bucket(self.directory / "s3", OUTSIDE)
        self.webhook = http.server.HTTPServer((OUTSIDE, 0), Webhook)
        self.webhook.bodies = []
        threading.Thread(target=self.webhook.serve_forever, daemon=True).start()

    def address_dba(self, hosts):
        return Anywhere([(host.address, 5432) for host in hosts], f"user=dba password=secret {self.verify}")

    def provide(self, host):
        """What no backup has: steps 1 and 2 of the page."""
        host.type(f"localedef -i en_US -f UTF-8 {content.LOCALE} && install -d -o postgres -m 0700 /srv/fast /srv/wal")
        for name, source, mode in ("ca.crt", "ca.pem", "0644"), ("server.crt", "server.pem", "0644"), ("server.key", "server.key", "0600"):
            host.write(f"{TLS}/{name}", (self.directory / "tls" / source).read_bytes(), mode, "postgres")
        host.write("/root/s3.conf", self.bucket.settings(), "0600")

    def ttorch(self, *words):
        return waited(self.hosts.primary, 30, "a primary").type(" ".join(["ttorch", *words]), timeout=240)

    def close(self):
        self.webhook.shutdown()
        self.webhook.server_close()
        self.bucket.close()
        shutil.rmtree(self.directory)


@pytest.fixture
def world(shared, limit):
    hosts = shared.bootstrap()
    outlives = World(hosts)
    yield outlives
    outlives.close()
    shared.drop()


def on_all(hosts, function):
    with concurrent.futures.ThreadPoolExecutor() as people:
        list(people.map(function, hosts))


def read_commands(file, heading):
    """Those of the first block below that heading."""
    text = (SOURCE / "docs" / file).read_text(encoding="utf-8").split(f"# {heading}\n")[1]
    return [line.split("  #")[0].strip() for line in re.search(r"```sh\n(.*?)```", text, re.DOTALL)[1].splitlines()]


def make_production(world):
    hosts = world.hosts
    readme.bootstrap(hosts)
    hosts.wait_whole()
    readme.let_in(hosts)
    on_all(hosts, world.provide)
    for host in hosts:
        host.type(f"systemctl stop ttorchd@ttorch && mv {DATA}/pg_wal/* /srv/wal && rmdir {DATA}/pg_wal && "
                  f"ln -s /srv/wal {DATA}/pg_wal && systemctl start ttorchd@ttorch")
        hosts.wait_whole()
    for heading in "Make clients verify it", "Require TLS":
        hosts.primary().type(read_commands("TLS.md", heading)[0], answer="y\n")
    world.ttorch("config set --yes", *(f"'{name}={value}'" for name, value in content.PARAMETERS.items()))
    world.ttorch("config set --yes", f"'hba={LOCKED_OUT}'", f"alerts.webhook=http://{OUTSIDE}:{world.webhook.server_port}/")
    world.ttorch("restart --pending --yes")
    world.ttorch("psql -c \"CREATE ROLE dba SUPERUSER LOGIN PASSWORD 'secret'\"")
    world.ttorch("token add monitor --read")
    hosts.wait_whole()
    content.fill(world.address_dba([hosts.primary()]), "/srv/fast")  # a standby gets each new database a moment later
    world.ttorch("backup enable --yes", REPOSITORY)
    hosts.wait_whole()


def archive_all(world):
    segment, = execute(world.dba, "postgres", "SELECT pg_current_xact_id()", "SELECT pg_walfile_name(pg_switch_wal())")
    waited(lambda: execute(world.dba, "postgres", ("SELECT 1 FROM pg_stat_archiver WHERE last_archived_wal >= %s", [segment])), 60,
           f"{segment} is archived")


def destroy(hosts):
    for host in hosts:
        host.power_cut()
        host.make_bare()
    hosts.start()


def rebuild(world):
    hosts = world.hosts
    first, *others = hosts
    on_all(hosts, lambda host: (readme.type_on(host, "Install"), world.provide(host)))
    first.type("ttorch init")
    enable, *rest = read_commands("BACKUP.md", "After the loss of all hosts")
    assert "of an earlier cluster" in first.type(enable.replace("--repository /srv/backup", REPOSITORY), fails=True, answer="y\n")
    for line in rest:
        print(first.type(line, answer="y\n", timeout=240))
    for host in others:
        host.type(readme.printed_for(first.type(f"ttorch member add {host}"))[host.name], timeout=240)
    hosts.wait_whole(120)


@pytest.mark.limit(400)
def test_all_hosts_destroyed(world):
    """All hosts are destroyed, and new ones restore the cluster from an encrypted S3 repository"""
    hosts = world.hosts
    make_production(world)
    traffic = Traffic(world.directory, OUTSIDE, 5432, world.dba, world.ttorch, waited)
    try:
        traffic.start()
        execute(world.dba, "app", "SET ROLE app", "CREATE TABLE ledger (number bigint)")
        hosts.ledger = Ledger([f"{host.conninfo()} {world.verify}" for host in hosts]).start()
        hosts.wait_writes(time.monotonic())
        traffic.wait_flowing()
        archived = {number for number, _ in list(hosts.ledger.acknowledged)}
        archive_all(world)
        destroy(hosts)
    finally:
        traffic.close()
    rebuild(world)

    hosts.wait_writes(time.monotonic())  # the same application, which was never restarted
    assert archived <= set(execute(world.dba, "app", "SELECT number FROM ledger"))
    assert not content.find_damage(world.dba)
    assert "monitor" in world.ttorch("token list")
    for login in {"sslmode": "disable"}, {"user": "billing", "dbname": "billing"}:
        with pytest.raises(psycopg2.OperationalError, match="pg_hba.conf rejects"):
            psycopg2.connect(hosts.primary().conninfo(), **login)
    world.webhook.bodies.clear()
    lost = hosts.primary()
    lost.power_cut()
    hosts.wait_writes(time.monotonic())
    waited(lambda: any(f"{lost} does not answer" in body for body in world.webhook.bodies), 60, "an alert arrives")
