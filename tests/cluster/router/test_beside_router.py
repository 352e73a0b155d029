"""Which clients ttorch names as having no router, if they share a host with one, or with PostgreSQL."""
import contextlib
import random
import re
import subprocess
import threading

import psycopg2

from cluster import as_user, give, postgres_programs
from routers import Router


@contextlib.contextmanager
def requesting(conninfo, pause, work="INSERT INTO bag VALUES (1)"):
    """An application that connects for each request. Its pauses vary, so that it cannot stay in step with ttorch's samples."""
    stops, rng = threading.Event(), random.Random(conninfo.partition("user=")[2])

    def request():
        while not stops.wait(rng.uniform(0, 2 * pause)):
            with contextlib.closing(psycopg2.connect(f"{conninfo} dbname=postgres sslmode=disable")) as link:
                link.autocommit = True
                link.cursor().execute(work)

    thread = threading.Thread(target=request)
    thread.start()
    try:
        yield
    finally:
        stops.set()
        thread.join()


@contextlib.contextmanager
def running(member, program, *words):
    with subprocess.Popen(as_user([postgres_programs() / program, *words]), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          cwd=member.directory) as process:
        try:
            yield
        finally:
            process.terminate()


def test_only_the_routers_sessions_are_left_out(make_cluster):
    cluster = make_cluster(1).bootstrap()
    member = cluster.primary()
    member.query("CREATE ROLE routed LOGIN; CREATE ROLE php LOGIN; CREATE ROLE feed LOGIN REPLICATION; "
                 "CREATE TABLE bag (i int); GRANT ALL ON bag TO PUBLIC")
    direct, socket = f"host={member.address} port={member.port}", f"host={member.directory} port={member.port} dbname=postgres"

    def named():
        return member.status()["direct_clients"]

    with (Router(cluster) as router, running(member, "psql", socket),
          requesting(f"host=127.0.0.1 port={router.port} user=routed", 0.05, "INSERT INTO bag SELECT 1 FROM pg_sleep(0.05)"),
          contextlib.closing(psycopg2.connect(router.conninfo()))):
        cluster.wait(lambda: member.get("/v1/routers")["routers"][0]["writers"] > 0 and not named(), 40, "the router is in use")
        with (requesting(f"{direct} user=php", 0.2),
              contextlib.closing(psycopg2.connect(f"{direct} user=feed dbname=postgres replication=database"))):
            cluster.wait(lambda: "php at " in named() and "feed at " in named(), 140, "short sessions and a subscriber are named")
        assert "routed" not in named() and "socket" not in named()
        with running(member, "psql", f"{socket} application_name=shop"):
            cluster.wait(lambda: "postgres at the local socket" in named(), 20, "the superuser's application is named")
        assert "routed" not in named()


def test_an_application_that_moves_to_an_unused_router_is_forgotten(make_cluster):
    """As in a rolling restart, its last direct session ends some seconds after its first one through the router."""
    cluster = make_cluster(1).bootstrap()
    member = cluster.primary()
    member.query("CREATE ROLE app LOGIN; CREATE TABLE bag (i int); GRANT ALL ON bag TO PUBLIC")

    def named():
        return member.status()["direct_clients"]

    with Router(cluster) as router:
        with contextlib.closing(psycopg2.connect(f"host={member.address} port={member.port} user=app dbname=postgres")) as direct:
            direct.autocommit = True
            for _ in range(16):  # longer than a new router reports all ports as its own
                direct.cursor().execute("INSERT INTO bag SELECT 1 FROM pg_sleep(1)")
            cluster.wait(lambda: "app at " in named(), 20, "the application is named")
            routed = psycopg2.connect(f"host=127.0.0.1 port={router.port} user=app dbname=postgres")
            for _ in range(4):
                direct.cursor().execute("INSERT INTO bag SELECT 1 FROM pg_sleep(1)")
        with contextlib.closing(routed):
            routed.autocommit = True
            for _ in range(10):  # the samples of the direct session are judged after 7 s
                routed.cursor().execute("INSERT INTO bag SELECT 1 FROM pg_sleep(1)")
            cluster.wait(lambda: not named(), 30, "the application is forgotten")


def test_the_superuser_on_the_socket_is_named_if_it_writes(make_cluster):
    cluster = make_cluster(1).bootstrap()
    member = cluster.primary()
    member.query("CREATE ROLE app LOGIN; CREATE TABLE bag (i int); GRANT ALL ON bag TO PUBLIC")
    socket = f"host={member.directory} port={member.port} dbname=postgres"

    def named():
        return member.status()["direct_clients"]

    with requesting(f"host={member.address} port={member.port} user=app", 0.05, "INSERT INTO bag SELECT 1 FROM pg_sleep(0.2)"):
        with running(member, "psql", socket, "-c", "SET application_name = ''", "-c", "SELECT pg_sleep(3)"):  # like pgBackRest
            member.ttorch("psql", "--command", "INSERT INTO bag SELECT 1 FROM pg_sleep(3)")
        cluster.wait(lambda: "app at " in named(), 20, "the sessions were sampled")
    assert "socket" not in named()
    cluster.wait(lambda: re.search(r"app at \S+ \(last seen \d+ s ago\)", named()), 20, "a client that has left gets an age")
    with running(member, "psql", socket, "-c", "BEGIN; INSERT INTO bag VALUES (1); SELECT pg_sleep(30)"):
        cluster.wait(lambda: "postgres at the local socket" in named(), 20, "psql is named before it commits")


def test_each_command_that_restarts_can_keep_the_primary(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    first = cluster.primary()
    assert "No member reports" in first.ttorch("restart", "--pending", "--in-place", "--yes")
    said = first.ttorch("config", "set", "max_files_per_process=900", "--in-place", "--yes")
    assert "without a switchover" in said and said.endswith("ttorch restart --in-place\n")
    assert "without a switchover" in first.ttorch("restart", "--pending", "--in-place", "--dry-run")
    repository = cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    said = first.ttorch("backup", "enable", "--repository", str(repository), "--in-place", "--yes", timeout=150)
    assert "switch over" not in said and cluster.primary() is first and first.query("SHOW archive_mode") == "on"
