"""Hosts that take long to make: tests share them as long as none fails. A conftest says how they are made."""
import signal

import pytest

from cluster import BUILD


class Shared:
    """`make` returns what can `start`, `describe` itself, list its `violations`, `keep_logs` and `close`. `begin` is called
    once with it."""

    def __init__(self, make, begin):
        self.make, self.begin = make, begin
        self.hosts, self.has_begun = None, False

    def bootstrap(self, *shape, **options):
        """New ones, in place of those before: there is one network."""
        self.drop()
        self.hosts = self.make(*shape, **options)
        self.hosts.start()  # if that fails, they are dropped like those of any failed test
        return self.hosts

    def take(self):
        if self.hosts is None:
            self.bootstrap()
        if not self.has_begun:
            self.begin(self.hosts)
            self.has_begun = True
        return self.hosts

    def in_use(self):
        return [self.hosts] if self.hosts is not None else []

    def drop(self):
        hosts, self.hosts, self.has_begun = self.hosts, None, False
        if hosts is not None:
            hosts.close()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test says what its hosts say, their logs are kept, and the next one gets new hosts."""
    report = (yield).get_result()
    shared = item.funcargs.get("shared")
    if report.failed and shared is not None and shared.hosts is not None:
        signal.alarm(0)
        report.sections.append(("the hosts", shared.hosts.describe()))
        shared.hosts.keep_logs(BUILD / "test-logs" / item.name.replace("/", "-"))
        shared.drop()
