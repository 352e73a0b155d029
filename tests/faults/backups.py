"""Chores of a cluster that has backups: a backup, a restore test, a table restore, a served copy and a whole restore.

A fault can make each of them fail. It must then succeed when the cluster is whole again. A restore must have every row
that was acknowledged before its time, and no row that was sent after it.
"""
import datetime
import subprocess
import time

from clients import CLIENTS_MAX
from cluster import as_user, postgres_programs
from faults import comes
from feeds import read_ledger
from staffed import Chore, chore, start_ttorch

BACKUP_CHORES = ["backup", "restore test", "table restore", "served copy", "whole restore"]
RESTORE_JUMP = 50  # a restore skips at least so many epochs
MARKS_KEPT = 4


class Mark:
    """A time to which the soak can restore. No role is locked then, and no database closed."""

    def __init__(self):
        self.before, self.wall, self.after = time.monotonic(), time.time(), time.monotonic()
        self.text = datetime.datetime.fromtimestamp(self.wall, datetime.timezone.utc).isoformat()

    def check(self, clients, there, below_timeline=float("inf")):
        """`there` is what a restore to this time has. Rows on later timelines were written after the restore."""
        lost = [number for client in clients for number, received in list(client.acknowledged)
                if received < self.before and number not in there]
        late = [number for client in clients for number, (timeline, sent) in list(client.written.items())
                if sent > self.after and timeline < below_timeline and number in there]
        assert not lost, f"the restore to {self.text} lacks {len(lost)} rows that were acknowledged before: {lost[:10]}"
        assert not late, f"the restore to {self.text} has {len(late)} rows that were sent later: {late[:10]}"


class Backups:
    def __init__(self, cluster):
        self.cluster, self.marks = cluster, []
        enabling = start_ttorch(cluster.primary(), "backup", "enable", "--yes", *cluster.repository())
        assert enabling.wait(), enabling.said()

    def mark(self):
        self.marks = [*self.marks, Mark()][-MARKS_KEPT:]

    def choose_mark(self, rng):
        """One to which the status says that the cluster can be restored."""
        def usable():
            status = self.cluster.status()
            oldest = status and status["backup"]["oldest_ms"]
            # pgBackRest knows only the second in which a backup ended.
            found = [mark for mark in self.marks if oldest and mark.wall > oldest / 1000 + 1]
            return found or self.mark()
        return rng.choice(self.cluster.wait(usable, 60, "the cluster can be restored to some time"))


def restore_sockets(host):
    """A removed socket stays away until an operator types the remedy, and pgBackRest needs it."""
    for row in (host.cluster.status() or {"members": ()})["members"]:
        if any(problem["kind"] == "socket" for problem in row["problems"]):
            start_ttorch(host, "restart", row["name"], "--yes").wait()


def with_second_try(host, begin, finish, rng):
    """`begin` starts a command, and `finish` returns whether it has succeeded."""
    command = begin()
    time.sleep(rng.uniform(0, 3))

    def settle():
        if finish(command):
            return "done"
        host.cluster.wait(lambda: not host.pids(r"--worker backup|ttorch .*backup restore"), 60, f"no backup or restore runs on {host}")
        restore_sockets(host)
        again = begin()
        assert finish(again), f"it fails without a fault, too: {again.said()}"
        return "done at the second try"
    return Chore(host, settle=settle, came=not command.has_ended())


def request(*words):
    def begin(cluster, rng):
        host = rng.choice(cluster.data_members)
        return with_second_try(host, lambda: start_ttorch(host, "backup", *words), lambda command: command.wait(), rng)
    return begin


chore("backup")(request("now"))
chore("restore test")(request("drill"))


def read_numbers(text):
    return {int(line) for line in text.splitlines() if line.isdigit()}


@chore("table restore")
def table_restore(cluster, rng):
    host, mark, dump = rng.choice(cluster.data_members), cluster.backups.choose_mark(rng), cluster.directory / "ledger.sql"
    database, clients = ("shop", [cluster.feeds.shop]) if cluster.feeds else ("postgres", cluster.clients.each)

    def finish(command):
        if is_done := command.wait():
            mark.check(clients, read_numbers(dump.read_text(encoding="utf-8")))
        return is_done
    return with_second_try(host, lambda: start_ttorch(host, "backup", "restore", "--to-time", mark.text, "--database", database,
                                                      "--table", "ledger", "--into", dump, "--yes"), finish, rng)


@chore("served copy")
def served_copy(cluster, rng):
    """The copy has the cluster's subscription, and runs while faults end the real one's connection."""
    host, mark = rng.choice(cluster.data_members), cluster.backups.choose_mark(rng)

    def serves(command):
        comes(lambda: command.has_ended() or "psql -h" in command.said() or time.sleep(0.05), 180)
        return not command.has_ended()

    def begin():
        command = start_ttorch(host, "backup", "restore", "--to-time", mark.text, "--serve")
        serves(command)
        return command

    def finish(command):
        if not serves(command):
            return False
        read = subprocess.run(as_user([postgres_programs() / "psql", "-XAt", "-h", f"{host.pgdata}.restored", "-p", "5432", "-U",
                                       "postgres", "-c", "SELECT number FROM ledger"]), capture_output=True, text=True,
                              cwd=cluster.directory, timeout=60, check=False)
        if read.returncode == 0:
            mark.check(cluster.clients.each, read_numbers(read.stdout))
        return command.wait() and read.returncode == 0
    return with_second_try(host, begin, finish, rng)


def give_up_later_rows(cluster, mark, first_timeline):
    """Checks the restored ledgers. The clients then forget the rows that the restore has given up, and no others."""
    primary = cluster.primary()
    there = read_ledger(primary, "postgres") | (read_ledger(primary, "shop") if cluster.feeds else set())
    mark.check(cluster.writers(), there, first_timeline)
    for client in cluster.writers():
        client.forget(lambda number, timeline: timeline < first_timeline and number not in there)
    # A reader also sees rows that no client knows to be acknowledged. Their numbers tell when they were sent.
    restored_at = {client.number: client.first_number_on(first_timeline) for client in cluster.clients.each}
    for reader in cluster.clients.readers:
        reader.forget(lambda number: number not in there and number < restored_at[number % CLIENTS_MAX])
    if cluster.feeds:
        cluster.feeds.refill_inbox(mark.before)
    cluster.backups.marks.clear()


@chore("whole restore")
def whole_restore(cluster, rng):
    """Faults strike while the backup is restored, or when it replaces the data."""
    host, mark, epoch = rng.choice(cluster.data_members), cluster.backups.choose_mark(rng), cluster.epoch()

    def begin():
        return start_ttorch(host, "backup", "restore", "--to-time", mark.text, "--yes")

    def is_restored():
        cluster.wait(lambda: (status := cluster.status()) and not status["restoring"] and cluster.is_redundant(), 90,
                     "no restore is under way, and every member follows the primary")
        return cluster.epoch() >= epoch + RESTORE_JUMP

    def settle():
        outcome, is_done = "done", command.wait()
        if not is_restored():
            assert not is_done, f"nothing was restored: {command.said()}"
            found = cluster.violations()
            assert not found, f"after a restore that has failed: {'; '.join(found)}"
            kept = (host.pgdata.parent / "data.next").exists()
            again = start_ttorch(host, "backup", "restore", "--continue", "--yes") if kept else begin()
            assert again.wait() and is_restored(), f"it fails without a fault, too: {again.said()}"
            outcome = "continued" if kept else "done at the second try"
        cluster.wait_writes()
        give_up_later_rows(cluster, mark, epoch + RESTORE_JUMP)
        return outcome

    command = begin()
    if rng.random() < 0.7:
        comes(lambda: command.has_ended() or "It now replaces the data" in command.said() or time.sleep(0.02), 120)
    time.sleep(rng.uniform(0, 1.5))
    return Chore(host, settle=settle, came=not command.has_ended())
