"""`ttorch psql` behaves like psql, and gives the superuser's session only to members that could be the primary."""
import os
import pathlib
import signal
import subprocess

import pytest

from cluster import Cluster

pytestmark = pytest.mark.limit(240)
# The tests' clusters trust TCP, where a real one wants a password. So the tests ask how the session has come.
BY_SOCKET = "SELECT current_user = 'postgres' AND inet_client_addr() IS NULL AND NOT pg_is_in_recovery()"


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


def test_a_rule_of_sudo_gives_no_shell_of_root(member):
    done = psql(member, "-c", BY_SOCKET, "-c", r"\! id -u", env={**os.environ, "SUDO_COMMAND": "/usr/bin/ttorch psql"})
    assert done.stdout.split() == ["t", str(member.pgdata.stat().st_uid)], done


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
    done = psql(primary, "-c", r"\! id -u", env={**os.environ, **both, "SUDO_COMMAND": "/usr/bin/ttorch psql"})
    assert done.stdout == f"{primary.pgdata.stat().st_uid}\n", done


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


def test_a_cluster_without_a_key_admits_no_member(make_cluster):
    pair = make_cluster(2)
    for each in pair.members:
        each.do_without_key()
    done = psql(pair.found().standbys()[0], "-c", BY_SOCKET)
    assert done.stdout == "f\n" and "the members have no key" in done.stderr, done
