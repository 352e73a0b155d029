"""How long clients behind a PgBouncer wait while every PostgreSQL restarts for a new max_connections."""
import os
import re
import statistics

from cluster import PASSWORD
from pgbench import Pgbench
from poolers import HostMember, PooledCluster
from report import Report

COLUMNS = [("round", "round"), ("longest", "longest transaction, ms"), ("steps", "the switchover, from the last commit on")]
FIRST = 110  # connections, above the default; each round adds ten


class Member(HostMember):
    """Its own file leaves max_connections to the cluster."""

    def settings(self):
        base = super().settings()
        base["postgresql"]["parameters"].pop("max_connections")
        return base


class Rolling(PooledCluster):
    """Its disks are in memory, as those of the other figures."""

    member_type = Member
    place = "/dev/shm"

    def restart(self, connections):
        """As an operator does it. Returns what the history says of the switchover."""
        member = self.primary()
        member.ttorch("config", "set", f"max_connections={connections}", "--yes")
        member.ttorch("restart", "--pending", "--yes", timeout=300)
        self.wait(lambda: {each.query("SHOW max_connections") for each in self.data_members} == {str(connections)}, 30,
                  "all have the new value")
        self.wait_redundant(60)
        self.wait_drives()
        return re.findall(r"writable in epoch \d+: (.*)", member.ttorch("log"))[-1]


def run_rolling(options):
    report = Report("rolling", "A new max_connections on three members, behind PgBouncer, beside pgbench with 8 clients", COLUMNS,
                    rounds=options.rounds)
    cluster, bench = Rolling(), None
    try:
        cluster.bootstrap()
        cluster.start_poolers()
        cluster.wait_drives()
        port = cluster.pooler_ports["m1"]
        bench = Pgbench(f"host=127.0.0.1 port={port} user=postgres password='{PASSWORD}' dbname=postgres").start()
        steps = []
        for number in range(options.rounds):
            bench.mark(number)
            steps.append(cluster.restart(FIRST + 10 * number))
            bench.check()
        longest = bench.stop()
        pauses = [round(1000 * longest[number][0]) for number in range(options.rounds)]
        for number, (pause, step) in enumerate(zip(pauses, steps), 1):
            report.add(round=number, longest=pause, steps=step)
        report.notes.append(f"longest pause {max(pauses)} ms, median {statistics.median(pauses):.0f} ms; no transaction failed; "
                            f"load average {os.getloadavg()[0]:.1f}")
        return report
    finally:
        if options.keep_logs:
            cluster.keep_logs(options.keep_logs)
        if bench:
            bench.close()
        cluster.close()
