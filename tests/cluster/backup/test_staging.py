"""`ttorch backup stage`: a staging copy of a cluster that keeps running."""
import datetime
import os
import subprocess

import pytest

from cluster import SOURCE, give
from live_files import find_files_with, find_paths
from old_archive import make_archive_old

pytestmark = pytest.mark.limit(400)

MASK = "UPDATE people SET mail = 'nobody'; TRUNCATE cards; ALTER TABLE notes DROP mail;\n"


def list_files(directory):
    return {str(path): path.stat().st_mtime_ns for path in directory.rglob("*") if path.is_file()}


def archive(member):
    name = member.query("SELECT pg_walfile_name(pg_switch_wal())")
    member.cluster.wait(lambda: member.query("SELECT last_archived_wal FROM pg_stat_archiver") >= name, 30, "it is archived")


def find_files_with_text(directory, value):
    """The catalog of template0 has the word, too, but not behind the length of a short text."""
    assert (directory / "pg_wal").exists()
    return find_files_with(directory, bytes([2 * len(value) + 3]) + value)


def write_file(path, content):
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    give(path)
    return str(path)


@pytest.fixture
def production(make_cluster):
    cluster = make_cluster(1, cluster="shop").found()
    member = cluster.members[0]
    program = cluster.directory / "alert"
    write_file(program, f"#!/bin/sh\necho $$ >>{cluster.directory}/alerted\n")
    program.chmod(0o755)
    member.query("CREATE TABLE people AS SELECT 1 AS id, 'secret' AS mail FROM generate_series(1, 50); "
                 "CREATE TABLE cards AS SELECT mail FROM people; ANALYZE")
    member.query("CREATE FUNCTION inner_one(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT upper($1)'; "
                 "CREATE FUNCTION outer_one(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT inner_one($1)'; "
                 "CREATE INDEX ON people (outer_one(mail))")
    member.query("CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION p WITH (connect = false)")
    member.query("CREATE TABLE notes AS TABLE people; CREATE INDEX ON people (mail); CREATE FOREIGN DATA WRAPPER wrapper; "
                 "CREATE SERVER ledger FOREIGN DATA WRAPPER wrapper; CREATE USER MAPPING FOR CURRENT_USER SERVER ledger")
    member.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    member.ttorch("config", "set", f"alerts.command={program}", "work_mem=7MB", "--yes")
    member.ttorch("token", "add", "deploy", "--admin")
    member.ttorch("tls", "enable")
    member.ttorch("backup", "now", timeout=120)
    return member


def stage(member, production, *words, **options):
    repository = production.cluster.directory / "repository"
    return member.ttorch("backup", "stage", "--yes", "--repository", str(repository), *words, timeout=240, **options)


def test_a_copy_of_two_members_is_refreshed_three_times(make_cluster, production):
    copy = make_cluster(2, witness=True).bootstrap()
    first, repository = copy.primary(), production.cluster.directory / "repository"
    mask = write_file(copy.directory / "mask.sql", MASK)
    assert "ttorch backup stage --repository /srv/backup --sql mask.sql" in (SOURCE / "docs/BACKUP.md").read_text(encoding="utf-8")
    for number in range(2, 6):
        production.query(f"INSERT INTO people VALUES ({number}, 'secret')")
        archive(production)
        member = copy.members[number % 2]
        plan = stage(member, production, "--sql", mask)
        assert f"{member.name} becomes the primary" in plan and "ALTER SUBSCRIPTION" not in plan
        copy.wait_redundant(60)
        for each in copy.members[:2]:
            assert each.query("SELECT max(id) || max(mail) FROM people") == f"{number}nobody"
        member.query("CREATE TABLE of_staging (); SELECT pg_switch_wal()")
    for each in copy.members[:2]:
        assert not find_files_with_text(each.directory / "data", b"secret")
    assert "secret" not in member.query("SELECT string_agg(most_common_vals::text, '') FROM pg_stats WHERE attname = 'mail'")
    assert (member.query("SHOW work_mem"), member.query("SHOW max_worker_processes")) == ("7MB", "0")
    assert "deploy" not in first.ttorch("token", "list") and not first.get("/v1/tls")["root"]
    copy.wait(lambda: first.ttorch("check", check=False).returncode == 0, 30, "the copy is healthy")
    assert "No problems" in first.ttorch("doctor") and "Staging copy of the backups shop" in first.ttorch("status")
    copy.wait(lambda: len(find_paths(copy.directory, "m*/**/global")) == 3,
              30, "besides the two copies, only the data from before the first one is left")

    timelines = {path.name[:8] for path in (repository / "archive").rglob("0*") if path.is_file()}
    assert max(timelines) == production.query("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)")
    assert not (production.cluster.directory / "alerted").exists()
    assert "never writes" in first.ttorch("backup", "claim", "--yes", check=False).stderr
    assert "ttorch backup stage" in first.ttorch("backup", "restore", "--latest", "--yes", check=False).stderr
    for words in (("now",), ("drill",), ("enable", "--claim", "--yes", "--repository", str(repository))):
        refused = first.ttorch("backup", *words, check=False).stderr
        assert "a staging copy" in refused and "backup claim" not in refused
    assert "enabled backups" not in first.ttorch("history")
    assert "--no-sql" in stage(first, production, check=False).stderr


def test_a_failing_file_admits_no_client(make_cluster, production):
    member = make_cluster(1, postgresql={"parameters": {"max_worker_processes": 16}}).bootstrap().members[0]
    member.query("CREATE TABLE orders ()")
    directory, repository = member.cluster.directory, production.cluster.directory / "repository"
    (production.directory / "fast").mkdir()
    give(production.directory / "fast")
    production.query(f"CREATE TABLESPACE fast LOCATION '{production.directory}/fast'")
    production.ttorch("backup", "now", timeout=120)
    moment = datetime.datetime.now(datetime.timezone.utc).isoformat()
    production.query("INSERT INTO people VALUES (2, 'secret')")
    archive(production)
    production.stop()
    subprocess.run(["chmod", "-R", "a-w", repository], check=True)
    before = list_files(repository)
    assert "has tables in the databases postgres" in stage(member, production, check=False).stderr
    assert "this member is m1" in stage(member, production, "--replace", "m2", check=False).stderr
    for content, cause in ((MASK.encode("utf-16"), "UTF-16"), ("\n", "is empty"), (f"-- mask\r{MASK[:-1]}\r", "carriage return"),
                           (f"{MASK}TABLE missing;", '2: ERROR:  relation "missing"'), ("ALTER SYSTEM SET work_mem = '1MB'", "no effect")):
        path = write_file(directory / "mask.sql", content)
        assert cause in stage(member, production, "--replace", "m1", "--sql", path, check=False).stderr
        assert member.query("SELECT to_regclass('people')") is None
    assert not list(member.directory.glob("data.*"))
    assert not any(member.status().get(field) for field in ("staging", "backup", "unclaimed"))
    write_file(directory / "more.sql", MASK)
    saved_on_windows = "\ufeffBEGIN;\r\n\\ir more.sql\r\n"  # and without a COMMIT
    stage(member, production, "--replace", "m1", "--to-time", moment, "--sql", write_file(directory / "mask.sql", saved_on_windows))
    assert member.query("SELECT max(id) || max(mail) FROM people") == "1nobody"
    assert not find_files_with_text(member.directory / "data", b"secret")
    assert member.query("SELECT subslotname IS NULL AND subconninfo = '' FROM pg_subscription")
    assert member.query("SELECT count(*) FROM pg_user_mapping") == 0
    member.query("DROP SUBSCRIPTION feed")
    member.query("DROP SERVER ledger")
    assert member.query("SHOW max_worker_processes") == "0" and "max_worker_processes" not in member.ttorch("tune", "--dry-run")
    member.cluster.wait(lambda: member.ttorch("check", check=False).returncode == 0, 30, "one host is healthy as a copy")
    member.ttorch("backup", "stage", "--yes", "--no-sql", timeout=240)
    assert len(list(member.directory.glob("data.restored-*.tablespaces"))) == 1
    member.ttorch("backup", "disable", "--yes")
    assert "ttorch backup stage --end" in member.ttorch("status")
    member.ttorch("backup", "stage", "--end", "--yes")
    assert "Staging" not in member.ttorch("status", check=False).stdout
    assert list_files(repository) == before
    subprocess.run(["chmod", "-R", "u+w", repository], check=True)


LEAKS = """
CREATE EXTENSION dblink; CREATE EXTENSION postgres_fdw;
CREATE SERVER far FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '/nowhere');
CREATE TABLE parted (i int) PARTITION BY LIST (i); CREATE FOREIGN TABLE part PARTITION OF parted DEFAULT SERVER far;
CREATE USER MAPPING FOR PUBLIC SERVER far OPTIONS (password 'ZZmapping');
CREATE USER MAPPING FOR CURRENT_USER SERVER far OPTIONS (password 'ZZmapping');
ALTER SUBSCRIPTION feed CONNECTION 'host=/nowhere password=ZZsubscription';
CREATE TABLE users AS SELECT 'ZZreal' AS mail FROM generate_series(1, 50);
CREATE FUNCTION read_later() RETURNS SETOF text LANGUAGE plpgsql AS 'BEGIN RETURN QUERY TABLE later; END';
CREATE MATERIALIZED VIEW earlier AS SELECT read_later() WITH NO DATA;
CREATE MATERIALIZED VIEW later AS TABLE users; REFRESH MATERIALIZED VIEW earlier;
CREATE MATERIALIZED VIEW broken AS SELECT 1 / count(*) FROM cards;
CREATE TABLE outbox WITH (autovacuum_enabled = off) AS SELECT 'ZZdeleted' AS mail; DELETE FROM outbox;
CREATE TABLE audit (mail text);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (OLD.mail); RETURN NEW; END';
CREATE TRIGGER audit AFTER UPDATE ON people FOR EACH ROW EXECUTE FUNCTION audit();
CREATE FUNCTION call_home() RETURNS text SECURITY DEFINER LANGUAGE sql AS $$SELECT dblink_exec('host=/nowhere', 'SELECT')$$;
CREATE STATISTICS lengths ON mail, length(mail) FROM users;
ANALYZE users, later, pg_user_mapping, pg_subscription
"""


def find_marks(member):
    found = subprocess.run(["grep", "-rashoE", "ZZ(mapping|subscription|real|deleted|log)", member.directory / "data"],
                           stdout=subprocess.PIPE, text=True, check=False)
    return set(found.stdout.split())


def test_a_copy_keeps_no_old_values(make_cluster, production):
    member = make_cluster(1).bootstrap().members[0]
    production.query("CREATE DATABASE closed")
    subprocess.run(["psql", "-Xq", "-vON_ERROR_STOP=1", f"{production.conninfo()} dbname=closed", "-c", LEAKS.splitlines()[1],
                    "-c", LEAKS.splitlines()[2], "-c", "".join(LEAKS.splitlines()[4:6])], check=True)
    production.query("ALTER DATABASE closed ALLOW_CONNECTIONS false")
    production.query(LEAKS)
    with pytest.raises(Exception, match="invalid input"):  # leaves an invalid index
        production.query("CREATE INDEX CONCURRENTLY ON users ((mail::int))")
    production.ttorch("config", "set", "log_directory=journal", "--yes")
    for name in ("log", "pg_log", "journal"):
        (production.directory / "data" / name).mkdir(exist_ok=True)
        give(production.directory / "data" / name)
        write_file(production.directory / "data" / name / "old.log", "ZZlog")
    production.ttorch("backup", "now", timeout=120)
    production.stop()
    stage(member, production)
    assert find_marks(member) <= {"ZZreal", "ZZdeleted"}
    assert member.query("SELECT NOT datallowconn FROM pg_database WHERE datname = 'closed'")
    for call in ("call_home()", "dblink_connect('host=/nowhere')", "* FROM dblink('host=/nowhere', 'SELECT 1') AS t(i int)"):
        with pytest.raises(Exception, match="dblink cannot connect"):
            member.query(f"SELECT {call}")

    mask = f"{MASK}UPDATE users SET mail = 'nobody';\n"
    refused = stage(member, production, "--sql", write_file(member.cluster.directory / "mask.sql", mask), check=False).stderr
    assert "public.broken (division by zero)" in refused and "table public.audit of the database postgres has gained rows" in refused
    assert member.query("SELECT max(mail) FROM users") == "ZZreal"
    remedy = refused.partition("add to your file: ")[2].partition(";")[0]
    done = stage(member, production, "--sql", write_file(member.cluster.directory / "mask.sql", f"{mask}TRUNCATE audit;\n{remedy};"),
                 check=False)
    assert done.returncode == 0 and "gained rows" not in done.stderr, done.stderr
    assert member.query("SELECT max(read_later) FROM earlier") == "nobody" and not find_marks(member)
    assert member.query("SELECT count(*) FROM pg_stats WHERE tablename IN ('users', 'later', 'earlier')") == 3


@pytest.mark.skipif(os.geteuid() != 0, reason="only root has other rights than psql")
def test_root_names_a_file_in_its_own_directory(make_cluster, production):
    member = make_cluster(1).bootstrap().members[0]
    home = member.cluster.directory / "root"
    home.mkdir(mode=0o700)
    command = [member.cluster.program("ttorch"), "--config", member.config, "backup", "stage", "--yes", "--sql", "mask.sql",
               "--repository", production.cluster.directory / "repository"]
    for content, code, words in (("\\ir more.sql\n", 1, "includes other files"), (MASK, 0, "")):
        (home / "mask.sql").write_text(content, encoding="utf-8")
        done = subprocess.run(command, cwd=home, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=240, check=False)
        assert done.returncode == code and words in done.stderr, done.stderr
    assert member.query("SELECT max(mail) FROM people") == "nobody"
    production.stop()
    subprocess.run(["chmod", "-R", "a-w", command[-1]], check=True)
    subprocess.run(command, cwd=home, stdin=subprocess.DEVNULL, timeout=240, check=True)


def test_production_is_not_staged_and_not_claimed(make_cluster, production):
    repository = production.cluster.directory / "repository"
    refused = stage(production, production, check=False).stderr
    assert "makes backups of its own" in refused and "backup disable" not in refused
    pair = make_cluster(2, witness=True).bootstrap().primary()
    enable = ("backup", "enable", "--yes", "--repository", str(repository), "--stanza", "shop")
    pair.ttorch(*enable, timeout=120, check=False)
    refused = pair.ttorch("backup", "restore", "--latest", "--yes", check=False)
    assert "ttorch backup stage" in refused.stderr and "Restoring to" not in refused.stdout
    for member in pair.cluster.members:
        member.kill_everything()

    spare = make_cluster(1).bootstrap().members[0]
    spare.ttorch(*enable, timeout=120, check=False)
    spare.ttorch("backup", "restore", "--latest", "--yes", timeout=180)
    assert stage(spare, production, "--replace", "m1", "--to-time", "2020-01-01 00:00", check=False).returncode == 1
    assert "staging" not in spare.status()
    production.cluster.wait(lambda: list(repository.glob("archive/shop/ttorch.alive")), 60, "the idle primary leaves its sign")
    make_archive_old(repository, keeps_sign=True)
    assert "still archives" in spare.ttorch("backup", "claim", "--yes", "--accept-problems", check=False, timeout=120).stderr
    archive(production)
    assert "has archived WAL since" in spare.ttorch("backup", "claim", "--yes", check=False).stderr
    assert "has archived WAL since" in spare.ttorch(*enable, "--claim", check=False).stderr
    production.ttorch("backup", "disable", "--yes")
    assert "has tables in the databases postgres" in stage(production, production, check=False).stderr
    production.stop()
    make_archive_old(repository)
    assert "backup: done" in spare.ttorch("backup", "claim", "--yes", "--accept-problems", timeout=120)
