"""The ways from the applications' host into a cluster, and the clusters behind them."""
import re
import shutil
import subprocess

import psycopg2.extensions
import yaml

from app_host import ADDRESS, HBA, SECRET
from cluster import BUILD, PASSWORD, as_user, give, merge, neighbour
from patroni_hosts import API, PatroniHost, PatroniHosts
from peers import Ttorch
from quick import wait_possible
from swift import SwiftHost

HTTP, POOLER = 8008, 6432  # ports
PARAMETERS = {"max_connections": "100"}  # PostgreSQL's default


def make_certificate(directory, name):
    """Returns the paths of a key and its certificate. The key is of the same kind as those that ttorch makes."""
    key, certificate = (str(directory / f"{name}-tls.{ending}") for ending in ("key", "crt"))
    subprocess.run(as_user(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj",
                            f"/CN={name}", "-keyout", key, "-out", certificate]), capture_output=True, check=True)
    return key, certificate


# ---- the clusters ----

class TtorchHost(SwiftHost):
    def settings(self):
        base = super().settings()
        if self.port is None:
            return base
        return merge(base, {"postgresql": {"hba": [*HBA, *base["postgresql"]["hba"]], "parameters": PARAMETERS},
                            "http": {"listen": self.address, "port": HTTP}})


class TtorchHosts(Ttorch):
    member_type = TtorchHost
    build = BUILD  # has the router

    def __init__(self, **options):
        super().__init__(**options)
        self.watched = False  # Those questions would add load.

    def restart_all(self):
        self.primary().ttorch("restart", "--yes", timeout=120)

    def forecast(self):
        """Returns the seconds that `ttorch status` expects a failover to take, if it names a time."""
        milliseconds = (self.status().get("takeover") or {}).get("time_ms")
        return milliseconds and milliseconds / 1000

    def wait_ready(self):
        """Waits for the state in which a cluster spends nearly all of its life."""
        self.wait_redundant(30)
        self.wait_coordinator()
        if self.options.get("failover") == "quick":
            wait_possible(self)


class PooledHost(TtorchHost):
    def settings(self):
        return merge(super().settings(), {
            "publish": {"pgbouncer_file": str(self.directory / "databases.ini")},
            "pgbouncer": {"poolers": {"app": f"{ADDRESS}:{POOLER}"}, "password_file": str(self.cluster.directory / "password")}})


class PooledHosts(TtorchHosts):
    member_type = PooledHost


class PatroniTlsHost(PatroniHost):
    def settings(self):
        return merge(super().settings(), {"postgresql": {"parameters": PARAMETERS}})

    def write_config(self, **_):
        """Adds a certificate, and the lines for the applications."""
        super().write_config()
        key, certificate = make_certificate(self.cluster.directory, self.name)
        settings = yaml.safe_load(self.config.read_text(encoding="utf-8"))
        tls = {"ssl": "on", "ssl_key_file": key, "ssl_cert_file": certificate, "password_encryption": "scram-sha-256"}
        merge(settings, {"postgresql": {"parameters": tls, "pg_hba": [*HBA, *settings["postgresql"]["pg_hba"]]}})
        settings["bootstrap"]["dcs"]["synchronous_mode_strict"] = False  # ttorch's `quorum` also goes on without a standby.
        self.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")


class PatroniTlsHosts(PatroniHosts):
    member_type = PatroniTlsHost

    def __init__(self, **options):
        super().__init__(strict=True, **options)

    def forecast(self):
        return None

    def restart_standby(self, standby):
        started = standby.query("SELECT pg_postmaster_start_time()")
        standby.ask("POST", "/restart")
        self.wait(lambda: standby.query("SELECT pg_postmaster_start_time()") != started, 60, f"{standby} restarts", despite=psycopg2.Error)

    def restart_all(self):
        """Does what an operator does with patronictl. The switchover restarts the primary's PostgreSQL."""
        for standby in self.standbys():
            self.restart_standby(standby)
            self.wait_ready()
        self.switchover()

    def wait_ready(self):
        self.wait_redundant(30)


# ---- the ways ----

class Way:
    """`ports` are those for writers and readers on the applications' host."""

    hosts_type, shape = TtorchHosts, {}
    ports = {}
    period = 0.2  # seconds between two checks or renewals of the lease: an event comes at a random moment between them
    spreads = True  # A new reader soon reaches a replica that has none.
    one_address = True  # node-pg accepts no list of hosts.

    def __init__(self, hosts, host):
        self.hosts, self.host = hosts, host

    def locate(self, role):
        return {"host": "127.0.0.1", "port": self.ports[role], "dbname": "postgres"}

    def keywords(self, role):
        """Returns libpq's keywords for a connection in this role."""
        return {**self.locate(role), "user": role, "password": SECRET}

    def write(self, name, text):
        path = self.hosts.directory / name
        path.write_text(text, encoding="utf-8")
        path.chmod(0o600)
        give(path)
        return path

    def wait_open(self):
        hosts = self.hosts
        hosts.wait(lambda: self.host.find_server(self.keywords("writer")) == hosts.primary().address, 20, "writers reach the primary")
        hosts.wait(lambda: self.host.find_server(self.keywords("reader")) in [each.address for each in hosts.standbys()], 20,
                   "readers reach a replica")


class Router(Way):
    ports = {"writer": 5432, "reader": 5433}

    def __init__(self, hosts, host, **variables):
        super().__init__(hosts, host)
        program = shutil.copy2(hosts.build / "router/ttorch-router", hosts.directory / "bin")
        token = re.search(r"ttorch join \S+ (\S+)", hosts.primary().ttorch("router", "add", host.name))[1]
        members = ",".join(f"{member.address}:{member.peer_port}" for member in hosts.members)
        self.process = host.start("router", as_user([program]), TTORCH_ROUTER_MEMBERS=members, TTORCH_ROUTER_TOKEN=token, **variables)


class QuickRouter(Router):
    shape = {"failover": "quick"}


class KeepingRouter(Router):
    """It keeps the sessions of clients that ask for no TLS, and uses TLS itself."""

    sslmode = "disable"

    def __init__(self, hosts, host):
        super().__init__(hosts, host, TTORCH_ROUTER_KEEP_SESSIONS="on")

    def locate(self, role):
        return {**super().locate(role), "sslmode": self.sslmode}

    def wait_examined(self, count):
        """The router's first look at a session costs several times as much as the later ones."""
        def has_examined():
            router, = self.hosts.primary().get("/v1/routers")["routers"]
            return router["writers"] == count and router["movable"] == (count if self.sslmode == "disable" else 0)
        self.hosts.wait(has_examined, 30, "the router reports all sessions")


class HAProxy(Way):
    ports = {"writer": 5000, "reader": 5001}
    period = 0.5

    def __init__(self, hosts, host):
        super().__init__(hosts, host)
        self.process = host.start("haproxy", as_user([neighbour("haproxy"), "-db", "-f", self.write("haproxy.cfg", self.configure())]))

    def configure(self):
        return self.hosts.primary().ttorch("haproxy-config", "--bind", "127.0.0.1")


class PatroniHAProxy(HAProxy):
    hosts_type = PatroniTlsHosts
    period = 1  # Patroni's loop_wait

    def configure(self):
        """Has the checks of `ttorch haproxy-config`, and holds new connections while there is no server."""
        lines = ["global", "maxconn 2000", "defaults", "mode tcp", "timeout client 30m", "timeout server 30m", "timeout check 500ms",
                 "timeout connect 250ms", "retries 60", "option redispatch 1",
                 "default-server inter 200ms fastinter 100ms downinter 200ms rise 1 on-marked-down shutdown-sessions"]
        for role, path, checks in (("writer", "/primary", "fall 4"), ("reader", "/replica", "inter 500ms fall 2")):
            lines += [f"listen {role}", f"bind 127.0.0.1:{self.ports[role]}", f"option httpchk HEAD {path}",
                      "server hold 127.0.0.1:1 backup",
                      *(f"server {each} {each.address}:{each.port} check port {API} {checks}" for each in self.hosts.members)]
        return "\n".join(lines) + "\n"


class PgBouncer(Way):
    """Runs on the applications' host. An observer writes its file; that one has a namespace of its own here, which never fails."""

    hosts_type, shape = PooledHosts, {"observers": 1}
    spreads = False  # A new client gets a session that is open already.

    def __init__(self, hosts, host):
        super().__init__(hosts, host)
        passwords = {"pgbouncer": PASSWORD, "writer": SECRET, "reader": SECRET}
        users = self.write("userlist.txt", "".join(f'"{user}" "{password}"\n' for user, password in passwords.items()))
        key, certificate = make_certificate(hosts.directory, "pgbouncer")
        printed = hosts.members[-1].ttorch("pgbouncer-config", "--directory", str(hosts.directory), "--users", str(users), "--log",
                                           str(hosts.directory / "pgbouncer.log"), "--tls-cert", certificate, "--tls-key", key)
        host.start("pgbouncer-start", as_user([neighbour("pgbouncer"), "-q", self.write("pgbouncer.ini", printed)]))

    def locate(self, role):
        return {"host": "127.0.0.1", "port": POOLER, "dbname": "postgres" if role == "writer" else "postgres-read"}


class Dsn(Way):
    spreads = one_address = False

    def __init__(self, hosts, host):
        super().__init__(hosts, host)
        self.printed = {role: hosts.primary().ttorch("dsn", "--database", "postgres", *words)
                        for role, words in (("writer", []), ("reader", ["--read"]))}

    def locate(self, role):
        return psycopg2.extensions.parse_dsn(self.printed[role].strip())


WAYS = {"router": Router, "quick": QuickRouter, "kept": KeepingRouter, "haproxy": HAProxy, "patroni": PatroniHAProxy,
        "pgbouncer": PgBouncer, "dsn": Dsn}
