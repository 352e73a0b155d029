"""Time limits, for each test by fixture `limit`; a conftest imports both functions.

A limit ends a test that hangs. How fast things are is no question for a test, but for `./dev bench`.
"""
import signal

import pytest

LIMIT = 180


class WaitedTooLong(AssertionError):
    """What a test waited for did not happen in time."""


def pytest_configure(config):
    config.addinivalue_line("markers", f"limit(seconds): how long the test may take, instead of {LIMIT} s")
    config.addinivalue_line("markers", "release: only a release runs it, or a command that names it")
    config.addinivalue_line("markers", "short_periods: its clusters do their housekeeping ten times as often (lib/base/period.h)")
    config.addinivalue_line("markers", "trio(**settings): the settings of the fixture of that name")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that `timeout` leaves no cluster behind


@pytest.fixture(autouse=True)
def limit(request):
    """No test hangs."""
    marker = request.node.get_closest_marker("limit")
    seconds = marker.args[0] if marker else LIMIT

    def ring(_signal, _frame):
        raise WaitedTooLong(f"the test took more than {seconds} s")

    before = signal.signal(signal.SIGALRM, ring)
    signal.alarm(seconds)
    yield
    signal.alarm(0)
    signal.signal(signal.SIGALRM, before)
