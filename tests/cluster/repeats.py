"""A plugin for pytest (`-p repeats`): CI repeats a test once, and only after a time-out.

A test with real servers can run out of time on a busy machine. But a time-out can also hide a lost row. So a test is
repeated only if everything that went wrong in it is a time-out, and if none of its clusters shows harm at that moment.
The junit report gets the property `repeated`; tests/count.py names those tests, and limits their number.
"""
import signal
import subprocess

import pytest
from _pytest.runner import runtestprotocol

from limit import PATIENCE, WaitedTooLong

TIME_OUTS = (WaitedTooLong, subprocess.TimeoutExpired)
OWNERS = ("clusters", "shared")  # fixtures whose `in_use()` lists the clusters of the running test
CHECK_SECONDS = 60


def find_harm(item):
    """What the test's clusters have lost or violated. A ledger that cannot be checked counts as harm."""
    signal.alarm(PATIENCE * CHECK_SECONDS)
    try:
        return [harm for name in OWNERS if name in item.funcargs
                for cluster in item.funcargs[name].in_use() for harm in cluster.violations()]
    except Exception as error:
        return [f"the ledger could not be checked: {error!r}"]
    finally:
        signal.alarm(0)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_makereport(item, call):
    """Runs before the hooks that close the clusters of a failed test."""
    if call.excinfo is None or call.excinfo.errisinstance(pytest.skip.Exception):
        return
    if not call.excinfo.errisinstance(TIME_OUTS):
        item.must_fail = True
        return
    before = signal.signal(signal.SIGALRM, give_up)
    harm = find_harm(item)
    signal.signal(signal.SIGALRM, before)
    if harm:
        item.must_fail = True
        item.add_report_section(call.when, "harm", "\n".join(["not repeated:", *harm]))


def give_up(_signal, _frame):
    raise WaitedTooLong("the clusters did not answer")


def pytest_runtest_protocol(item, nextitem):
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    item.must_fail = False
    reports = runtestprotocol(item, nextitem=nextitem, log=False)
    failed = [report for report in reports if report.failed]
    if failed and not item.must_fail:
        item.user_properties[:] = [("repeated", summary(failed[0]))]
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def summary(report):
    crash = getattr(report.longrepr, "reprcrash", None)
    return (crash.message if crash else report.longreprtext).strip().partition("\n")[0][:200]
