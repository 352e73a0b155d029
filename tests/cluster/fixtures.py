"""Clusters for tests, and what one wants to know about those that failed."""
import pathlib
import signal

import pytest

from cluster import BUILD, Cluster, Member
from ledger import DENSE_PAUSE, SPARSE_PAUSE
from limit import limit, pytest_configure  # noqa: F401


class Clusters:
    """Those of one test, and those that tests share until one of them fails."""

    def __init__(self):
        self.own = []
        self.shared = {}  # by name
        self.hurt = set()  # names: the next test that wants one gets a new one
        self.taken = set()  # names: by the test that runs

    def make(self, *args, **options):
        self.own.append(Cluster(*args, **options))
        return self.own[-1]

    def take(self, name, make, begin):
        """The shared one of this name; if there is none, or it is hurt: what `make` returns, after `begin` of it."""
        self.taken.add(name)
        if name in self.hurt:
            self.drop(name)
        if name not in self.shared:
            self.shared[name] = make()
            begin(self.shared[name])
        return self.shared[name]

    def drop(self, name):
        cluster = self.shared.pop(name, None)
        self.hurt.discard(name)
        if cluster is not None:
            cluster.close()

    def in_use(self):
        """Those of the test that runs."""
        return [*self.own, *(self.shared[name] for name in self.taken & set(self.shared))]

    def close_own(self):
        while self.own:
            self.own.pop().close()


@pytest.fixture(scope="session")
def clusters():
    Member.catches_up = True
    every = Clusters()
    yield every
    every.close_own()
    for name in list(every.shared):
        every.drop(name)


@pytest.fixture(scope="module")
def of_file(clusters, request):
    """of_file(make, begin): a cluster that the tests of one file share."""
    name = request.module.__name__
    yield lambda make, begin: clusters.take(name, make, begin)
    clusters.drop(name)


def pytest_runtest_setup(item):
    Cluster.short_periods = item.get_closest_marker("short_periods") is not None
    Cluster.ledger_pause = DENSE_PAUSE if item.path.parent.name == "failover" else SPARSE_PAUSE


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test says what its members say, and its logs are kept."""
    report = (yield).get_result()
    clusters = item.funcargs.get("clusters")
    if clusters is None:
        return
    if report.failed:
        signal.alarm(0)
        clusters.hurt |= clusters.taken
        logs = BUILD / "test-logs" / item.name.replace("/", "-")
        for cluster in clusters.in_use():
            report.sections.append(("the cluster", cluster.describe()))
            cluster.keep_logs(logs)
            (logs / "failure").write_text(report.longreprtext, encoding="utf-8")
    if call.when == "teardown":
        clusters.taken.clear()


@pytest.fixture(autouse=True)
def no_race():
    """Programs of build-tsan/ write their reports to these files: tests/run/threads.c."""
    yield
    files = list(pathlib.Path("/tmp").glob("ttorch-race.*")) if BUILD.name == "build-tsan" else []
    reports = "".join(file.read_text(encoding="utf-8") for file in files)
    for file in files:
        file.unlink()
    assert not reports, reports


@pytest.fixture
def make_cluster(clusters, limit):
    """Makes clusters that are gone after the test: make_cluster(data=3, witness=False, **options)."""
    yield clusters.make
    signal.alarm(30)
    clusters.close_own()


@pytest.fixture
def trio(make_cluster, request):
    """Three members, fully redundant, for this test alone."""
    options = request.node.get_closest_marker("trio")
    cluster = make_cluster(3, **(options.kwargs if options else {})).bootstrap()
    yield cluster
    ended = [member.last_words() for member in cluster.members if member.has_failed()]
    assert not ended, f"ttorchd has ended by itself: {ended}"


@pytest.fixture
def solo(make_cluster):
    """One member, for what needs a server but no standby."""
    return make_cluster(1).bootstrap()


@pytest.fixture
def ledger(trio):
    """A client of `trio` that writes all the time."""
    writer = trio.ledger()
    yield writer
    writer.stop()
