"""Taking a right away ends what it has opened, within the 5 s that docs/SECURITY.md promises."""
import pytest

from key_hosts import psql_session
from test_certificates import Certified
from test_keys import key, reload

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
    assert not any(b"a-new-secret" in file.read_bytes() for file in observer.directory.rglob("*") if file.is_file())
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
