"""pgBackRest's settings for processes, compression and asynchronous archiving."""
import pytest

from cluster import give

pytestmark = pytest.mark.limit(300)


def enable(member, repository, text, **more):
    settings = member.cluster.directory / "speed.conf"
    settings.write_text(text, encoding="utf-8")
    return member.ttorch("backup", "enable", *repository, "--settings", str(settings), "--yes", timeout=120, **more)


def test_a_restore_has_the_commits_of_two_primaries(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    old, repository = cluster.primary(), cluster.repository()
    refused = enable(old, repository, "compress-type=fast\n", check=False)
    assert refused.returncode != 0 and "'fast' is not allowed for 'compress-type'" in refused.stderr
    enable(old, repository, "process-max=3\ncompress-type=zst\narchive-async=y\n")
    cluster.wait_redundant(60)
    old = cluster.primary()
    old.query("CREATE TABLE orders AS SELECT 'of the first primary' AS note")
    old.kill_everything()
    new = cluster.wait_new_primary(old)
    new.query("INSERT INTO orders VALUES ('of the second primary')")
    segment = new.query("SELECT pg_walfile_name(pg_switch_wal())")
    cluster.wait(lambda: list((cluster.directory / "repository").rglob(f"{segment}-*.zst")), 60, "the WAL is archived")
    assert list(new.directory.rglob("pgbackrest-spool/archive"))
    dumps = cluster.directory / "dumps"
    dumps.mkdir()
    give(dumps)
    new.ttorch("backup", "restore", "--latest", "--table", "orders", "--into", str(dumps / "orders.sql"), timeout=120)
    rows = (dumps / "orders.sql").read_text(encoding="utf-8")
    assert "of the first primary" in rows and "of the second primary" in rows
