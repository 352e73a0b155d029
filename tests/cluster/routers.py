"""A ttorch-router beside a test's cluster. It runs as a sidecar does: from variables, and not as root.

    with Router(cluster, hold="2s") as router:
        router.query("SELECT 1")
        router.connect(reads=True)
"""
import contextlib
import itertools
import json
import os
import re
import shutil
import signal
import subprocess

import psycopg2

from cluster import BUILD, as_user, give
from ports import free_ports

_numbers = itertools.count(1)


class Router:
    """Keywords are settings: `max_connections=2` sets TTORCH_ROUTER_MAX_CONNECTIONS, and None leaves one out. Without a
    `token`, it is added to the cluster under `name`, and removed at the end of `with`."""

    def __init__(self, cluster, name=None, token=None, build=BUILD, **settings):
        number = next(_numbers)
        self.cluster, self.name, self.is_added = cluster, name or f"app{number}", token is None
        self.directory = cluster.directory / f"router{number}"
        self.directory.mkdir()
        give(self.directory)
        self.log_file = cluster.directory / f"router{number}.log"
        self.program = shutil.copy2(build / "router/ttorch-router", self.directory)
        self.token = token or re.search(r"TTORCH_ROUTER_TOKEN=(\S+)", cluster.primary().ttorch("router", "add", self.name))[1]
        port, read_port = free_ports(2)
        self.settings = {"members": ",".join(f"{member.address}:{member.peer_port}" for member in cluster.voters),
                         "token": self.token, "listen": "127.0.0.1", "port": port, "read_port": read_port,
                         "directory": self.directory, **settings}
        self.process = None

    def __enter__(self):
        self.start()
        self.wait_routes()
        if self.settings.get("keep_sessions"):  # A member counts a new router after a moment. Until then, its stop does not wait.
            self.wait(lambda: all(row["processes"] for voter in self.cluster.voters if voter.runs()
                                  for row in voter.get("/v1/routers")["routers"] if row["name"] == self.name), "each voter counts it")
        return self

    def __exit__(self, failure, *_more):
        self.stop()
        if self.is_added and failure is None:
            self.remove()

    @property
    def port(self):
        return self.settings["port"]

    @property
    def read_port(self):
        return self.settings["read_port"]

    # ---- its process ----

    def variables(self):
        return {"PATH": "/usr/bin:/bin",
                **{f"TTORCH_ROUTER_{name.upper()}": str(value) for name, value in self.settings.items() if value is not None}}

    def spawn(self, before=(), variables=None, **more):
        """Returns at once. `before` is a command that runs the program, and `more` is for Popen."""
        with self.log_file.open("ab") as log:
            self.process = subprocess.Popen([*before, *as_user([self.program])], env={**self.variables(), **(variables or {})},
                                            cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **more)

    @contextlib.contextmanager
    def logging(self, text):
        """After the block, waits until the running router has logged this text anew."""
        known = len(self.log())
        yield
        self.wait(lambda: text in self.log()[known:], f"it logs {text!r}")

    def start(self, *words, **more):
        """Returns when it listens."""
        with self.logging(" listens on "):
            self.spawn(*words, **more)
        return self

    def restart(self):
        """SIGHUP: the program starts again, and keeps its connections."""
        with self.logging(" listens on "):
            self.process.send_signal(signal.SIGHUP)

    def stop(self):
        if self.process is not None:
            self.process.terminate()
            self.process.wait(30)
            self.process = None

    def remove(self):
        """The cluster forgets it, so it gets no more news."""
        self.cluster.wait(self.cluster.primary, 30, "a primary").ttorch("router", "remove", self.name, "--yes")
        self.is_added = False

    # ---- what it says ----

    def log(self):
        return self.log_file.read_text(encoding="utf-8", errors="replace") if self.log_file.exists() else ""

    def state(self):
        """Its router.json."""
        return json.loads((self.directory / "router.json").read_text(encoding="utf-8"))

    def ttorch(self, *words):
        """Runs the command-line tool as on a host that has only this router. Returns what it printed."""
        return subprocess.run(as_user([self.cluster.program("ttorch"), *words]), stdout=subprocess.PIPE, text=True, timeout=60, check=True,
                              env={**os.environ, "TTORCH_ROUTER_DIRECTORY": str(self.directory)}, cwd=self.directory).stdout

    def wait(self, predicate, what, timeout=20, despite=()):
        def look():
            assert self.process.poll() is None, f"{self.name} has ended with {self.process.returncode}:\n{self.log()}"
            return predicate()
        return self.cluster.wait(look, timeout, f"{self.name}: {what}", despite)

    def wait_routes(self):
        """Waits until it sends writes to the present primary, and reads to all members that stream. The router follows the voter
        that spoke last, and each voter learns a replica's age at its own time. The router's files come after its log."""
        def is_offered(names, voter):
            return all(row["serves_readers"] for row in voter.status()["members"] if row["name"] in names)

        def agrees():
            status = self.cluster.status()
            streaming = sorted(row["name"] for row in status["members"] if row["state"] == "streaming")
            if not all(is_offered(streaming, voter) for voter in self.cluster.voters if voter.runs()) or "routes" not in self.state():
                return False
            said = re.findall(r"writes (?:wait|go to (\S+)); reads (?:wait|go to )(.*)", self.log().rpartition(" listens on ")[2])
            return said and said[-1][0] == status["primary"] and (not streaming or sorted(said[-1][1].split(", ")) == streaming)
        self.wait(agrees, "it knows the primary and the replicas", despite=(FileNotFoundError,))

    # ---- its clients ----

    def conninfo(self, reads=False):
        return f"host=127.0.0.1 port={self.read_port if reads else self.port} user=postgres dbname=postgres"

    def connect(self, reads=False, **more):
        connection = psycopg2.connect(self.conninfo(reads), **more)
        connection.autocommit = True
        return connection

    def query(self, sql, reads=False):
        """The first column of the first row, on a new connection."""
        with contextlib.closing(self.connect(reads, sslmode="disable")) as connection:
            return ask(connection, sql)

    def member_of(self, connection):
        """The member whose PostgreSQL has this session."""
        place = ask(connection, "SELECT host(inet_server_addr()) || ':' || inet_server_port()")
        return next(member for member in self.cluster.data_members if f"{member.address}:{member.port}" == place)


def ask(connection, sql):
    """The first column of the first row, None if there are no rows."""
    with connection.cursor() as cursor:
        cursor.execute(sql)
        row = cursor.fetchone() if cursor.description else None
        return row[0] if row else None
