"""Taking a right away ends what it has opened, within the 5 s that docs/SECURITY.md promises."""
import contextlib
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from key_hosts import psql_session
from live_files import find_files_with
from test_certificates import Certified
from test_https import Secured
from test_keys import key, reload
from test_people import People

pytestmark = pytest.mark.limit(240)
PROMISED = 5


def test_a_removed_member_loses_its_sessions(trio):
    primary, (removed, other) = trio.primary(), trio.standbys()
    with psql_session(removed, primary, "removed") as runs, psql_session(other, primary, "stays") as other_runs:
        trio.remove(removed)
        trio.wait(lambda: not runs(), PROMISED, "the session ends")
        assert other_runs()


def test_a_dropped_key_cuts_off_its_observer(make_cluster):
    cluster = make_cluster(2, witness=True, observers=1).bootstrap()
    observer, ledger, epoch = cluster.members[3], cluster.ledger(), cluster.epoch()
    for step in "--add", "--swap", "--drop":
        assert observer.status()["fresh"]
        key(cluster, step)
        for member in cluster.voters:
            reload(member)
    ended = f"not connected to {observer}: its key or certificate is no longer accepted"
    cluster.wait(lambda: all(ended in member.log() for member in cluster.voters), PROMISED, "all its links end")
    cluster.primary().ttorch("config", "set", "alerts.key=a-new-secret", "--yes")
    cluster.wait(lambda: not observer.status()["fresh"], 20, "it hears nothing")
    assert not find_files_with(observer.directory, b"a-new-secret")
    cluster.check_ledger(ledger)
    assert cluster.epoch() == epoch


def test_another_ca_ends_the_sessions_of_the_former_one(make_cluster):
    cluster = make_cluster(2)
    certified = Certified(cluster)
    cluster.bootstrap()
    primary, standby = cluster.primary(), cluster.standbys()[0]
    with psql_session(standby, primary, "certified") as runs:
        certified.install(primary, primary.name)
        reload(primary)
        assert runs() and "no longer accepted" not in primary.log(), "a renewal takes no right away"
        certified.directory.rename(cluster.directory / "former")
        Certified(cluster)
        for member in primary, standby:
            reload(member)
        cluster.wait(lambda: not runs(), PROMISED, "the session ends")
    cluster.wait_redundant()


@contextlib.contextmanager
def stream(cluster, url, *words):
    """Gives the process of a client that has got its first event, and a function that counts its events."""
    with tempfile.NamedTemporaryFile() as events, subprocess.Popen(["curl", "-sN", "--noproxy", "*", *words, url], stdout=events) as curl:
        def count():
            return pathlib.Path(events.name).read_bytes().count(b"\ndata: ")
        try:
            cluster.wait(count, 10, "the first event")
            yield curl, count
        finally:
            curl.kill()


def test_a_token_takes_its_streams_along(make_cluster):
    people = People(make_cluster(2), read_needs_token=True)
    cluster, (first, second) = people.cluster, people.cluster.members
    with contextlib.ExitStack() as stack:
        streams = {}
        for name, *words in ("kept",), ("revoked",), ("expires", "--expires", "10s"):
            token = people.add(second, name, "--read", *words).read_text(encoding="utf-8").strip()
            streams[name] = [stack.enter_context(stream(cluster, people.urls[second] + path, "-H", f"Authorization: Bearer {token}"))[0]
                             for path in ("/v1/topology/stream", "/v1/dashboard/stream")]

        def have_ended(name):
            return [curl.poll() is not None for curl in streams[name]]
        first.ttorch("token", "revoke", "revoked")
        cluster.wait(lambda: all(have_ended("revoked")), PROMISED, "the streams of the revoked token end")
        cluster.wait(lambda: all(have_ended("expires")), 10 + PROMISED, "those of the expired token end")
        assert not any(have_ended("kept"))


def test_another_ca_ends_the_streams_of_https(make_cluster):
    secured = Secured(make_cluster(1))
    files, clients = secured.directory, secured.directory / "clients.pem"
    shutil.copy(files / "ca.pem", clients)
    secured.start(client_ca_file=str(clients))
    with stream(secured.cluster, f"https://127.0.0.1:{secured.port}/v1/dashboard/stream", "--cacert", files / "ca.pem",
                "--cert", files / "client.pem", "--key", files / "client.key") as (curl, count):
        clients.write_bytes((files / "other-ca.pem").read_bytes() + (files / "ca.pem").read_bytes())
        reload(secured.member)
        before = count()
        secured.cluster.wait(lambda: count() > before + 1, 10, "a further CA takes no right away")
        shutil.copy(files / "other-ca.pem", clients)
        reload(secured.member)
        curl.wait(PROMISED)
