"""Eight drivers with their default pools, and pgbench, notice no planned stop behind a router that keeps sessions.

TTORCH_ROUNDS=20 gives the full count: so many switchovers, and a quarter as many rolling restarts.
"""
import collections
import contextlib
import os
import re
import signal
import sys
import time

import pytest

from cluster import SOURCE, postgres_programs
from own_programs import copy_programs, replace_as_a_package_does  # noqa: F401
from routers import Router

sys.path += [str(SOURCE / "tests/bench"), str(SOURCE / "tests/faults")]
import app_host  # noqa: E402

SWITCHOVERS = int(os.environ.get("TTORCH_ROUNDS", 2))
HBA = ["hostssl all writer,reader 127.0.0.1/32 scram-sha-256", "host all postgres 127.0.0.1/32 trust"]
STATEMENTS = {"writer": "INSERT INTO note (number) VALUES (?) RETURNING number", "reader": "SELECT name FROM item WHERE id - 1 <= ?"}
SCHEMA = f"{app_host.SCHEMA}; ALTER TABLE note ADD application text DEFAULT current_setting('application_name')"
RATE = 10  # requests a second, of each application in each role
PGBENCH_CLIENTS = 2


class LocalHost(app_host.AppHost):
    """The applications run beside the cluster. It is also their way in."""

    def __init__(self, router):
        self.hosts, self.router, self.processes = router.cluster, router, []

    def command(self, *words):
        return [str(word) for word in words]

    def keywords(self, role):
        return {"host": "127.0.0.1", "port": self.router.port if role == "writer" else self.router.read_port, "dbname": "postgres",
                "user": role, "password": app_host.SECRET, "sslmode": "disable"}

    def close(self):
        for process in self.processes[::-1]:
            self.stop(process)


class Pgbench:
    """One for each role. A client that gets an error ends, and pgbench then exits with a failure."""

    def __init__(self, host, mode):
        self.name, self.directory, self.processes = f"pgbench-{mode}", host.hosts.directory, {}
        for role, sql in STATEMENTS.items():
            script = self.directory / f"{role}-{mode}.sql"
            script.write_text(f"\\set number :turn * {PGBENCH_CLIENTS} + :client_id\n\\set turn :turn + 1\n{sql.replace('?', ':number')};\n"
                              f"\\sleep {1000 * PGBENCH_CLIENTS // RATE} ms\n", encoding="utf-8")
            self.processes[role] = host.start(f"{self.name}-{role}", [
                postgres_programs() / "pgbench", "--no-vacuum", "--protocol", mode, "--client", PGBENCH_CLIENTS, "--time=86400",
                "--define=turn=0", "--file", script, app_host.as_conninfo({**host.keywords(role), "application_name": self.name})])

    def finish(self):
        """Returns the number of requests in each role. The signal tells pgbench that its time is over."""
        counts = {}
        for role, process in self.processes.items():
            process.send_signal(signal.SIGALRM)
            status = process.wait(30)
            printed = (self.directory / f"{self.name}-{role}.log").read_text(encoding="utf-8")
            assert status == 0 and "error" not in printed, printed
            counts[role] = int(re.search(r"actually processed: (\d+)", printed)[1])
            assert counts[role] > 0
        return counts


def upgrade_minor_version(cluster, programs):
    replace_as_a_package_does(programs / "postgres")
    cluster.primary().ttorch("restart", "--pending", "--yes", timeout=180)
    assert all(os.readlink(f"/proc/{member.postmaster()}/exe") == str(programs / "postgres") for member in cluster.members)


def wait_served(cluster, applications, after):
    """Waits until each user has been served again, and fails at the first error."""
    since = time.monotonic()

    def is_served(application, users):
        application.read()
        errors = [(role, each.error) for role, requests in application.requests.items() for each in requests if each.error is not None]
        assert not errors, f"{application.name} after {after}: {errors}"
        return all(len({each.user for each in requests if each.begin > since and each.is_served()}) == users
                   for requests in application.requests.values())
    for application, users in applications.items():
        cluster.wait(lambda: is_served(application, users), 90, f"{application.name} is served after {after}")


def check_rows(rows, application, users):
    """Only a request that was under way at the end can have a row or lack it."""
    turns, served, begun = collections.Counter(), set(), set()
    for request in application.requests["writer"]:
        (served if request.is_served() else begun).add(request.user + users * turns[request.user])
        turns[request.user] += 1
    assert len(rows) == len(set(rows)) and served <= set(rows) <= served | begun, application.name


@pytest.mark.limit(300 + 45 * SWITCHOVERS)
def test_no_driver_notices_a_planned_stop(programs, make_cluster):
    app_host.compile_java()
    # The applications overload a small machine, and a lost lease is no planned stop.
    cluster = make_cluster(3, lease="10s", postgresql={"bin_directory": str(programs), "hba": HBA, "parameters": {"max_connections": 200}})
    cluster.start()
    cluster.wait_redundant(90)
    cluster.primary().query(SCHEMA)
    cluster.settle()
    stops = [*[("a switchover", lambda: cluster.primary().ttorch("switchover", "--yes"))] * SWITCHOVERS,
             *[("a rolling restart", lambda: cluster.primary().ttorch("restart", "--yes", timeout=180))] * max(1, SWITCHOVERS // 4),
             ("a minor upgrade", lambda: upgrade_minor_version(cluster, programs))]
    with Router(cluster, keep_sessions="on") as router, contextlib.closing(LocalHost(router)) as host, contextlib.ExitStack() as stack:
        applications = {stack.enter_context(contextlib.closing(app_host.Application(host, program, host, STATEMENTS, RATE))): program.users
                        for program in app_host.list_default_pools()}
        pgbenches = [Pgbench(host, mode) for mode in ("simple", "extended", "prepared")]
        wait_served(cluster, applications, "the start")
        for number, (name, stop) in enumerate(stops, 1):
            begun = time.monotonic()
            stop()
            cluster.wait_redundant(90)
            wait_served(cluster, applications, name)
            print(f"{number} of {len(stops)}: {name}, {time.monotonic() - begun:.0f} s", flush=True)
        counts = {pgbench.name: pgbench.finish() for pgbench in pgbenches}
        for application in applications:
            host.stop(application.process)
            application.read_output()
        log = router.log()
    assert not re.search(r"ended \d+ kept", log), log  # Some pools would hide that.
    rows = cluster.primary().query("SELECT json_object_agg(application, numbers) FROM "
                                   "(SELECT application, array_agg(number) AS numbers FROM note GROUP BY application) each_one")
    for application, users in applications.items():
        check_rows(rows[application.name], application, users)
        counts[application.name] = {role: len(requests) for role, requests in application.requests.items()}
    for pgbench in pgbenches:
        assert len(rows[pgbench.name]) == len(set(rows[pgbench.name])) == counts[pgbench.name]["writer"], pgbench.name
    moves = sum(int(count) for count in re.findall(r"moved (\d+) session", log))
    print(f"{sum(sum(each.values()) for each in counts.values())} requests, {moves} moves of sessions")
