"""Counts the messages of planned work and of incidents, with the real delays."""
import concurrent.futures
import json

import pytest

pytestmark = pytest.mark.limit(600)
SLOW_MACHINE = {"response_warning": "50s", "response_critical": "60s"}


@pytest.fixture(name="cluster")
def cluster_with_alerts(make_cluster):
    """With one standby, each of its absences also degrades the cluster."""
    cluster = make_cluster(2, witness=True, lease="6s", probe={"timeout": "20s"})
    command = cluster.directory / "page"
    command.write_text(f"#!/bin/sh\npaste -s >>{cluster.directory}/messages\n", encoding="utf-8")
    command.chmod(0o755)
    for member in cluster.members:
        member.write_config(alerts={"command": str(command)}, publish={"health": SLOW_MACHINE})
    cluster.start()
    cluster.wait_redundant(90)
    return cluster


def messages(cluster):
    file = cluster.directory / "messages"
    return [json.loads(line) for line in file.read_text(encoding="utf-8").split("\n")[:-1]] if file.exists() else []


def wait_messages(cluster, count):
    cluster.wait(lambda: len(messages(cluster)) >= count, 120, f"message {count}")
    assert len(messages(cluster)) == count, messages(cluster)
    return messages(cluster)[-1]


def kinds(alerts):
    return {alert["kind"] for alert in alerts}


def test_planned_work_sends_none_and_a_crash_two(cluster):
    witness = cluster.members[-1]
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    cluster.wait_redundant(90)
    witness.ttorch("restart", "--yes", timeout=180)
    for member in cluster.data_members:
        cluster.wait_redundant(90)
        witness.ttorch("maintenance", member.name, "--yes")
        member.stop()
        cluster.wait(lambda member=member: witness.has_missed(member, 12000), 60, f"{member} has been off for longer than an alert waits")
        member.start()
        cluster.wait(lambda member=member: cluster.row(member)["state"] == "streaming", 90, f"{member} is back")
        witness.ttorch("maintenance", member.name, "--end")
    cluster.wait_redundant(90)
    assert not messages(cluster)

    cluster.primary().kill_postgres()
    (failover,) = wait_messages(cluster, 1)["started"]
    assert " s, and lost no acknowledged commit" in failover["text"] and "PostgreSQL crashed" in failover["text"]
    end = wait_messages(cluster, 2)
    assert (end["ended"], end["active"]) == ([failover], [])


def test_a_lost_host_sends_two_and_stays_in_the_history(cluster):
    lost, (standby,) = cluster.primary(), cluster.standbys()
    lost.kill_everything()
    assert kinds(wait_messages(cluster, 1)["started"]) == {"failover", "unreachable", "degraded"}
    cluster.wait(lambda: standby.has_missed(lost, 45000), 90, "each delay has passed")
    lost.start()
    end = wait_messages(cluster, 2)
    assert (kinds(end["ended"]), end["active"]) == ({"failover", "unreachable", "degraded"}, [])

    for priority in range(101, 165):
        standby.ttorch("member", "set", lost.name, "--priority", str(priority))
    assert f"a failover from {lost} to {standby}" in lost.ttorch("history")


def test_an_outage_is_solved_after_recover(cluster):
    (survivor,) = cluster.standbys()
    for member in cluster.members:
        if member is not survivor:
            member.kill_everything()
    assert kinds(wait_messages(cluster, 1)["started"]) == {"no_majority"}
    cluster.wait(lambda: survivor.ttorch("recover", "--yes", check=False).returncode == 0, 120, "recover is accepted")
    cluster.wait(lambda: any("no_majority" in kinds(message["ended"]) for message in messages(cluster)), 120, "the outage is solved")
    assert sum("failover" in kinds(message["started"]) for message in messages(cluster)) == 1, messages(cluster)


def test_a_switchover_during_a_backup_is_no_failure(cluster):
    primary = cluster.primary()
    primary.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    cluster.wait_redundant(90)
    primary = cluster.primary()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        backup = pool.submit(primary.ttorch, "backup", "now", "--full", timeout=240)
        cluster.wait(lambda: primary.query("SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'pgBackRest [backup%'"),
                     120, "the backup runs")
        primary.ttorch("switchover", "--yes")
        backup.result()
    assert "ERROR" not in primary.ttorch("history") and not messages(cluster)


@pytest.mark.short_periods
def test_servers_that_are_stopped_in_a_pause_send_nothing(cluster):
    witness = cluster.members[-1]
    servers = [*cluster.standbys(), cluster.primary()]
    witness.ttorch("pause", "--yes")
    for member in servers:
        witness.ttorch("stop", member.name, "--yes")
    until_ms = witness.status()["time_ms"] + 8000
    cluster.wait(lambda: witness.status()["time_ms"] > until_ms, 30, "the usual delays have passed")
    started = [alert for message in messages(cluster) for alert in message["started"]]
    assert not {"down", "no_primary"} & kinds(started), started
