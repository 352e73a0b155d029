"""Three hosts on which the README's lines were typed, shared by the scenarios as long as none fails."""
import os
import pathlib
import sys
import time

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))

from booted import Hosts  # noqa: E402, I001: it knows where the others are
import limit as limits  # noqa: E402
import readme  # noqa: E402
from limit import limit  # noqa: E402, F401
from sharing import Shared, pytest_runtest_makereport  # noqa: E402, F401

RELEASE = os.environ["TTORCH_RELEASE"]


def pytest_configure(config):
    limits.pytest_configure(config)
    config.addinivalue_line("markers", "everyday: ./dev test all runs it; only a release runs the other scenarios")


def begin(hosts):
    began = time.monotonic()
    readme.bootstrap(hosts)
    hosts.wait_whole()
    hosts.founded_in = time.monotonic() - began
    readme.let_in(hosts)
    hosts.begin_ledger()


@pytest.fixture(scope="session")
def shared():
    one = Shared(lambda count=3: Hosts(RELEASE, count), begin)
    yield one
    one.drop()


@pytest.fixture(autouse=True)
def scenario(request, record_property):
    """table.py prints what is recorded here, and by the tests."""
    parameters = request.node.callspec.params if hasattr(request.node, "callspec") else {}
    record_property("scenario", request.node.function.__doc__.format(**parameters))


@pytest.fixture
def hosts(shared, limit, record_property):
    """All three well, and a client that writes. After the scenario they must be so again by themselves, no acknowledged
    row may be lost, nobody cloned, and their histories must agree."""
    three = shared.take()
    three.wait_whole()
    began, (index, _) = time.monotonic(), three.history(three["m1"])[-1]
    yield three
    if shared.hosts is not three:
        return
    if not three.left:
        three.wait_whole(120)
    three.wait_writes(time.monotonic())
    record_property("pause", f"{three.pause(began):.2f}")
    lost = three.lost(three.left)
    record_property("lost", len(lost))
    assert not lost, f"{len(lost)} acknowledged rows are lost: {lost[:10]}"
    if three.left:
        shared.drop()
    else:
        three.check_history(index)
        assert not three.failed_units()
