"""Another server, or another command, gets between the cluster and its archive."""
import shutil

import pytest

import byhand
from cluster import free_ports, postgres_programs
from test_restore_safety import enable_backups, make_directory, remove_own_segment, restore_table


@pytest.fixture(name="member")
def member_with_backups(make_cluster):
    cluster = make_cluster(1)
    cluster.bootstrap()
    member = cluster["m1"]
    member.query("CREATE TABLE orders AS SELECT 1 AS id")
    enable_backups(member, make_directory(cluster.directory / "repository"))
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 60, "the first restore test has ended")
    return member


def problems(member):
    return {problem["kind"] for problem in member.cluster.row(member)["problems"]}


def restore_with_plain_pgbackrest(member):
    """By pgBackRest's defaults, the copy archives the next timeline. It has changed the rows there."""
    copy, port = member.directory / "copy", free_ports(1)[0]
    pgbackrest = ["pgbackrest", f"--config={member.directory}/ttorch/pgbackrest.conf", "--stanza=test", f"--pg1-path={copy}"]
    timeline = member.status()["timeline"] + 1
    byhand.run(member, *pgbackrest, "restore")
    (copy / "postgresql.conf").write_text(
        f"port = {port}\nlisten_addresses = ''\nunix_socket_directories = '{copy}'\nmax_wal_senders = 50\nhot_standby = off\n"
        f"archive_mode = on\narchive_command = '{' '.join(pgbackrest)} archive-push %p'\n", encoding="utf-8")
    (copy / "standby.signal").unlink(missing_ok=True)
    ctl = [postgres_programs() / "pg_ctl", "-D", copy, "-w"]
    byhand.run(member, *ctl, "-l", member.directory / "copy.log", "start")
    try:
        member.cluster.wait(lambda: "ready" in (copy / "postmaster.pid").read_text(encoding="utf-8"), 60, "the copy is a primary")
        for statement in ["UPDATE orders SET id = -abs(id)", "SELECT pg_switch_wal()"] * 4:
            byhand.run(member, postgres_programs() / "psql", "-X", "-h", copy, "-p", str(port), "-U", "postgres", "-c", statement)
    finally:
        byhand.run(member, *ctl, "stop")
    shutil.rmtree(copy)
    assert list(member.cluster.directory.glob(f"repository/archive/*/*/{timeline:08X}*/*"))
    return timeline


@pytest.mark.limit(300)
def test_a_timeline_that_a_copy_has_taken_is_skipped_or_found_out(member):
    taken = restore_with_plain_pgbackrest(member)
    member.ttorch("backup", "now", timeout=120)
    member.ttorch("restart", "--yes", timeout=60)
    assert member.status()["timeline"] == taken + 1
    member.query("INSERT INTO orders VALUES (2)")
    assert restore_table(member, "orders")[0] == [1, 2]
    assert next(member.cluster.directory.glob(f"repository/archive/*/*/{taken:08X}.history")).stat().st_size > 0

    taken = restore_with_plain_pgbackrest(member)
    member.ttorch("restart", "--yes", timeout=60)  # before any backup has seen that timeline
    assert member.status()["timeline"] == taken
    refused = member.ttorch("backup", "restore", "--latest", "--table", "orders", "--into", str(member.directory / "no.sql"),
                            timeout=120, check=False)
    assert refused.returncode == 1 and "in the archive differs from this member's" in refused.stderr, refused


@pytest.mark.limit(200)
def test_a_snapshot_of_production_does_not_join_its_archive(member, make_cluster):
    """It has the same system identifier, and takes the same timeline numbers."""
    staging = make_cluster(1)
    copy = staging["m1"]
    member.ttorch("config", "set", "hba=local replication postgres trust", "--yes")
    byhand.run(copy, postgres_programs() / "pg_basebackup", "-h", member.query("SHOW unix_socket_directories").split(",")[0],
               "-p", str(member.port), "-U", "postgres", "-D", copy.pgdata, "-c", "fast")
    for name in ("ttorch.label", "standby.signal"):
        (copy.pgdata / name).unlink(missing_ok=True)
    member.ttorch("restart", "--yes", timeout=60)
    staging.bootstrap()
    for server in (copy, member):
        for _ in range(3):
            server.query("INSERT INTO orders VALUES (2)")
            server.query("SELECT pg_switch_wal()")
    assert copy.status()["timeline"] == member.status()["timeline"]
    member.cluster.wait(lambda: not member.query("SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready'"), 30,
                        "production has archived its WAL")
    refused = enable_backups(copy, member.cluster.directory / "repository", check=False)
    assert refused.returncode == 1 and "has written into this repository" in refused.stderr, refused
    member.ttorch("backup", "disable", "--yes")
    assert "cannot check" not in enable_backups(member, member.cluster.directory / "repository")


@pytest.mark.limit(200)
def test_another_archive_command_leaves_a_gap_that_is_remembered(member):
    promised = member.status()["backup"]["oldest_ms"]
    member.query("ALTER SYSTEM SET archive_command = '/bin/true'")
    member.query("SELECT pg_reload_conf()")
    member.cluster.wait(lambda: {"archive_bypassed", "archive_gap"} <= problems(member), 20, "status warns")
    assert "but only until archiving began to fail" in member.ttorch("status", check=False).stdout
    member.query("INSERT INTO orders VALUES (2)")
    member.query("SELECT pg_switch_wal()")
    member.ttorch("config", "revert", "archive_command", "--yes")
    member.cluster.wait(lambda: not {"archive_bypassed", "archive_gap"} & problems(member), 60, "a backup has closed the gap")
    assert member.status()["backup"]["oldest_ms"] > promised
    assert restore_table(member, "orders")[0] == [1, 2]


@pytest.mark.limit(300)
def test_a_gap_is_found_in_the_repository_whatever_has_caused_it(member):
    repository, promised = member.cluster.directory / "repository", member.status()["backup"]["oldest_ms"]
    member.query("INSERT INTO orders VALUES (2)")
    segment = member.query("SELECT pg_walfile_name(pg_switch_wal())")
    archived = member.cluster.wait(lambda: next(repository.rglob(f"{segment}-*z4"), None), 30, "it is archived")
    remove_own_segment(member, segment)
    archived.unlink()
    member.cluster.wait(lambda: member.status()["backup"]["oldest_ms"] > promised, 90, "a backup has closed the gap")
    assert "the archive lacks WAL" in member.log()
    promised = member.status()["backup"]["oldest_ms"]
    member.ttorch("backup", "now", timeout=120)
    assert abs(member.status()["backup"]["oldest_ms"] - promised) < 2000, "a complete archive keeps its earliest time"

    promised = member.status()["backup"]["oldest_ms"]
    shutil.copytree(repository / "backup", member.cluster.directory / "snapshot", symlinks=True)
    member.ttorch("backup", "now", timeout=120)
    for info in (member.cluster.directory / "snapshot").glob("*/backup.info*"):
        shutil.copyfile(info, repository / "backup" / info.parent.name / info.name)
    member.cluster.wait(lambda: "lacks the last backup" in member.log(), 100, "the older state is noticed")
    member.cluster.wait(lambda: member.status()["backup"]["oldest_ms"] > promised, 90, "a backup has closed the gap")

    repository.rename(member.cluster.directory / "unmounted")
    make_directory(repository)
    assert "Mount the repository" in member.ttorch("backup", "now", timeout=120, check=False).stderr
    for words in ["list"], ["restore", "--latest", "--yes"]:
        assert "cannot read the repository" in member.ttorch("backup", *words, check=False).stderr
    assert not (repository / "archive").exists()
    asked = member.ttorch("backup", "enable", "--repository", str(repository), check=False)
    assert asked.returncode != 0 and "lacks the cluster's last backup" in asked.stdout
    assert "backup: done" in enable_backups(member, repository)


@pytest.mark.limit(300)
def test_a_right_that_was_removed_does_not_return_from_a_backup(make_cluster):
    cluster, rule = make_cluster(2, witness=True), "host all guest 127.0.0.1/32 trust\n"
    cluster.bootstrap()
    cluster.wait_redundant()
    files = [member.pgdata / "pg_hba.conf" for member in cluster.data_members]
    for file in files:
        file.write_text(file.read_text(encoding="utf-8") + rule, encoding="utf-8")
    enable_backups(cluster.primary(), make_directory(cluster.directory / "repository"))
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 60, "the first restore test has ended")
    for file in files:
        file.write_text(file.read_text(encoding="utf-8").replace(rule, "# a long comment\n" * 1000), encoding="utf-8")
    primary, standby = cluster.primary(), cluster.standbys()[0]
    standby.stop()
    shutil.rmtree(standby.pgdata)
    standby.start()
    cluster.wait_redundant(90)
    assert "pgBackRest" in (standby.pgdata / "backup_label.old").read_text(encoding="utf-8")
    assert rule not in (standby.pgdata / "pg_hba.conf").read_text(encoding="utf-8")
    observer = cluster.join("reports", "--observer", join=["--from-backup"])
    cluster.wait_redundant(90)
    assert "pgBackRest" in (observer.pgdata / "backup_label.old").read_text(encoding="utf-8")
    assert rule not in (observer.pgdata / "pg_hba.conf").read_text(encoding="utf-8")
    cluster.remove(observer)
    with (standby.pgdata / "pg_hba.conf").open("a", encoding="utf-8") as rules:
        rules.write(rule)
    standby.ttorch("backup", "restore", "--latest", "--yes", timeout=180)
    assert rule not in (standby.pgdata / "pg_hba.conf").read_text(encoding="utf-8"), "the primary's file counts"
    cluster.wait_redundant(90)
    cluster.wait(lambda: not cluster.status()["backup"]["asked"], 90, "the backup after the restore has ended")
    primary = standby
    (primary.pgdata / "analysts").write_text("anna\n", encoding="utf-8")
    with (primary.pgdata / "pg_hba.conf").open("a", encoding="utf-8") as rules:
        rules.write("host all @analysts 127.0.0.1/32 trust\n")
    refused = cluster.standbys()[0].ttorch("backup", "restore", "--latest", "--yes", check=False)
    assert refused.returncode == 1 and f"Run the restore on {primary.name}" in refused.stderr
    assert "names other files" in primary.ttorch("backup", "restore", "--latest", "--yes", timeout=180)
    assert primary.query("SELECT count(*) FROM pg_hba_file_rules WHERE user_name = '{anna}'") == 1
    assert rule not in (primary.pgdata / "pg_hba.conf").read_text(encoding="utf-8")


@pytest.mark.limit(200)
def test_an_archive_that_was_taken_over_stays_the_users(make_cluster, monkeypatch):
    cluster = make_cluster(1)
    member, theirs = cluster["m1"], cluster.directory / "pgbackrest.conf"
    repository = make_directory(cluster.directory / "repository")
    theirs.write_text(f"[global]\nrepo1-path={repository}\nlog-level-file=off\n[test]\npg1-path={member.pgdata}\n", encoding="utf-8")
    member.write_config(postgresql={"parameters": {"archive_command": f"pgbackrest --config={theirs} --stanza=test archive-push %p"}})
    cluster.bootstrap()
    monkeypatch.setenv("PGBACKREST_CONFIG", str(theirs))
    for _ in range(2):
        member.ttorch("backup", "enable", "--yes", timeout=120)
        assert member.status()["backup"]["own_archive"]
    cluster.wait(lambda: problems(member) == {"archive_timeout"}, 20, "only the missing timeout is reported")
    member.query("ALTER SYSTEM SET archive_command = '/bin/true'")
    member.query("SELECT pg_reload_conf()")
    cluster.wait(lambda: "archive_gap" in problems(member), 20, "the gap is recorded")
