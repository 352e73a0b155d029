"""ttorchd as process 1, with variables and a volume. tests/image has the real image, with podman."""
import gzip
import os
import re
import signal
import subprocess

import psycopg2
import pytest

from cluster import postgres_programs
from containers import NETWORK, VOLUME, Container, Site, as_postgres, move_data, read_proc, wait


@pytest.fixture
def site(limit):
    made = Site()
    yield made
    made.close()


def test_what_is_not_honoured_is_refused(site):
    member = site.members[0]
    for changes, message in [
        ({"TTORCH_LAESE": "3s"}, "TTORCH_LAESE: unknown variable\nhint: Did you mean TTORCH_LEASE?"),
        ({"TTORCH_MEMBERS": None}, "Set TTORCH_MEMBERS to"),
        ({"TTORCH_KEY": None}, "Set TTORCH_KEY_FILE or TTORCH_KEY"),
        ({"TTORCH_ROUTERS_TOKEN_FILE": "/test/hosts"}, "TTORCH_ROUTERS_TOKEN_FILE: routers.token_file: this is not a router's token"),
        ({"POSTGRES_PASSWORD": None}, "the superuser of a new cluster needs a password"),
        ({"POSTGRES_PASSWORD_FILE": "/test/token"}, "POSTGRES_PASSWORD and POSTGRES_PASSWORD_FILE are both set"),
        ({"POSTGRES_USER": "ttorch"}, "is the replication role"),
        ({"POSTGRES_HOST_AUTH_METHOD": "scram"}, "POSTGRES_HOST_AUTH_METHOD: "),
        ({"POSTGRES_INITDB_WALDIR": "/wal"}, "POSTGRES_INITDB_WALDIR is not supported"),
        ({"POSTGRES_INITDB_ARGS": "--pgdata=/other"}, "POSTGRES_INITDB_ARGS: --pgdata is not supported"),
        ({"POSTGRES_INITDB_ARGS": "--locale=$(id)"}, "could not split the value"),
        ({"LC_COLLATE": "C"}, "LC_COLLATE differs from LANG"),
        ({"LANG": "C.utf8", "LC_ALL": "C.UTF-8", "PGPORT": "5555"}, "PGPORT is not supported"),
        ({"TTORCH_ADOPT_DATA": "please"}, "TTORCH_ADOPT_DATA: expected true or false"),
        ({"TTORCH_ADOPT_DATA": "True"}, "has no data to adopt"),
        ({"PGPORT": "5555"}, "PGPORT is not supported"),
    ]:
        assert message in member.refusal(**changes)
    member.command = ("postgres", "-c", "max_connections=200")
    assert "TTORCH_POSTGRESQL_PARAMETERS" in member.refusal()
    assert [path.name for path in member.volume.iterdir()] == ["lost+found"]


@pytest.mark.limit(180)
def test_a_password_alone_starts_a_single_server(site):
    first, second, _ = site.members
    first.variables = second.variables = {name: first.variables[name] for name in (
        "POSTGRES_PASSWORD", "POSTGRES_INITDB_ARGS", "TTORCH_POSTGRESQL_BIN_DIRECTORY")}
    wait(first.start().is_healthy, "it is healthy", 90)
    assert "without failover" in first.log()
    done = first.run("ttorch", "psql", "-c", "CREATE ROLE web LOGIN PASSWORD 'web'", "-c", "TABLE missing")
    assert done.returncode == 1 and done.stdout == "CREATE ROLE\n", done
    wait(lambda: 'ERROR:  relation "missing" does not exist' in first.log(), "the output has PostgreSQL's error")
    as_web = ("psql", "-U", "web", "-wAtc", "SELECT current_user", "postgres")
    assert first.run("env", "PGPASSWORD=web", *as_web).stdout == "web\n"
    assert "no password supplied" in first.run(*as_web).stderr
    first.send(signal.SIGTERM)
    assert first.wait_exit() == 0 and "database system is shut down" in first.log()

    second.volume = first.volume
    site.wait_healthy(second.start())
    psycopg2.connect(host=f"{NETWORK}.2", user="web", password="web", dbname="postgres").close()
    assert '"missing"' not in second.log()


def make_data(site, volume):
    site.top.chmod(0o755)
    (volume / "lost+found").rmdir()
    subprocess.run(as_postgres(postgres_programs() / "initdb", "-D", volume, "--no-sync", "--locale=C"), cwd="/", capture_output=True,
                   check=True)


def check_unfit_data(member):
    """Each fault is refused although the variable is set. The data is as before afterwards."""
    data = member.volume / "pgdata"

    def refuse():
        return member.refusal(TTORCH_ADOPT_DATA="true")

    for name in ("standby.signal", "recovery.signal", "backup_label", "patroni.dynamic.json", "postgresql-auto-failover.conf"):
        (data / name).touch()
        assert f"{name} exists, so" in refuse()
        (data / name).unlink()
    for name in ("global/pg_control", "pg_wal", "pg_hba.conf"):
        (data / name).rename(data / "away")
        assert name in refuse()
        (data / "away").rename(data / name)
    (data / "pg_tblspc/.DS_Store").touch()
    for place in ("/missing", "../pg_twophase"):  # the second is empty
        (data / "pg_tblspc/1").symlink_to(place)
        assert "pg_tblspc/1 has no data" in refuse()
        (data / "pg_tblspc/1").unlink()
    (data / "pg_wal").rename(data / "away")  # it is checked after the tablespaces
    assert "pg_wal is missing" in refuse()
    (data / "away").rename(data / "pg_wal")
    control, version = (data / "global/pg_control").read_bytes(), (data / "PG_VERSION").read_bytes()
    for state, message in ((2, "last ran as a standby"), (6, "was not shut down cleanly")):
        (data / "global/pg_control").write_bytes(control[:16] + bytes([state]) + control[17:])
        assert message in refuse()
    (data / "global/pg_control").write_bytes(control)
    (data / "PG_VERSION").write_bytes(b"13\n")
    assert "has data of PostgreSQL 13" in member.refusal(root=True)
    (data / "ttorch.label").touch()
    assert "has data of PostgreSQL 13" in member.refusal()
    (data / "ttorch.label").unlink()
    (data / "PG_VERSION").write_bytes(version)
    (data / "ttorch_main.conf").write_text("include 'postgresql.conf'\n", encoding="utf-8")  # as after a release
    assert "set TTORCH_ADOPT_DATA=true" in member.refusal()
    (data / "ttorch_main.conf").unlink()


@pytest.mark.limit(240)
def test_root_gives_away_nothing_behind_a_link_in_the_volume(site):
    first, behind = site.members[0], site.shared / "roots/state"
    behind.mkdir(parents=True)
    (first.volume / "link").symlink_to("/test/roots")
    os.lchown(first.volume / "link", first.volume.stat().st_uid, -1)
    assert f"cannot write to {VOLUME}/link" in first.refusal(root=True, TTORCH_DATA_DIRECTORY=f"{VOLUME}/link/state")
    assert behind.owner() == "root"


def test_a_volume_is_checked_before_it_is_used(site):
    first, second, _ = site.members
    make_data(site, first.volume)
    assert f"{VOLUME} has PostgreSQL's data at its top" in first.refusal()
    assert f"{VOLUME} has PostgreSQL's data, but" in first.refusal(PGDATA="/var/lib/postgresql/18/docker")
    (first.volume / "ttorch").mkdir()
    (first.volume / "postmaster.pid").symlink_to("PG_VERSION")
    assert f"{VOLUME}/postmaster.pid exists" in first.refusal()
    (first.volume / "postmaster.pid").rename(first.volume / "link")
    assert not move_data(first.volume) and (first.volume / "PG_VERSION").exists()
    (first.volume / "link").unlink()
    assert move_data(first.volume) and (first.volume / "pgdata").owner() == first.volume.owner()
    assert not move_data(first.volume) and not (first.volume / "pgdata.to").exists()
    (first.volume / "pgdata.to").mkdir()
    names = sorted(os.listdir(first.volume / "pgdata"))
    check_unfit_data(first)
    os.chown(first.volume / "pgdata", 0, 0)
    assert "set TTORCH_ADOPT_DATA=true" in first.refusal(root=True) and (first.volume / "pgdata").owner() == "root"
    assert f"cannot write to {VOLUME}/pgdata" in first.refusal(TTORCH_ADOPT_DATA="true")
    assert sorted(os.listdir(first.volume / "pgdata")) == names
    (first.volume / "PG_VERSION").write_text("15\n", encoding="utf-8")
    assert f"both {VOLUME} and {VOLUME}/pgdata have data" in first.refusal() and "mv " not in first.log()
    (first.volume / "pgroot/data").mkdir(parents=True)
    (first.volume / "PG_VERSION").rename(first.volume / "pgroot/data/PG_VERSION")
    assert f"{VOLUME}/pgroot/data has PostgreSQL's data, but" in first.refusal(PGDATA=f"{VOLUME}/17/docker", root=True)
    (first.volume / "pgdata/postmaster.pid").write_text("1\n", encoding="utf-8")
    assert "the PostgreSQL of another container may use this data" in first.refusal()

    os.chown(second.volume, 0, 0)
    second.volume.chmod(0o755)
    assert f"cannot write to {VOLUME}" in second.refusal()
    assert "Mount a tmpfs" in second.refusal(root=True, TTORCH_POSTGRESQL_SOCKET_DIRECTORY="/run/missing")
    second.start(root=True)
    wait(lambda: "runs as member db2" in second.log(), "it starts")
    assert all("\nUid:\t0\t" not in read_proc(pid, "status") for pid in second.processes())
    assert "waiting for db1" in second.run("ttorch", "check", "--local").stdout
    twin = Container(site, "twin", second.variables)
    twin.volume = first.volume = second.volume
    assert "another container uses it" in twin.refusal(TTORCH_MEMBER="db2")
    assert "belongs to the member db2, but this container is db1" in first.refusal()
    second.send(signal.SIGINT)
    assert second.wait_exit() == 0


def found_after_a_kill_and_a_failure(site):
    """A cluster has the effects of all scripts once, or no data."""
    first = site.members[0]
    site.write(site.scripts / "1.sql", "CREATE TABLE steps (step text); INSERT INTO steps VALUES ('sql ' || current_setting('work_mem'))")
    site.write(site.scripts / "2.sh", "export WORD=sourced; docker_process_sql <<<\"INSERT INTO steps VALUES ('$WORD')\"")
    site.write(site.scripts / "3.sh",
               "#!/bin/sh\npsql -U \"$POSTGRES_USER\" \"$POSTGRES_DB\" -c \"INSERT INTO steps VALUES ('not $WORD')\"", 0o755)
    site.write(site.scripts / "4.sql.gz", gzip.compress(b"INSERT INTO steps VALUES ('gzip')"))
    site.write(site.scripts / "4a.sh", """echo "app.word = '$PG_WORD $PGUSER'" >$PGDATA/more.conf
        echo "include '$PGDATA/more.conf'" >>$PGDATA/postgresql.conf
        psql -d "$POSTGRES_DB" -c "CREATE ROLE app LOGIN PASSWORD 'app'" """)
    site.write(site.scripts / "4b.sh", f"""mkdir -p {VOLUME}/space
        docker_process_sql -c "CREATE TABLESPACE space LOCATION '{VOLUME}/space'" -c "CREATE DATABASE far TABLESPACE space" """)
    site.write(site.scripts / "5.sh", "touch /test/reached; sleep 600")
    site.write(site.scripts / "README", "no script")
    for member in site.members:
        member.variables.update(PG_WORD="kept", PGUSER="owner", TTORCH_POSTGRESQL_HBA="hostssl all app 192.0.2.0/24 scram-sha-256")
    for container in (*site.members, site.router):
        container.start()
    wait((site.shared / "reached").exists, "the last script runs")
    assert not any(container.is_healthy() for container in (*site.members, site.router))
    assert first.run("pg_isready").returncode != 0 and first.run("pg_isready", "-h", "db1").returncode != 0
    os.kill(first.daemon(), signal.SIGKILL)
    assert first.wait_exit() == 1 and "has ended before the init scripts" in first.log()

    options = first.volume / "pgdata/postmaster.opts"
    own_options = options.read_bytes()
    options.write_text("postgres\n", encoding="utf-8")
    first.start()
    wait(lambda: "ttorch.unfinished" in first.run("ttorch", "status").stdout, "data that another server has used stays")
    first.kill()
    options.write_bytes(own_options)

    for script, failure in (("psql -c \"SELECT 'TopSecret' oops oops\" postgres; exit 0", "init script 5.sh failed"),
                            ("exit 0", "init script 5.sh has called exit"),
                            (f"echo port=1 >>{VOLUME}/postgresql.conf", "postgresql.conf beside $PGDATA instead of in it")):
        site.write(site.scripts / "5.sh", script)
        first.start()
        wait(lambda failure=failure: f"{failure}; correct it" in first.run("ttorch", "check", "--local").stdout, failure)
        assert not any((member.volume / "pgdata/PG_VERSION").exists() for member in site.members) and "TopSecret" not in first.log()
        first.send(signal.SIGTERM)
        assert first.wait_exit() == 0
    assert [path.parent.name for path in first.volume.glob("pgdata.un*/PG_VERSION")] == ["pgdata.unfinished-1"]
    assert list(first.volume.glob("space/ttorch-before-1/PG_*/*/PG_VERSION"))

    (site.scripts / "4b.sh").unlink()
    (site.scripts / "5.sh").unlink()
    first.start()
    site.wait_healthy()
    assert wait(lambda: site.query("TABLE steps"), "rows") == [("sql 5MB",), ("sourced",), ("not sourced",), ("gzip",)]
    assert wait(lambda: site.query("SELECT datcollate::text FROM pg_database WHERE datname = 'my shop'"), "a row") == [("C",)]
    assert wait(lambda: site.query("SHOW app.word"), "the included setting") == [("kept owner",)]
    assert f"{VOLUME}/postgresql.conf has no effect" in first.log()


def check_secrets_and_commands(site):
    member = site.primary()
    for text in (member.log(), *(read_proc(pid, name) for pid in member.processes() for name in ("environ", "cmdline"))):
        assert site.key not in text and site.password not in text
    assert "TTORCH_MEMBERS" in member.run("ttorch", "config", "import").stderr
    with pytest.raises(psycopg2.OperationalError, match="pg_hba.conf rejects"):
        psycopg2.connect(host=f"{NETWORK}.{site.numbers[member.name]}", user="app", password="app", dbname="postgres", sslmode="disable")
    standby = next(other for other in site.members if other is not member)
    assert standby.run("ttorch", "psql", "-wAtc", "SELECT current_user, pg_is_in_recovery()").stdout == "owner|f\n"
    checked = member.run("ttorchd", "--check")
    assert checked.stdout.startswith("variables: valid"), checked.stderr


def replace_a_hung_daemon(site):
    """The guard ends the primary while its daemon hangs, and process 1 starts another daemon."""
    member = site.primary()
    hung, first = member.daemon(), member.first()
    guards_log = member.volume / "ttorch/postgresql/postgresql.log"
    kills = guards_log.read_bytes().count(b"at the deadline")
    orphan = member.run("sh", "-c", "sleep 0.1 >/dev/null 2>&1 & echo $!").stdout.strip()
    os.kill(hung, signal.SIGSTOP)
    wait(lambda: site.primary() is not member, "another primary")
    wait(lambda: guards_log.read_bytes().count(b"at the deadline") > kills, "the guard has killed PostgreSQL")
    wait(lambda: member.daemon() not in (hung, None), "another daemon")
    wait(lambda: not os.path.exists(f"/proc/{first}/root/proc/{orphan}"), "the orphan is reaped")
    site.wait_healthy(member)


def stop_all_and_swap_addresses(site):
    leaving = site.primary()
    assert wait(lambda: site.query("INSERT INTO steps VALUES ('last') RETURNING 1"), "a commit")
    leaving.send(signal.SIGTERM)
    assert leaving.wait_exit() == 0
    others = [member for member in site.members if member is not leaving]
    assert site.primary() in others
    for member in others:
        member.send(signal.SIGTERM)
    assert [member.wait_exit() for member in others] == [0, 0]
    assert not any((member.volume / "pgdata/postmaster.pid").exists() for member in site.members)

    site.move(2, 1, 4)
    for member in site.members:
        (member.volume / "pgdata/postmaster.pid").write_text("2\n", encoding="utf-8")  # now the daemon has that number
        member.start()
    site.wait_healthy()
    assert wait(lambda: site.query("SELECT count(*) FROM steps WHERE step <> 'last'"), "rows") == [(4,)]


def lose_a_volume(site):
    """Only the member with the first name could found a cluster."""
    first = site.members[0]
    assert site.members[1].run("ttorch", "status", "--wait").returncode == 0
    first.kill()
    first.volume = site.make_volume()
    first.start()
    wait(lambda: "ttorch rejoin" in first.run("ttorch", "check", "--local").stdout, "it waits for an operator")
    assert not (first.volume / "pgdata").exists()
    assert wait(lambda: site.query("SELECT DISTINCT step FROM steps WHERE step = 'last'"), "the row") == [("last",)]


def revoke_the_token_and_stop_in_a_pause(site):
    member = site.primary()
    assert member.run("ttorch", "router", "remove", "app", "--yes").returncode == 0
    for each in site.members[1:]:
        wait(lambda each=each: "this token of the router app was removed" in each.log(), f"{each.name} gives the token up")
    assert not re.search(r"^app\b", member.run("ttorch", "router", "list").stdout, re.MULTILINE)
    assert member.run("ttorch", "pause").returncode == 0
    member.send(signal.SIGTERM)
    assert member.wait_exit() == 0
    assert not (member.volume / "pgdata/postmaster.pid").exists()


@pytest.mark.limit(300)
def test_the_life_of_a_cluster(site):
    found_after_a_kill_and_a_failure(site)
    check_secrets_and_commands(site)
    replace_a_hung_daemon(site)
    stop_all_and_swap_addresses(site)
    lose_a_volume(site)
    revoke_the_token_and_stop_in_a_pause(site)
