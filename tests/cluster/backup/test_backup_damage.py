"""A backup with damaged pages costs no intact backup, and passes for none."""
import concurrent.futures
import configparser
import contextlib
import hashlib
import json
import os
import re
import signal
import subprocess

import pytest

import processes
from cluster import give, postgres_programs
from test_backup import archive_all
from test_backup_requests import AT_CHECKPOINT
from test_restore_interrupted import restore_that_has_stopped_the_cluster, write


def enable(cluster, retention):
    """Returns the primary. Its table `stock` is in one intact backup."""
    repository, settings = cluster.directory / "repository", cluster.directory / "retention.conf"
    repository.mkdir()
    give(repository)
    settings.write_text(retention + "\n", encoding="ascii")
    member = cluster.bootstrap().primary()
    member.query("CREATE TABLE stock AS SELECT generate_series(1, 1000) AS number")
    member.query("VACUUM (FREEZE, ANALYZE) stock")
    member.ttorch("backup", "enable", "--yes", "--repository", str(repository), "--settings", str(settings), timeout=120)
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 90, "the first restore test has ended")
    return cluster.primary()


@pytest.fixture
def alone(make_cluster):
    return lambda retention: enable(make_cluster(1), retention)


@contextlib.contextmanager
def damaged_page(member):
    file = member.pgdata / member.query("SELECT pg_relation_filepath('stock')")
    pages = file.read_bytes()
    file.write_bytes(pages[:8000] + b"damage" + pages[8006:])
    yield
    file.write_bytes(pages)


def labels(member):
    return re.findall(r"\d{8}-\d{6}F\b", member.ttorch("backup", "list"))


def make_full(member):
    return member.ttorch("backup", "now", "--full", timeout=120, check=False).returncode


def change_checksums(member, change):
    before = member.status()["backup"]["full"]
    member.ttorch("pause")
    member.ttorch("stop", member.name, "--yes", timeout=60)
    subprocess.run(member.command(postgres_programs() / "pg_checksums", change, "-D", member.pgdata), check=True, cwd="/")
    member.ttorch("resume", "--yes", timeout=60)
    member.cluster.wait(lambda: member.status()["backup"]["full"] != before, 90, "there is another full backup")


def mark_repaired(member, check=True):
    member.cluster.wait(lambda: not member.cluster.row(member)["backs_up"], 60, "no backup runs")
    return member.ttorch("backup", "repaired", "--yes", check=check)


def wait_for_unexpired(member):
    return member.cluster.wait(lambda: [problem["text"] for problem in member.cluster.row(member)["problems"]
                                        if problem["kind"] == "backup_expiry"], 10, "the status shows it")[0]


def restore(member, *words, timeout=120):
    dump = member.cluster.directory / "stock.sql"
    return member.ttorch("backup", "restore", *words, "--table", "stock", "--into", str(dump), "--yes", timeout=timeout, check=False)


@pytest.mark.limit(200)
def test_the_last_intact_backup_stays(alone):
    member = alone("repo1-retention-full=1")
    intact, = labels(member)
    with damaged_page(member):
        assert make_full(member) == 1
        kept, damaged = labels(member)
        assert kept == intact
        member.cluster.wait(lambda: "the next try here is in 1440 min" in member.log(), 10, "it is not repeated before tomorrow")
        test = member.ttorch("backup", "drill", timeout=120, check=False)
        assert test.returncode == 1 and f"{damaged} has pages with wrong checksums" in test.stderr, test
        assert f"{intact} passed" in test.stderr
        assert f"--backup {damaged}" in restore(member, "--latest").stderr
        assert "invalid page" in restore(member, "--latest", "--backup", damaged).stderr
        assert restore(member, "--latest", "--backup", intact).returncode == 0
        assert "has no backup" in restore(member, "--latest", "--backup", "monday").stderr
        assert member.ttorch("backup", "list").count("damaged") == 1, "the restore test has begun no backup"
    assert make_full(member) == 0
    assert labels(member)[0] == intact and "ttorch backup repaired" in wait_for_unexpired(member)
    assert member.ttorch("backup", "repaired", check=False).returncode == 1, "it asks first"
    assert damaged in mark_repaired(member)
    assert "damaged pages" not in restore(member, "--latest").stderr
    assert make_full(member) == 0
    assert len(labels(member)) == 1 and labels(member)[0] > damaged
    member.cluster.wait(lambda: "not removed" not in member.ttorch("status", check=False).stdout, 10, "the problem ends")


@pytest.mark.limit(200)
@pytest.mark.parametrize("retention", ["repo1-retention-full=2", "repo1-retention-full=9\nrepo1-retention-archive=2"])
def test_a_damaged_backup_does_not_become_the_oldest(alone, retention):
    member = alone(retention)
    moment = member.query("SELECT clock_timestamp() FROM pg_sleep(1)").isoformat(" ")
    archive_all(member.cluster)  # this segment belongs to no backup
    with damaged_page(member):
        assert make_full(member) == 1
    mark_repaired(member)
    assert make_full(member) == 0
    assert restore(member, "--to-time", moment).returncode == 0
    assert make_full(member) == 0
    assert restore(member, "--to-time", moment).returncode == 1, "the retention applies again"
    if len(labels(member)) > 2:
        assert "leave out --backup" in restore(member, "--latest", "--backup", labels(member)[0]).stderr


@pytest.mark.limit(200)
def test_a_change_of_checksums_needs_a_full_backup(alone):
    """An incremental backup checks pages only if its full backup did."""
    member = alone("repo1-retention-full=9")
    change_checksums(member, "--disable")
    change_checksums(member, "--enable")
    assert len(labels(member)) == 3
    with damaged_page(member):
        assert "wrong checksums" in member.ttorch("backup", "now", timeout=120, check=False).stderr


@pytest.mark.limit(200)
def test_an_unchecked_backup_does_not_replace_the_intact_one(alone):
    member = alone("repo1-retention-full=1")
    intact, = labels(member)
    with damaged_page(member):
        assert make_full(member) == 1
        change_checksums(member, "--disable")
    member.ttorch("backup", "disable", "--yes")
    member.ttorch("backup", "enable", "--yes", "--repository", str(member.cluster.directory / "repository"),
                  "--settings", str(member.cluster.directory / "retention.conf"), timeout=120)
    assert labels(member)[0] == intact
    assert "is damaged" in wait_for_unexpired(member)
    member.stop()
    assert "later backups can have that damage too" in restore(member, "--latest").stderr
    (member.cluster.directory / "repository/backup").chmod(0)
    assert "cannot read the repository" in member.ttorch("backup", "repaired", "--yes", check=False).stderr


@pytest.mark.limit(200)
def test_many_damaged_files_are_recorded(alone):
    """pgBackRest prints a warning for each of them."""
    member = alone("repo1-retention-full=9")
    member.query("DO $$ BEGIN FOR i IN 1..80 LOOP EXECUTE format('CREATE TABLE t%s AS TABLE stock', i); END LOOP; END $$")
    member.query("VACUUM (FREEZE, ANALYZE)")
    member.query("CHECKPOINT")
    for number in range(1, 81):
        with (member.pgdata / member.query(f"SELECT pg_relation_filepath('t{number}')")).open("r+b") as file:
            file.seek(8000)
            file.write(b"damage")
    assert "wrong checksums" in member.ttorch("backup", "now", timeout=120, check=False).stderr


@pytest.mark.limit(200)
def test_a_failed_expiry_fails_no_backup(alone):
    member = alone("repo1-retention-full=1")
    first = next(member.cluster.directory.glob(f"repository/backup/*/{labels(member)[0]}"))
    kept = first / os.fsdecode(b"k\xe4pt")  # the message has this name, which is no UTF-8
    kept.mkdir()
    (kept / "file").touch()
    kept.chmod(0o555)
    assert make_full(member) == 0
    assert "unable to remove file" in wait_for_unexpired(member)
    kept.chmod(0o777)
    member.ttorch("backup", "now", timeout=120)
    member.cluster.wait(lambda: "not removed" not in member.ttorch("status", check=False).stdout, 10, "the problem ends")


@pytest.mark.limit(200)
def test_a_request_during_a_damaged_backup_does_not_wait_a_day(alone):
    member = alone("repo1-retention-full=9")
    checkpointer = member.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    with damaged_page(member), concurrent.futures.ThreadPoolExecutor() as pool:
        member.ttorch("backup", "now", timeout=120, check=False)
        processes.send([checkpointer], signal.SIGSTOP)
        try:
            pool.submit(member.ttorch, "backup", "now", "--timeout", "60", timeout=120, check=False)
            member.cluster.wait(lambda: member.query(AT_CHECKPOINT), 60, "the backup waits for its checkpoint")
            member.ttorch("backup", "now", "--full", "--timeout", "2", check=False)
            assert "could undo this" in member.ttorch("backup", "repaired", "--yes", check=False).stderr
        finally:
            processes.send([checkpointer], signal.SIGCONT)
        member.cluster.wait(lambda: member.ttorch("backup", "list").count("full, damaged") == 2, 60, "the second request is answered")


def add_incremental_backups(directory, count):
    """Lists copies of the last one in pgBackRest's catalogue. Like real ones, each refers to all before it."""
    catalogue = configparser.ConfigParser(delimiters="=", interpolation=None, strict=False)
    catalogue.optionxform = str
    catalogue.read(directory / "backup.info")
    catalogue.remove_section("backrest")
    last, text = list(catalogue["backup:current"].items())[-1]
    entry = json.loads(text)
    for number in range(count):
        label = f"{last[:17]}20991231-{number:06}I"
        catalogue["backup:current"][label] = json.dumps(entry, separators=(",", ":"))
        entry["backup-reference"].append(label)
        (directory / label).mkdir()
        os.link(directory / last / "backup.manifest", directory / label / "backup.manifest")
    sections = ['"%s":{%s}' % (name, ",".join('"%s":%s' % item for item in catalogue.items(name))) for name in catalogue.sections()]
    catalogue["backrest"] = {"backrest-checksum": '"%s"' % hashlib.sha1(("{%s}" % ",".join(sections)).encode()).hexdigest()}
    with (directory / "backup.info").open("w", encoding="ascii") as file:
        catalogue.write(file, space_around_delimiters=False)


@pytest.mark.limit(450)
def test_many_backups(alone):
    """`--every 15m` makes 672 in a week. With such a catalogue, this test needs about 45 processor seconds."""
    member = alone("repo1-retention-full=9")
    full, = labels(member)
    member.ttorch("backup", "now", timeout=120)
    add_incremental_backups(next(member.cluster.directory.glob("repository/backup/*")), 1100)
    assert restore(member, "--latest", "--backup", full, timeout=360).returncode == 0


@pytest.mark.limit(300)
def test_a_restore_that_is_given_up_costs_no_backup(make_cluster):
    cluster = make_cluster(3)
    old = enable(cluster, "repo1-retention-full=1")
    member, (needed,) = cluster.standbys()[0], labels(old)
    moment = write(cluster, "DELETE FROM stock")
    archive_all(cluster)
    with member.points.hold("stop: senders") as point, restore_that_has_stopped_the_cluster(member, moment), point.frozen():
        advice = cluster.wait(lambda: re.search(r"failover --to.*", old.ttorch("failover", check=False).stdout), 60,
                              "ttorch failover names a member")
        old.ttorch(*advice[0].split(), "--yes", timeout=60)
    cluster.wait_redundant(120)
    cluster.wait(lambda: not cluster.status()["backup"]["backup_asked"], 120, "the backup after the restore has ended")
    assert len(labels(old)) > 1 and labels(old)[0] == needed


@pytest.mark.limit(200)
def test_the_first_backup_says_what_it_waits_for(make_cluster):
    cluster = make_cluster(1)
    repository = cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    member = cluster.bootstrap().primary()
    member.query("ALTER SYSTEM SET archive_command = '/bin/true'")
    member.query("SELECT pg_reload_conf()")
    said = member.ttorch("backup", "enable", "--yes", "--repository", str(repository), "--timeout", "15", timeout=120, check=False)
    assert said.returncode == 1 and "remove archive_command" in said.stderr, said


@pytest.mark.limit(300)
def test_a_truncated_file_of_a_standby_fails_the_restore_test(make_cluster):
    """`stock` has a visibility map and no index. The other tables have an index, and `fresh` has no map. `bare` has
    neither, so only the primary knows of its pages."""
    cluster = make_cluster(2, witness=True)
    primary = enable(cluster, "repo1-retention-full=9")
    standby, = cluster.standbys()
    for table in "fresh", "holed", "shrunk":
        primary.query(f"CREATE TABLE {table} (number int PRIMARY KEY) WITH (autovacuum_enabled = off); "
                      f"INSERT INTO {table} SELECT generate_series(1, 1000)")

    for table in "bare", "bare_shrunk":
        primary.query(f"CREATE TABLE {table} WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 1000) AS number")

    def are_all_visible():
        """Until the standby's feedback has passed the new rows, VACUUM marks no page in the map."""
        primary.query("VACUUM (FREEZE) stock, holed, shrunk")
        return primary.query("SELECT bool_and(relallvisible = relpages) FROM pg_class WHERE relname IN ('stock', 'holed', 'shrunk')")
    cluster.wait(are_all_visible, 60, "the maps are complete")
    primary.query("DELETE FROM shrunk WHERE number > 300; DELETE FROM bare_shrunk WHERE number > 300")
    primary.query("VACUUM shrunk, bare_shrunk")  # a file that PostgreSQL itself has truncated is intact
    # The planner would fail at these expressions without the users' search_path.
    primary.query("CREATE FUNCTION inner_one(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1'; "
                  "CREATE FUNCTION outer_one(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1'; "
                  "CREATE TABLE computed (number int PRIMARY KEY); CREATE INDEX ON computed (outer_one(number)); "
                  "CREATE STATISTICS outer_ones ON (outer_one(number)) FROM computed; "
                  "CREATE OR REPLACE FUNCTION outer_one(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT inner_one($1)'")
    primary.query("CHECKPOINT")
    cluster.settle()
    standby.query("CHECKPOINT")

    def test_backup():
        assert f"backup: done on {standby}" in primary.ttorch("backup", "now", "--full", timeout=120)
        return primary.ttorch("backup", "drill", timeout=120, check=False)

    hole = bytes(8192)  # later WAL can extend the file again
    for table, rest in ("bare", b""), ("bare", hole), ("stock", b""), ("fresh", b""), ("holed", hole):
        file = standby.pgdata / primary.query(f"SELECT pg_relation_filepath('{table}')")
        pages = file.read_bytes()
        file.write_bytes(pages[:-8192] + rest)
        test = test_backup()
        assert test.returncode == 1 and f"public.{table} lacks pages" in test.stderr and "backup now --full" in test.stderr, test
        file.write_bytes(pages)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:  # pages that are newer than the copy are not lost
        test = pool.submit(test_backup)
        cluster.wait(lambda: primary.query("INSERT INTO bare SELECT generate_series(1, 300); CHECKPOINT; SELECT true") and test.done(),
                     240, "the restore test has ended")
    assert test.result().returncode == 0, test.result()
    assert "could not compare" not in standby.log()
    primary.query("ALTER FUNCTION json_to_record(json) RENAME TO absent")  # the primary fails to answer
    assert primary.ttorch("backup", "drill", timeout=120, check=False).returncode == 0
    assert "could not compare the tables of postgres with the live ones" in standby.log()
