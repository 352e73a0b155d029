"""`ttorch psql` behaves like psql, and gives the superuser's session only to members that could be the primary."""
import functools
import http.server
import json
import os
import pathlib
import pwd
import signal
import subprocess
import tempfile
import threading

import pytest

from cluster import Cluster
from machines import clone, power_off, snapshot, wait_side

pytestmark = pytest.mark.limit(240)
# The tests' clusters trust TCP, where a real one wants a password. So the tests ask how the session has come.
BY_SOCKET = "SELECT current_user = 'postgres' AND inet_client_addr() IS NULL AND NOT pg_is_in_recovery()"
CALLER = pwd.getpwnam("daemon").pw_uid if os.geteuid() == 0 else os.geteuid()
SUDO = {"SUDO_COMMAND": "/usr/bin/ttorch psql", "SUDO_UID": str(CALLER)}


@pytest.fixture
def cluster(of_file, limit):
    return of_file(lambda: Cluster(2, witness=True, observers=1, lease="6s"), Cluster.bootstrap)


@pytest.fixture(params=["primary", "standby"])
def member(cluster, request):
    return cluster.primary() if request.param == "primary" else cluster.standbys()[0]


def command(member, *words):
    """It runs as the tests' own user, who is usually root."""
    return [member.cluster.program("ttorch"), "--config", member.config, "psql", "-XAtq", *words]


def psql(member, *words, text="", **more):
    return subprocess.run(command(member, *words), input=text, capture_output=True, text=True, timeout=60, check=False, **more)


def test_commands_private_files_and_input_run_in_order(member, tmp_path):
    (tmp_path / "in.sql").write_text("SELECT :number;\n\\connect template1\nSHOW work_mem", encoding="utf-8")
    (tmp_path / "in.sql").chmod(0o600)
    done = psql(member, "-c", BY_SOCKET, "--set", "number=2", "-fin.sql", "-f", "-", "--command", "-- comment\n" + BY_SOCKET, "-o", "out",
                text="SELECT 3", cwd=tmp_path, env={**os.environ, "PGOPTIONS": "-c work_mem=7MB"})
    assert (done.returncode, done.stderr) == (0, "")
    assert (tmp_path / "out").read_text(encoding="utf-8").split() == ["t", "2", "7MB", "3", "t"]


def test_the_exit_status_is_that_of_psql(member):
    assert psql(member, "-c", "TABLE missing").returncode == 1
    assert psql(member, "missing").returncode == 2
    assert psql(member, "-v", "ON_ERROR_STOP=1", text="TABLE missing").returncode == 3


@pytest.mark.parametrize("words", [[], ["-U", "postgres"]])
def test_a_rule_of_sudo_gives_no_shell_of_root(member, words):
    with tempfile.TemporaryDirectory() as home:
        pathlib.Path(home, "in.sql").write_text(f"\\connect template1\n{BY_SOCKET}", encoding="utf-8")
        for path in home, f"{home}/in.sql":
            os.chown(path, CALLER, -1)
        done = psql(member, *words, "-f", "in.sql", "-c", r"\! id -u", "-c", r"\! ls -l /proc/self/fd | grep -c -e socket: -e key",
                    cwd=home, env={**os.environ, **SUDO})
    assert done.stdout.split() == ["t", str(CALLER), "0"], done


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_under_sudo_the_relay_serves_only_its_psql(member):
    lines = [r"\echo :HOST", r"\setenv PGHOST :HOST", r"\setenv PGPORT :PORT", r"\! psql -XAtU postgres -c 'SELECT 1'", "SELECT 2"]
    done = psql(member, text="\n".join(lines), env={**os.environ, **SUDO})
    directory, *answers = done.stdout.split()
    assert answers == ["2"] and "closed the connection" in done.stderr and not os.path.exists(directory), done


def test_variables_must_not_name_another_server(cluster, tmp_path):
    primary = cluster.primary()
    services = tmp_path / "services"
    services.write_text(f"[own]\nhost=localhost\nport={primary.port}\n[staging]\nhost={tmp_path}\nport={primary.port}\n", encoding="utf-8")
    usual = {**os.environ, "PGSERVICEFILE": str(services)}
    for name, value in [("PGHOST", "staging.invalid"), ("PGHOST", f"localhost,{tmp_path}"), ("PGHOSTADDR", "127.9.9.9"), ("PGPORT", "1"),
                        ("PGSERVICE", "staging"), ("PGSERVICE", "missing")]:
        done = psql(primary, "-c", BY_SOCKET, env={**usual, name: value})
        assert (done.returncode, done.stdout) == (1, "") and f"unset {name}" in done.stderr, done
    for variables in [{"PGHOST": f"{primary.directory}/", "PGPORT": str(primary.port)}, {"PGHOST": "localhost", "PGHOSTADDR": "127.0.0.1"},
                      {"PGSERVICE": "own", "PGHOST": ""}]:
        assert psql(primary, "-c", BY_SOCKET, env={**usual, **variables}).stdout == "t\n", variables


def test_words_name_the_member_the_database_and_the_role(cluster):
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.query("CREATE ROLE web LOGIN")
    ask = "SELECT pg_is_in_recovery(), current_database(), current_user, inet_client_addr() IS NULL"
    for words, answer in [(f"{standby.name} template1", "t|template1|postgres|t"), ("--standby -U postgres", "t|postgres|postgres|t"),
                          ("template1 web", "f|template1|web|f"), ("--user web -d template1", "f|template1|web|f"),
                          ("postgresql://web@/template1", "f|template1|web|f"), ("-d dbname=template1", "f|template1|postgres|t"),
                          ("-- -d postgresql://web@/template1", "f|template1|web|f")]:
        assert psql(primary, "-c", ask, *words.split()).stdout == answer + "\n", words


def test_variables_name_the_database_the_role_and_the_tls_mode(cluster):
    primary = cluster.primary()
    primary.query("CREATE ROLE clerk LOGIN")
    ask = "SELECT current_database(), current_user, inet_client_addr() IS NULL"
    both = {"PGDATABASE": "template1", "PGUSER": "clerk"}
    for variables, words, answer in [(both, "", "template1|clerk|f"), (both, "postgres postgres", "postgres|postgres|t"),
                                     (both, "postgresql://postgres@", "template1|postgres|t"),
                                     ({"PGDATABASE": "", "PGUSER": "", "PGSSLMODE": "require"}, "", "postgres|postgres|t")]:
        assert psql(primary, "-c", ask, *words.split(), env={**os.environ, **variables}).stdout == answer + "\n", (variables, words)
    done = psql(primary, "-U", "clerk", "-c", ask, env={**os.environ, "PGSSLMODE": "verify-full"})
    assert done.returncode == 2 and ("SSL" in done.stderr or "certificate" in done.stderr), done
    done = psql(primary, "-c", ask, env={**os.environ, "PGDATABASE": "dbname=template1"})
    assert '"dbname=template1" does not exist' in done.stderr, done
    done = psql(primary, "-c", r"\! id -u", env={**os.environ, **both, **SUDO})
    assert done.stdout == f"{CALLER}\n", done


def test_both_sides_can_write_much_at_once(member):
    rows = "".join(f"{number:01000}\n" for number in range(4000))
    done = psql(member, "-c", "CREATE FUNCTION pg_temp.loud(t text) RETURNS bool LANGUAGE plpgsql "
                "AS $$BEGIN RAISE NOTICE '%', t; RETURN true; END$$", "-c", "CREATE TEMP TABLE big (t text CHECK (pg_temp.loud(t)))",
                "-c", "COPY big FROM STDIN", "-c", "COPY (TABLE big ORDER BY t) TO STDOUT", text=rows)
    is_complete = done.stdout == rows and done.stderr.count("NOTICE") == 4000
    assert is_complete, done.stderr[-300:]


def test_ctrl_c_cancels_and_leaves_nothing(cluster, member):
    with subprocess.Popen(command(member, "-c", r"\echo :HOST", "-c", "SELECT pg_sleep(100)"), stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, start_new_session=True) as process:
        sleepers = "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(100)' AND wait_event = 'PgSleep'"
        cluster.wait(lambda: cluster.primary().query(sleepers), 30, "the query runs")
        os.killpg(process.pid, signal.SIGINT)
        printed, errors = process.communicate(timeout=30)
    assert "canceling statement" in errors
    directory = pathlib.Path(printed.strip())
    assert directory == member.directory or not directory.exists()


@pytest.mark.parametrize("name", ["m3", "m4"], ids=["witness", "observer"])
def test_other_members_log_in_as_any_client(cluster, name):
    done = psql(cluster[name], "-c", BY_SOCKET)
    assert done.stdout == "f\n" and "witnesses and observers do not have that right" in done.stderr, done


def test_the_name_of_a_member_is_not_enough(cluster):
    standby = cluster.standbys()[0]
    try:
        for key in (cluster["m4"].key_file(), cluster.directory / "missing.key", None):
            standby.write_config(key_file=key and str(key), replication={"password_file": str(cluster.directory / "password")})
            done = psql(standby, "-c", BY_SOCKET)
            assert done.stdout == "f\n", done
    finally:
        standby.write_config()


@pytest.mark.parametrize("side", [{"stop": "copy"}, {"moved": True, "serves": False}])
def test_a_clone_that_knows_the_members_refuses_them(cluster, tmp_path, side):
    """The clone of a cluster as young as this one lists no members, so a file gives the status."""
    standby = cluster.standbys()[0]
    (tmp_path / "v1").mkdir()
    (tmp_path / "v1/status").write_text(json.dumps({**standby.status(), "side": side}), encoding="utf-8")
    with http.server.HTTPServer(("127.0.0.1", 0), functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        results = [psql(standby, "--url", f"http://127.0.0.1:{server.server_port}", *words, "-c", BY_SOCKET)
                   for words in ([cluster.primary().name], [standby.name, "-U", "web"])]
        server.shutdown()
    assert all(done.returncode == 1 and "may be a clone" in done.stderr for done in results), results


def test_a_clone_does_not_reach_the_original(make_cluster):
    pair = make_cluster(2).bootstrap()
    primary, (standby,) = pair.primary(), pair.standbys()
    snapshot(standby)
    with clone(standby) as copy:
        wait_side(copy, moved=True)
        for words in [primary.name], [standby.name, "-U", "web"]:
            done = psql(copy, *words, "-c", BY_SOCKET)
            assert (done.returncode, done.stdout) == (1, ""), done
        wait_side(copy, stop="copy")
        copy.ttorch("recover", "--independent", "--yes", timeout=90)
        done = psql(copy, primary.name, "-c", BY_SOCKET)
        assert done.returncode == 1 and "belongs to the original" in done.stderr, done
        assert psql(copy, "-c", BY_SOCKET).stdout == "t\n"


def test_a_member_of_another_cluster_gets_no_session(make_cluster):
    trio = make_cluster(2, witness=True).bootstrap()
    primary, (standby,) = trio.primary(), trio.standbys()
    others = [each for each in trio.members if each is not standby]
    power_off(*others)
    standby.ttorch("recover", "--independent", "--yes", timeout=90)
    for each in others:
        each.start()
    trio.wait(lambda: (primary.status() or {}).get("fresh"), 60, "the original has a majority")
    done = psql(primary, standby.name, "-c", BY_SOCKET)
    assert done.returncode == 2 and "belongs to another cluster" in done.stderr, done


def test_a_cluster_without_a_key_admits_no_member(make_cluster):
    pair = make_cluster(2)
    for each in pair.members:
        each.do_without_key()
    done = psql(pair.found().standbys()[0], "-c", BY_SOCKET)
    assert done.stdout == "f\n" and "the members have no key" in done.stderr, done
