"""What many routers cost a cluster: processor time of ttorchd, its lease, and the time of a switchover.

One process stands for all routers, and shares this machine with the members. So it is slower to connect than routers on
hosts of their own.
"""
import argparse
import contextlib
import pathlib
import signal
import statistics
import threading
import time
from typing import Callable, Optional

from cluster import Cluster, Member
from router_links import RouterLinks, add_router
from lease import Left
from report import Report
from usage import memory_mb

COLUMNS = [("phase", "routers"), ("loop", "main thread, % of a core"), ("thread", "routers' thread, %"), ("memory", "MB"),
           ("left", "least lease left, ms"), ("switchover", "switchover, ms"),
           ("connected", "all connected after, s")]


def thread_seconds(member: Member) -> tuple[float, float]:
    """Processor time of ttorchd's main thread, and of the one for routers."""
    pid = member.daemon.pid
    times = {(task.name == str(pid), (task / "comm").read_text(encoding="utf-8").strip() == "routers"):
             int((task / "schedstat").read_text(encoding="utf-8").split()[0]) / 1e9
             for task in pathlib.Path(f"/proc/{pid}/task").iterdir()}
    return times[True, False], times.get((False, True), 0)


def measure(cluster: Cluster, work: Callable[[], object]) -> dict[str, Optional[float]]:
    """What the primary's ttorchd uses during `work`; asking for the lease is a part of that."""
    primary = cluster.primary()
    before, began = thread_seconds(primary), time.monotonic()
    with Left(cluster) as left:
        work()
    seconds = time.monotonic() - began
    loop, thread = (100 * (now - then) / seconds for now, then in zip(thread_seconds(primary), before))
    return {"loop": loop, "thread": thread, "memory": memory_mb([primary.daemon.pid]), "left": min(left.samples, default=None)}


def switch_over(cluster: Cluster, router_links: RouterLinks, rounds: int) -> float:
    """The median of the longest waits of a client that writes. The members send all their news, but the routers read it
    afterwards: on hosts of their own they would not take the members' processors."""
    gaps = []
    for _ in range(rounds):
        ledger = cluster.ledger()
        router_links.process.send_signal(signal.SIGSTOP)
        cluster.primary().ttorch("switchover", "--yes")
        cluster.check_ledger(ledger)
        router_links.process.send_signal(signal.SIGCONT)
        ledger.stop()
        times = [when for _, when in ledger.acknowledged]
        gaps.append(1000 * max(later - earlier for earlier, later in zip(times, times[1:])))
        cluster.wait_redundant()
    return statistics.median(gaps)


def measure_routers(report: Report, cluster: Cluster, added: dict[str, str], options: argparse.Namespace, count: int) -> None:
    """All connect at once, then they only report, and then the primary changes."""
    with contextlib.ExitStack() as stack:
        def connect_all() -> None:
            nonlocal router_links
            router_links = stack.enter_context(RouterLinks(cluster, added["members"], added["token"], count))
            wait_connected()

        def wait_connected() -> None:
            cluster.wait(lambda: router_links.links() == 3 * count, 60, "all routers follow all members")

        def restart_standby() -> None:
            standby = cluster.standbys()[0]
            standby.signal(signal.SIGUSR1)
            standby.wait_exit()
            cluster.wait(lambda: router_links.links() <= 2 * count, 60, "the routers have lost it")
            standby.start()
            wait_connected()

        router_links: RouterLinks
        for name, work in (("start at once", connect_all), ("reconnect to a standby", restart_standby)):
            began = time.monotonic()
            used = measure(cluster, work)
            if count > 1:
                report.add(phase=f"{count} {name}", **used, switchover=None, connected=time.monotonic() - began)
        cluster.wait_redundant()
        used = measure(cluster, lambda: threading.Event().wait(options.seconds))
        report.add(phase=str(count), **used, switchover=switch_over(cluster, router_links, options.rounds), connected=None)


def run_routers(options: argparse.Namespace) -> Report:
    report = Report("routers", "The primary's ttorchd, with routers that follow all three members", COLUMNS)
    cluster = Cluster(3)
    try:
        cluster.bootstrap()
        added, epoch = add_router(cluster.primary(), "load"), cluster.epoch()
        for count in (1, options.routers):
            measure_routers(report, cluster, added, options, count)
        report.notes.append(f"Changes of primary that nobody asked for: {cluster.epoch() - epoch - 2 * options.rounds}.")
    finally:
        cluster.close()
    return report
