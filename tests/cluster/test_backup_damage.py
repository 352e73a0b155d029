"""A backup with damaged pages costs no intact backup, and passes for none."""
import contextlib
import re
import subprocess

import pytest

from cluster import give, postgres_programs
from test_backup import archive_all


@pytest.fixture
def alone(make_cluster):
    """Makes one member, whose table `stock` is in one intact backup."""
    def make(retention):
        cluster = make_cluster(1)
        repository, settings = cluster.directory / "repository", cluster.directory / "retention.conf"
        repository.mkdir()
        give(repository)
        settings.write_text(retention + "\n", encoding="ascii")
        member = cluster.bootstrap().primary()
        member.query("CREATE TABLE stock AS SELECT generate_series(1, 1000) AS number")
        member.query("VACUUM (FREEZE, ANALYZE) stock")
        member.ttorch("backup", "enable", "--yes", "--repository", str(repository), "--settings", str(settings), timeout=120)
        return member
    return make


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


def restore(member, *words):
    dump = member.cluster.directory / "stock.sql"
    return member.ttorch("backup", "restore", *words, "--table", "stock", "--into", str(dump), "--yes", timeout=120, check=False)


@pytest.mark.limit(200)
def test_the_last_intact_backup_stays(alone):
    member = alone("repo1-retention-full=1")
    intact, = labels(member)
    with damaged_page(member):
        assert make_full(member) == 1
        kept, damaged = labels(member)
        assert kept == intact
        test = member.ttorch("backup", "drill", timeout=120, check=False)
        assert test.returncode == 1 and f"{damaged} has pages with wrong checksums" in test.stderr, test
        assert f"{intact} passed" in test.stderr
        assert f"--backup {damaged}" in restore(member, "--latest").stderr
        assert "invalid page" in restore(member, "--latest", "--backup", damaged).stderr
        assert restore(member, "--latest", "--backup", intact).returncode == 0
        assert "has no backup" in restore(member, "--latest", "--backup", "monday").stderr
    assert make_full(member) == 0
    assert len(labels(member)) == 1 and labels(member)[0] > damaged


@pytest.mark.limit(200)
@pytest.mark.parametrize("retention", ["repo1-retention-full=2", "repo1-retention-full=9\nrepo1-retention-archive=2"])
def test_a_damaged_backup_does_not_become_the_oldest(alone, retention):
    member = alone(retention)
    moment = member.query("SELECT clock_timestamp() FROM pg_sleep(1)").isoformat(" ")
    archive_all(member.cluster)  # this segment belongs to no backup
    with damaged_page(member):
        assert make_full(member) == 1
    assert make_full(member) == 0
    assert restore(member, "--to-time", moment).returncode == 0
    assert make_full(member) == 0
    assert restore(member, "--to-time", moment).returncode == 1, "the retention applies again"


@pytest.mark.limit(200)
def test_a_change_of_checksums_needs_a_full_backup(alone):
    """An incremental backup checks pages only if its full backup did."""
    member = alone("repo1-retention-full=9")
    for count, change in enumerate(["--disable", "--enable"], 2):
        member.cluster.wait(lambda: member.status()["backup"]["drill"], 90, "the restore test has ended")
        member.ttorch("pause")
        member.ttorch("stop", member.name, "--yes", timeout=60)
        subprocess.run(member.command(postgres_programs() / "pg_checksums", change, "-D", member.pgdata), check=True, cwd="/")
        member.ttorch("resume", "--yes", timeout=60)
        member.cluster.wait(lambda fulls=count: len(labels(member)) == fulls, 90, "there is another full backup")
    with damaged_page(member):
        assert "wrong checksums" in member.ttorch("backup", "now", timeout=120, check=False).stderr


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
