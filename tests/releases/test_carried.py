"""What operators have recorded with release 0.3.0 or later stays in force after the upgrade: settings, jobs, slots and backups."""
import json

import psycopg2
import pytest

from cluster import BUILD, give
from releases import RELEASES, Programs
from test_upgrade import ReleasedCluster

HOSTSSL = "hostssl all app 127.0.0.0/8 scram-sha-256"


@pytest.fixture(params=[release for release in RELEASES if release.protocol >= 2], ids=str)
def cluster(request, clusters, limit):
    made = ReleasedCluster(Programs(request.param).make().build, 2, lease="2s", postgresql={
        "hba": ["host all postgres 127.0.0.0/8 trust"], "parameters": {"wal_level": "logical"}})
    made.is_of_0_3 = request.param.version == "0.3.0"
    clusters.own.append(made)
    yield made
    clusters.close_own()


def record(cluster):
    host, repository, settings = cluster.primary(), cluster.directory / "repository", cluster.directory / "more.conf"
    host.query("CREATE ROLE app LOGIN PASSWORD 'word'; CREATE TABLE orders AS SELECT generate_series(1, 100) AS number")
    host.ttorch("config", "set", "--yes", f"hba={HOSTSSL}", "work_mem=11MB")
    host.ttorch("config", "set", "--yes", "app.key=hush")
    repository.mkdir()
    give(repository)
    settings.write_text("repo1-retention-full=4\nrepo1-cipher-pass=a passphrase\n", encoding="utf-8")
    host.ttorch("backup", "enable", "--yes", "--repository", str(repository), "--settings", str(settings), timeout=120)
    cluster.wait_redundant(60)
    host = cluster.primary()  # the slot comes last, because a switchover of release 0.3.0 can lose it
    host.ttorch("slot", "add", "feed", "--logical", "pgoutput", "--database", "postgres")
    cluster.wait(lambda: host.get("/v1/slots")["slots"][0]["made"], 20, "the slot exists")
    host.ttorch("restart", "--yes", "--at", "+600m")


def recorded(host):
    config, status = host.get("/v1/config"), host.status()
    return {"settings": config["settings"], "changes": config["changes"], "jobs": [job["number"] for job in status["jobs"]],
            "slots": [(slot["name"], slot["plugin"], slot["made"]) for slot in host.get("/v1/slots")["slots"]],
            "backup": {name: value for name, value in status["backup"]["last"].items() if name != "remedy"}}


def check_backups(cluster):
    """Release 0.3.0 took "4" for days, and ignored the passphrase."""
    host, dump = cluster.standbys()[0], cluster.directory / "orders.sql"
    files = [member.directory / "ttorch/pgbackrest.conf" for member in cluster.members]
    cluster.wait(lambda: not any("retention-full-type=time" in file.read_text(encoding="utf-8") for file in files), 10,
                 "the number counts full backups")
    cluster.wait(lambda: ("not encrypted, although" in host.ttorch("status")) == cluster.is_of_0_3, 20,
                 "only a missing encryption is reported")
    assert "kept for 4 full backups" in host.ttorch("status")
    host.ttorch("backup", "restore", "--latest", "--table", "orders", "--into", str(dump), timeout=150)
    assert len([line for line in dump.read_text(encoding="utf-8").splitlines() if line.isdigit()]) == 100


def check_whole_restore(cluster, label, new):
    """As after the loss of all hosts. A backup of release 0.3.0 has no settings."""
    member = new.bootstrap().primary()
    passphrase = () if cluster.is_of_0_3 else ("--settings", str(cluster.directory / "more.conf"))
    member.ttorch("backup", "enable", "--yes", "--repository", str(cluster.directory / "repository"), *passphrase, timeout=120, check=False)
    done = member.ttorch("backup", "restore", "--latest", "--backup", label, "--yes", timeout=180, check=False)
    assert done.returncode == 0 and ("the backup has no settings of the cluster" in done.stderr) == cluster.is_of_0_3, done
    assert member.query("SELECT count(*) FROM orders") == 100


def check_settings(cluster):
    host = cluster.primary()
    assert "hush" not in json.dumps(host.get("/v1/history")) and "hush" in host.ttorch("config", "history")
    for member in cluster.members:
        if cluster.is_of_0_3:
            cluster.wait(lambda member=member: f"without TLS: {HOSTSSL}" in member.ttorch("config", "show"), 20, "the line is exempt")
            member.connect(user="app", password="word", sslmode="disable").close()
        else:
            with pytest.raises(psycopg2.OperationalError, match="pg_hba.conf"):
                member.connect(user="app", password="word", sslmode="disable")
        member.connect(user="app", password="word", sslmode="require").close()
        assert member.query("SHOW work_mem") == "11MB"
    host.ttorch("config", "undo", "--yes")
    assert "app.key" not in host.ttorch("config", "show")


@pytest.mark.limit(300)
def test_what_was_recorded_stays(cluster, make_cluster):
    cluster.bootstrap()
    record(cluster)
    primary = cluster.primary()
    before, label = recorded(primary), next((cluster.directory / "repository/backup").glob("*/*F")).name
    assert before["jobs"] and before["slots"] == [("feed", "pgoutput", True)]
    for host in *cluster.standbys(), primary:
        host.install(BUILD)
        host.kill_daemon()
        cluster.wait_redundant(40)
    cluster.wait(lambda: cluster.status()["protocol"] > 2, 20, "what is new can be used")
    assert [recorded(host) for host in cluster.members] == [before, before]
    check_settings(cluster)
    check_backups(cluster)
    assert primary.query("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'feed' AND wal_status <> 'lost'") == 1
    primary.ttorch("cancel")
    cluster.wait(lambda: not primary.status()["jobs"], 10, "the job has ended")
    check_whole_restore(cluster, label, make_cluster(1))
