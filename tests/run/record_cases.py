"""A plugin for pytest: appends the result and the time of each case to the file $TEST_RECORD, as soon as the case has ended."""
import contextlib
import json
import os
import pathlib
import time

import pytest

reports = []


def count_processor_seconds():
    """Of all processes, also those that have ended. That is this test's share only in a namespace of its own."""
    if "TTORCH_ISOLATED" not in os.environ:
        return 0
    ticks = 0
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, pathlib.Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def find_outcome():
    for report in reports:
        if report.failed:
            crash = getattr(report.longrepr, "reprcrash", None)
            return "failed", crash.message if crash else report.longreprtext
    for report in reports:
        if report.skipped:
            return "skipped", "expected to fail" if hasattr(report, "wasxfail") else report.longrepr[2].removeprefix("Skipped: ")
    return "passed", ""


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report():
    """The cases of a file that skips itself would vanish without a trace."""
    report = (yield).get_result()
    if report.skipped:
        report.outcome, report.longrepr = "failed", f"skip its cases, not the whole file: {report.longrepr}"


def pytest_collection_modifyitems(items):
    """Keeps the cases of $TEST_CASES. pytest's command line cannot name a case whose parameter has "::"."""
    if "TEST_CASES" in os.environ:
        wanted = json.loads(os.environ.pop("TEST_CASES"))
        items[:] = [item for item in items if item.nodeid in wanted]


def pytest_runtest_logreport(report):
    reports.append(report)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item):
    reports.clear()
    began, used = time.monotonic(), count_processor_seconds()
    if (yield).excinfo:
        return
    outcome, cause = find_outcome()
    with open(os.environ["TEST_RECORD"], "a", encoding="utf-8") as file:
        print(json.dumps({"name": item.nodeid, "outcome": outcome, "cause": cause, "seconds": round(time.monotonic() - began, 1),
                          "processor_seconds": round(count_processor_seconds() - used, 1)}), file=file)
