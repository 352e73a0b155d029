"""What the tests and `./dev soak` need for `failover: quick`: disturbances that must not look like a lost host, a write load,
and what the history and the old primary show."""
import contextlib
import subprocess
import threading

import psycopg2

from cluster import postgres_programs
from disks import run
from faults import FAULTS, all_of
from waiting import note_absence

TRANSACTIONS_A_SECOND = 300
LOAD_SECONDS = 60  # of one run of pgbench; the next one empties its table of history


def stall_host(host):
    """No process runs, but the kernel answers."""
    host.freeze()
    return lambda: host.freeze(False)


def fail_network(_host):
    """All cables fail in the same moment."""
    run("ip", "link", "set", "bridge", "down")
    return lambda: run("ip", "link", "set", "bridge", "up")


def on_others(strike):
    return lambda host: all_of([heal for other in host.cluster.members if other is not host and (heal := strike(other))])


HARMLESS = {
    "daemon frozen": FAULTS["daemon frozen"],
    "daemon killed": FAULTS["daemon killed"],
    "daemon restarted": FAULTS["daemon restarted"],
    "host stalled": stall_host,
    "the other daemons frozen": on_others(FAULTS["daemon frozen"]),
    "the other daemons restarted": on_others(FAULTS["daemon restarted"]),
    "the other hosts stalled": on_others(stall_host),
    "the whole network fails": fail_network,
}


def wait_possible(cluster):
    """Every member says that `quick` would not wait for the lease."""
    cluster.wait(lambda: all(note_absence(member.status()["quick"])["possible"] for member in cluster.members), 60,
                 "a failover could be quick")


def wait_successor(old, timeout):
    """The old primary is not asked: it names itself for most of its lease."""
    others = [member for member in old.cluster.members if member is not old]
    return old.cluster.wait(lambda: next((member for member in others if member.takes_writers()), None), timeout,
                            f"a primary other than {old}")


def quick_entries(member, after=0):
    """The epochs that ended or began without waiting for the lease, after this index."""
    return [entry for entry in member.get("/v1/history", timeout=10)["history"] if entry.get("quick") and entry["index"] > after]


def runs_as_primary(host):
    """Whether a client can read from its PostgreSQL, and that is no standby."""
    with contextlib.suppress(psycopg2.Error):
        return not host.query("SELECT pg_is_in_recovery()")
    return False


class Load:
    """pgbench on whichever member is the primary."""

    def __init__(self, cluster):
        self._cluster, self._process = cluster, None
        self._stop = threading.Event()
        subprocess.run(self._command("--initialize", "--quiet"), check=True, capture_output=True)
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _command(self, *words):
        hosts = self._cluster.data_members
        return [postgres_programs() / "pgbench", *words,
                f"host={','.join(host.address for host in hosts)} port={','.join(str(host.port) for host in hosts)} "
                "user=postgres dbname=postgres target_session_attrs=read-write connect_timeout=3"]

    def _run(self):
        command = self._command("--client=4", f"--rate={TRANSACTIONS_A_SECOND}", f"--time={LOAD_SECONDS}")
        while not self._stop.wait(0.2):
            if self._process is None or self._process.poll() is not None:
                self._process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self):
        self._stop.set()
        self._thread.join()
        if self._process:
            self._process.kill()
            self._process.wait()
