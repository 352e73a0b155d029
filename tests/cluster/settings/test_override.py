"""Settings of ttorch that somebody overrides while PostgreSQL runs. What a DBA types when commits hang must not make
them return without a standby, and never without anybody being told."""
import signal
import time

import psycopg2
import pytest

import processes
from cluster import Cluster
from ledger import TooSlow, finish

EMPTY_RULE = "ALTER SYSTEM SET synchronous_standby_names = ''"


def receivers(cluster):
    return [standby.query("SELECT pid FROM pg_stat_wal_receiver") for standby in cluster.standbys()]


@pytest.fixture
def strict(of_file, limit):
    """Its commits wait for a standby as long as there is none."""
    cluster = of_file(lambda: Cluster(3, durability="strict"), Cluster.start)
    cluster.wait_redundant(60)
    return cluster


def commits_returned(primary, seconds, sql="SELECT pg_logical_emit_message(true, 'test', '')", patience=0.2):
    """How many commits are acknowledged in that time. One that waits for longer than `patience` is given up."""
    connection, returned, ends = None, 0, time.monotonic() + seconds
    while time.monotonic() < ends:
        try:
            if connection is None:
                connection = psycopg2.connect(primary.conninfo(), async_=True)
                finish(connection, 5)
            cursor = connection.cursor()
            cursor.execute(sql)
            finish(connection, patience)
            returned += 1
        except TooSlow:
            connection.close()
            connection = None
    return returned


def test_alter_system_does_not_end_the_rule(strict):
    primary, frozen = strict.primary(), receivers(strict)
    processes.send(frozen, signal.SIGSTOP)
    try:
        primary.query(EMPTY_RULE)
        # A reload that is faster than ttorchd loads the line. The next test is about that case.
        strict.wait(lambda: "reverted synchronous_standby_names = '' (ALTER SYSTEM)" in primary.log(), 10, "the line is reverted")
        primary.query("SELECT pg_reload_conf()")
        returned = commits_returned(primary, 3, patience=3)
        said = primary.ttorch("status")
    finally:
        processes.send(frozen, signal.SIGCONT)
    assert returned == 0
    assert "commits have waited" in said and "SET synchronous_commit = local" in said
    assert primary.query("SHOW synchronous_standby_names") != ""


def test_no_failover_loses_what_came_back_without_a_standby(strict):
    """Somebody edits the file with which PostgreSQL was started, reloads at once, and the host dies: what was acknowledged meanwhile may be there
    only. So nobody takes over until it is back."""
    primary, frozen, epoch = strict.primary(), receivers(strict), strict.epoch()
    primary.query("CREATE TABLE IF NOT EXISTS alone (number bigserial)")
    before = primary.query("SELECT count(*) FROM alone")
    processes.send(frozen, signal.SIGSTOP)
    try:
        with (primary.pgdata / "ttorch_main.conf").open("a", encoding="utf-8") as file:
            file.write("synchronous_standby_names = ''\n")
        primary.query("SELECT pg_reload_conf()")
        returned = commits_returned(primary, 1, "INSERT INTO alone DEFAULT VALUES")
        strict.wait(lambda: strict.status()["rules"][0] == "none", 10, "it is recorded that the rule was overridden")
        assert "synchronous_standby_names" in primary.ttorch("history")
        strict.wait(lambda: "SET synchronous_commit = local" in primary.ttorch("status"), 10, "the status says that commits wait")
        primary.kill_everything()
    finally:
        processes.send(frozen, signal.SIGCONT)
    strict.wait(lambda: (status := strict.status()) and status["sealed"] and
                any(f"start {primary}" in row["activity"] for row in status["members"]), 30, f"all wait for {primary}")
    primary.start()
    strict.wait_new_epoch(epoch, 60)
    strict.wait_redundant(60)
    assert strict.primary().query("SELECT count(*) FROM alone") >= before + returned


def test_synchronous_commit_for_everybody(strict):
    """It is taken back; who was told so reads what to type instead, and the standbys have all before the rule stands
    alone again."""
    primary = strict.primary()
    primary.query("ALTER SYSTEM SET synchronous_commit = off")
    primary.query("SELECT pg_reload_conf()")
    strict.wait(lambda: "reverted synchronous_commit = 'off' (ALTER SYSTEM)" in primary.ttorch("history"), 10,
                "it is in the history")
    strict.wait(lambda: primary.query("SHOW synchronous_commit") == "on", 10, "it is on again")
    strict.wait_redundant(30)
    server_log = primary.directory / "ttorch/postgresql/postgresql.log"
    strict.wait(lambda: "reverted " in server_log.read_text(encoding="utf-8"), 10, "it is in PostgreSQL's log")
    for member in strict.members:  # what is not ours stays
        member.query("ALTER SYSTEM SET work_mem = '7MB'")
        assert "work_mem" in (member.pgdata / "postgresql.auto.conf").read_text(encoding="utf-8")


def test_who_need_not_wait_is_told(strict):
    """It is for the administrators to choose, and for all to know."""
    primary = strict.primary()
    primary.query("CREATE ROLE importer; ALTER ROLE importer SET synchronous_commit = local")
    strict.wait(lambda: strict.status()["unwaited"] == "role importer", 20, "the status names the role")
    assert "role importer" in primary.ttorch("status")
    primary.query("DROP ROLE importer")
    strict.wait(lambda: strict.status()["unwaited"] == "", 40, "and forgets it")


@pytest.mark.limit(240)
def test_an_unreadable_line_holds_up_no_failover(make_cluster):
    """PostgreSQL ignores a whole reload for one such line. ttorch makes a comment of it, and of no other one."""
    cluster = make_cluster(3)
    cluster.start()
    cluster.wait_redundant(60)
    ledger, first = cluster.ledger(), cluster.primary()
    for standby in cluster.standbys():
        with (standby.pgdata / "postgresql.conf").open("a", encoding="utf-8") as file:
            file.write("work_mem = 16 MB\nmaintenance_work_mem = '17MB'\n")
    first.kill_everything()
    second = cluster.wait_new_primary(first, 40)
    lines = (second.pgdata / "postgresql.conf").read_text(encoding="utf-8").splitlines()
    assert any(line.startswith("#work_mem = 16 MB # ttorch") for line in lines)
    assert "maintenance_work_mem = '17MB'" in lines
    first.start()
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)
