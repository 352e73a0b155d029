"""What kept sessions cost, beside sessions that use TLS themselves and pass through the same router."""
import contextlib
import re
import statistics
import threading
import time

import psycopg2

from app_figures import Request, find_outage
from app_host import SCHEMA, STATEMENTS, AppHost
from cluster import BUILD
from failover import say
from hosts import enter
from proxy import run_client
from report import Report
from ways import KeepingRouter, TtorchHosts

CONNECTIONS = 100
PARAMETERS = {"max_connections": 2 * CONNECTIONS}
PERIOD = 0.5  # seconds between the requests of one user
RETRY = 0.01
LOAD_SECONDS, WARM_SECONDS = 12, 5
SSLMODES = {"passed through": "require", "kept": "disable"}
THROUGHPUT_TARGET, PAUSE_TARGET = 0.9, 0.2


class Users:
    """Each has one connection. After an error it connects again, and repeats its request until that is served."""

    def __init__(self, way):
        self.way, self.ends, self.errors = way, threading.Event(), []
        self.requests = [[] for _ in range(CONNECTIONS)]  # the served ones
        self.threads = [threading.Thread(target=self.work, args=(user,), daemon=True) for user in range(CONNECTIONS)]
        for thread in self.threads:
            thread.start()

    def work(self, user):
        enter(self.way.host.namespace)
        connection = begun = None
        while not self.ends.wait(RETRY if begun else PERIOD - (time.monotonic() - user * PERIOD / CONNECTIONS) % PERIOD):
            begun = begun or time.monotonic()
            try:
                if connection is None or connection.closed:
                    connection = psycopg2.connect(**self.way.keywords("writer"))
                    connection.autocommit = True
                connection.cursor().execute(STATEMENTS["writer"])
            except psycopg2.Error as error:
                self.errors.append(error)
            else:
                self.requests[user].append(Request(begun, time.monotonic()))
                begun = None
        if connection is not None:
            connection.close()

    def wait_served(self):
        since = time.monotonic()
        self.way.hosts.wait(lambda: all(own and own[-1].begin > since for own in self.requests), 30, "each user is served")

    def close(self):
        self.ends.set()
        for thread in self.threads:
            thread.join(30)


def time_switchover(way):
    """The users log in soon after the last switchover, so the router still paces them."""
    way.hosts.wait_ready()
    opened = time.monotonic()
    with contextlib.closing(Users(way)) as users:
        users.wait_served()
        logins = max(own[0].end for own in users.requests) - opened
        way.wait_examined(CONNECTIONS)
        begun = time.monotonic()
        way.hosts.switchover()
        users.wait_served()
        ended = time.monotonic()
    requests = [request for own in users.requests for request in own if request.end > begun]
    return {"pause": find_outage(requests, begun, ended)[0], "slowest": max(request.end - request.begin for request in requests),
            "failed": len(users.errors), "logins": logins}


def time_throughput(way):
    """Leaves out the first seconds, in which the router takes its first look at each kept session."""
    printed, used = run_client(way, "pgbench", "-n", "-f", "-", "-c", CONNECTIONS, "-T", LOAD_SECONDS, "-P", 1, input="SELECT 1")
    rates = [float(rate) for second, rate in re.findall(r"progress: (\S+) s, (\S+) tps", printed) if float(second) > WARM_SECONDS]
    return {"rate": statistics.mean(rates), "processor": 1e6 * used / int(re.search(r"actually processed: (\d+)", printed)[1])}


def take_turns(way, measure, seconds):
    """Returns {kind of session: [figures of a round]}."""
    runs, names, deadline = {name: [] for name in SSLMODES}, list(SSLMODES), time.monotonic() + seconds
    while not runs["kept"] or time.monotonic() < deadline:
        for name in names:
            way.sslmode = SSLMODES[name]
            runs[name].append(measure(way))
            say(f"{name}: " + ", ".join(f"{key} {value:.5g}" for key, value in runs[name][-1].items()))
        names.reverse()
    return runs


def pair_up(runs, key):
    return [(kept[key], passed[key]) for kept, passed in zip(runs["kept"], runs["passed through"])]


def run_kept(options):
    report = Report("kept", f"{CONNECTIONS} sessions through the router: medians",
                    [("sessions", "sessions"), ("rate", "queries/s"), ("processor", "the router's processor time for each, µs"),
                     ("pause", "pause of a switchover, s"), ("slowest", "its slowest request, s"), ("failed", "failed requests"),
                     ("logins", "all have logged in, s")])
    with contextlib.ExitStack() as stack:
        hosts = stack.enter_context(contextlib.closing(TtorchHosts(postgresql={"parameters": PARAMETERS}))).start()
        stack.callback(hosts.keep_logs, BUILD / "bench-logs" / "kept")
        hosts.wait_ready()
        hosts.primary().query(SCHEMA)
        way = KeepingRouter(hosts, stack.enter_context(contextlib.closing(AppHost(hosts))))
        way.wait_open()
        loads = take_turns(way, time_throughput, 0.6 * options.seconds)
        stops = take_turns(way, time_switchover, 0.4 * options.seconds)
    for name in SSLMODES:
        report.add(sessions=name, **{key: statistics.median(each[key] for each in runs[name])
                                     for runs in (loads, stops) for key in runs[name][0]})
    share = statistics.median(kept / passed for kept, passed in pair_up(loads, "rate"))
    report.notes.append(f"Kept sessions have {100 * share:.0f} % of the throughput in {len(loads['kept'])} rounds: "
                        f"{'met' if share > THROUGHPUT_TARGET else 'missed'} (target: above {100 * THROUGHPUT_TARGET:.0f} %).")
    growth = statistics.median(kept - passed for kept, passed in pair_up(stops, "pause"))
    report.notes.append(f"The longest time without a served request changes by {growth:+.2f} s in {len(stops['kept'])} rounds: "
                        f"{'met' if growth <= PAUSE_TARGET else 'missed'} (target: at most +{PAUSE_TARGET} s).")
    return report
