"""The Flask example as its README starts it: it writes through failover and switchover, and its users read their writes."""
import contextlib
import http.client
import http.cookiejar
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
import uuid

import pytest

from cluster import SOURCE, Cluster, free_ports
from routers import Router

QUICK_START = (SOURCE / "README.md").read_text(encoding="utf-8")
EXAMPLE = SOURCE / "docs/examples/flask"
SETUP, USE = re.findall(r"^```sh\n(.*?)^```$", (EXAMPLE / "README.md").read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
HBA = ["host postgres postgres 127.0.0.1/32 trust", "host all all 127.0.0.1/32 scram-sha-256"]  # the first line is for the fixtures


def query_app(member, sql, *values):
    """Returns one value from the application's database."""
    with contextlib.closing(member.connect(user="app", password="secret", dbname="app")) as connection, connection.cursor() as cursor:
        cursor.execute(sql, values)
        return cursor.fetchone()[0]


class User:
    """Somebody with a cookie jar, who sends what was not acknowledged again, with the same id."""

    def __init__(self, url):
        self.url = url
        self.jar = http.cookiejar.CookieJar()
        self.opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(self.jar))

    def send(self, method, path, body=None):
        """Status, JSON, and whether a replica or the primary was read."""
        request = urllib.request.Request(self.url + path, json.dumps(body).encode() if body else None,
                                         {"Content-Type": "application/json"}, method=method)
        try:
            with self.opener.open(request, timeout=20) as response:
                return response.status, json.loads(response.read() or "null"), response.headers["X-Served-By"]
        except urllib.error.HTTPError as error:
            with error:
                return error.code, json.loads(error.read()), ""

    def put(self, path, body):
        deadline = time.monotonic() + 60
        while (status := self.send("PUT", path, body)[0]) != 204:
            assert status == 503 and time.monotonic() < deadline, f"{path}: {status}"

    def scan(self, bag, place):
        self.put(f"{bag}/scans/{uuid.uuid4()}", {"place": place})

    def bag(self):
        path = f"/bags/{uuid.uuid4()}"
        self.put(path, {"label": "blue"})
        return path

    def places(self, bag):
        """Of the bag's scans, and who told."""
        status, body, server = self.send("GET", bag)
        assert status == 200, f"{bag}: {status} {body}"
        return [scan["place"] for scan in body["scans"]], server


class Warehouse:
    """The application, one process from the first test to the last."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.port, = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        self.script = self.as_here(SETUP)
        self.log = cluster.directory / "warehouse.log"
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(["bash", "-euc", self.script], cwd=SOURCE, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, start_new_session=True,
                                            env={**os.environ, "PYTHONDONTWRITEBYTECODE": "1"})
        self.user = User(self.url)

    def as_here(self, text):
        router = self.cluster.router
        text = text.replace(":5432/", f":{router.port}/").replace(":5433/", f":{router.read_port}/")
        return text.replace("--port 5000", f"--port {self.port}").replace("127.0.0.1:5000", f"127.0.0.1:{self.port}")

    def answers(self):
        assert self.process.poll() is None, self.log.read_text(encoding="utf-8")
        if not all(query_app(member, "SELECT to_regclass('bag')") for member in self.cluster.members):
            return False  # a read on a standby that has not replayed `create-tables` would fail
        try:
            return self.user.send("GET", f"/bags/{uuid.uuid4()}")[0] == 404
        except (OSError, http.client.HTTPException):
            return False

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Served(Cluster):
    """Three members, and the application with its router beside them."""

    warehouse = router = None

    def begin(self):
        self.bootstrap()
        for statement in re.findall(r'^# ttorch psql -c "(CREATE .*)"$', QUICK_START, re.MULTILINE):
            self.primary().query(statement)
        self.settle()
        self.router = Router(self).start()
        self.router.wait_routes()
        self.warehouse = Warehouse(self)
        self.wait(self.warehouse.answers, 30, "the application answers")

    def close(self):
        if self.warehouse is not None:
            self.warehouse.close()
        if self.router is not None:
            self.router.stop()
        super().close()


@pytest.fixture
def cluster(of_file):
    return of_file(lambda: Served(3, postgresql={"hba": HBA}), Served.begin)


@pytest.fixture
def warehouse(cluster):
    return cluster.warehouse


@pytest.fixture
def user(warehouse, cluster, limit):
    """Somebody new, on a cluster that is whole."""
    cluster.wait_redundant(60)
    return User(warehouse.url)


class Busy:
    """A user who scans one bag all the time, and looks after each scan whether it is there."""

    def __init__(self, user):
        self.user, self.bag, self.count, self.servers = user, user.bag(), 0, []
        self.trouble = None
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        try:
            while not self._stop.is_set():
                self.user.scan(self.bag, str(self.count))
                self.count += 1
                places, server = self.user.places(self.bag)
                assert places == [str(number) for number in range(self.count)], "reads its own writes, each once"
                self.servers.append(server)
        except (AssertionError, OSError, http.client.HTTPException) as trouble:
            self.trouble = trouble

    def goes_on(self, cluster, rounds=5):
        """Waits for some more rounds."""
        wanted = len(self.servers) + rounds
        cluster.wait(lambda: self.trouble or len(self.servers) >= wanted, 60, "the user goes on")
        assert not self.trouble, self.trouble

    def reads_on_a_replica(self, cluster):
        seen = len(self.servers)
        cluster.wait(lambda: self.trouble or "replica" in self.servers[seen:], 60, "a replica is read")

    def stop(self):
        self._stop.set()
        self._thread.join(30)
        assert not self.trouble, self.trouble


@pytest.mark.parametrize("how", ["failover", "switchover"])
def test_the_primary_changes(cluster, user, how):
    """A user at work sees nothing of it: no error, each of his scans at once, and once. Nobody restarts anything."""
    busy, epoch = Busy(user), cluster.epoch()
    try:
        busy.goes_on(cluster)
        if how == "failover":
            cluster.primary().kill_postgres()
        else:
            cluster.primary().ttorch("switchover", "--yes")
        cluster.wait_new_epoch(epoch, 60)
        busy.goes_on(cluster)
        cluster.wait_redundant(60)
        busy.reads_on_a_replica(cluster)
    finally:
        busy.stop()


def test_standbys_that_replay_nothing(cluster, user):
    """They serve nobody who has written what they lack, and everybody else."""
    bag, standbys = user.bag(), cluster.standbys()
    for standby in standbys:
        cluster.wait(lambda s=standby: query_app(s, "SELECT count(*) FROM bag WHERE id = %s", bag.removeprefix("/bags/")),
                     20, "it has the bag")
    try:
        for standby in standbys:
            standby.query("SELECT pg_wal_replay_pause()")
            cluster.wait(lambda s=standby: s.query("SELECT pg_get_wal_replay_pause_state()") == "paused", 20, "it is paused")
        user.scan(bag, "last")
        assert user.places(bag) == (["last"], "primary")
        cluster.wait(lambda: User(user.url).places(bag) == ([], "replica"), 5, "a user who has written nothing reads on a standby")
    finally:
        for standby in standbys:  # ttorch ends the sessions of a standby that is too old, so this can take another try
            cluster.wait(lambda s=standby: s.query("SELECT true FROM pg_wal_replay_resume()"), 10, f"{standby} replays again")
    cluster.wait(lambda: user.places(bag) == (["last"], "replica"), 20, "they serve again")


def test_a_member_is_gone(cluster, user):
    """The others tell the router where to write when the primary fails meanwhile."""
    busy, epoch, old, lost = Busy(user), cluster.epoch(), cluster.primary(), cluster.standbys()[0]
    try:
        lost.kill_everything()
        busy.goes_on(cluster)
        old.kill_postgres()
        cluster.wait_new_epoch(epoch, 60)
        busy.goes_on(cluster)
        lost.start()
        cluster.wait_redundant(60)
        busy.reads_on_a_replica(cluster)
    finally:
        busy.stop()


def test_readme(cluster, warehouse, user):
    """The commands of a client."""
    done = subprocess.run(["bash", "-euc", warehouse.as_here(USE)], cwd=cluster.directory, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    assert re.search(r'"place": ?"gate 4"', done.stdout)
    assert re.search(r"^X-Served-By: (replica|primary)", done.stdout, re.MULTILINE)


def test_mistakes_are_told(user):
    assert user.send("PUT", f"/bags/{uuid.uuid4()}/scans/{uuid.uuid4()}", {"place": "gate 4"})[0] == 409
    assert user.send("GET", f"/bags/{uuid.uuid4()}")[0] == 404


def test_a_refused_login_is_told(cluster, user, monkeypatch, caplog):
    """The log names the refusal of a standby, though the primary could answer instead. That of the primary is not tried again."""
    monkeypatch.syspath_prepend(EXAMPLE)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    databases = pytest.importorskip("databases")
    wrong, right = (f"postgresql://{role}:secret@127.0.0.1:{cluster.router.port}/app" for role in ("nobody", "app"))

    def ask(session):
        return session.scalar(databases.text("SELECT 1"))
    assert databases.Databases(right, wrong).read(ask) == (1, "primary")
    with pytest.raises(databases.DBAPIError, match="nobody"):
        databases.Databases(wrong, wrong).read(ask)
    assert "a replica refuses readers" in caplog.text
