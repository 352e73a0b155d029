"""A real cluster on loopback in a temporary directory: ttorchd, ttorch-guard and PostgreSQL as an ordinary user.

Nothing here sleeps for an effect: `wait` polls what the members say about themselves.
"""
import contextlib
import glob
import http.client
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile
import time

import psycopg2
import psycopg2.errors
import yaml

import api
import barrier
import copies
import lagging
import processes
from ledger import DENSE_PAUSE, Ledger, Reader, first_number
from limit import WaitedTooLong
from points import Points
from ports import free_ports
from waiting import evaluate, note_absence, pause_between_looks

SOURCE = pathlib.Path(__file__).resolve().parents[2]
BUILD = SOURCE / os.environ.get("TTORCH_BUILD", "build")
PROGRAMS = ("daemon/ttorchd", "guard/ttorch-guard", "cli/ttorch")
PASSWORD = "only for this test"
NO_TLS = " sslmode=disable"  # for clients that connect again and again: the handshake would cost the most

# The pgBackRest of `./dev test --neighbours` comes first, for ttorchd and for all commands of the tests.
NEIGHBOURS = f"{os.environ['TTORCH_NEIGHBOURS']}:" if "TTORCH_NEIGHBOURS" in os.environ else ""
# Debian 12's pgBackRest does not support PostgreSQL 19, so tests/postgres_debian.sh unpacks a newer one.
ROOTS = os.environ.get("TTORCH_ROOTS", "/var/cache/ttorch-test-hosts")
if os.environ.get("TTORCH_POSTGRES") == f"{ROOTS}/postgres-19/bin" or os.environ.get("TTORCH_UPGRADE_TO") == "19":
    NEIGHBOURS += f"{ROOTS}/postgres-19/companions:"
os.environ["PATH"] = NEIGHBOURS + os.environ["PATH"]


def postgres_programs():
    """Directory of the PostgreSQL that `./dev test --postgres` names, else of the newest one that is supported."""
    if "TTORCH_POSTGRES" in os.environ:
        return pathlib.Path(os.environ["TTORCH_POSTGRES"])
    versions = [path.parent for path in pathlib.Path("/usr/lib/postgresql").glob("*/bin/postgres")]
    return max((path for path in versions if 14 <= int(path.parent.name) <= 19), key=lambda path: int(path.parent.name))


def neighbour(program):
    """Path of a server that stands before the cluster: Debian's, or that of the release in `./dev test --neighbours`."""
    return f"{os.environ.get('TTORCH_NEIGHBOURS', '/usr/sbin')}/{program}"


def user():
    """Who runs the servers: PostgreSQL refuses root."""
    return pwd.getpwnam("postgres") if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())


def as_user(command):
    """The command line with which `user()` runs the command."""
    if os.geteuid() != 0:
        return [str(word) for word in command]
    return ["setpriv", f"--reuid={user().pw_uid}", f"--regid={user().pw_gid}", "--clear-groups",
            *(str(word) for word in command)]


def give(path):
    """Hands a file or directory to `user()`."""
    os.chown(path, user().pw_uid, user().pw_gid)


def merge(base, changes):
    """`changes` over `base`, section by section."""
    for key, value in changes.items():
        if isinstance(value, dict) and isinstance(base.get(key), dict):
            merge(base[key], value)
        else:
            base[key] = value
    return base


class Member:
    """One ttorchd with its PostgreSQL, or a witness, or an observer with or without one."""

    address = "127.0.0.1"
    clients = "127.0.0.1/32"  # who may log in without a password

    observer = False
    catches_up = False  # whether `get` asks as the command line does; benchmarks and soaks need an answer at once
    release = "ttorchd"  # which of the cluster's programs is its daemon

    def __init__(self, cluster, name, peer_port, postgres_port):
        self.cluster, self.name, self.peer_port, self.port = cluster, name, peer_port, postgres_port
        self.directory = cluster.directory / name
        self.config = cluster.directory / f"{name}.yaml"
        self.log_file = cluster.directory / f"{name}.log"
        self.pgdata = self.directory / "data"
        self.socket = self.directory / "ttorchd.sock"
        self.topology_file = self.directory / "ttorch" / "topology.json"
        self.points = Points(self)
        self.daemon = None

    def __repr__(self):
        return self.name

    # ---- settings ----

    def settings(self):
        base = {
            "cluster": "test",
            "member": self.name,
            "members": self.cluster.members_section(),
            "key_file": str(self.key_file()),
            "data_directory": str(self.directory / "ttorch"),
            "runtime_directory": str(self.directory),
            "durability": "quorum",
            "lease": "2s",
        }
        if self.port is not None:
            if self.observer:
                base["replication"] = {"password_file": str(self.cluster.directory / f"{self.name}.password")}
            base["postgresql"] = {
                "bin_directory": str(postgres_programs()),
                "data_directory": str(self.pgdata),
                "socket_directory": str(self.directory),
                "listen_addresses": self.address,
                # With mmap a killed PostgreSQL leaves nothing in /dev/shm.
                "parameters": {"shared_buffers": "16MB", "max_connections": "50",
                               "dynamic_shared_memory_type": "mmap"},
                "hba": [f"host all all {self.clients} trust"],
            }
        return base

    def key_file(self):
        """All voters share one; an observer has its own."""
        return self.cluster.directory / (f"{self.name}.key" if self.observer else "cluster.key")

    def write_config(self, **changes):
        """Changes are merged into the cluster's settings, for this file only. None: that one is left out."""
        settings = merge(merge(self.settings(), self.cluster.options), changes)
        settings = {name: value for name, value in settings.items() if value is not None}
        if self.port is None:
            settings.pop("postgresql", None)
        self.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")
        give(self.config)

    def do_without_key(self):
        """On one machine members may: whoever reaches their ports can speak for any of them."""
        self.write_config(key_file=None, replication={"password_file": str(self.cluster.directory / "password")})

    # ---- processes ----

    def command(self, program, *words):
        """The command line that runs one of the programs where this member is."""
        return as_user([self.cluster.program(program), *words])

    def daemon_command(self):
        return self.command(self.release, "--config", self.config)

    def start(self):
        with self.log_file.open("ab") as log:
            self.daemon = subprocess.Popen(
                self.daemon_command(), cwd=self.cluster.directory,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                env={"PATH": f"{NEIGHBOURS}/usr/bin:/bin", "LC_ALL": "C.UTF-8", "TTORCH_TEST": f"{self.directory}/",
                     "TEST_POINTS": str(self.points.directory), **({"TEST_SHORT_PERIODS": "1"} if self.cluster.short_periods else {})})

    def signal(self, number):
        self.daemon.send_signal(number)

    def stop(self, timeout=30):
        """SIGTERM: hand over, stop PostgreSQL, exit."""
        self.signal(signal.SIGTERM)
        self.wait_exit(timeout)

    def wait_exit(self, timeout=30):
        """For an end that is expected; returns the exit status."""
        try:
            status = self.daemon.wait(timeout)
        except subprocess.TimeoutExpired:
            raise WaitedTooLong(f"{self}: ttorchd did not exit in {timeout} s") from None
        self.daemon = None
        return status

    def runs(self):
        return self.daemon is not None and self.daemon.poll() is None

    def has_failed(self):
        """It has ended, and nobody meant it to."""
        return self.daemon is not None and self.daemon.poll() is not None

    def last_words(self):
        return f"{self} (exit status {self.daemon.returncode}): {self.log().splitlines()[-3:]}"

    @contextlib.contextmanager
    def frozen(self):
        """No process of it runs meanwhile, and its connections stay open."""
        pids = processes.stop_all_in(self.directory)
        try:
            yield
        finally:
            processes.send(pids, signal.SIGCONT)

    def postmaster(self):
        """Process id of the running postmaster, None if there is none."""
        try:
            pid = int((self.pgdata / "postmaster.pid").read_text(encoding="utf-8").split("\n", 1)[0])
            return pid if os.readlink(f"/proc/{pid}/cwd") == str(self.pgdata) and processes.is_alive(pid) else None
        except (OSError, ValueError):
            return None

    def postgres_processes(self):
        pid = self.postmaster()
        return processes.descendants(pid) if pid else []

    def remove_shared_memory(self):
        """What a killed postmaster leaves behind in the kernel; its id is in postmaster.pid."""
        try:
            words = (self.pgdata / "postmaster.pid").read_text(encoding="utf-8").split("\n")[6].split()
            subprocess.run(["ipcrm", "-m", words[1]], stderr=subprocess.DEVNULL, check=False)
        except (OSError, IndexError):
            pass

    def kill_postgres(self):
        os.kill(self.postmaster(), signal.SIGKILL)

    def kill_daemon(self, restart=True):
        self.daemon.kill()
        self.wait_exit()
        if restart:  # as systemd would
            self.start()

    def kill_everything(self):
        """Daemon, guard, postmaster and its children at once, as when a host loses its power."""
        processes.kill_all_in(self.directory)
        if self.daemon is not None:
            self.wait_exit()

    # ---- what it says ----

    def get(self, resource, timeout=2):
        """JSON of a resource, None when nobody answers."""
        try:
            return api.get(self.socket, resource, timeout, self.catches_up)[1]
        except (OSError, http.client.HTTPException, ValueError):
            return note_absence(None)

    def status(self):
        return self.get("/v1/status")

    def has_missed(self, other, milliseconds):
        """Whether it has not heard the other member for so long."""
        rows = (self.status() or {}).get("members", [])
        return any(row["name"] == other.name and (row["age_ms"] or 0) > milliseconds for row in rows)

    def takes_writers(self):
        """It is the open primary. A server that was started hidden becomes so a moment after its epoch has opened."""
        try:
            return api.get_text(self.socket, "/primary")[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def log(self):
        return self.log_file.read_text(encoding="utf-8", errors="replace") if self.log_file.exists() else ""

    def conninfo(self):
        return f"host={self.address} port={self.port} user=postgres dbname=postgres"

    def connect(self, **more):
        """A superuser's session. Over TCP, as the unix socket wants the user who runs the server."""
        connection = psycopg2.connect(self.conninfo() + " connect_timeout=5", **more)
        connection.autocommit = True
        return connection

    def query(self, sql, *values, may_repeat=True):
        """The first column of the first row. Tests ask this in loops, where a TLS handshake would cost the most."""
        log_size = lagging.measure_log(self)
        connection = self.connect(sslmode="disable")
        is_standby = connection.get_parameter_status("in_hot_standby") == "on"
        try:
            with connection.cursor() as cursor:
                cursor.execute(sql, values or None)
                row = cursor.fetchone() if cursor.description else None
                return row[0] if row else None
        except psycopg2.OperationalError:
            if may_repeat and is_standby and connection.closed and lagging.has_closed_readers(self, log_size):
                return self.query(sql, *values, may_repeat=False)
            raise
        finally:
            connection.close()

    def ttorch(self, *words, timeout=60, check=True):
        """Runs the command-line tool against this member and returns what it printed."""
        done = subprocess.run(self.command("ttorch", "--config", self.config, *words), stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=timeout, cwd=self.cluster.directory,
                              check=False)
        if check:
            assert done.returncode == 0, f"ttorch {' '.join(words)}: exit {done.returncode}\n{done.stdout}{done.stderr}"
            return done.stdout
        return done


class Cluster:
    """`data` members with PostgreSQL, named m1, m2, ..., as many witnesses after them as are wanted, then observers with
    PostgreSQL (`readers`) and without. Options are merged into every member's file."""

    member_type = Member
    place = "/tmp"  # where its directory is made
    short_periods = False  # set by the mark of that name
    ledger_pause = DENSE_PAUSE  # between two commits; fixtures.py chooses it for each test

    def __init__(self, data=3, witness=False, readers=0, observers=0, **options):
        self.options = options
        can_be_copied = data <= 3 and not readers and not observers and self._is_common() and copies.claim_place()
        self.directory = copies.PLACE if can_be_copied else pathlib.Path(tempfile.mkdtemp(prefix="tt-", dir=self.place))
        give(self.directory)
        kinds = data * [(True, False)] + int(witness) * [(False, False)] + readers * [(True, True)] + \
            observers * [(False, True)]
        ports = iter(copies.PORTS if can_be_copied else free_ports(2 * len(kinds)))
        self.members = []
        for number, (has_data, observer) in enumerate(kinds, 1):
            member = self.member_type(self, f"m{number}", next(ports), next(ports) if has_data else None)
            member.observer = observer
            self.members.append(member)
        self._copy_programs()
        self._write_files()
        self._ledgers = []
        self._first_files = copies.digest_files(self) if can_be_copied else None

    def _is_common(self):
        """Whether several tests have a cluster with these settings."""
        return not self.options and type(self).__base__ is object

    def _copy_programs(self):
        """The checkout may lie where `user()` cannot go, such as /root."""
        (self.directory / "bin").mkdir()
        for program in "tests/hooks/ttorchd", "guard/ttorch-guard", "cli/ttorch":
            shutil.copy2(BUILD / program, self.directory / "bin")

    def _write_files(self):
        password = self.directory / "password"
        password.write_text(PASSWORD + "\n", encoding="utf-8")
        password.chmod(0o600)
        give(password)
        self._write_keys()
        for member in self.members:
            member.directory.mkdir(mode=0o700)
            give(member.directory)
            member.write_config()

    def _write_keys(self):
        key = self.directory / "cluster.key"
        subprocess.run(as_user([self.program("ttorch"), "key", "--file", key]), stdout=subprocess.DEVNULL, check=True)
        for member in self.members:
            if member.observer:
                self._write_secret(member.key_file(), key, "--observer", member.name)
                self._write_secret(self.directory / f"{member.name}.password", key, "--password")

    def _write_secret(self, path, key, *words):
        """What `ttorch key` prints for an observer's host."""
        path.write_text(subprocess.run(as_user([self.program("ttorch"), "key", "--file", key, *words]),
                                       capture_output=True, text=True, check=True).stdout, encoding="utf-8")
        path.chmod(0o600)
        give(path)

    def members_section(self):
        def kind(member):
            return {**({"postgres": f"{member.address}:{member.port}"} if member.port else {}),
                    **({"observer": True} if member.observer else {} if member.port else {"witness": True})}
        return {m.name: {"peer": f"{m.address}:{m.peer_port}", **kind(m)} for m in self.members}

    def program(self, name):
        return self.directory / "bin" / name

    def __getitem__(self, name):
        return next(member for member in self.members if member.name == name)

    @property
    def data_members(self):
        return [member for member in self.members if member.port is not None]

    @property
    def voters(self):
        return [member for member in self.members if not member.observer]

    # ---- life ----

    def start(self):
        for member in self.members:
            member.start()
        return self

    def bootstrap(self):
        """Like `found`, but a common shape starts from a copy (copies.py), unless the test has changed its files."""
        if self._first_files is not None and self._first_files == copies.digest_files(self):
            copies.fill(self)
        return self.found()

    def found(self):
        """Starts all members and waits for full redundancy."""
        self.start()
        self.wait_redundant(60)
        return self

    def repository(self):
        """Makes a repository for backups, and returns the options of `ttorch backup enable` for it."""
        path = self.directory / "repository"
        path.mkdir()
        give(path)
        return ["--repository", str(path)]

    def invite(self, name, *words, action="add"):
        """The words behind `ttorch join` that let a host come as this member."""
        words = (*words, "--yes") if action == "replace" else words
        printed = next(m for m in self.members if m.runs()).ttorch("member", action, name, *words)
        return printed.split("ttorch join ")[1].split()

    def join(self, name, *words, action="add", join=()):
        """Adds a member to the cluster that runs; its daemon runs from now on. `join`: more words for `ttorch join`."""
        peer_port, port = free_ports(2)
        member = self.member_type(self, name, peer_port, None if "--witness" in words else port)
        member.observer = "--observer" in words
        member.directory.mkdir(mode=0o700)
        give(member.directory)
        self.let_in(member, *words, action=action, join=join)
        self.members.append(member)
        member.start()
        return member

    def let_in(self, member, *words, action="add", join=()):
        """As a person would, on another host and then on this one. On this machine all hosts share /etc, so the settings that
        came are made to say this member's directory."""
        asked, token = self.invite(member.name, *words, action=action)
        source = next(m for m in self.members if asked in (m.address, f"{m.address}:{m.peer_port}"))
        ports = ["--peer-port", member.peer_port] + (["--port", member.port] if member.port else [])
        done = subprocess.run(list(map(str, member.command(
            "ttorch", "join", asked, token, *ports, "--file", member.config.name, "--key-file", f"{member.name}.key", *join))),
            cwd=self.directory, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        settings = member.config.read_text(encoding="utf-8")
        member.config.write_text(settings.replace(str(source.directory), str(member.directory)), encoding="utf-8")

    def remove(self, member):
        """`ttorch member remove`, typed elsewhere; then its host is switched off."""
        self.members.remove(member)
        self.members[0].ttorch("member", "remove", member.name, "--yes")
        self.wait(lambda: not member.postmaster(), 30, f"{member} stops its PostgreSQL")
        processes.kill_all_in(member.directory)
        member.wait_exit()
        member.remove_shared_memory()

    def lose(self, member):
        """Its host burns down, and the others notice."""
        self.members.remove(member)
        member.kill_everything()
        member.remove_shared_memory()
        member.directory.rename(f"{member.directory}-lost")
        member.config.unlink()
        self.wait(lambda: (self.row(member) or {}).get("state") == "unreachable", 30, f"{member} is missed")

    def close(self):
        """Leaves no process, no file and no shared memory behind."""
        for ledger in self._ledgers:
            ledger.stop()
        processes.kill_all_in(self.directory)
        for member in self.members:
            if member.daemon is not None:
                member.daemon.wait()
            member.remove_shared_memory()
        shutil.rmtree(self.directory)

    def keep_logs(self, directory):
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        for pattern in ("*.yaml", "*.log", "m*/**/*.log"):
            for name in glob.glob(pattern, root_dir=self.directory, recursive=True):
                with contextlib.suppress(FileNotFoundError):  # the members still run, and a clone replaces directories
                    shutil.copy(self.directory / name, directory / name.replace("/", "-"))

    # ---- what it says ----

    def status(self):
        """What a member in touch with a quorum says; None if there is none."""
        for member in self.members:
            if member.runs():
                status = member.status()
                if status and status["fresh"]:
                    return status
        return note_absence(None)

    def primary(self):
        """The member to which clients are pointed, None if there is none."""
        status = self.status()
        return self[status["primary"]] if status and status["open"] and status["primary"] else note_absence(None)

    def standbys(self):
        primary = self.primary()
        return [member for member in self.data_members if member is not primary]

    def row(self, member):
        """The member's row of the status."""
        status = self.status()
        return note_absence(next((row for row in status["members"] if row["name"] == member.name), None)) if status else None

    def epoch(self):
        status = self.status()
        return status["epoch"] if status else None

    def is_redundant(self):
        """One open primary that all other members follow, each voter counted by the one rule in force. All have to say so:
        one that has just been struck is not missed by the others at once. A primary that was started hidden must have let
        clients in."""
        tenures = set()
        for member in self.members:
            if not member.runs() or not self.says_redundant(status := member.status()):
                return False
            tenures.add((status["epoch"], status["primary"]))
        return len(tenures) <= 1 and all(self[primary].takes_writers() for _, primary in tenures)

    def says_redundant(self, status):
        if not status or not status["fresh"] or not status["open"] or len(status["rules"]) != 1:
            return False
        rows = {row["name"]: row for row in status["members"]}
        blind = self[status["self"]].observer  # one observer does not hear another
        return rows.keys() == {member.name for member in self.members} and all(
            row["duty"] == "observer" and (row["state"] == ("streaming" if row["port"] else "running") or
                                           blind and not row["port"] and row["name"] != status["self"]) or
            row["duty"] == "witness" and row["state"] == "running" or
            row["duty"] == "primary" and row["state"] == "running" or
            row["duty"] == "standby" and row["state"] == "streaming" and (row["sync"] == "sync" or row.get("site") != status.get("site"))
            for row in rows.values()) and not status.get("remote_votes")

    # ---- waiting ----

    def wait(self, predicate, timeout, what, despite=()):
        """Polls until the predicate returns something true, and returns that. `despite` names errors that mean "not yet"."""
        deadline = time.monotonic() + timeout
        while True:
            result, error = evaluate(predicate, despite)
            if result:
                return result
            if failed := [member.last_words() for member in self.members if member.has_failed()]:
                raise AssertionError(f"ttorchd has ended by itself, while waiting for: {what}: {failed}")
            if time.monotonic() > deadline:
                raise WaitedTooLong(f"not within {timeout} s: {what}") from error
            pause_between_looks(deadline - timeout)

    def settle(self, *rounds, timeout=30):
        """Returns when each member that runs has applied the log, replayed the WAL that streams to it, and published its
        files. `rounds` can name "slots" and "rehearsal": each server has then also had a new round of that work."""
        barrier.settle(self, rounds, timeout)

    def wait_redundant(self, timeout=40):
        self.wait(self.is_redundant, timeout, "one primary, and every member follows it")

    def _wait_primary(self, find, timeout, what):
        """Waits until the member that `find` returns lets clients in."""
        return self.wait(lambda: (found := find()) and found.takes_writers() and found, timeout, what)

    def wait_new_primary(self, old, timeout=15):
        return self._wait_primary(lambda: (now := self.primary()) is not old and now, timeout, f"a primary other than {old}")

    def wait_new_epoch(self, old, timeout=15):
        """Another tenure is open, be it of the same member; returns its primary."""
        return self._wait_primary(lambda: (self.epoch() or 0) > old and self.primary(), timeout, f"an open epoch after {old}")

    def wait_coordinator(self, timeout=30):
        """Returns the Raft leader once it is not the primary, which hands that role on soon after its epoch has opened."""
        def find():
            status = self.status()
            return status["open"] and status["leader"] not in ("", status["primary"]) and self[status["leader"]]
        return self.wait(find, timeout, "the coordinator leaves the primary's host")

    def describe(self):
        """Everything one wants to know after a failure."""
        parts = []
        for member in self.members:
            status = member.status() if member.runs() else None
            state = "running" if member.runs() else "not running"
            if member.has_failed():
                state = f"ended with {member.daemon.returncode}"
            parts.append(f"==== {member}: {state}")
            if status:
                top = {key: value for key, value in status.items() if key != "members"}
                parts.append(str(top))
                parts += [f"  {row}" for row in status["members"]]
            parts.append("\n".join(member.log().splitlines()[-30:]))
        return "\n".join(parts)

    # ---- clients ----

    def readers(self, above):
        """One for each member whose rows stay once it has shown them; of rows with numbers above `above`."""
        members = [member for member in self.data_members if not member.observer]
        promised = len(members) <= 3 and self.options.get("durability") != "async"
        return [Reader(member.name, member.conninfo() + NO_TLS, above, 2 * self.ledger_pause) for member in members if promised]

    def ledger(self, writers=1):
        """Makes the ledger's table, and starts writers and a reader on each member."""
        self.primary().query("CREATE TABLE IF NOT EXISTS ledger (number bigint); TRUNCATE ledger")
        ledger = Ledger([member.conninfo() + NO_TLS for member in self.data_members], self.ledger_pause, writers, retry_pause=0.1,
                        readers=self.readers(first_number())).start()
        self._ledgers.append(ledger)
        self.wait_ledger(ledger, lambda: len(ledger.acknowledged) > 20, 10)
        return ledger

    def wait_ledger(self, ledger, predicate, timeout):
        try:
            self.wait(predicate, timeout, "the ledger writes")
        except WaitedTooLong as error:
            raise WaitedTooLong(f"{error}: {ledger.last_error}") from None

    def check_ledger(self, ledger, since=None, timeout=10):
        """The ledger writes again, nothing that was acknowledged is missing, and nothing that anybody saw."""
        moment = since if since is not None else time.monotonic()
        self.wait_ledger(ledger, lambda: ledger.wrote_after(moment), timeout)
        missing = self.missing_rows(ledger)
        assert not missing, "; ".join(missing)

    def _connect(self):
        with contextlib.suppress(psycopg2.OperationalError):  # it may hand over at this moment
            return (primary := self.primary()) and primary.connect()

    def missing_rows(self, ledger):
        """Sentences about the rows that the ledger's clients wrote or saw, and that the primary lacks."""
        with contextlib.closing(self.wait(self._connect, 30, "a primary that lets somebody in")) as connection:
            lost, vanished = ledger.lost(connection), ledger.vanished(connection)
        return [*([f"{len(lost)} acknowledged rows are lost: {lost[:10]}"] if lost else []),
                *([f"{len(vanished)} rows were seen and are gone: {vanished[:10]}"] if vanished else [])]

    def violations(self):
        """What must never be, and was. Each ledger empties the table, so only the newest one can be checked."""
        found = [f"{member}: ttorchd has ended by itself" for member in self.members if member.has_failed()]
        return found + [text for ledger in self._ledgers[-1:] if ledger.acknowledged for text in self.missing_rows(ledger)]
