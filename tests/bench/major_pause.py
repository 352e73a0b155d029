"""The pause of a major upgrade on an idle cluster, as one direct client sees it, beside plain pg_upgrade."""
import contextlib
import os
import statistics
import subprocess
import time

from cluster import as_user, give
from major import SCALE_PER_GB, TABLES
from major_clients import LedgerClient
from report import Report
from upgrade.upgrading import Upgrading, UpgradingMember, programs

COLUMNS = [("method", "method"), ("databases", "databases"), ("median", "median pause, ms"), ("longest", "longest"),
           ("count", "pauses"), ("lost", "rows lost")]
DATABASES = (1, 14)
RATE = 100
SLACK_SECONDS = 1800


class Member(UpgradingMember):
    def ttorch(self, *words, timeout=60, check=True):
        return super().ttorch(*words, timeout=timeout + SLACK_SECONDS, check=check)


class OnDisk(Upgrading):
    member_type = Member
    place = "/var/tmp"


def run_program(cluster, major, name, *words, text=""):
    subprocess.run(as_user([programs(major) / name, *words]), input=text, text=True, stdout=subprocess.DEVNULL, cwd=cluster.directory,
                   check=True)


def fill(cluster, databases, options):
    primary = cluster.primary()
    primary.query("CREATE TABLE ledger (number bigint, way text)")
    tables = TABLES.format(options.tables)
    script = tables + "".join(f"\nCREATE DATABASE d{number};\n\\connect d{number}\n{tables}" for number in range(1, databases))
    run_program(cluster, cluster.old, "psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", primary.conninfo(), text=script)


@contextlib.contextmanager
def writing(cluster, pauses):
    """Adds the longest pause during the block, in ms, and the number of lost rows."""
    primary = cluster.primary()
    client = LedgerClient("direct", f"{primary.conninfo()} sslmode=disable target_session_attrs=read-write", RATE)
    client.start()
    try:
        cluster.wait(lambda: client.times, 60, "the client writes")
        yield
        ended = time.time()
        cluster.wait(lambda: client.times[-1] > ended, 60, "the client writes again")
    finally:
        client.stop()
    rows = primary.query("SELECT array_agg(number) FROM ledger")
    pauses.append((1000 * client.longest_pause(client.times[0], ended), len(set(client.acknowledged) - set(rows))))


def add_row(report, method, databases, pauses):
    times, losses = zip(*pauses)
    report.add(method=method, databases=databases, median=statistics.median(times), longest=max(times), count=len(times),
               lost=None if None in losses else sum(losses))


def measure_default(report, databases, options):
    pauses = []
    with contextlib.closing(OnDisk(3, old=options.old, new=options.new)) as cluster:
        fill(cluster.bootstrap(), databases, options)
        cluster.upgrade(cluster.new)
        for word in ["switch", "back"] * options.rounds:
            cluster.wait_ready()
            with writing(cluster, pauses):
                cluster.upgrade(word)
    add_row(report, "default", databases, pauses)


def measure_plain(cluster, old, pauses):
    """Upgrades a stopped member's data directory by hand. The pause lasts from the stop until the new version accepts clients."""
    new = cluster.directory / "plain"
    for name in "standby.signal", "postgresql.auto.conf":
        (old / name).unlink(missing_ok=True)
    for name, text in ("postgresql.conf", "wal_level = logical\n"), ("pg_hba.conf", "local all all trust\n"):
        (old / name).write_text(text, encoding="utf-8")
        give(old / name)
    start = ["--log", cluster.directory / "plain.log", "--options", f"-h '' -k {cluster.directory}", "start"]
    run_program(cluster, cluster.new, "initdb", "--data-checksums", "--locale=C.UTF-8", "--username=postgres", "--auth=trust", new)
    run_program(cluster, cluster.old, "pg_ctl", "-D", old, *start)
    os.sync()
    began = time.monotonic()
    run_program(cluster, cluster.old, "pg_ctl", "-D", old, "stop")
    run_program(cluster, cluster.new, "pg_upgrade", "--link", "--username=postgres", "-b", programs(cluster.old), "-d", old, "-D", new)
    run_program(cluster, cluster.new, "pg_ctl", "-D", new, *start)
    pauses.append((1000 * (time.monotonic() - began), None))
    run_program(cluster, cluster.new, "pg_ctl", "-D", new, "stop")


def measure_in_place(report, options):
    """Two members and a witness, because each member needs twice the data's size. Plain pg_upgrade gets the kept old data."""
    pauses, plain = [], []
    for _ in range(options.rounds):
        with contextlib.closing(OnDisk(2, witness=True, old=options.old, new=options.new, logical=False)) as cluster:
            fill(cluster.bootstrap(), 1, options)
            keeper = cluster.primary()
            run_program(cluster, cluster.old, "pgbench", "--initialize", "--quiet", "--init-steps=dtGv", "--fillfactor=10",
                        f"--scale={max(round(options.gigabytes * SCALE_PER_GB / 9), 1)}", keeper.conninfo())
            report.options["size"] = keeper.query("SELECT pg_size_pretty(pg_database_size('postgres'))")
            with writing(cluster, pauses):
                cluster.upgrade(cluster.new, "--in-place")
            for member in reversed(cluster.members):
                member.stop()
            measure_plain(cluster, keeper.side / "data", plain)
    add_row(report, "--in-place", 1, pauses)
    add_row(report, "stop, plain pg_upgrade --link, start", 1, plain)


def run_switch(options):
    report = Report("switch", f"PostgreSQL {options.old} to {options.new}", COLUMNS, tables=options.tables)
    for databases in DATABASES:
        measure_default(report, databases, options)
    return report


def run_in_place(options):
    report = Report("in-place", f"PostgreSQL {options.old} to {options.new}", COLUMNS, tables=options.tables)
    measure_in_place(report, options)
    return report
