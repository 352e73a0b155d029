"""Root never acts on what the user postgres can write, and root's own paths keep working."""
import contextlib
import os
import pathlib
import pty
import pwd
import re
import shutil
import subprocess

import pytest

import byhand
from cluster import SOURCE, as_user, give, merge, postgres_programs, user
from ports import free_ports
from roots_files import SECRET, RootsFiles, write_program
from test_takeover import in_production, init_command

pytestmark = [pytest.mark.skipif(os.geteuid() != 0, reason="only root can lose its rights"), pytest.mark.limit(240)]
CALLER = pwd.getpwnam("daemon")
SUDO = {"SUDO_COMMAND": "/usr/bin/ttorch psql", "SUDO_UID": str(CALLER.pw_uid)}


def as_root(*words, **more):
    return subprocess.run(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False, **{"timeout": 60, **more})


def ttorch(member, *words, config=None, **more):
    return as_root(member.cluster.program("ttorch"), "--config", config or member.config, *words, **more)


def link(target, path):
    subprocess.run(as_user(["ln", "-sfn", target, path]), check=True)
    return path


@pytest.fixture
def member(solo):
    return solo["m1"]


@pytest.fixture
def idle(make_cluster):
    """A member whose ttorchd has never run."""
    return make_cluster(1)["m1"]


@pytest.fixture
def make_roots(clusters):
    with contextlib.ExitStack() as stack:
        yield lambda member: stack.enter_context(contextlib.closing(RootsFiles(member.port)))
        clusters.close_own()  # a daemon that still runs could write into these files while they are removed


# ---- every path, and every verb ----

def name_every_path(directory):
    """Returns the settings that name a path, from the manual's table, which the program generates. All lead to `directory`."""
    table = (SOURCE / "docs/CONFIGURATION.md").read_text(encoding="utf-8").split("<!-- settings: begin -->")[1]
    file, found = f"{directory}/file", {}
    for name, kind in re.findall(r"^\| `([\w.]+)` \| ([^|]+) \|", table, re.MULTILINE):
        values = {"path": str(directory) if name.endswith("directory") else file, "list of paths": [str(directory)],
                  "templates": {f"{directory}/member": file}, "modes of files": {f"{directory}/member": "0666"}}
        assert kind in values or not re.search("path|files|director", kind), f"{name}: this test does not know the kind {kind}"
        if kind in values:
            found[name] = values[kind]
    assert len(found) > 25, found
    return found


def write_paths(member, paths):
    """Adds what these settings need to be valid. The file has the key or certificates, so the caller leaves one out."""
    directory = paths["data_directory"]
    changes = {"key_file": None, "http": {"listen": "127.0.0.1"}, "alerts": {"email": {"to": ["a@example.test"], "user": "a"}},
               "pgbouncer": {"poolers": {"m1": "127.0.0.1:6432"}},
               "dns": {"zone": "db.example.test", "update": {"server": "127.0.0.1:9", "key_name": "key"}}}
    for name, value in paths.items():
        if name.startswith("publish.") and name.endswith("_file"):  # no two of them can be the same
            value = f"{directory}/{name}"
        for part in reversed(name.split(".")):
            value = {part: value}
        merge(changes, value)
    member.write_config(**changes)


def list_commands(member, roots):
    """Returns each verb with each of its actions, from the program's help. Those that end the member come last."""
    program, out = member.cluster.program("ttorch"), roots.place / "out"
    files = ["--file", member.config, "--key-file", member.key_file(), "--timeout", "1"]
    words = {"psql": ["-c", "SELECT 1"], "config set": ["work_mem=5MB", "--yes"], "config import": ["--dry-run"],
             "config show": ["hba"], "config diff": [member.config], "config apply": [member.config], "tune": ["--dry-run"],
             "backup enable": ["--repository", member.directory], "backup restore": ["--latest", "--database", "postgres", "--into", out],
             "upgrade": ["99", "--rehearse"], "init": [*files, "--cluster", "test", "--member", "m1"],
             "join": ["127.0.0.1:9", "m1.17." + "a" * 64, *files], "leave": ["--file", member.directory / "router.env", "--yes"],
             "member add": ["m9", "--observer"], "maintenance": ["m1"], "reclone": ["m1"], "pause": ["1s"],
             "replay": ["m1", "--stop", "--database", "postgres", "--into", out], "key": ["--file", member.directory / "key", "--add"],
             "key rotate": ["--yes"], **{f"tls {action}": ["--timeout", "0.1"] for action in ("enable", "create", "replace", "finish")},
             "demo": ["--stop", member.directory / "key"], "release": ["--yes", "--without-ttorchd", "--timeout", "0.1"]}
    verbs = re.findall(r"^  ([a-z][a-z-]+)  ", as_root(program, "help").stdout, re.MULTILINE)
    commands = []
    for verb in sorted(verbs, key=lambda name: name == "release"):
        actions = re.search(r"^  ACTION +([^:\n]*)", as_root(program, "help", verb).stdout, re.MULTILINE)
        names = [verb, *(f"{verb} {action}" for action in (re.split(", | or ", actions[1]) if actions else []))]
        commands += [[*name.split(), *words.pop(name, [])] for name in names]
    assert not words and len(commands) > 70, words
    return commands


def run_every_verb(member, roots):
    """Returns what each command has done to root's files. The dashboard would serve until Ctrl-C."""
    (member.directory / "router.env").write_text(
        f"TTORCH_ROUTER_MEMBERS=127.0.0.1:9\nTTORCH_ROUTER_DIRECTORY={roots.closed}\n", encoding="utf-8")
    give(member.directory / "router.env")
    link(roots.closed / "file", member.directory / "key")
    tools = roots.place / "tools"  # without psql, so that the settings choose it
    tools.mkdir()
    for name in "pgbackrest", "id", "true":
        (tools / name).symlink_to(shutil.which(name))
    environment = {"PATH": str(tools), "HOME": str(roots.closed / "home"), "EDITOR": "true"}
    lines = [[member.cluster.program("ttorchd"), "--config", member.config, *more] for more in (["--check"], [])]
    lines += [[member.cluster.program("ttorch"), "--config", member.config, *words] for words in list_commands(member, roots)]
    uses = {}
    for line in lines:
        said = ""
        with contextlib.suppress(subprocess.TimeoutExpired):
            said = as_root(*line, env=environment, timeout=1 if "dashboard" in line else 10).stdout
        uses[" ".join(map(str, line[3:5])) or "ttorchd"] = roots.take_uses() + [SECRET] * (SECRET in said)
    return {command: found for command, found in uses.items() if found}


@pytest.mark.parametrize("way", ["paths", "paths, but ttorchd answers", "links", "links, but ttorchd answers"])
def test_no_verb_uses_a_file_of_roots(member, make_roots, way):
    roots = make_roots(member)
    paths = name_every_path(roots.closed if way.startswith("paths") else roots.link_all(member.cluster.directory / "links"))
    paths["postgresql.data_directory"] = str(link(paths["data_directory"], member.directory / "alias"))  # the two names must differ
    if "answers" in way:
        del paths["runtime_directory"]
    write_paths(member, {name: value for name, value in paths.items() if not name.startswith("peer." if "answers" in way else "key_")})
    status = member.ttorch("status", check=False)
    assert ("m1" in status.stdout) == ("answers" in way) and "is invalid" not in status.stderr, status.stderr
    assert run_every_verb(member, roots) == {}


def test_no_verb_follows_a_link_in_place_of_the_settings_file(idle, make_roots):
    roots = make_roots(idle)
    link(roots.closed / "file", idle.config)
    assert run_every_verb(idle, roots) == {}


def test_roots_settings_file_leads_to_no_link_in_the_users_directories(idle, make_roots):
    roots = make_roots(idle)
    links = roots.link_all(idle.cluster.directory / "links")
    idle.write_config(data_directory=str(links), runtime_directory=str(links), postgresql={"bin_directory": str(links)})
    idle.config = pathlib.Path(shutil.copy(idle.config, roots.place))
    assert run_every_verb(idle, roots) == {}


# ---- single ways ----

def test_the_owner_of_a_named_directory_gets_no_rights(member, make_roots):
    """The programs do run, but as the settings file's owner, and without root's terminal."""
    roots = make_roots(member)
    shared, program = roots.place / "shared", member.cluster.directory / "ssh"
    shared.mkdir()
    shared.chmod(0o1777)
    program.write_text(f"#!/bin/sh\necho $(id -u) $(id -ru) $( (: </dev/tty) 2>/dev/null && echo terminal) >{roots.ran}\n",
                       encoding="utf-8")
    program.chmod(0o755)
    (shared / "pgbackrest.conf").write_text(
        f"# Written by ttorchd for the backups of test\n[global]\nrepo1-host=127.0.0.1\ncmd-ssh={program}\n", encoding="utf-8")
    member.write_config(data_directory=str(shared))
    outside, terminal = pty.openpty()
    subprocess.run(["setsid", "--ctty", "--wait", member.cluster.program("ttorch"), "--config", member.config, "backup", "list"],
                   stdin=terminal, capture_output=True, timeout=60, check=False)
    os.close(outside)
    os.close(terminal)
    assert roots.ran.read_text(encoding="utf-8").split() == [str(user().pw_uid)] * 2


def test_a_program_of_the_user_gets_no_descriptor_of_roots_terminal(idle, make_roots):
    roots, programs = make_roots(idle), idle.cluster.directory / "programs"
    programs.mkdir()
    (programs / "postgres").write_text(f"#!/bin/sh\nfor n in 0 2; do [ -t $n ] && echo terminal || echo none; done >{roots.ran}\n"
                                       "printf 'ran \\033[2J\\n' >&2\n", encoding="utf-8")
    (programs / "postgres").chmod(0o755)
    for program in postgres_programs().iterdir():
        if program.name != "postgres":
            (programs / program.name).symlink_to(program)
    idle.write_config(postgresql={"bin_directory": str(programs)})
    outside, terminal = pty.openpty()
    subprocess.run([idle.cluster.program("ttorchd"), "--check", "--config", idle.config], stdin=terminal, stdout=terminal, stderr=terminal,
                   timeout=60, check=False)
    shown = os.read(outside, 65536)
    os.close(outside)
    os.close(terminal)
    assert roots.ran.read_text(encoding="utf-8").split() == ["none", "none"], shown
    assert b"ran \\u001b" in shown and b"\x1b" not in shown, shown


def test_a_witness_of_root_takes_no_path_from_the_cluster(make_cluster, make_roots):
    cluster = make_cluster(2, witness=True).bootstrap()
    member, witness = cluster.primary(), cluster.members[-1]
    place = make_roots(member).place
    witness.stop()
    shutil.copytree(witness.directory / "ttorch", place / "state")
    shutil.copy(witness.key_file(), place / "key")
    witness.write_config(data_directory=str(place / "state"), runtime_directory=str(place), key_file=str(place / "key"))
    shutil.copy(witness.config, place / "witness.yaml")
    witness.daemon_command = lambda: [cluster.program("ttorchd"), "--config", place / "witness.yaml"]
    chosen = cluster.directory / "chosen.env"
    member.ttorch("config", "set", f"publish.env_file={chosen}", "--yes")
    witness.start()
    cluster.wait(lambda: "publish.env_file" in witness.log(), 30, "the witness has the setting")
    witness.stop()
    witness.start()
    cluster.wait(lambda: witness.log().count("takes publish.env_file only from its own settings file") > 1, 30, "it refuses again")
    assert not chosen.exists() or chosen.stat().st_uid != 0


def test_init_creates_only_the_directories_of_its_command_line(idle, make_roots):
    roots = make_roots(idle)
    data, state = roots.place / "new/data", roots.place / "state"
    idle.write_config(data_directory=str(state), postgresql={"data_directory": str(data)})
    command = [word for word in init_command(idle) if word not in ("--state-directory", idle.directory / "ttorch")]
    for words, created in [([], []), (["--data-directory", data], [data.parent])]:
        done = as_root(*command, *words)
        assert done.returncode == 1 and "repeat this command with --state-directory or --data-directory" in done.stdout, done
        assert [path for path in (data.parent, state) if path.exists()] == created
    assert as_root(*command, "--data-directory", data, "--state-directory", state).returncode == 0
    assert data.parent.owner() == state.owner() == "postgres"


def test_adoption_and_release_copy_nothing_of_roots(idle, make_roots):
    """Root's own directory has the settings and the key, as /etc/ttorch has."""
    roots = make_roots(idle)
    in_production(idle)
    byhand.run(idle, "sh", "-c", f"echo \"include_if_exists '{roots.closed}/file'\" >>{idle.pgdata}/postgresql.conf")
    os.chown(idle.pgdata / "postgresql.conf", 0, 0)
    (idle.pgdata / "postgresql.conf").chmod(0o644)
    idle.config, key, state = roots.place / "m1.yaml", roots.place / "key", roots.place / "state"
    done = as_root(*init_command(idle, "--adopt", idle.pgdata, "--key-file", key, "--state-directory", state))
    assert done.returncode == 0 and roots.take_uses() == [], done
    assert [(path.owner(), path.stat().st_mode & 0o777) for path in (idle.config, key, state)] == \
        [("postgres", 0o644), ("postgres", 0o600), ("postgres", 0o700)]
    # It would register a cluster of Debian on this machine.
    done = as_root("unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none /etc/postgresql; exec "$@"', "sh",
                   idle.cluster.program("ttorch"), "--config", idle.config, "release", "--without-ttorchd", "--yes")
    assert done.returncode == 0 and roots.take_uses() == [], done
    assert not idle.config.exists() and not key.exists()


def test_join_keeps_the_mode_of_the_settings(member):
    """A closed directory hides the file, too."""
    for number, (of_directory, of_file, wanted) in enumerate([(0o755, 0o600, 0o600), (0o755, 0o644, 0o644), (0o750, 0o644, 0o600)]):
        member.cluster.directory.chmod(of_directory)
        member.config.chmod(of_file)
        new = member.cluster.directory / f"r{number}"
        new.mkdir()
        give(new)
        port, peer_port = free_ports(2)
        done = as_root(member.cluster.program("ttorch"), "join", *member.cluster.invite(new.name, "--observer"), "--port", port,
                       "--peer-port", peer_port, "--file", new / "own.yaml", "--key-file", new / "key", "--data-directory", new / "data",
                       "--state-directory", new / "state")
        assert done.returncode == 0 and (new / "own.yaml").stat().st_mode & 0o777 == wanted, done


# ---- root's own paths ----

def test_root_reads_and_writes_what_it_names(member, make_roots):
    roots = make_roots(member)
    private = roots.place / "private"
    private.mkdir(mode=0o700)
    for directory, value in (private, "5MB"), (member.directory, "6MB"):
        (directory / "wanted.conf").write_text(f"work_mem = '{value}'\n", encoding="utf-8")
        (directory / "wanted.conf").chmod(0o600)
        done = ttorch(member, "config", "apply", directory / "wanted.conf", "--yes")
        assert done.returncode == 0 and value in member.ttorch("config", "show"), done
    assert "root" in member.ttorch("config", "history")
    assert ttorch(member, "status", config=shutil.copy(member.config, private)).returncode == 0
    write_program(private / "editor", roots.ran)
    ttorch(member, "config", "edit", env={"EDITOR": str(private / "editor")})
    assert roots.take_uses() == [f"0 0 {private}/editor"]

    trap = link(roots.closed / "file", member.directory / "trap")
    for words in (["config", "diff", trap], ["--token-file", trap, "status"], ["backup", "enable", "--settings", trap],
                  ["backup", "restore", "--latest", "--database", "postgres", "--into", trap, "--yes"]):
        done = ttorch(member, *words)
        assert "Permission denied" in done.stdout and roots.take_uses() == [], done
    done = as_root(member.cluster.program("ttorch"), "--socket", link(roots.closed / "ttorchd.sock", trap), "status")
    assert "permission denied" in done.stdout and roots.take_uses() == [], done


def test_root_restores(member, make_roots):
    dump = make_roots(member).closed / "shop.sql"
    member.query("CREATE TABLE kept AS SELECT 4711 AS number")
    for words in (["enable", *member.cluster.repository(), "--yes"], ["restore", "--latest", "--table", "kept", "--into", dump],
                  ["restore", "--latest", "--yes"]):
        done = ttorch(member, "backup", *words, timeout=150)
        assert done.returncode == 0, done
    assert dump.owner() == "root" and "4711" in dump.read_text(encoding="utf-8")
    assert "root took the cluster back" in member.ttorch("history")


# ---- sudo ----

def test_under_sudo_psql_lends_no_rights_of_others(member, make_roots):
    roots = make_roots(member)
    own, others, private = roots.place / "own.yaml", roots.place / "others.yaml", roots.place / "private.yaml"
    for path, owner in (own, CALLER), (others, pwd.getpwnam("nobody")):
        os.chown(shutil.copy(member.config, path), owner.pw_uid, owner.pw_gid)
    private.write_text(f"{SECRET}: 1\n", encoding="utf-8")
    private.chmod(0o600)
    for config, words, refusal in [(own, [], "a file that you cannot change"), (others, [], "another user's cluster"),
                                   (private, [], "is invalid"), (None, ["--token-file", roots.closed / "file"], "takes no --token-file")]:
        done = ttorch(member, *words, "psql", "-c", "SELECT 1", config=config, env={**os.environ, **SUDO})
        assert done.returncode == 1 and refusal in done.stdout and SECRET not in done.stdout and roots.take_uses() == [], done


def test_psql_runs_as_the_caller_of_a_wrapper_but_not_of_a_shell(member):
    for variables, runs_as in [({**SUDO, "SUDO_COMMAND": "/usr/local/bin/database"}, CALLER.pw_uid),
                               ({"DOAS_USER": CALLER.pw_name}, CALLER.pw_uid), ({**SUDO, "SUDO_COMMAND": "/bin/bash"}, 0)]:
        done = ttorch(member, "psql", "-XAtq", "-c", "SELECT inet_client_addr() IS NULL", "-c", r"\! id -u",
                      env={"PATH": f"{postgres_programs()}:/usr/bin", **variables})
        assert done.stdout.split()[-2:] == ["t", str(runs_as)], done
