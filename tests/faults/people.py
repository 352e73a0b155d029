"""What people and tools do to the things that ttorch depends on: settings files, roles, databases, connections, firewalls,
requests to ttorch itself. Each is a fault as in faults.py; `PEOPLE` has their names.

All SQL is typed on the primary of that moment, over a session that cannot be locked out. Whoever is struck by another fault
meanwhile may not answer, so nobody here waits for him.
"""
import contextlib
import re
import shutil
import subprocess
import threading
import time

import psycopg2
from psycopg2.extras import PhysicalReplicationConnection

from disks import run
from faults import FAULTS, alone, all_of, circle, nothing
from hosts import enter

PEOPLE = []
RESCUER = "rescuer"  # a second superuser: somebody has to let the first one in again
CONNECT_SECONDS = 2
COMMIT_SECONDS = 20  # statement_timeout does not end a wait for standbys, which other faults may keep away until they are healed


def people(name):
    """`name` as a fault that people cause."""
    def add(function):
        PEOPLE.append(name)
        FAULTS[name] = function
        return function
    return add


# ---- how they type ----

def session(host, database="postgres"):
    conninfo = re.sub(r"user=\S+ dbname=\S+", f"user={RESCUER} dbname={database}", host.conninfo())
    connection = psycopg2.connect(f"{conninfo} connect_timeout={CONNECT_SECONDS} options='-c statement_timeout=5s'")
    connection.autocommit = True
    return connection


def execute(host, statements, database="postgres"):
    """Whether all of them were done."""
    try:
        with contextlib.closing(session(host, database)) as connection:
            for statement in statements:
                connection.cursor().execute(statement)
        return True
    except psycopg2.Error:
        return False


def prepare(cluster):
    """Before the first of these faults."""
    cluster.primary().query(f"DO $$ BEGIN CREATE ROLE {RESCUER} SUPERUSER LOGIN; EXCEPTION WHEN duplicate_object THEN END $$")


def until_done(cluster, do):
    """In a thread of its own: again and again, until it is done, or the cluster is closed."""
    def repeat():
        while not do() and not cluster.closing.wait(0.2):
            pass
    cluster.people.append(threading.Thread(target=repeat, daemon=True))
    cluster.people[-1].start()


def sql(name, *statements, undone=(), database="postgres"):
    """A fault that is typed on the primary, and taken back on whoever is primary then. That is needed after an error, too:
    a switchover may end the session when some statements are done."""
    def strike(host):
        cluster = host.cluster
        primary = cluster.primary()
        if primary is None:
            return None
        try:
            connection = session(primary, database)
        except psycopg2.Error:
            return None
        impatience = threading.Timer(COMMIT_SECONDS, connection.cancel)
        impatience.start()
        with contextlib.closing(connection), contextlib.suppress(psycopg2.Error):
            try:
                for statement in statements:
                    connection.cursor().execute(statement)
            finally:
                impatience.cancel()

        def undo():
            now = cluster.primary()
            return now is not None and execute(now, undone, database)
        return (lambda: until_done(cluster, undo)) if undone else nothing
    people(name)(strike)


# ---- roles, databases and defaults ----

sql("the superuser is locked", "ALTER ROLE postgres NOLOGIN", undone=["ALTER ROLE postgres LOGIN"])
sql("the standbys' password expires", "ALTER ROLE ttorch VALID UNTIL '2020-01-01'",
    "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
sql("the standbys' role is locked", "ALTER ROLE ttorch NOLOGIN PASSWORD 'x' CONNECTION LIMIT 0",
    "SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
sql("defaults of a database", "ALTER DATABASE postgres SET default_transaction_isolation = 'serializable'",
    "ALTER DATABASE postgres SET statement_timeout = '1ms'", undone=["ALTER DATABASE postgres RESET ALL"], database="template1")
sql("defaults of all roles", "ALTER ROLE ALL SET default_transaction_read_only = on",
    undone=["SET default_transaction_read_only = off", "ALTER ROLE ALL RESET ALL"])
sql("the database postgres is closed", "ALTER DATABASE postgres ALLOW_CONNECTIONS false",
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'postgres'",
    undone=["ALTER DATABASE postgres ALLOW_CONNECTIONS true"], database="template1")
sql("the database postgres is gone", "ALTER DATABASE postgres ALLOW_CONNECTIONS false",
    "SELECT pg_terminate_backend(pid, 2000) FROM pg_stat_activity WHERE datname = 'postgres'",
    "ALTER DATABASE postgres RENAME TO dropped",
    undone=["SELECT pg_terminate_backend(pid, 2000) FROM pg_stat_activity WHERE datname = 'dropped'",
            "DO $$ BEGIN ALTER DATABASE dropped RENAME TO postgres; EXCEPTION WHEN invalid_catalog_name THEN END $$",
            "ALTER DATABASE postgres ALLOW_CONNECTIONS true"], database="template1")
sql("ALTER SYSTEM", "ALTER SYSTEM SET wal_receiver_status_interval = 0", "ALTER SYSTEM SET max_connections = 40",
    "ALTER SYSTEM SET synchronous_commit = 'local'", "SELECT pg_reload_conf()",
    undone=["ALTER SYSTEM RESET ALL", "SELECT pg_reload_conf()"])


# ---- settings files ----

def reload_files(host):
    execute(host, ["SELECT pg_reload_conf()"])


def rewriting(name, file, change):
    """A tool writes one of PostgreSQL's files anew, and reloads."""
    def strike(host):
        path = host.pgdata / file if host.port else None
        try:
            text = path.read_text(encoding="utf-8") if path else None
            if text is None or (new := change(text)) == text:
                return None
            path.write_text(new, encoding="utf-8")
        except OSError:  # it is being cloned
            return None
        reload_files(host)

        def heal():
            """Whoever made a mistake corrects that line; what a template lacks, ttorch writes."""
            with contextlib.suppress(OSError):
                text = path.read_text(encoding="utf-8")
                path.write_text(text.replace(MISTAKE, ""), encoding="utf-8")
            reload_files(host)
        return heal
    people(name)(strike)


MISTAKE = "work_mem = 16 MB\n"


def without_ours(text):
    return "".join(line for line in text.splitlines(keepends=True) if "ttorch" not in line)


rewriting("postgresql.conf is replaced", "postgresql.conf", without_ours)
rewriting("pg_hba.conf is replaced", "pg_hba.conf", without_ours)
rewriting("a line that PostgreSQL cannot read", "postgresql.conf", lambda text: text + MISTAKE)


@people("the socket is removed")
def socket_removed(host):
    paths = list(host.directory.glob(".s.PGSQL.*"))
    for path in paths:
        path.unlink(missing_ok=True)
    return nothing if paths else None


# ---- connections and firewalls ----

def filling(connect):
    """Takes connections until none is left, and holds them."""
    held = []
    with contextlib.suppress(psycopg2.Error):
        while len(held) < 200:
            held.append(connect())
    return all_of([connection.close for connection in held]) if held else None


@people("all connections are in use")
def connections_used(host):
    return filling(lambda: session(host)) if host.port else None


@people("all WAL senders are in use")
def wal_senders_used(host):
    """By backups that run on the host itself: ttorch's role comes from members only."""
    if host.port is None:
        return None
    login = (f"host={host.address} port={host.port} user=ttorch passfile={host.directory}/ttorch/postgresql/pgpass "
             f"connect_timeout={CONNECT_SECONDS}")
    heals = []

    def fill():
        enter(host.namespace)
        heals.append(filling(lambda: psycopg2.connect(login, connection_factory=PhysicalReplicationConnection)))
    filler = threading.Thread(target=fill)
    filler.start()
    filler.join()
    return heals[0] if heals else None


@people("a firewall before PostgreSQL")
def firewall(host):
    """Nobody elsewhere gets an answer from this port. ttorchd's own is open."""
    if host.port is None:
        return None
    rule = ["ipproto", "tcp", "sport", str(host.port), "blackhole"]
    run("ip", "-n", host.name, "rule", "add", *rule)
    return lambda: run("ip", "-n", host.name, "rule", "delete", *rule)


# ---- requests to ttorch ----

def asking(name, *words, undone=()):
    """Somebody types a command on a host that answers, and does not wait for its end. {host} is the host that is struck."""
    def command(host, given):
        given = [word.format(host=host.name) for word in given]
        asked = next((other for other in circle(host)[1:] if other.is_on), host)
        return subprocess.Popen(asked.command("ttorch", "--config", asked.config, *given), cwd=host.cluster.directory,
                                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def strike(host):
        if host.port is None:
            return None
        process = command(host, words)

        def was_never_done(complaint):
            status = host.cluster.status()
            is_idle = status and not status["jobs"] and not any(member["maintenance"] for member in status["members"])
            return "does not set" in complaint or "not in maintenance" in complaint and is_idle

        def undo():
            """The request may have been lost with its coordinator: then there is nothing to take back."""
            process.kill()
            process.wait()
            taken_back = command(host, undone) if undone else None
            try:
                return taken_back is None or was_never_done(taken_back.communicate(timeout=20)[1]) or taken_back.returncode == 0
            except subprocess.TimeoutExpired:
                taken_back.kill()
                taken_back.communicate()
                return False
        return lambda: until_done(host.cluster, undo)
    people(name)(strike)


asking("ttorch restart MEMBER", "restart", "{host}", "--yes", "--timeout", "60")
asking("ttorch restart", "restart", "--yes", "--timeout", "60")
asking("ttorch pause", "pause", "20s", undone=["resume", "--yes", "--timeout", "15"])
asking("ttorch maintenance", "maintenance", "{host}", "--yes", "--timeout", "30",
       undone=["maintenance", "{host}", "--end", "--yes", "--timeout", "15"])
asking("ttorch config: lease", "config", "set", "lease=1500ms", "--yes", undone=["config", "set", "lease=2s", "--yes"])
asking("ttorch config: max_connections", "config", "set", "max_connections=45", "--yes",
       undone=["config", "unset", "max_connections", "--yes"])
asking("ttorch config: work_mem", "config", "set", "work_mem=8MB", "--yes")


# ---- what ttorchd keeps ----

@alone("ttorchd's directory is lost")
def state_lost(host):
    """The host comes back with its data directory, and somebody types what ttorchd tells him."""
    host.power_cut()
    for path in (host.directory / "ttorch").iterdir():
        if path.name != "lost+found":
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def rejoin():
        with contextlib.suppress(subprocess.TimeoutExpired):
            host.ttorch("rejoin", "--yes", "--timeout", "20", check=False, timeout=30)
        row = host.cluster.row(host)
        return row is not None and row["state"] in ("streaming", "running")

    def heal():
        host.power_on()
        time.sleep(0.5)
        until_done(host.cluster, rejoin)
    return heal


PEOPLE.append("ttorchd's directory is lost")
