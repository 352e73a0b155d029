"""`doctor` names what keeps applications from working, and its remedy works when it is pasted into a shell."""
import contextlib
import subprocess

import psycopg2
import psycopg2.extras
import pytest

from cluster import Cluster
from test_checkup import HEALTH, doctor
from test_remedies import find_condition, type_remedy

ROLE = '"o\'$x"'
pytestmark = pytest.mark.limit(200)


@pytest.fixture
def member(of_file, limit):
    settings = {"publish": {"health": HEALTH}, "postgresql": {"parameters": {"max_connections": "40", "max_prepared_transactions": "5"}}}
    return of_file(lambda: Cluster(1, lease="10s", **settings), Cluster.bootstrap).primary()


def test_a_read_only_server_without_published_names(member):
    member.ttorch("config", "set", "--yes", "default_transaction_read_only=on")
    assert "read-only sessions" in doctor(member.cluster)
    condition = find_condition(member, "published_login")
    member.query("BEGIN READ WRITE; CREATE ROLE writer; ALTER ROLE writer SET default_transaction_read_only = off; COMMIT")
    assert "published URLs" not in doctor(member.cluster)
    member.query("BEGIN READ WRITE; DROP ROLE writer; COMMIT")
    type_remedy(member, condition)
    assert "published URLs" not in doctor(member.cluster)
    member.ttorch("config", "unset", "--yes", "default_transaction_read_only")


def test_the_published_role_must_pass_authentication(member):
    def judge(*rules):
        hba.write_text("\n".join([*rules, before]))
        return doctor(member.cluster).partition("published URLs")[2]

    member.query("CREATE ROLE app LOGIN")
    member.ttorch("config", "set", "--yes", "publish.user=app")
    assert "published URLs" not in doctor(member.cluster)
    hba = member.pgdata / "pg_hba.conf"
    before, reject, scram = hba.read_text(), "host postgres app all reject", "host all app all scram-sha-256"
    assert "no rule" in judge("local all app trust", "host other app all trust", reject)
    assert not judge("host all +staff all trust", reject)
    assert not judge("host all +staff all reject", "host all app 10.0.0.0/8 reject", "hostnossl all app all reject")
    assert not judge("host all app 10.0.0.0/8 ident", scram)
    assert "has no password" in judge("hostssl all app all scram-sha-256", "hostnossl all app all reject")
    member.query("SET password_encryption = md5; ALTER ROLE app PASSWORD 'old'")
    assert not judge("host all app all md5")
    assert "has an MD5 password" in judge(scram)
    options = find_condition(member, "published_login")["remedy"].removeprefix("ttorch")
    subprocess.run(f"{member.cluster.program('ttorch')} --config {member.config} {options}", shell=True, check=True, cwd="/",
                   input=b"new\nnew\n", start_new_session=True, timeout=60)  # without a terminal, psql reads its input
    assert not judge(scram)
    hba.write_text(before)


def test_published_names(member):
    member.query(f"CREATE ROLE {ROLE} LOGIN")
    member.ttorch("config", "set", "--yes", "publish.user=o'$x", "publish.database=shop")
    for cause, text in [
        ("SELECT 1", 'does not exist: after a DROP, first run "ttorch backup search"'),
        ("ALTER DATABASE shop CONNECTION LIMIT 0", "connection limit"),
        (f"ALTER ROLE {ROLE} CONNECTION LIMIT 0", "connection limit"),
        (f"ALTER ROLE {ROLE} VALID UNTIL '2020-01-01'", "expired password"),
        ("REVOKE CONNECT ON DATABASE shop FROM PUBLIC", "may not connect"),
        ("ALTER DATABASE shop SET default_transaction_read_only = on", "read-only"),
        (f"ALTER ROLE {ROLE} SET default_transaction_read_only = yes", "read-only"),
        ("ALTER ROLE ALL SET default_transaction_read_only = on", "read-only"),
        ("ALTER SYSTEM SET default_transaction_read_only = on", "read-only"),
    ]:
        member.query(cause)
        told = doctor(member.cluster)
        assert text in told and told.count("published URLs") == 1, cause
        type_remedy(member, find_condition(member, "published_login"))
    assert "published URLs" not in doctor(member.cluster)
    member.query(f"ALTER DATABASE shop SET default_transaction_read_only = on; ALTER ROLE {ROLE} SET default_transaction_read_only = off")
    assert "published URLs" not in doctor(member.cluster)


@pytest.fixture
def send(member):
    """Sends SQL in a new session, and returns its pid without waiting for the answer."""
    sessions = []

    def send_sql(sql):
        sessions.append(psycopg2.connect(member.conninfo(), sslmode="disable", async_=True))
        psycopg2.extras.wait_select(sessions[-1])
        sessions[-1].cursor().execute(sql)
        return sessions[-1].get_backend_pid()
    yield send_sql
    for session in sessions:
        session.close()


def wait_for_queue(member, length, seconds=0):
    sql = f"SELECT count(*) FROM pg_locks WHERE NOT granted AND waitstart < now() - interval '{seconds} s'"
    member.cluster.wait(lambda: member.query(sql) == length, 30, f"{length} sessions wait")


def test_the_head_of_a_lock_queue_is_named(member, send):
    member.query("CREATE TABLE orders ()")
    with contextlib.closing(member.connect()) as report:
        report.cursor().execute("BEGIN; TABLE orders")
        send("ALTER TABLE orders ADD note text")
        wait_for_queue(member, 1, seconds=1)
        for _ in range(38 - member.query("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'")):
            send("TABLE orders")
        told = doctor(member.cluster)
        assert f"the blocker is session {report.get_backend_pid()} " in told and "max_connections" not in told
        type_remedy(member, find_condition(member, "sessions"))
        wait_for_queue(member, 0)


def test_a_long_queue_is_reported_while_sessions_are_left(member, send):
    member.query("CREATE TABLE items (); CREATE TABLE notes ()")
    with contextlib.closing(member.connect()) as report, contextlib.closing(member.connect()) as leader:
        report.cursor().execute("BEGIN; LOCK items")
        leader.cursor().execute("BEGIN; LOCK notes; SELECT pg_advisory_lock(1)")
        send("TABLE notes")
        workers = [send("SELECT pg_advisory_lock(1)") for _ in range(10)]
        wait_for_queue(member, 11, seconds=10)
        assert "for locks" not in doctor(member.cluster)
        member.query(f"SELECT count(pg_terminate_backend(pid)) FROM unnest(ARRAY{workers}) pid")
        for _ in range(10):
            send("TABLE items")
        wait_for_queue(member, 11, seconds=10)
        assert f"11 sessions have waited over 10 s for locks; the blocker is session {report.get_backend_pid()} " in doctor(member.cluster)
        type_remedy(member, find_condition(member, "sessions"))
        wait_for_queue(member, 1)


@pytest.mark.parametrize("lock, writers", [("LOCK stock IN SHARE MODE", 1), ("UPDATE stock SET amount = 1", 2),
                                           ("LOCK stock; PREPARE TRANSACTION 'stock'", 1)])
def test_a_lock_that_blocks_few_writers_is_reported(member, send, lock, writers):
    member.query("CREATE TABLE IF NOT EXISTS stock AS SELECT 0 AS amount")
    with contextlib.closing(member.connect()) as holder:
        holder.cursor().execute(f"BEGIN; {lock}")
        for _ in range(writers):
            send("UPDATE stock SET amount = 2")
        wait_for_queue(member, writers, seconds=6)
        assert "blocked writes" not in doctor(member.cluster)
        condition = member.cluster.wait(lambda: find_condition(member, "sessions"), 30, "it is reported")
        blocker = "a prepared transaction" if "PREPARE" in lock else f"session {holder.get_backend_pid()} of postgres"
        assert f"the blocker is {blocker}" in doctor(member.cluster)
        type_remedy(member, condition)
        if "PREPARE" in lock:
            member.query("ROLLBACK PREPARED 'stock'")
        wait_for_queue(member, 0)
        assert "blocked writes" not in doctor(member.cluster)


def test_a_lock_is_critical_only_while_nothing_is_committed(member, send):
    member.query("CREATE TABLE parts (); CREATE TABLE visits ()")
    with contextlib.closing(member.connect()) as holder:
        holder.cursor().execute("BEGIN; LOCK parts")
        send("INSERT INTO parts DEFAULT VALUES")
        member.cluster.wait(lambda: (find_condition(member, "sessions") or {}).get("severity") == "critical", 60, "it is critical")
        assert "idle in transaction" in find_condition(member, "sessions")["text"]
        member.query("INSERT INTO visits DEFAULT VALUES")
        member.cluster.wait(lambda: find_condition(member, "sessions")["severity"] == "warning", 30, "it is a warning again")


def test_a_superuser_that_leaks_sessions_is_named(member):
    """It also takes the reserved places, so the remedy cannot log in."""
    with contextlib.ExitStack() as leaked:
        with pytest.raises(psycopg2.OperationalError, match="too many clients"):
            for _ in range(41):
                leaked.callback(member.connect(application_name="leaky").close)
        told = member.cluster.wait(lambda: (row := find_condition(member, "sessions")) and "kill" in row["remedy"] and row, 30, "full")
        assert "idle sessions of postgres, application leaky" in told["text"]
        subprocess.run(told["remedy"], shell=True, check=True)
        member.cluster.wait(lambda: member.query("SELECT true"), 10, "a login works", despite=psycopg2.OperationalError)


def test_the_remedy_keeps_a_prepared_transaction(member, capfd):
    member.query("BEGIN; CREATE TABLE half (); PREPARE TRANSACTION 'forgotten'")
    member.query("ALTER SYSTEM SET max_prepared_transactions = 6")  # ttorch then reports it at once
    member.query("SELECT pg_reload_conf()")
    type_remedy(member, member.cluster.wait(lambda: find_condition(member, "prepared_transaction"), 30, "it is reported"))
    assert "forgotten" in capfd.readouterr().out
    member.query("COMMIT PREPARED 'forgotten'")
    assert "nobody commits" not in doctor(member.cluster)


def test_a_locked_role_is_shown_from_a_shortened_log(member, capfd):
    member.query("CREATE ROLE former NOLOGIN")
    doctor(member.cluster)
    for _ in range(20):
        with pytest.raises(psycopg2.OperationalError):
            member.connect(user="former")
    assert "is not permitted to log in" in doctor(member.cluster)
    with (member.directory / "ttorch/postgresql/postgresql.log").open("r+b") as log:
        log.write(bytes(100))  # a hole reads as zeros
    type_remedy(member, find_condition(member, "logins"))
    assert 'role "former" is not permitted' in capfd.readouterr().out
    assert not member.query("SELECT rolcanlogin FROM pg_roles WHERE rolname = 'former'")
