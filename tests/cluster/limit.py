"""Time limits, for each test by fixture `limit`; a conftest imports both functions.

What a test waits for is written as a usual machine needs it at most; a busy one gets PATIENCE times as long. How fast
things are is no question for a test, but for `./dev bench`.
"""
import signal
import threading

import pytest

PATIENCE = 3
LIMIT = 90


class WaitedTooLong(AssertionError):
    """What a test waited for did not happen in time. CI repeats only a test that fails by this (repeats.py)."""


def can_handle_signals():
    """A race in execnet rarely starts a worker of pytest-xdist in another thread. Its waits still have their limits."""
    return threading.current_thread() is threading.main_thread()


def pytest_configure(config):
    config.addinivalue_line("markers", f"limit(seconds): how long the test may take, instead of {LIMIT} s")
    if can_handle_signals():
        signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that `timeout` leaves no cluster behind


@pytest.fixture(autouse=True)
def limit(request):
    """No test hangs."""
    if not can_handle_signals():
        yield
        return
    marker = request.node.get_closest_marker("limit")
    seconds = PATIENCE * (marker.args[0] if marker else LIMIT)

    def ring(_signal, _frame):
        raise WaitedTooLong(f"the test took more than {seconds} s")

    before = signal.signal(signal.SIGALRM, ring)
    signal.alarm(seconds)
    yield
    signal.alarm(0)
    signal.signal(signal.SIGALRM, before)
