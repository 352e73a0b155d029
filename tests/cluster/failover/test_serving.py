"""The standby that takes over must be able to serve the applications. Each member has a directory of locales of its own."""
import os
import re
import shutil
import signal
import subprocess
import sys
import time

import psycopg2
import pytest

from cluster import SOURCE, Cluster, Member, free_ports, give, postgres_programs

sys.path.insert(0, str(SOURCE / "tests/checks"))
import commands  # noqa: E402

LOCALE = "shop.UTF-8"


class Host(Member):
    disguise = ()

    @property
    def locale(self):
        return self.cluster.directory / f"{self.name}-locales" / LOCALE

    def daemon_command(self):
        return ["env", f"LOCPATH={self.locale.parent}", *self.disguise, *super().daemon_command()]


class Hosts(Cluster):
    member_type = Host


def begin(cluster):
    for member in cluster.members:
        shutil.copytree("/usr/lib/locale/C.utf8", member.locale)
    cluster.bootstrap()
    primary = cluster.primary()
    primary.query(f"CREATE DATABASE shop TEMPLATE template0 ENCODING 'UTF8' LOCALE '{LOCALE}'")
    run(primary, "CREATE TABLE users (name text PRIMARY KEY)",
        "INSERT INTO users SELECT chr(97 + g % 26) || g FROM generate_series(1, 2000) g")
    wait_for_need(cluster, LOCALE)
    return cluster


@pytest.fixture
def cluster(of_file, limit):
    return of_file(lambda: Hosts(3, postgresql={"parameters": {"shared_preload_libraries": "auto_explain"}}), begin)


def run(member, *statements, database="shop"):
    """The first value of the last statement."""
    connection = psycopg2.connect(member.conninfo() + f" dbname={database}")
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchone()[0] if cursor.description else None
    finally:
        connection.close()


def rehearse_until(cluster, member, predicate, what):
    """A reload begins a round of rehearsals; else the next one can be a minute away."""
    due = 0

    def is_done():
        nonlocal due
        if time.monotonic() > due:
            member.signal(signal.SIGHUP)
            due = time.monotonic() + 3
        return predicate()
    return cluster.wait(is_done, 20, what)


def wait_for_need(cluster, text):
    files = [member.pgdata / "ttorch.needs" for member in cluster.members]
    rehearse_until(cluster, cluster.primary(), lambda: all(file.exists() and text in file.read_text() for file in files),
                   f"all members know of {text}")


def problem(cluster, member, kind):
    """As the primary sees it, which the tests ask."""
    row = next(row for row in cluster.primary().status()["members"] if row["name"] == member.name)
    return next((problem["text"] for problem in row["problems"] if problem["kind"] == kind), None)


def wait_for_problem(cluster, member, kind):
    return rehearse_until(cluster, member, lambda: problem(cluster, member, kind), f"{member} reports {kind}")


def wait_until_solved(cluster, member, kind):
    rehearse_until(cluster, member, lambda: not problem(cluster, member, kind), f"{member} has no {kind}")


def wait_for_successor(cluster, member):
    cluster.wait(lambda: cluster.primary().status()["takeover"]["by"] == member.name, 30, f"{member} takes over")


def restart(cluster, member):
    member.stop()
    member.start()
    cluster.wait_redundant()


def reverse_the_alphabet(member):
    """With a character map of its own, localedef needs no package of locales."""
    directory = member.locale.parent
    (directory / "map").write_text("<code_set_name> UTF-8\nCHARMAP\n" + "".join(
        f"<U{code:04X}> \\x{code:02x}\n" for code in range(128)) + "END CHARMAP\n")
    (directory / "source").write_text("LC_COLLATE\norder_start forward\n" + "".join(
        f"<U{code:04X}>\n" for code in range(127, -1, -1)) + "UNDEFINED\norder_end\nEND LC_COLLATE\n")
    subprocess.run(["localedef", "-c", "--quiet", "-f", directory / "map", "-i", directory / "source", directory / "made"],
                   check=False)
    os.replace(directory / "made/LC_COLLATE", member.locale / "LC_COLLATE")


def test_a_standby_that_lacks_something_comes_last(cluster):
    primary, (lacking, other) = cluster.primary(), cluster.standbys()
    wait_for_successor(cluster, lacking)
    for member in primary, other:
        shutil.copy(next((postgres_programs() / "../lib").rglob("autoinc.so")), member.directory / "shop.so")
    for member in cluster.members:
        member.query(f"ALTER SYSTEM SET dynamic_library_path = '$libdir:{member.directory}'")
        member.query("SELECT pg_reload_conf()")
    cluster.wait(lambda: ":" in primary.query("SHOW dynamic_library_path"), 15, "the path is in use")
    run(primary, "CREATE FUNCTION next_id() RETURNS trigger LANGUAGE c AS 'shop', 'autoinc'",
        "CREATE TEXT SEARCH DICTIONARY words (TEMPLATE = synonym, SYNONYMS = synonym_sample)",
        "CREATE FUNCTION today() RETURNS date LANGUAGE sql SET timezone = 'Asia/Tokyo' AS 'SELECT current_date'",
        "ALTER ROLE postgres SET timezone = 'UTC'",  # it must not hide the server's zone
        "ALTER DATABASE shop SET timezone = 'America/New_York'", "ALTER SYSTEM SET timezone = 'PST8PDT'", "SELECT pg_reload_conf()")
    if primary.query("SELECT count(*) FROM pg_collation WHERE collname = 'de-x-icu'"):
        run(primary, 'CREATE TABLE cities (name text COLLATE "de-x-icu" PRIMARY KEY)')
        wait_for_need(cluster, "icu\tde\t")
    wait_for_need(cluster, "library\tshop")
    for need in "synonym_sample", "setting\tTimeZone=Asia/Tokyo", "setting\tTimeZone=America/New_York":
        wait_for_need(cluster, need)
    if os.path.exists("/usr/share/zoneinfo/PST8PDT"):
        wait_for_need(cluster, "setting\tTimeZone=PST8PDT")
    else:
        wait_for_problem(cluster, primary, "time_zone")
    run(primary, "ALTER ROLE postgres RESET timezone", "ALTER SYSTEM RESET timezone", "SELECT pg_reload_conf()")
    assert "the library shop is not installed, and the database shop needs it" in wait_for_problem(cluster, lacking, "library")
    wait_for_successor(cluster, other)
    assert not problem(cluster, other, "sort_order")
    assert "fewer problems" in primary.ttorch("why", "--not", lacking.name)
    assert "--accept-problems" in primary.ttorch("switchover", "--to", lacking.name, "--yes", check=False).stderr
    run(primary, "DROP FUNCTION next_id")
    rehearse_until(cluster, primary, lambda: not problem(cluster, lacking, "library"), "the library is not needed")

    for member in lacking, primary:
        member.locale.rename(member.locale.with_name("away"))
        assert f"{LOCALE} of the database shop" in wait_for_problem(cluster, member, "locale")
        assert f"libc\t{LOCALE}" in (member.pgdata / "ttorch.needs").read_text()
        member.locale.with_name("away").rename(member.locale)
        wait_until_solved(cluster, member, "locale")

    # All hosts of this test have the same zones, so the catalog gets one that none has.
    run(primary, "UPDATE pg_db_role_setting SET setconfig = '{TimeZone=US/Nowhere}' WHERE setconfig = '{TimeZone=America/New_York}'")
    assert "the time zone US/Nowhere of a role or database" in wait_for_problem(cluster, primary, "time_zone")
    run(primary, "ALTER DATABASE shop RESET timezone")
    wait_until_solved(cluster, primary, "time_zone")

    lacking.query("ALTER SYSTEM SET local_preload_libraries = 'auto_explain'")
    session = lacking.connect()
    session.cursor().execute("SELECT pg_reload_conf()")
    assert "plugins/auto_explain" in wait_for_problem(cluster, lacking, "client_login")
    session.cursor().execute("ALTER SYSTEM RESET local_preload_libraries")
    session.cursor().execute("SELECT pg_reload_conf()")
    session.close()
    wait_until_solved(cluster, lacking, "client_login")

    lacking.query("ALTER SYSTEM SET krb_server_keyfile = 'FILE:/nonexistent/keytab'")
    lacking.query("SELECT pg_reload_conf()")
    assert "/nonexistent/keytab: No such file" in wait_for_problem(cluster, lacking, "unusable_file")
    for member in cluster.members:
        member.query("ALTER SYSTEM RESET ALL")
        member.query("SELECT pg_reload_conf()")
    wait_until_solved(cluster, lacking, "unusable_file")


def make_certificate(member, name):
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=db",
                    "-days", "30", "-keyout", member.pgdata / f"{name}.key", "-out", member.pgdata / f"{name}.crt"],
                   check=True, capture_output=True)
    for end in "key", "crt":
        give(member.pgdata / f"{name}.{end}")


def test_config_checks_files_and_libraries_on_every_member(cluster):
    def refusal(*settings):
        done = cluster.primary().ttorch("config", "set", *settings, "--dry-run", check=False)
        assert done.returncode == 1, done.stdout
        return done.stderr
    last = cluster.standbys()[-1]
    for member in cluster.members:
        make_certificate(member, "other")
        if member is not last:
            make_certificate(member, "db")
    assert f"{last.pgdata}/db.crt: No such file" in refusal("ssl_cert_file=db.crt", "ssl_key_file=db.key")
    make_certificate(last, "db")
    cluster.primary().ttorch("config", "set", "ssl_cert_file=db.crt", "ssl_key_file=db.key", "--dry-run")
    assert "is not the key of" in refusal("ssl_cert_file=db.crt", "ssl_key_file=other.key")
    assert "has no certificate" in refusal("ssl_cert_file=db.key")
    subprocess.run(["openssl", "x509", "-in", "db.crt", "-signkey", "db.key", "-days", "-1", "-out", "db.crt"], cwd=last.pgdata,
                   check=True, capture_output=True)
    assert "has expired" in refusal("ssl_cert_file=db.crt")
    (last.pgdata / "db.key").chmod(0o644)
    assert "mode 0600" in refusal("ssl_key_file=db.key")
    assert "No such file" in refusal("krb_server_keyfile=FILE:/nonexistent/keytab")
    assert "$libdir/plugins/auto_explain is not installed" in refusal("local_preload_libraries=auto_explain")
    assert "only name libraries in" in refusal("local_preload_libraries=$libdir/auto_explain")
    assert "is not installed" in refusal("session_preload_libraries=auto_explain pg_stat_statements")
    assert "write on or off" in refusal("auto_explain.log_analyze=maybe")
    assert "does not convert to ms" in refusal("auto_explain.log_min_duration=5MB")
    assert "is not within" in refusal("auto_explain.log_min_duration=100d")
    cluster.primary().ttorch("config", "set", "auto_explain.log_min_duration=1.5 s", "auto_explain.log_analyze=Yes",
                             "auto_explain.sample_rate=1e-2", "http.timeout_msec=100", "--dry-run")


def test_join_checks_the_host_first(cluster):
    """This process has no LOCPATH, so it lacks the locale."""
    primary = cluster.primary()
    asked, token = primary.ttorch("member", "add", "m4", "--observer").split("ttorch join ")[1].split()
    done = subprocess.run(primary.command("ttorch", "join", asked, token, "--port", free_ports(1)[0],
                                          "--file", "m4.yaml", "--key-file", "m4.key"),
                          cwd=cluster.directory, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and f"the locale {LOCALE} for the database shop" in done.stderr, done.stderr
    assert not list(cluster.directory.glob("m4.*"))
    primary.ttorch("member", "remove", "m4", "--yes")


@pytest.mark.limit(300)
def test_a_standby_with_another_processor_is_passed_over(cluster):
    """Under setarch, the kernel names another architecture."""
    primary, (foreign, other) = cluster.primary(), cluster.standbys()
    foreign.disguise = ("setarch", "linux32")
    try:
        restart(cluster, foreign)
        assert f"the primary's is {os.uname().machine}" in wait_for_problem(cluster, foreign, "sort_order")
        wait_for_successor(cluster, other)
        assert "--accept-problems" in primary.ttorch("switchover", "--to", foreign.name, "--yes", check=False).stderr
    finally:
        foreign.disguise = ()
    restart(cluster, foreign)
    wait_until_solved(cluster, foreign, "sort_order")


def test_damaged_pages_count_until_a_clone(cluster):
    primary, (damaged, other) = cluster.primary(), cluster.standbys()
    run(primary, "CREATE TABLE pages AS SELECT generate_series(1, 1000) AS n", "VACUUM FREEZE pages", "CHECKPOINT")
    path, lsn = run(primary, "SELECT pg_relation_filepath('pages')"), primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: damaged.query("SELECT pg_last_wal_replay_lsn() >= %s", lsn), 30, "the table is there")
    damaged.query("CHECKPOINT")
    damaged.stop()
    with (damaged.pgdata / path).open("r+b") as file:
        file.seek(5000)
        file.write(b"damage")
    damaged.start()
    cluster.wait_redundant()
    with pytest.raises(psycopg2.errors.DataCorrupted):
        run(damaged, "SELECT count(*) FROM pages")
    assert "in the database shop" in wait_for_problem(cluster, damaged, "damaged_pages")
    wait_for_successor(cluster, other)
    damaged.kill_everything()  # which resets PostgreSQL's counter
    cluster.wait(lambda: cluster.row(damaged)["state"] == "unreachable", 15, f"{damaged} is missed")
    damaged.start()
    cluster.wait_redundant()
    wait_for_problem(cluster, damaged, "damaged_pages")
    primary.ttorch("reclone", damaged.name, "--yes")
    cluster.wait_redundant()
    wait_until_solved(cluster, damaged, "damaged_pages")


@pytest.mark.limit(360)
def test_the_hosts_are_upgraded_as_the_page_says(cluster):
    page = (SOURCE / "docs/OS_UPGRADE.md").read_text(encoding="utf-8")
    (cluster.directory / "refresh.sql").write_text(re.search(r"```sql\n(.*?)```", page, re.DOTALL)[1])
    begins, ends, status, switches, refreshes = commands.commands(page)
    old, (upgraded, other) = cluster.primary(), cluster.standbys()

    def type_command(command):
        program = " ".join(upgraded.command("ttorch", "--config", upgraded.config))
        done = subprocess.run(["bash", "-c", f'ttorch() {{ {program} "$@"; }}\n' + command.replace("m2", upgraded.name)],
                              cwd=cluster.directory, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0 and "ERROR" not in done.stderr, done.stdout + done.stderr
        return done.stdout
    type_command(begins)
    reverse_the_alphabet(upgraded)
    type_command(ends)
    restart(cluster, upgraded)
    assert "other locale data" in wait_for_problem(cluster, upgraded, "sort_order")
    cluster.wait(lambda: "may sort otherwise" in type_command(status), 15, "the status shows it")
    wait_for_successor(cluster, other)
    assert "--accept-problems" in old.ttorch("switchover", "--to", upgraded.name, "--yes", check=False).stderr

    # The upgraded standby alone has the last commit. The other one must fetch it from there, and take over.
    receiver = other.query("SELECT pid FROM pg_stat_wal_receiver")
    os.kill(receiver, signal.SIGSTOP)
    try:
        run(old, "CREATE TABLE last AS SELECT n, repeat('x', 1000) FROM generate_series(1, 15000) n")
        old.kill_everything()
    finally:
        os.kill(receiver, signal.SIGCONT)
    assert cluster.wait_new_primary(old, 60) is other
    assert run(other, "SELECT count(*) FROM last") == 15000
    old.start()
    cluster.wait_redundant(60)

    # All hosts of this test have one glibc, so the catalog gets the version of an older one.
    run(other, f"CREATE COLLATION names (LOCALE = '{LOCALE}', VERSION = '2.0')", "ALTER TABLE last ADD name text COLLATE names")
    run(other, "CREATE DATABASE bytes TEMPLATE template0 ENCODING 'SQL_ASCII' LOCALE 'C'")
    run(other, "UPDATE pg_collation SET collversion = '1' WHERE collname = 'af-x-icu'",
        "ALTER DATABASE bytes SET default_transaction_read_only = on", "ALTER DATABASE bytes SET statement_timeout = 100",
        database="bytes")
    run(other, "CREATE FUNCTION public.format(text, name) RETURNS text LANGUAGE sql AS $$SELECT 'SELECT 1/0'$$")
    type_command(switches)
    cluster.wait(lambda: cluster.primary() is upgraded, 15, f"{upgraded} is the primary")
    assert "database shop" in wait_for_problem(cluster, upgraded, "collation_version")
    for member in old, other:
        cluster.wait(lambda member=member: problem(cluster, member, "sort_order"), 40, f"{member} sorts otherwise")
    wait_for_need(cluster, "sort changes\t1\n")
    for form in "--read", "--any":
        cluster.wait(lambda form=form: "," not in upgraded.ttorch("dsn", form), 15, f"dsn {form} has only the primary")
    assert "can miss rows" in upgraded.ttorch("psql", "--standby", "-c", "SELECT", check=False).stderr
    assert "FAILED" not in type_command(refreshes)
    wait_until_solved(cluster, upgraded, "collation_version")
    assert run(upgraded, "WITH i AS (INSERT INTO users SELECT name FROM users ON CONFLICT DO NOTHING RETURNING 1) "
                         "SELECT count(*) FROM i") == 0
