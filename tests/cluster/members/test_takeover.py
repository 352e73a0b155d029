"""A PostgreSQL that runs becomes a cluster's primary, and goes on: no session notices."""
import itertools
import os
import shutil
import signal
import subprocess

import pytest

import byhand
import processes
from cluster import as_user, free_ports, give, postgres_programs
from live_files import find_files_with
from steady import Steady
from test_strangers import command_of, ctl, pid_in

pytestmark = pytest.mark.limit(360)


def in_production(member):
    """Somebody's server, which ttorch has not started; returns its process id."""
    byhand.initdb(member)
    byhand.run(member, *ctl(member, member.pgdata), "start")
    return pid_in(member.pgdata)


def init_command(member, *words):
    """`ttorch init`, as on a host of its own."""
    return [member.cluster.program("ttorch"), "init", "--cluster", "test", "--member", member.name, "--address", member.address,
            "--peer-port", member.peer_port, "--file", member.config, "--key-file", member.key_file(), "--state-directory",
            member.directory / "ttorch", "--yes", *words]


def type_in(command):
    done = subprocess.run(as_user(command), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def break_off(command, after):
    """Types it again and again, and kills it the first time as it changes its first file, then at its second, and so on; the
    last time it ends by itself. Returns how often it was killed."""
    for times in itertools.count(1):
        killed = subprocess.run(as_user(["strace", "-qq", "-o", "/dev/null", f"--inject=rename:signal=KILL:when={times}", *command]),
                                stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        if killed.returncode >= 0:
            assert killed.returncode == 0, killed.stdout + killed.stderr
            return times - 1
        after()


def take_over(member):
    """Everything that a person types, with ttorchd's socket where these tests look for it."""
    member.config.unlink()
    said = type_in(init_command(member, "--adopt", member.pgdata))
    come_up(member)
    return said


def come_up(member):
    with member.config.open("a", encoding="utf-8") as settings:
        settings.write(f"runtime_directory: {member.directory}\n")
    member.start()


def trouble(cluster, member):
    row = cluster.row(member)
    return row["trouble"] if row else None


def kill_guard(member):
    processes.send([pid for pid in processes.all_in(member.directory) if "ttorch-guard" in command_of(pid)], 9)


def test_a_lone_server(make_cluster):
    """Neither the end of its daemon nor that of its guard is noticed. A standby joins; a switchover completes it."""
    cluster = make_cluster(1)
    member = cluster["m1"]
    postmaster = in_production(member)
    steady = Steady(member.conninfo()).start()
    assert "takes it over without a restart" in take_over(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    steady.check()
    assert pid_in(member.pgdata) == postmaster and processes.is_alive(postmaster)
    assert cluster.epoch() == 1
    member.kill_daemon()
    cluster.wait(lambda: cluster.primary() is member, 30, "the next daemon goes on with it")
    kill_guard(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "the next guard goes on with it")
    cluster.join("m2")
    cluster.wait_redundant(60)
    steady.check()
    assert pid_in(member.pgdata) == postmaster and processes.is_alive(postmaster) and cluster.epoch() == 1
    assert "adopted while running" in trouble(cluster, member)
    print(f"longest pause: {steady.stop() * 1000:.0f} ms")

    ledger = cluster.ledger()
    member.ttorch("switchover", "--yes")
    cluster.wait_redundant(60)
    assert cluster.primary() is cluster["m2"]
    cluster.wait(lambda: trouble(cluster, member) == "", 20, f"{member} reports nothing any more")
    cluster.check_ledger(ledger)
    assert cluster.primary().query("SELECT count(*) FROM steady") >= sum(steady.written)


def test_a_second_try_keeps_what_ttorchd_has_adopted_meanwhile(make_cluster):
    """The first try was interrupted after it had started ttorchd. The second one finds no label yet, and stops at its first change."""
    cluster = make_cluster(1)
    member = cluster["m1"]
    in_production(member)
    member.config.unlink()
    command, trace = init_command(member, "--adopt", member.pgdata), member.directory / "trace"
    type_in(command)
    with subprocess.Popen(as_user(["strace", "-o", trace, "--inject=rename:signal=STOP:when=1", *command]), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as second:
        try:
            cluster.wait(lambda: trace.exists() and "stopped by SIGSTOP" in trace.read_text(encoding="utf-8"), 30, "it has stopped")
            come_up(member)
            cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
        finally:
            processes.send(processes.descendants(second.pid), signal.SIGCONT)
        said = second.communicate(timeout=60)[0]
    assert second.returncode == 0, said
    assert (member.pgdata / "ttorch.label").exists()
    cluster.join("m2")
    cluster.wait_redundant(60)
    assert "somebody had changed" not in member.log()


def hand_made_standby(primary, name):
    """By pg_basebackup, as many have one; returns the member that it will be."""
    cluster = primary.cluster
    peer_port, port = free_ports(2)
    member = cluster.member_type(cluster, name, peer_port, port)
    member.directory.mkdir(mode=0o700)
    give(member.directory)
    byhand.run(member, postgres_programs() / "pg_basebackup", "-D", member.pgdata, "-R", "-C", "-S", "replica_1", "-d",
               f"host=127.0.0.1 port={primary.port} user=postgres application_name=replica")
    byhand.run(member, *ctl(member, member.pgdata), "start")
    return member


def join(member):
    """`ttorch join` on the host of a hand-made standby."""
    cluster = member.cluster
    asked, token = cluster.invite(member.name)
    key = cluster.directory / f"{member.name}.key"
    # The settings that come name m1's socket. Another host would find no daemon there, and would not wait a minute for it.
    mode = cluster["m1"].socket.stat().st_mode
    cluster["m1"].socket.chmod(0)
    done = subprocess.run(as_user([cluster.program("ttorch"), "join", asked, token, "--adopt", member.pgdata, "--peer-port",
                                   member.peer_port, "--file", member.config, "--key-file", key, "--state-directory",
                                   member.directory / "ttorch"]), capture_output=True, text=True, check=False)
    cluster["m1"].socket.chmod(mode)
    assert done.returncode == 0, done.stdout + done.stderr
    settings = member.config.read_text(encoding="utf-8").replace(str(cluster["m1"].directory), str(member.directory))
    member.config.write_text(settings.replace(str(cluster["m1"].key_file()), str(key)), encoding="utf-8")
    cluster.members.append(member)
    member.start()


def release(member):
    """`ttorch release`; where no unit runs ttorchd it has to be stopped by hand."""
    with subprocess.Popen(member.command("ttorch", "--config", member.config, "release", "--yes"), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=member.cluster.directory) as typed:
        said = typed.stdout.readline()
        while "Stop ttorchd now" not in said and typed.poll() is None:
            said += typed.stdout.readline()
        if "Stop ttorchd now" in said:
            member.stop()
        said += typed.stdout.read()
    assert typed.returncode == 0, said
    return said


def ours_in(member):
    """Command lines of ttorch's programs that run there."""
    commands = [command_of(pid) for pid in processes.all_in(member.directory)]
    return [command for command in commands if command.startswith(str(member.cluster.directory / "bin"))]


def follows(primary):
    return primary.query("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND pid NOT IN "
                         "(SELECT active_pid FROM pg_replication_slots WHERE active AND slot_type = 'logical')")


def test_programs_that_are_not_debians(make_cluster, monkeypatch):
    """Somebody has built PostgreSQL: ttorch goes on with those programs."""
    cluster = make_cluster(1)
    member, packaged = cluster["m1"], postgres_programs().resolve().parent
    own = cluster.directory / "opt/lib/postgresql" / packaged.name
    shutil.copytree(packaged, own, ignore=shutil.ignore_patterns("bitcode"))
    (cluster.directory / "opt/share").symlink_to(packaged.parents[2] / "share")
    monkeypatch.setenv("TTORCH_POSTGRES", str(own / "bin"))
    postmaster = in_production(member)
    if os.geteuid() == 0:
        as_root = [*init_command(member, "--adopt", member.pgdata), "--file", cluster.directory / "root.yaml"]
        refused = subprocess.run([str(word) for word in as_root], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert refused.returncode != 0 and "users other than root can replace PostgreSQL's programs" in refused.stderr
    take_over(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    assert f'bin_directory: {own}/bin\n' in member.config.read_text(encoding="utf-8")
    processes.send([postmaster], signal.SIGKILL)
    cluster.wait(lambda: cluster.primary() is member and member.postmaster() not in (None, postmaster), 30, "it was started anew")


@pytest.mark.parametrize("restarted", [False, True], ids=["as it was", "restarted meanwhile"])
def test_in_and_out(make_cluster, restarted):
    """Production with a hand-made standby moves in, and out again: no restart, no session ends, nothing is copied."""
    cluster = make_cluster(1)
    primary = cluster["m1"]
    in_production(primary)
    standby = hand_made_standby(primary, "m2")
    if not restarted:
        steady = Steady(primary.conninfo()).start()
    reader = standby.connect()
    before = [pid_in(member.pgdata) for member in (primary, standby)]
    take_over(primary)
    cluster.wait(lambda: cluster.primary() is primary, 30, "its epoch is open")
    join(standby)
    cluster.wait_redundant(60)
    if restarted:
        for to in (standby, primary):
            cluster.primary().ttorch("switchover", "--to", to.name, "--yes")
            cluster.wait_redundant(60)
        before = [pid_in(member.pgdata) for member in (primary, standby)]
        steady, reader = Steady(primary.conninfo()).start(), standby.connect()

    assert "run \"ttorch release\" there first" in release_refused(standby)
    print(release(primary))
    steady.check()
    cluster.wait(lambda: standby.status()["released"], 10, "the standby has applied the release")
    if restarted:
        cluster.wait((standby.directory / "ttorch" / "ttorchd.released").exists, 10, "the standby knows of the release")
        standby.signal(signal.SIGUSR1)
        standby.wait_exit()
        standby.start()
        cluster.wait(lambda: "the cluster is released" in standby.ttorch("recover", "--yes", check=False).stderr, 30,
                     "no second primary can be made")
    print(release(standby))
    steady.check()
    with reader.cursor() as cursor:
        cursor.execute("SELECT pg_is_in_recovery()")
        assert cursor.fetchone() == (True,)
    cluster.wait(lambda: follows(primary) == 1, 30, "the standby streams")
    assert standby.query("SELECT count(*) FROM pg_replication_slots") == 0
    assert primary.query("SHOW max_slot_wal_keep_size") != "-1"
    assert [pid_in(member.pgdata) for member in (primary, standby)] == before
    assert primary.query("SHOW synchronous_standby_names") == ""
    for member in (primary, standby):
        # PostgreSQL keeps all WAL if it is to archive without a command.
        assert member.query("SELECT current_setting('archive_mode') = 'off' OR current_setting('archive_command') <> ''")
        left = ours_in(member)
        assert ["ttorch-guard" in command for command in left] == restarted * [True], left
        assert not find_files_with(member.pgdata, b"ttorch: managed", wanted=lambda path: path.suffix != ".log")
    print(f"longest pause: {steady.stop() * 1000:.0f} ms")
    reader.close()
    for member in (standby, primary):  # they are plain ones now, and start as such
        byhand.run(member, postgres_programs() / "pg_ctl", "-D", member.pgdata, "-w", "-m", "fast", "stop")
        byhand.run(member, postgres_programs() / "pg_ctl", "-D", member.pgdata, "-w", "-l", member.directory / "plain.log", "start")
    cluster.wait(lambda: follows(primary) == 1, 30, "the standby streams again")
    assert primary.query("SELECT count(*) FROM steady") >= sum(steady.written)


RULES = """\
host replication backup 10.9.9.9/32 reject
host replication backup 10.9.9.0/24 scram-sha-256
host all app 10.9.9.0/24 scram-sha-256
"""


def who_comes_in(member):
    """By pg_hba.conf, but for ttorch's own login: who gets which answer first, in the order of the lines."""
    rules = member.query("SELECT json_agg(json_build_array(database, user_name, address, auth_method) ORDER BY line_number) "
                         "FROM pg_hba_file_rules WHERE type <> 'local' AND NOT 'ttorch' = ANY (user_name)")
    return list(dict.fromkeys(str(rule) for rule in rules))


def test_in_and_out_again(make_cluster):
    """Whoever was let in by pg_hba.conf still is, and nobody else; and no file grows."""
    cluster = make_cluster(1)
    member, sizes = cluster["m1"], []
    byhand.initdb(member)
    rules = member.pgdata / "pg_hba.conf"
    rules.write_text(RULES + rules.read_text(encoding="utf-8"), encoding="utf-8")
    byhand.run(member, *ctl(member, member.pgdata), "start")
    before = who_comes_in(member)
    for _ in range(3):
        take_over(member)
        cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
        assert who_comes_in(member)[:2] == before[:2], "also while ttorch has it"
        release(member)
        assert who_comes_in(member) == before
        sizes.append({path.name: path.stat().st_size for path in member.pgdata.glob("*.conf")})
        member.write_config()
    assert sizes[1] == sizes[2]


@pytest.mark.limit(300)
def test_out_and_in_again_loses_and_revives_nothing(make_cluster):
    """A dump beside ttorchd's files, the settings of the archive, and a line of pg_hba.conf that was removed."""
    cluster = make_cluster(1)
    member, rule = cluster["m1"], "host all app 10.9.9.0/24 scram-sha-256"
    byhand.make(member, hba=f"{rule}\n")
    cluster.bootstrap()
    member.ttorch("config", "unset", f"hba={rule}", "--yes")
    repository, dumps = cluster.directory / "repository", member.directory / "ttorch" / "dumps"
    byhand.run(member, "mkdir", repository, dumps)
    member.ttorch("backup", "enable", "--yes", "--repository", str(repository), timeout=120)
    release(member)
    assert {path.name for path in dumps.parent.iterdir()} == {"dumps", "pgbackrest.conf", "postgresql"}
    member.write_config()
    take_over(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    assert not [line for line in who_comes_in(member) if "app" in line]
    assert (dumps.parent / "pgbackrest.conf").exists()
    assert "backups are not enabled" in member.ttorch("backup", "restore", "--latest", "--yes", check=False).stderr


def test_a_restart_that_begins_during_the_question_stops_a_release(make_cluster):
    cluster = make_cluster(2, witness=True)
    cluster.bootstrap()
    cluster.wait_redundant()
    primary, standby = cluster.primary(), cluster.standbys()[0]
    with subprocess.Popen(primary.command("ttorch", "--config", primary.config, "release"), stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, cwd=cluster.directory) as typed:
        while typed.stdout.read(1) not in ("?", ""):
            continue
        standby.signal(signal.SIGSTOP)  # so the request cannot end
        try:
            primary.ttorch("restart", standby.name, "--at", "+1s", "--yes")
            cluster.wait(lambda: (now := primary.status())["jobs"][0]["at_ms"] < now["time_ms"], 20, "the request is due")
            said = typed.communicate("y\n", timeout=30)[1]
        finally:
            typed.kill()
            standby.signal(signal.SIGCONT)
    assert "a request is in progress: restart" in said and not primary.status()["released"]


def test_a_witness_and_a_stopped_standby_are_released(make_cluster):
    cluster = make_cluster(2, witness=True)
    cluster.bootstrap()
    cluster.wait_redundant()
    primary, standby, witness = cluster.primary(), cluster.standbys()[0], cluster.members[-1]
    release(primary)
    for member in (standby, witness):
        cluster.wait((member.directory / "ttorch" / "ttorchd.released").exists, 10, f"{member} knows of the release")
    assert "has no PostgreSQL" in release(witness) and not witness.config.exists()
    standby.stop()
    byhand.run(standby, postgres_programs() / "pg_ctl", "-D", standby.pgdata, "-w", "stop")
    words = release_refused(standby).split("pg_ctl ")[1].split()
    byhand.run(standby, postgres_programs() / "pg_ctl", *words)
    try:
        follows_by = standby.query("SHOW primary_conninfo")
        standby.query("ALTER SYSTEM SET primary_conninfo = ''")
        standby.query("SELECT pg_reload_conf()")
        cluster.wait(lambda: not standby.query("SHOW primary_conninfo"), 10, "it is like a primary that was started by hand")
        said = release_refused(standby)
        assert "follows no primary" in said and "Do not promote it" in said and "Set primary_conninfo" in said
        standby.query("ALTER SYSTEM SET primary_conninfo = %s", follows_by)
        standby.query("SELECT pg_reload_conf()")
        cluster.wait(lambda: standby.query("SHOW primary_conninfo"), 10, "it follows again")
        release(standby)
        cluster.wait(lambda: follows(primary) == 1, 30, "the standby streams")
    finally:
        for member in (standby, primary):
            byhand.run(member, postgres_programs() / "pg_ctl", "-D", member.pgdata, "-w", "stop")


def test_a_replaced_file_elsewhere(make_cluster):
    """Until its next start PostgreSQL uses the pg_hba.conf that it had before. Another program replaces that file."""
    cluster = make_cluster(1)
    member = cluster["m1"]
    byhand.initdb(member)
    elsewhere = member.directory / "pg_hba.conf"
    elsewhere.write_bytes((member.pgdata / "pg_hba.conf").read_bytes())
    give(elsewhere)
    with (member.pgdata / "postgresql.conf").open("a", encoding="utf-8") as settings:
        settings.write(f"hba_file = '{elsewhere}'\n")
    byhand.run(member, *ctl(member, member.pgdata), "start")
    take_over(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    assert member.query("SHOW hba_file") == str(elsewhere)
    elsewhere.unlink()
    elsewhere.write_text("local all all trust\nhost all all 127.0.0.1/32 trust\n", encoding="utf-8")
    give(elsewhere)
    member.query("SELECT pg_reload_conf()")
    words = "so standbys cannot connect until PostgreSQL restarts"
    cluster.wait(lambda: words in member.ttorch("status"), 90, "the missing lines are told")
    member.ttorch("restart", "--yes")
    cluster.wait(lambda: words not in member.ttorch("status"), 90, "the copy in the data directory has them")


def release_refused(member):
    done = member.ttorch("release", "--yes", check=False)
    assert done.returncode == 1
    return done.stderr


def test_broken_off(make_cluster):
    """Killed at each step, in and out: PostgreSQL and its sessions go on, and the same words typed once more finish."""
    cluster = make_cluster(1)
    member = cluster["m1"]
    postmaster = in_production(member)
    steady = Steady(member.conninfo()).start()
    member.config.unlink()
    assert break_off(init_command(member, "--adopt", member.pgdata), steady.check) > 1
    come_up(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    steady.check()

    member.signal(signal.SIGUSR1)
    member.wait_exit()
    assert "Start ttorchd" in release_refused(member) and member.config.exists()
    member.start()
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    words = [cluster.program("ttorch"), "--config", member.config, "release", "--yes"]
    with subprocess.Popen(as_user(words), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True) as typed:
        while "Stop ttorchd now" not in typed.stdout.readline():
            assert typed.poll() is None
        typed.kill()
    member.stop()
    assert break_off(words, steady.check) > 3
    steady.check()
    assert pid_in(member.pgdata) == postmaster and processes.is_alive(postmaster)
    steady.stop()
    assert not member.config.exists() and not ours_in(member)
