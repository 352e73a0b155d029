"""Somebody takes rights from the role with which ttorchd comes to PostgreSQL. No server is stopped for that, and the
cluster finds a way in again, also if all servers restart meanwhile."""
import contextlib
import signal

import psycopg2
import pytest


@contextlib.contextmanager
def rescuer(cluster):
    """A second superuser, whose statements are run by the primary of that moment."""
    cluster.primary().query("CREATE ROLE rescuer SUPERUSER LOGIN")

    def execute(statement):
        connection = psycopg2.connect(cluster.primary().conninfo().replace("user=postgres", "user=rescuer"))
        connection.autocommit = True
        connection.cursor().execute(statement)
        connection.close()
    yield execute
    cluster.primary().query("DROP ROLE rescuer")


@pytest.mark.limit(240)
def test_the_superuser_is_none_any_more(trio):
    with rescuer(trio) as execute:
        epoch, old = trio.epoch(), trio.primary()
        try:
            execute("ALTER ROLE postgres NOSUPERUSER")
        except psycopg2.errors.FeatureNotSupported:  # from PostgreSQL 16 on
            return
        remedy = "ALTER ROLE \"postgres\" SUPERUSER"
        trio.wait(lambda: all(remedy in str(trio.row(member)["problems"]) for member in trio.data_members), 40,
                  "every member tells that, and what to type")
        assert trio.epoch() == epoch and trio.primary() is old, "the healthy primary was stopped"
        old.kill_postgres()
        trio.wait_new_epoch(epoch, 40)
        execute(remedy)
        trio.wait_redundant(60)


@pytest.mark.limit(300)
def test_locked_out_after_a_loss_of_power(trio):
    """Without a primary nobody could unlock the role."""
    with rescuer(trio) as execute:
        execute("ALTER ROLE postgres NOLOGIN")
        for standby in trio.standbys():
            trio.wait(lambda each=standby: logs_in_as_nobody(each), 20, f"{standby} has replayed that")
            ask_as_rescuer(standby, "CHECKPOINT; SELECT 1")  # else it admits ttorchd after its start, until it has replayed that again
        for member in trio.members:
            member.kill_everything()
        for member in trio.members:
            member.start()
        trio.wait(trio.primary, 60, "a primary")
        trio.wait_redundant(60)
        assert any("the role postgres is a superuser again, and may log in" in member.log() for member in trio.members)


@pytest.mark.limit(300)
def test_locked_out_with_all_sessions_ended(trio):
    """Nobody who is there already can help either. The healthy primary goes on, and each member tells what to type."""
    with rescuer(trio) as execute:
        epoch, old = trio.epoch(), trio.primary()
        execute("ALTER ROLE postgres NOLOGIN")
        trio.wait(lambda: all(logs_in_as_nobody(member) for member in trio.data_members), 20, "every member has replayed that")
        for member in trio.data_members:
            connection = psycopg2.connect(member.conninfo().replace("user=postgres", "user=rescuer"))
            connection.cursor().execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'postgres'")
            connection.close()
        trio.wait(lambda: all("ALTER ROLE \"postgres\" LOGIN" in str(trio.row(member)["problems"])
                              for member in trio.data_members), 60, "every member tells that")
        assert trio.epoch() == epoch and trio.primary() is old, "the healthy primary was stopped"
        execute("ALTER ROLE postgres LOGIN")
        trio.wait_redundant(60)
        assert trio.epoch() == epoch


PROBE = "usename = 'postgres' AND query LIKE '%EXECUTE ttorch'"  # the session in which ttorchd watches its server


def ask_as_rescuer(member, statement):
    with contextlib.closing(psycopg2.connect(member.conninfo().replace("user=postgres", "user=rescuer"))) as connection:
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall()


def lose_probe(cluster, member):
    """As after an answer that took more than a second."""
    cluster.wait(lambda: ask_as_rescuer(member, f"SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE {PROBE}"),
                 20, f"ttorchd watches {member}")


def lock_superuser(cluster, execute):
    """After each standby has rehearsed twice, as on any ordinary day. Each round leaves a session open."""
    def keeps(member, kind, since):
        return int(member.query(f"SELECT count(*) FROM pg_stat_activity WHERE backend_type = '{kind}' AND application_name = "
                                f"'ttorchd' AND backend_start BETWEEN '{since}' AND now() - interval '1 s'")) > 0
    standbys = cluster.standbys()
    cluster.wait(lambda: all(keeps(member, "walsender", "epoch") for member in standbys), 30, "each standby has rehearsed")
    now = standbys[0].query("SELECT now()")
    for standby in standbys:
        standby.signal(signal.SIGHUP)
    cluster.wait(lambda: all(keeps(member, "client backend", now) for member in standbys), 30, "each has rehearsed again")
    execute("ALTER ROLE postgres NOLOGIN")
    cluster.wait(lambda: all(logs_in_as_nobody(member) for member in cluster.data_members), 20, "every member has replayed that")


@pytest.mark.limit(300)
def test_a_locked_out_standby_watches_its_server_in_a_spare_session(trio):
    """If it knew only what it saw last, it would never tell the coordinator that it has detached."""
    with rescuer(trio) as execute:
        epoch, old = trio.epoch(), trio.primary()
        lock_superuser(trio, execute)
        for standby in trio.standbys():
            lose_probe(trio, standby)
        old.kill_everything()
        assert trio.wait_new_epoch(epoch, 30) is not old
        execute("ALTER ROLE postgres LOGIN")
        old.start()
        trio.wait_redundant(90)


@pytest.mark.limit(300)
def test_a_standby_that_cannot_watch_its_server_is_not_promised(trio):
    with rescuer(trio) as execute:
        standby = trio.standbys()[0]
        lock_superuser(trio, execute)
        lose_probe(trio, standby)
        lose_probe(trio, standby)
        trio.wait(lambda: trio.status()["takeover"]["by"] is None, 2, "the status promises no failover")
        assert f"{standby} could not report its WAL position" in trio.status()["takeover"]["why_nobody"]
        assert [problem["kind"] for problem in trio.row(standby)["problems"]].count("login") == 1
        execute("ALTER ROLE postgres LOGIN")
        trio.wait(lambda: trio.status()["takeover"]["by"], 30, "the status promises a failover again")
        trio.wait_redundant(60)


def lose_all_sessions(cluster, member):
    """Returns when two rehearsals have left a session each. The usual ones are at least 10 s apart."""
    before = len(member.points.read_trace())
    ask_as_rescuer(member, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                           "WHERE application_name = 'ttorchd' AND backend_type = 'client backend'")

    def has_rehearsed_twice():
        points = member.points.read_trace()[before:]
        return "rehearsal: begin" in points and points[points.index("rehearsal: begin"):].count("rehearsal: end") >= 2
    cluster.wait(has_rehearsed_twice, 8, f"{member} has rehearsed twice")


@pytest.mark.limit(300)
def test_a_standby_replaces_its_kept_sessions_at_once(trio):
    """They have ended, as when the database postgres is closed for a while. Then the role is locked."""
    with rescuer(trio) as execute:
        epoch, old = trio.epoch(), trio.primary()
        for standby in trio.standbys():
            trio.wait(lambda each=standby: int(each.query("SELECT count(*) FROM pg_roles WHERE rolname = 'rescuer'")), 20,
                      f"{standby} knows the rescuer")
            lose_all_sessions(trio, standby)
        execute("ALTER ROLE postgres NOLOGIN")
        trio.wait(lambda: all(logs_in_as_nobody(member) for member in trio.data_members), 20, "every member has replayed that")
        old.kill_everything()
        assert trio.wait_new_epoch(epoch, 30) is not old
        execute("ALTER ROLE postgres LOGIN")
        old.start()
        trio.wait_redundant(90)


def logs_in_as_nobody(member):
    try:
        member.connect().close()
        return False
    except psycopg2.OperationalError:
        return True


def test_a_primary_that_cannot_read_its_files(trio):
    """PostgreSQL says "permission denied" for that, too. But it lets nobody in, so another member takes over."""
    old = trio.primary()
    file, connection = old.pgdata / "global/pg_filenode.map", old.connect()
    file.chmod(0)
    try:
        connection.cursor().execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() "
                                    "AND backend_type = 'client backend'")
        trio.wait_new_primary(old, 40)
    finally:
        file.chmod(0o600)
        connection.close()
    trio.wait_redundant(60)
