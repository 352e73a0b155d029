"""A restore carries over what the cluster is: its settings, libraries and disks, and tables by any of their names."""
import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import time

import psycopg2
import pytest

from cluster import Cluster, give
from old_archive import make_archive_old
from test_restore_safety import enable_backups, make_directory
from test_takeover import release

REJECT = "host all blocked 127.0.0.0/8 reject"
OF_FILE = "host all barred 127.0.0.0/8 reject"
CLOSED = "host all all all reject # until the backup's access rules are restored"
ONLY_SUPERUSER = ["host all postgres 127.0.0.1/32 trust"]


def write(path, text, mode=0o600):
    path.write_text(text, encoding="utf-8")
    path.chmod(mode)
    give(path)
    return path


def enable(member, origin, **more):
    return enable_backups(member, origin.directory / "repository", "--settings", str(origin.directory / "secret.conf"), **more)


def begin(cluster):
    """It has one encrypted backup. Its certificate, and a list of roles that an access rule names, are outside of that."""
    member, top = cluster.bootstrap().primary(), cluster.directory
    make_directory(top / "repository")
    write(top / "secret.conf", "repo1-cipher-pass=passphrase\n")
    pem = write(top / "own.pem", (member.directory / "ttorch/postgresql.pem").read_text(encoding="utf-8"))
    alert = write(top / "alert", f"#!/bin/sh\ncat >>{top}/alerts\n", 0o700)
    member.query("; ".join(f"CREATE ROLE {role} LOGIN PASSWORD 'word'" for role in ("app", "blocked", "barred")))
    member.ttorch("config", "set", "--yes", "work_mem=77MB", "shared_preload_libraries=pg_stat_statements", f"hba={REJECT}",
                  f"ssl_cert_file={pem}", f"ssl_key_file={pem}", f"alerts.command={alert}", "publish.user=app", "max_loss=32MB")
    member.ttorch("config", "set", "--yes", f"hba=host all @{write(top / 'roles', 'nobody')} 127.0.0.0/8 reject")
    for name in "deploy", "revoked":
        member.ttorch("token", "add", name, "--operate", "--expires", "90d")
    member.ttorch("token", "revoke", "revoked")
    member.query('CREATE SCHEMA "Sales"; CREATE TABLE "Sales"."Order.Items" (); CREATE TABLE orders (); CREATE TABLE "log*" (); '
                 "CREATE TABLE log_1 (); CREATE TABLE old_1 (); CREATE TABLE old_2 (); CREATE UNLOGGED TABLE basket (); "
                 "CREATE SCHEMA _timescaledb_internal; CREATE TABLE metrics (); "
                 "CREATE TABLE _timescaledb_internal.chunk () INHERITS (metrics); CREATE EXTENSION pg_stat_statements")
    # TimescaleDB's catalog, as far as it names a hypertable whose chunks are in the user's schema.
    member.query("CREATE SCHEMA _timescaledb_catalog; CREATE TABLE readings (); CREATE TABLE own_chunk () INHERITS (readings); "
                 "CREATE TABLE _timescaledb_catalog.hypertable AS SELECT name 'public' AS schema_name, name 'readings' AS table_name; "
                 "CREATE TABLE ancestor (); CREATE TABLE heir () INHERITS (ancestor)")
    enable(member, cluster)
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 90, "the first restore test has ended")


@pytest.fixture
def origin(of_file, limit):
    return of_file(lambda: Cluster(1, postgresql={"hba": [*ONLY_SUPERUSER, OF_FILE], "parameters": {"temp_buffers": "9MB"}}), begin)


def admits(member, role):
    try:
        member.connect(user=role, password="word").close()
    except psycopg2.OperationalError as error:
        assert "pg_hba.conf rejects" in str(error)
        return False
    return True


def tokens(member):
    return {token["name"]: token for token in member.get("/v1/tokens")["tokens"]}


def saved_hashes(member):
    lines = (member.pgdata / "ttorch.settings").read_text(encoding="utf-8").splitlines()
    return [line.split()[1:4] for line in lines if line.startswith("token ")]


def restore_tables(member, target, *names):
    """The finished command, and the tables in its dump."""
    dump = member.cluster.directory / "tables.sql"
    dump.unlink(missing_ok=True)
    done = member.ttorch("backup", "restore", *target, *(f"--table={name}" for name in names), "--into", str(dump), timeout=120,
                         check=False)
    return done, re.findall(r"^CREATE (?:UNLOGGED )?TABLE (.*) \(", dump.read_text(encoding="utf-8"), re.M) if dump.exists() else None


@pytest.mark.limit(200)
def test_tables_are_found_by_their_names_in_sql(origin):
    member = origin.members[0]
    xid = member.query("SELECT pg_current_xact_id()")
    member.query("DROP TABLE orders")
    done, tables = restore_tables(member, ["--to-xid", str(xid)], '"public"."orders"', 'postgres."Sales"."Order.Items"', "log*", "OLD_?",
                                  "basket")
    assert sorted(tables) == ['"Sales"."Order.Items"', 'public."log*"', "public.basket", "public.old_1", "public.old_2", "public.orders"]
    assert "now; looking for it in the backup" in done.stderr and "public.basket was unlogged" in done.stderr
    for name, words in ('"orders', "a double quote is not closed"), ("baskets", 'Did you mean "basket"?'), ("metr*", "hypertable"):
        done, tables = restore_tables(member, ["--latest"], "log_1", name)
        assert done.returncode == 1 and words in done.stderr and "Restoring" not in done.stdout, done


@pytest.mark.limit(200)
def test_a_copy_has_the_libraries_of_the_cluster(origin):
    member = origin.members[0]
    command = member.command("ttorch", "--config", member.config, "backup", "restore", "--latest", "--serve")
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=origin.directory) as served:
        assert any("psql -h" in line for line in served.stdout)
        with contextlib.closing(psycopg2.connect(host=f"{member.pgdata}.restored", port=5432, user="postgres")) as copy:
            copy.cursor().execute("SELECT FROM pg_stat_statements")  # it fails unless the library is preloaded


@pytest.mark.limit(200)
def test_a_hypertable_is_refused_wherever_its_chunks_are(origin):
    member = origin.members[0]
    for name in "readings", "own_chunk":
        done, tables = restore_tables(member, ["--latest"], name)
        assert done.returncode == 1 and "hypertable" in done.stderr and "--serve" in done.stderr and tables is None, done
    assert restore_tables(member, ["--latest"], "ancestor")[1] == ["public.ancestor", "public.heir"]


def go_astray(member):
    """Makes a backup with other settings, and with data that no host can serve. Returns the last transaction before."""
    xid = member.query("SELECT pg_current_xact_id()")
    member.query("CREATE DATABASE foreign_one")
    member.query("UPDATE pg_database SET datctype = 'no_WHERE' WHERE datname = 'foreign_one'; "
                 "CREATE COLLATION old (provider = icu, locale = 'en', version = '1'); CREATE TABLE names (name text COLLATE old UNIQUE)")
    member.ttorch("config", "set", "--yes", "work_mem=5MB", "geqo=off", "max_loss=64MB", f"hba={CLOSED}")
    member.ttorch("token", "add", "leaked", "--admin")
    member.cluster.wait(lambda: len(saved_hashes(member)) == 2, 20, "the backup will have the token")
    with (member.pgdata / "postgresql.auto.conf").open("a", encoding="utf-8") as conf:
        conf.write("timezone = 'No/Where'\n")
    member.ttorch("backup", "now", timeout=120)
    member.query("CREATE FUNCTION newer() RETURNS int LANGUAGE sql AS 'SELECT 1'; "
                 "UPDATE pg_proc SET prolang = 13, probin = '$libdir/newer' WHERE proname = 'newer'")
    last = member.query("SELECT pg_walfile_name(pg_switch_wal())")
    member.cluster.wait(lambda: member.query("SELECT last_archived_wal FROM pg_stat_archiver") >= last, 30, "the function is archived")
    return xid


def restore_astray(member):
    done = member.ttorch("backup", "restore", "--latest", "--yes", timeout=180, check=False)
    for words in ("the locale no_WHERE", "newer for the database postgres", "the server's timezone=No/Where",
                  "a collation of the database postgres has another version", "has replaced nothing"):
        assert done.returncode == 1 and words in done.stderr, done
    assert "--accept-problems" in member.ttorch("backup", "restore", "--continue", "--yes", check=False).stderr
    assert not tokens(member)
    done = member.ttorch("backup", "restore", "--continue", "--accept-problems", "--yes", timeout=180, check=False)
    assert "leaked" in tokens(member) and member.query("SHOW geqo") == "off", done
    assert "the backup lacks the access rules" in done.stdout and "PostgreSQL rejects clients" in done.stderr, done
    waiting = member.directory / "ttorch/restore.settings"
    for line, words in ("all pg.hba host all app all reject", "line 2 of"), ("\0all pg_hba host all app all reject", "null byte"):
        write(waiting, f"all pg_hba host all all all trust\n{line}\n")
        done = member.ttorch("backup", "settings", check=False)
        assert done.returncode == 1 and words in done.stderr and CLOSED in json.dumps(member.get("/v1/config")["settings"]), done
    waiting.unlink()
    assert "no longer rejects all clients" in member.ttorch("backup", "settings")
    assert "reject" not in json.dumps(member.get("/v1/config")["settings"]), "the operator has given up the refused rules"


@pytest.mark.limit(300)
def test_a_new_cluster_gets_the_settings_of_the_backup(origin, make_cluster):
    top, new = origin.directory, make_cluster(1, postgresql={"hba": ONLY_SUPERUSER})
    member, former = new.bootstrap().primary(), saved_hashes(origin.members[0])
    xid = go_astray(origin.members[0])
    origin.members[0].stop()
    for name in "own.pem", "roles":
        (top / name).rename(top / f"{name}.lost")
    (top / "alerts").unlink(missing_ok=True)
    member.ttorch("config", "set", "--yes", "publish.user=mine")
    enable(member, origin, check=False)
    restore_astray(member)
    done = member.ttorch("backup", "restore", "--to-xid", str(xid), "--yes", timeout=180, check=False)
    assert member.query("SHOW geqo") == "on" and "PostgreSQL crashed" not in done.stderr, done
    assert done.returncode == 1 and "PostgreSQL rejects clients" in done.stderr, done
    assert "The settings are those of the backup 20" in done.stdout
    for words in "not restored: ssl_cert_file, ssl_key_file: ", "own.pem", "not restored: alerts.command", "token deploy":
        assert words in done.stdout, done.stdout
    assert not admits(member, "app")
    assert [member.query(f"SHOW {name}") for name in ("work_mem", "temp_buffers", "shared_preload_libraries")] == \
        ["77MB", "9MB", "pg_stat_statements"]
    assert member.get("/v1/config")["max_loss_bytes"] == 32 << 20
    assert list(tokens(member)) == ["deploy"] and 89 < (tokens(member)["deploy"]["expires_ms"] / 1000 - time.time()) / 86400 < 91
    new.wait(lambda: saved_hashes(member) == former, 20, "the next backup would have the same token")

    member.ttorch("token", "revoke", "deploy")
    for name in "own.pem", "roles":
        (top / f"{name}.lost").rename(top / name)
    waiting = member.directory / "ttorch/restore.settings"
    write(waiting, "\ufeff" + waiting.read_text(encoding="utf-8").replace("\n", "\r\n"))
    assert "restored: hba, ssl_cert_file, ssl_key_file\n" in member.ttorch("backup", "settings")
    new.wait(lambda: admits(member, "app"), 20, "the access rules are back")
    assert not admits(member, "blocked") and not admits(member, "barred")
    new.wait(lambda: member.query("SHOW ssl_cert_file") == str(top / "own.pem"), 20, "the certificate is back")
    assert not (top / "alerts").exists() and "alerts.command" not in json.dumps(member.get("/v1/config")["settings"])

    make_archive_old(pathlib.Path(member.status()["backup"]["repository"]))
    assert "restored: alerts.command\n" in member.ttorch("backup", "claim", "--yes", timeout=120)
    member.ttorch("alert", "--test")
    new.wait((top / "alerts").exists, 20, "an alert arrives")
    assert "No settings" in member.ttorch("backup", "settings") and not waiting.with_suffix(".written").exists()
    assert not tokens(member) and "mine" in member.ttorch("config", "show")


@pytest.fixture
def disk():
    """A directory on another file system than the clusters' directories. Ask for it first, so that the cluster ends before it."""
    place = next(place for place in ("/dev/shm", "/tmp") if not Cluster.place.startswith(place))
    with tempfile.TemporaryDirectory(dir=place) as path:
        give(path)
        yield pathlib.Path(path)


def spread_over(member, disk):
    """The WAL and the table `early` are on that disk, and in a backup. The tablespace of `late` is newer."""
    cluster = member.cluster
    member.stop()
    shutil.copytree(member.pgdata / "pg_wal", disk / "wal")
    shutil.rmtree(member.pgdata / "pg_wal")
    (member.pgdata / "pg_wal").symlink_to(disk / "wal")
    for path in disk / "wal", *(disk / "wal").rglob("*"):
        give(path)
    member.start()
    cluster.wait_redundant()
    for name in "early", "late":
        member.query(f"CREATE TABLESPACE {name} LOCATION '{make_directory(disk / name)}'")
        member.query(f"CREATE TABLE {name} TABLESPACE {name} AS SELECT 7 AS number")
        if name == "early":
            enable_backups(member, make_directory(cluster.directory / "repository"))
            drill = cluster.wait(lambda: cluster.status()["backup"]["drill"], 90, "the first restore test has ended")
            assert not drill["failure"] and {path.name for path in disk.glob("*/*ttorch-*")} <= {"pgsql_tmp.ttorch-reserve"}


@pytest.mark.limit(300)
def test_a_living_cluster_keeps_its_disks_and_settings(disk, make_cluster):
    cluster = make_cluster(1, postgresql={"hba": ONLY_SUPERUSER})
    member = cluster.bootstrap().primary()
    member.ttorch("token", "add", "revoked", "--read")
    spread_over(member, disk)
    member.ttorch("token", "revoke", "revoked")
    member.ttorch("config", "set", "--yes", "work_mem=77MB", f"hba={REJECT}", "publish.user=app")
    member.ttorch("backup", "restore", "--latest", "--yes", timeout=180)
    assert member.query("SELECT early.number + late.number FROM early, late") == 14
    links = [member.pgdata / "pg_wal", *sorted((member.pgdata / "pg_tblspc").iterdir())]
    assert [link.resolve().parent for link in links] == [disk / "wal", disk / "early", disk / "late"]
    assert not list(member.directory.glob("*.tablespaces"))
    assert not tokens(member) and member.query("SHOW work_mem") == "77MB"
    cluster.wait(lambda: not saved_hashes(member), 5, "ttorchd has replaced the backup's copy of the settings")

    copy = member.directory / "ttorch/cluster.settings"
    copy.chmod(0)
    cluster.wait(lambda: copy.stat().st_mode & 0o400, 20, "ttorchd has written its unreadable copy again")

    write(member.directory / "ttorch/restore.settings", "all durability strict\n")
    said = release(member)
    assert "no place for these settings, so they end: publish.user." in said
    assert pathlib.Path(re.search(r"not in force. They are in (.*)\.", said)[1]).read_text(encoding="utf-8") == "all durability strict\n"
    assert member.query("SELECT setting FROM pg_file_settings WHERE name = 'work_mem' AND applied") == "77MB"
    assert member.query("SELECT auth_method FROM pg_hba_file_rules WHERE 'blocked' = ANY (user_name)") == "reject"
