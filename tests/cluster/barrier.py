"""`Cluster.settle`: waits until all that has happened so far has reached every member that runs."""
import json

import psycopg2


def has_published(member, index):
    return member.topology_file.exists() and json.loads(member.topology_file.read_text(encoding="utf-8"))["index"] >= index and all(
        (output["index"] or 0) >= index for output in member.status()["publishing"] if output["output"].startswith("publish."))


def has_finished_round(member, work, known):
    """A round that began after the first `known` points."""
    later = member.points.read_trace()[known:]
    return f"{work}: begin" in later and f"{work}: end" in later[later.index(f"{work}: begin"):]


def settle(cluster, rounds, timeout):
    def wait_all(members, predicate, what, despite=()):
        for member in members:
            cluster.wait(lambda: predicate(member), timeout, f"{member} {what}", despite)

    live = [member for member in cluster.members if member.runs()]
    primary = cluster.wait(lambda: (found := cluster.primary()) and found.takes_writers() and found, timeout, "a primary")
    status, end = primary.status(), primary.query("SELECT pg_current_wal_flush_lsn()")
    streaming = {row["name"] for row in status["members"] if row["state"] == "streaming" and not row.get("delay")}
    standbys = [member for member in live if member.name in streaming]
    wait_all(live, lambda member: member.status()["index"] >= status["index"], "applies the log")
    wait_all(standbys, lambda member: member.query("SELECT pg_last_wal_replay_lsn() >= %s", end), "replays the WAL",
             despite=psycopg2.OperationalError)  # a standby that lags closes the sessions of readers
    wait_all(live, lambda member: has_published(member, status["index"]), "publishes its files")
    known = {member: len(member.points.read_trace()) for member in (primary, *standbys)}
    for work in rounds:
        wait_all(known, lambda member: has_finished_round(member, work, known[member]), f'finishes a new round of "{work}"')
