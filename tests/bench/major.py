"""What a major upgrade of the production cluster costs: time, disk, and the pause and the errors of each kind of client."""
import collections
import contextlib
import json
import os
import statistics
import subprocess
import sys
import threading
import time

import api
from cluster import as_user, free_ports, postgres_programs
from major_clients import LedgerClient, PgbenchClient
from outside import execute
from poolers import HostMember, PgBouncer
from production.clusters import Production, Seed
from report import Report
from routers import Router
from upgrade.upgrading import PLACES, Upgrading, UpgradingMember, programs

COLUMNS = [("way", "way in"), ("client", "client"), ("switch", "switch: median pause, ms"), ("switch_longest", "longest"),
           ("back", "back: median pause, ms"), ("back_longest", "longest"), ("errors", "failed transactions"),
           ("logins", "failed logins"), ("lost", "rows lost"), ("doubled", "rows doubled")]
WAYS = {"router": "router", "pgbouncer": "PgBouncer", "hosts": "list of hosts"}
SCALE_PER_GB = 67  # pgbench's tables have 15 MB for each unit of scale
TRIES = 3  # of one switch
DISK_SECONDS = 5  # between two measurements of the disks
TABLES = "SELECT format('CREATE TABLE t%s (id serial PRIMARY KEY, note text); INSERT INTO t%1$s (note) VALUES (1)', n) " \
         "FROM generate_series(1, {}) n \\gexec"


class Member(HostMember, UpgradingMember):
    def ttorch(self, *words, timeout=60, check=True):
        return super().ttorch(*words, timeout=timeout + self.cluster.slack, check=check)


class Measured(Production, Upgrading):
    """Its data is on disk. All members control the one PgBouncer, which reads the file of m1."""

    member_type = Member
    place = "/var/tmp"

    def __init__(self, options):
        self.scale, self.tables = max(round(options.gigabytes * SCALE_PER_GB), 1), options.tables
        self.slack = 600 * options.gigabytes + options.tables / 2  # seconds that are added to each time limit
        self.has_backups = not options.no_backups
        self.http_port, port = free_ports(2)
        self.pooler_ports = {"m1": port}
        super().__init__(3, old=options.old, new=options.new)

    def _write_files(self):
        """Loads the data before there are standbys and an archive."""
        super()._write_files()
        seed, place = Seed(self.members[0]), self.members[0].directory
        seed.run("pg_ctl", "-l", self.directory / "seed.log", "-o", f"-p {seed.port} -k {place} -h '' -c fsync=off "
                 "-c wal_level=minimal -c max_wal_senders=0 -c dynamic_shared_memory_type=mmap", "start")
        try:
            for words, text in ((["pgbench", "--initialize", "--init-steps=dtGvp", f"--scale={self.scale}"], ""),
                                (["psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1"],
                                 "CREATE TABLE ledger (number bigint, way text);\n" + TABLES.format(self.tables))):
                subprocess.run(as_user([postgres_programs() / words[0], *words[1:], f"host={place} port={seed.port} user=postgres"]),
                               input=text, text=True, capture_output=True, cwd=self.directory, check=True)
        finally:
            seed.run("pg_ctl", "--timeout=3600", "stop")

    def wait(self, predicate, timeout, what, despite=()):
        return super().wait(predicate, timeout + self.slack, what, despite)

    def hosts_conninfo(self):
        hosts, ports = (",".join(str(getattr(member, key)) for member in self.members) for key in ("address", "port"))
        return f"host={hosts} port={ports} user=postgres dbname=postgres target_session_attrs=read-write connect_timeout=2"


class Watcher(threading.Thread):
    """Keeps when each phase began, and the most disk that one member has used."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.phases, self.stopping = cluster, [], threading.Event()
        self.disk_before = self.disk_peak = self.measure_disk()

    def measure_disk(self):
        def measure(member):  # files come and go meanwhile, which du reports with its exit status
            return int(subprocess.run(["du", "-sk", member.directory], capture_output=True, check=False).stdout.split()[0]) / 1e6
        return max(map(measure, self.cluster.members))

    def run(self):
        measured = 0
        while not self.stopping.wait(0.1):
            state = self.cluster.members[-1].upgrade_state() or {"phase": "none"}
            if state["phase"] != "none" and (phase := (state["phase"], state["phase_began_ms"] / 1000)) not in self.phases:
                self.phases.append(phase)
            if state["phase"] not in ("comparing", "switching") and time.monotonic() > measured + DISK_SECONDS:
                self.disk_peak, measured = max(self.disk_peak, self.measure_disk()), time.monotonic()

    def stop(self):
        self.stopping.set()
        self.join()

    def durations(self, name):
        return [ended - began for (phase, began), (_, ended) in zip(self.phases, self.phases[1:]) if phase == name]


class Results:
    def __init__(self):
        self.pauses = collections.defaultdict(lambda: collections.defaultdict(list))  # by client and step
        self.counts = collections.defaultdict(collections.Counter)  # by client
        self.errors = collections.Counter()
        self.seconds = collections.defaultdict(list)
        self.notes = []
        self.disks = (0, 0)

    def take_clients(self, cluster, clients, steps):
        primary = cluster.wait(cluster.primary, 30, "a primary")
        for client in clients:
            key = client.way, client.kind
            for step, began, ended in steps:
                self.pauses[key][step].append(1000 * client.longest_pause(began, ended))
            self.counts[key].update(errors=len(client.errors), logins=client.failed_logins)
            self.errors.update(f"{client.way}, {client.kind}: {text}" for text in client.errors)
            if client.kind == "ledger":
                rows = execute(primary, "postgres", ("SELECT number FROM ledger WHERE way = %s", [client.way]))
                self.counts[key].update(lost=len(set(client.acknowledged) - set(rows)), doubled=len(rows) - len(set(rows)))
        agrees, = execute(primary, "postgres",
                          "SELECT (SELECT sum(tbalance) FROM pgbench_tellers) = (SELECT sum(delta) FROM pgbench_history)")
        self.notes += ["pgbench's balances agree with its history" if agrees else "PGBENCH'S BALANCES DIFFER FROM ITS HISTORY",
                       *(f"DAMAGE: {text}" for text in cluster.find_damage())]

    def fill(self, report):
        for (way, kind), steps in self.pauses.items():
            figures = {name: round(function(values)) for step, values in steps.items()
                       for name, function in ((step, statistics.median), (f"{step}_longest", max))}
            report.add(way=way, client=kind, **figures, **self.counts[way, kind])
        report.notes += [f"{what}: {statistics.median(values):.1f} s" +
                         (f" (median of {len(values)}), at most {max(values):.1f} s" if values[1:] else "")
                         for what, values in self.seconds.items() if values]
        report.notes.append(f"disk of the fullest member: {self.disks[0]:.2f} GB before, {self.disks[1]:.2f} GB at the peak")
        report.notes += [*dict.fromkeys(self.notes), *(f"{count} x {text}" for text, count in self.errors.most_common(8))]
        return report


class Operator:
    """Types the commands, and keeps the period of each switch."""

    def __init__(self, cluster, clients, results):
        self.cluster, self.clients, self.results, self.steps = cluster, clients, results, []

    def wait_writes(self):
        """pgbench logs in blocks, so it gets a second in which the other clients write."""
        moment = time.time() + 1
        ledgers = [client for client in self.clients if client.kind == "ledger"]
        self.cluster.wait(lambda: all(client.times and client.times[-1] > moment for client in ledgers), 60, "all clients write")

    def switch(self, step, *words):
        began = time.time()
        for _ in range(TRIES):
            with self.cluster.traffic.unprepared():
                done = self.cluster.upgrade(*words, check=False)
            if done.returncode == 0:
                break
            self.results.notes.append(f"{step} {len(self.steps) // 2 + 1} FAILED: {done.stderr.splitlines()[0]}")
        assert done.returncode == 0, done.stdout + done.stderr
        self.wait_writes()
        self.steps.append((step, began, time.time()))
        print(f"bench: {step} took {time.time() - began:.1f} s", file=sys.stderr)

    def upgrade_in_place(self):
        began = time.time()
        self.switch("switch", self.cluster.new, "--in-place")
        self.results.seconds["whole command, until the standbys stream"].append(time.time() - began)

    def build(self):
        former = self.cluster.upgrade_state()["number"]
        with self.cluster.traffic.unprepared():  # only for the checks
            body = json.dumps({"to_major": self.cluster.new, "port": self.cluster.side_port})
            code, answer = api.get_text(self.cluster["m1"].socket, "/v1/upgrade/begin", 30, "POST", body)
            assert code == 202, answer
            self.cluster.wait_upgrade(lambda state: state["number"] != former and state["phase"] != "checking", "the checks have ended")
        said = self.cluster.upgrade("status", "--wait")
        assert self.cluster.upgrade_state()["phase"] != "none", said
        self.results.seconds["build, until all copies are ready"].append(time.time() - self.cluster.upgrade_state()["began_ms"] / 1000)

    def upgrade_and_return(self):
        self.build()
        for step in "switch", "back":
            self.cluster.upgrade("status", "--wait")
            self.switch(step, step)


def start_clients(cluster, options, stack):
    router = stack.enter_context(Router(cluster))
    bouncer = PgBouncer(cluster["m1"], cluster.pooler_ports["m1"]).start()
    clients = []
    conninfos = {"router": router.conninfo(), "pgbouncer": bouncer.conninfo(), "hosts": cluster.hosts_conninfo()}
    for way in options.way or WAYS:
        clients += [LedgerClient(WAYS[way], conninfos[way], options.rate),
                    PgbenchClient(WAYS[way], conninfos[way], options.rate, cluster.scale, cluster.directory / f"pgbench-{way}")]
    for client in clients:
        client.start()
        stack.callback(client.stop)
    return clients


def measure(cluster, options, results):
    cluster.bootstrap()
    with contextlib.ExitStack() as stack:
        operator = Operator(cluster, start_clients(cluster, options, stack), results)
        operator.wait_writes()
        watcher = Watcher(cluster)
        watcher.start()
        stack.callback(watcher.stop)
        for upgrade in [operator.upgrade_in_place] if options.in_place else [operator.upgrade_and_return] * options.rounds:
            upgrade()
            watcher.disk_peak = max(watcher.disk_peak, watcher.measure_disk())
            cluster.upgrade("finish")
            operator.wait_writes()
    results.disks = max(results.disks, (watcher.disk_before, watcher.disk_peak))
    results.seconds["build of the first copy"] += watcher.durations("building")[:1]
    results.seconds["comparison"] += watcher.durations("comparing")
    results.take_clients(cluster, operator.clients, operator.steps)
    cluster.traffic.wait_flowing()
    results.notes.append("the cluster's subscription and its subscriber get new rows afterwards")


def run_upgrade(options):
    """An upgrade in place has no way back, so each of its rounds has a new cluster."""
    PLACES.reverse()  # the production cluster needs ICU, which Debian's 15 has and conda-forge's lacks
    os.environ["TTORCH_POSTGRES"] = str(programs(options.old))
    options.rounds = options.rounds or (1 if options.in_place else 10)
    report = Report("upgrade", f"PostgreSQL {options.old} to {options.new}{' in place' if options.in_place else ''}, production cluster",
                    COLUMNS, rounds=options.rounds, gigabytes=options.gigabytes, tables=options.tables, rate=options.rate,
                    backups=not options.no_backups)
    results = Results()
    for _ in range(options.rounds if options.in_place else 1):
        cluster = Measured(options)
        try:
            measure(cluster, options, results)
        finally:
            if options.keep_logs:
                cluster.keep_logs(options.keep_logs)
            cluster.close()
    return results.fill(report)
