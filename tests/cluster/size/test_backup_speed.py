"""pgBackRest's settings for processes, compression and asynchronous archiving."""
import concurrent.futures
import os
import subprocess

import pytest

from cluster import give
from live_files import find_paths
from test_slow_archive import Wrapped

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
    assert find_paths(new.directory, "**/pgbackrest-spool/archive")
    dumps = cluster.directory / "dumps"
    dumps.mkdir()
    give(dumps)
    new.ttorch("backup", "restore", "--latest", "--table", "orders", "--into", str(dumps / "orders.sql"), timeout=120)
    rows = (dumps / "orders.sql").read_text(encoding="utf-8")
    assert "of the first primary" in rows and "of the second primary" in rows


def test_a_setting_of_one_command_holds_only_there(make_cluster):
    cluster = make_cluster(1).bootstrap()
    member, repository = cluster.primary(), cluster.repository()
    enable(member, repository, "[global:archive-get]\nprocess-max=2\n[global:archive-push]\nprocess-max=2\n"
                               "[global:restore]\nprocess-max=7\n[global:backup]\ncompress-type=bz2\n")
    member.ttorch("backup", "enable", *repository, "--keep", "30d", "--yes", timeout=120)
    member.ttorch("backup", "now", "--full", timeout=120)
    stored = cluster.directory / "repository"
    manifest = max(stored.glob("backup/*/*F/backup.manifest")).read_text(encoding="utf-8")
    assert 'option-compress-type="bz2"' in manifest and "option-process-max=7" not in manifest
    assert list(stored.glob("archive/**/*.lz4")) and not list(stored.glob("archive/**/*.bz2"))


def test_a_stanza_is_taken_over_while_its_archiver_holds_the_lock(clusters, limit):
    cluster = Wrapped(1)
    clusters.own.append(cluster)
    member, repository = cluster.bootstrap().primary(), cluster.repository()
    cluster.wrap("*stanza-create*", '"$real" "$@"; echo "ERROR: [050]: unable to acquire lock on file" >&2; exit 50')
    enable(member, repository, "archive-async=y\n")


def test_a_long_backup_and_restore_show_their_progress(clusters, limit):
    cluster = Wrapped(1)
    clusters.own.append(cluster)
    member, repository = cluster.bootstrap().primary(), cluster.repository()
    member.query("CREATE TABLE orders ()")
    enable(member, repository, "[global:restore]\nprocess-max=1\n")
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 90, "the first restore test has ended")
    dumps = cluster.directory / "dumps"
    dumps.mkdir()
    give(dumps)
    os.mkfifo(dumps / "go")
    give(dumps / "go")
    cluster.wrap("backup*", f'"$real" "$@" && cat {dumps}/go; exit')
    with concurrent.futures.ThreadPoolExecutor() as threads:
        backup = threads.submit(member.ttorch, "backup", "now", "--full", timeout=120)
        cluster.wait(lambda: f"runs on {member.name}, and has read" in member.ttorch("status"), 60, "the status shows the backup")
        (dumps / "go").write_bytes(b"")
        backup.result()
    cluster.wrap("restore*", f'echo "$*" >{dumps}/call; cat {dumps}/go')
    words = ["backup", "restore", "--latest", "--table", "orders", "--into", dumps / "orders.sql"]
    with subprocess.Popen(member.command("ttorch", "--config", member.config, *words), stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, cwd=cluster.directory) as restore:
        assert any("MB so far" in line for line in restore.stderr)
        (dumps / "go").write_bytes(b"")
        assert restore.wait(120) == 0
    assert "--process-max=1" in (dumps / "call").read_text(encoding="utf-8")
