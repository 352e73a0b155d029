"""Chores in which an operator works on PostgreSQL by hand, in a pause and outside of one.

Clients go on writing to every server meanwhile, and all that a server acknowledges to them must stay. Only what the operator
writes without waiting for a standby can be set aside. Outside of a pause ttorch interferes, so each step can fail.
"""
import contextlib
import pathlib
import signal
import time

import processes
from cluster import postgres_programs
from faults import PROCESSES, comes
from people import until_done
from staffed import CHORES, Chore, Command, start_ttorch

HAND_CHORES, PAUSE_CHORES = [], []
OWN_WAL = "SET synchronous_commit = local; CREATE TABLE by_hand AS SELECT generate_series(1, 2000); DROP TABLE by_hand"


def run(host, program, *words):
    return Command(host, postgres_programs() / program, *words).wait()


def pg_ctl(host, *words):
    return run(host, "pg_ctl", "-D", host.pgdata, "-t", "15", "-l", host.cluster.directory / f"{host}-by-hand.log", *words)


def psql(host, sql):
    return run(host, "psql", "-Xh", host.directory, "-p", str(host.port), "-d", "template1", "-c", sql)


def start_plainly(host):
    """Without ttorch's settings its commits wait for nobody. So a careful operator lets no client in, and starts no
    subscription."""
    level = "logical" if host.cluster.has_feeds else "replica"
    return pg_ctl(host, "start", "-o", f"-p {host.port} -k {host.directory} -c listen_addresses= -c max_connections=50 "
                  f"-c wal_level={level} -c max_logical_replication_workers=0")


def stop_own_servers(cluster):
    """Outside of a pause ttorch ends no server that it did not start. Only pg_ctl sets this variable."""
    for host in cluster.data_members:
        for pid in host.pids(PROCESSES["postmaster"]):
            with contextlib.suppress(OSError):
                if b"PG_GRANDPARENT_PID=" in pathlib.Path(f"/proc/{pid}/environ").read_bytes():
                    processes.send([pid], signal.SIGINT)


def resume(cluster):
    def is_resumed():
        status = cluster.status()
        if status and status["paused"]:
            cluster.ask("resume", "--yes", "--timeout", "5")
        return status and not status["paused"]
    until_done(cluster, is_resumed)


def in_a_pause(work):
    """The faults strike in the pause, or while ttorch takes the servers back."""
    def begin(cluster, rng):
        assert cluster.ask("pause", "10min"), cluster.commands[-1].said()
        comes(lambda: all((member.status() or {}).get("paused") for member in cluster.members), 5)
        host, is_done = work(cluster, rng)
        if rng.random() < 0.5:
            start_ttorch(host, "resume", "--yes", "--timeout", "5")
            time.sleep(rng.uniform(0, 1))
        return Chore(host, lambda: resume(cluster), came=is_done)
    return begin


def without_a_pause(work):
    def begin(cluster, rng):
        host, is_done = work(cluster, rng)
        return Chore(host, lambda: stop_own_servers(cluster), came=is_done)
    return begin


def by_hand(name, needs_pause=False):
    """The function returns the host on which it has worked, and whether every step has succeeded."""
    def add(work):
        PAUSE_CHORES.append(f"{name}, in a pause")
        CHORES[PAUSE_CHORES[-1]] = in_a_pause(work)
        if not needs_pause:
            HAND_CHORES.append(name)
            CHORES[name] = without_a_pause(work)
        return work
    return add


def any_server(cluster, rng):
    return rng.choice([cluster.primary(), rng.choice(cluster.standbys())])


@by_hand("pg_ctl stop and start")
def stop_and_start(cluster, rng):
    host = any_server(cluster, rng)
    return host, pg_ctl(host, "stop", "-m", rng.choice(["fast", "immediate"])) and start_plainly(host)


@by_hand("pg_ctl restart")
def restart(cluster, rng):
    host = any_server(cluster, rng)
    return host, pg_ctl(host, "restart")


@by_hand("a standby is promoted")
def promote_standby(cluster, rng):
    host = rng.choice(cluster.standbys())
    is_asked = psql(host, "SELECT pg_promote(wait => false)")
    comes(lambda: psql(host, OWN_WAL), 2)  # outside of a pause, ttorch is usually faster
    return host, is_asked


@by_hand("the primary is restarted and promoted")
def promote_primary(cluster, _rng):
    host = cluster.primary()
    return host, pg_ctl(host, "restart") and pg_ctl(host, "promote") and psql(host, OWN_WAL)


@by_hand("a standby starts without standby.signal")
def start_as_primary(cluster, rng):
    host = rng.choice(cluster.standbys())
    if not pg_ctl(host, "stop"):
        return host, False
    (host.pgdata / "standby.signal").unlink(missing_ok=True)
    return host, start_plainly(host) and psql(host, OWN_WAL)


@by_hand("the primary is stopped and a standby promoted", needs_pause=True)
def switch_by_hand(cluster, rng):
    primary, host = cluster.primary(), rng.choice(cluster.standbys())
    return host, pg_ctl(primary, "stop") and psql(host, "SELECT pg_promote(wait_seconds => 10)") and psql(host, OWN_WAL)


@by_hand("ttorch stop, pg_checksums and ttorch start", needs_pause=True)
def documented_way(cluster, rng):
    """No fault has struck yet, so both commands must succeed."""
    host = any_server(cluster, rng)
    stopping = start_ttorch(host, "stop", host.name, "--yes")
    assert stopping.wait(), stopping.said()
    is_checked = run(host, "pg_checksums", "-D", host.pgdata)
    starting = start_ttorch(host, "start", host.name)
    assert starting.wait(), starting.said()
    return host, is_checked
