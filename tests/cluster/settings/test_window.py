"""The maintenance window restarts PostgreSQL. Without ttorch's units, a member reboots nothing."""
import contextlib
import datetime
import subprocess

import psycopg2
import pytest

from cluster import as_user, postgres_programs
from routers import Router


def window(hours_from_now, minutes=120):
    begins = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=hours_from_now)
    return f"maintenance_window={begins:%a %H:%M}-{begins + datetime.timedelta(minutes=minutes):%H:%M} UTC"


@pytest.mark.limit(240)
def test_pending_restarts_wait_for_the_window(make_cluster):
    cluster = make_cluster(3).bootstrap()
    primary, standbys, epoch = cluster.primary(), cluster.standbys(), cluster.epoch()
    refused = primary.ttorch("config", "set", "maintenance_window=Sun 2-5", "--yes", check=False)
    assert refused.returncode != 0 and "Sun 02:00-05:00 Europe/Berlin" in refused.stderr
    assert primary.status()["window"] is None

    primary.ttorch("config", "set", window(24), "max_files_per_process=900", "--yes")
    cluster.wait(lambda: len((primary.status()["window"] or {}).get("steps", ())) == 3, 30, "the status has the plan")
    said = primary.ttorch("status")
    assert "the next maintenance window is from" in said and f"  {standbys[0]} restarts PostgreSQL\n" in said
    assert f"  {primary} hands over to a standby, and then restarts PostgreSQL\n" in said
    assert not primary.status()["jobs"]

    agent = as_user([postgres_programs() / "psql", f"host={primary.directory} port={primary.port} dbname=postgres application_name=agent",
                     "-c", "SELECT count(*) FROM pg_stat_database", "-f", "-"])
    with (Router(cluster, keep_sessions="on") as router, contextlib.closing(router.connect(sslmode="disable")) as application,
          subprocess.Popen(agent, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, cwd=primary.directory)):
        application.cursor().execute("CREATE TABLE notes ()")
        cluster.wait(lambda: "a router keeps" in primary.ttorch("switchover", "--dry-run"), 30, "the plan knows of kept sessions")
        # The router explains the test's own queries, which came from the same address.
        cluster.wait(lambda: not primary.status()["direct_clients"], 40, "no client counts as direct")
        primary.ttorch("config", "set", window(-1), "--yes")
        cluster.wait(lambda: "maintenance window is done" in primary.ttorch("history"), 120, "the window ends")
        application.cursor().execute("INSERT INTO notes DEFAULT VALUES")
    assert [member.query("SHOW max_files_per_process") for member in cluster.members] == ["900"] * 3
    assert cluster.epoch() == epoch + 1 and cluster.primary() is not primary
    cluster.wait(lambda: "the next maintenance window" in primary.ttorch("status"), 10, "the status has next week")


@pytest.mark.limit(240)
def test_the_primary_of_a_direct_client_is_left_out_with_an_alert(make_cluster):
    cluster = make_cluster(3)
    command, sent = cluster.directory / "alert", cluster.directory / "sent"
    command.write_text(f"#!/bin/sh\ncat >>{sent}\n", encoding="utf-8")
    command.chmod(0o755)
    for member in cluster.members:
        member.write_config(alerts={"command": str(command)})
    primary = cluster.bootstrap().primary()
    with contextlib.closing(psycopg2.connect(primary.conninfo())) as client:
        client.autocommit = True

        def is_named():
            """ttorch looks for clients after a write. This is one, and still a SELECT, like a pool's check."""
            client.cursor().execute("SELECT txid_current()")
            return primary.status()["direct_clients"]
        cluster.wait(is_named, 30, "the client is named")
        primary.ttorch("config", "set", window(-1, minutes=62), "max_files_per_process=900", "--yes")
        cluster.wait(lambda: sent.exists() and f"has left out {primary}" in sent.read_text(encoding="utf-8"), 180, "the alert comes")
    assert cluster.primary() is primary and [each.query("SHOW max_files_per_process") for each in cluster.standbys()] == ["900"] * 2


def test_a_cron_job_with_psql_does_not_hold_the_primary(make_cluster):
    cluster = make_cluster(3).bootstrap()
    primary = cluster.primary()
    with Router(cluster) as router:  # it explains the test's own queries
        router.query("CREATE TABLE notes ()")
        job = as_user([postgres_programs() / "psql", f"host={primary.directory} port={primary.port} dbname=postgres", "-1",
                       "-c", "INSERT INTO notes DEFAULT VALUES", "-c", "SELECT pg_sleep(2)"])

        def is_named():
            subprocess.run(job, stdout=subprocess.DEVNULL, cwd=primary.directory, check=True)
            return "the local socket" in primary.status()["direct_clients"]
        cluster.wait(is_named, 40, "the job is named")
        primary.ttorch("config", "set", window(-1), "max_files_per_process=900", "--yes")
        cluster.wait(lambda: "maintenance window is done" in primary.ttorch("history"), 120, "the window ends")
    assert cluster.primary() is not primary


@pytest.mark.limit(240)
def test_two_members_and_a_witness(make_cluster):
    """With durability strict, commits would wait for the only standby."""
    cluster = make_cluster(2, witness=True, durability="strict").bootstrap()
    primary = cluster.primary()
    primary.ttorch("config", "set", window(-1), "max_files_per_process=900", "--yes")
    cluster.wait(lambda: "it does nothing while durability is strict" in primary.ttorch("status"), 30, "the status says why")
    assert "maintenance window begins" not in primary.ttorch("history")

    primary.ttorch("config", "set", "durability=quorum", "--yes")
    cluster.wait(lambda: "maintenance window is done" in primary.ttorch("history"), 120, "the window ends")
    assert [member.query("SHOW max_files_per_process") for member in cluster.data_members] == ["900"] * 2
