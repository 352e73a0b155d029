"""Clusters that have two major versions of PostgreSQL, and a writer that proves that no row is lost or doubled.

TTORCH_UPGRADE_FROM and TTORCH_UPGRADE_TO name the versions (default: 15 and 17). A test imports the fixture `make_upgrading`:

    cluster = make_upgrading(1)
    ledger = cluster.ledger()
    cluster.upgrade(NEW, "--switch")
    cluster.check_ledger(ledger)
"""
import contextlib
import os
import pathlib
import signal
import subprocess

import pytest

import processes
from cluster import Cluster, Member
from ports import free_ports
from waiting import note_absence

OLD = int(os.environ.get("TTORCH_UPGRADE_FROM", 15))
NEW = int(os.environ.get("TTORCH_UPGRADE_TO", 17))
ROOTS = pathlib.Path(os.environ.get("TTORCH_ROOTS", "/var/cache/ttorch-test-hosts"))
STEP_SECONDS = 120  # for one command, or one phase
PLACES = [f"{ROOTS}/postgres-{{}}/bin", "/usr/lib/postgresql/{}/bin"]


def programs(major):
    """The directory of that version's programs, where tests/postgres.sh puts them. Skips the test if there is none."""
    for directory in (pathlib.Path(place.format(major)) for place in PLACES):
        if (directory / "postgres").exists():
            return directory
    return pytest.skip(f"PostgreSQL {major} is missing")


class UpgradingMember(Member):
    @property
    def side(self):
        """The directory of all that an upgrade keeps on this member; the second data directory is `side / "data"`."""
        return self.pgdata.with_name(self.pgdata.name + ".upgrade")

    def major(self):
        return int(self.query("SHOW server_version_num")) // 10000

    def upgrade_state(self):
        return self.get("/v1/upgrade")

    def kill_side(self):
        pid = int((self.side / "data/postmaster.pid").read_text(encoding="utf-8").split()[0])
        processes.send(processes.descendants(pid), signal.SIGKILL)

    def remove_shared_memory(self):
        super().remove_shared_memory()
        for path in self.side.glob("*/postmaster.pid"):
            with contextlib.suppress(OSError, IndexError):
                segment = path.read_text(encoding="utf-8").split("\n")[6].split()[1]
                subprocess.run(["ipcrm", "-m", segment], stderr=subprocess.DEVNULL, check=False)


class Upgrading(Cluster):
    """Runs `old`, and finds `new`. With `logical`, it has wal_level = logical already, which saves a round of restarts.
    The servers of the sides work below the cluster's directory, so `close` ends them."""

    member_type = UpgradingMember

    def __init__(self, data=1, old=OLD, new=NEW, logical=True, **options):
        self.old, self.new = old, new
        self.side_port, = free_ports(1)
        own = options.pop("postgresql", {})
        parameters = {**({"wal_level": "logical"} if logical else {}), **own.get("parameters", {})}
        postgresql = {"bin_directory": str(programs(old)), "other_bin_directories": [str(programs(new))], **own,
                      "parameters": parameters}
        super().__init__(data, postgresql=postgresql, **options)

    def _is_common(self):
        usual = {"bin_directory": str(programs(OLD)), "other_bin_directories": [str(programs(NEW))], "parameters": {"wal_level": "logical"}}
        return type(self) is Upgrading and self.options == {"postgresql": usual}

    def upgrade(self, *words, check=True, member=None):
        """`ttorch upgrade WORDS --yes`, on the first member that runs. After a version, it adds a free --port."""
        words = [str(word) for word in words]
        if words[0].isdigit() and "--port" not in words:
            words += ["--port", str(self.side_port)]
        member = member or next(member for member in self.members if member.runs())
        return member.ttorch("upgrade", *words, "--yes", timeout=STEP_SECONDS, check=check)

    def begin_in_place(self, point):
        """Begins an upgrade in place, and leaves it to the daemons once they have reached the point."""
        member, words = self.primary(), ["upgrade", str(self.new), "--in-place", "--port", str(self.side_port), "--yes"]
        with subprocess.Popen(member.command("ttorch", "--config", member.config, *words), cwd=self.directory) as command:
            try:
                point.wait(STEP_SECONDS)
            finally:
                command.kill()

    def upgrade_state(self):
        """GET /v1/upgrade of a member that is in touch with the majority; None if there is none."""
        states = (member.upgrade_state() for member in self.members if member.runs())
        return note_absence(next((state for state in states if state and state["fresh"]), None))

    def task_of(self, member):
        """The member's row of that state."""
        return next(row for row in self.upgrade_state()["members"] if row["name"] == member.name)

    def wait_upgrade(self, predicate, what, timeout=STEP_SECONDS):
        """Waits until the predicate accepts the state, and returns the state."""
        return self.wait(lambda: (state := self.upgrade_state()) and predicate(state) and state, timeout, what)

    def wait_phase(self, *phases, timeout=STEP_SECONDS):
        return self.wait_upgrade(lambda state: state["phase"] in phases, f"the phase {' or '.join(phases)}", timeout)

    def wait_ready(self, timeout=STEP_SECONDS):
        """Waits until a switch, or the way back, could begin. Fails at once if the upgrade ends."""
        state = self.wait_upgrade(lambda state: state["ready"] or state["phase"] == "none", "the copy is ready", timeout)
        assert state["ready"], f"{state['text']}: {state['reason']}"
        return state

    def wait_major(self, major, timeout=STEP_SECONDS):
        """Waits until all members that hold data run that version, and follow one primary."""
        self.wait(lambda: self.is_redundant() and all(member.major() == major for member in self.data_members), timeout,
                  f"all members run PostgreSQL {major}")

    def describe(self):
        return f"{super().describe()}\n==== the upgrade\n{self.upgrade_state()}"

    def readers(self, above):
        """None: they cost much CPU, and their place in the table is not valid in another copy of it."""
        return []

    def ledger(self, writers=1, pause=0.02):
        """Call it before the upgrade, which rejects DDL. The table has no key, so a row that is applied twice shows."""
        ledger = super().ledger(writers)
        ledger.pause = pause
        return ledger

    def missing_rows(self, ledger):
        """`check_ledger` also fails for doubled rows."""
        with contextlib.closing(self.wait(self._connect, 30, "a primary that lets somebody in")) as connection:
            cursor = connection.cursor()
            cursor.execute("SELECT number FROM ledger GROUP BY number HAVING count(*) > 1")
            doubled = [number for number, in cursor.fetchall()]
        return super().missing_rows(ledger) + ([f"{len(doubled)} rows are doubled: {doubled[:10]}"] if doubled else [])


@pytest.fixture
def make_upgrading(clusters, make_cluster):
    """make_upgrading(data=1, **options) returns an `Upgrading` that runs and is redundant. It is gone after the test."""
    def make(*arguments, **options):
        clusters.own.append(Upgrading(*arguments, **options))
        return clusters.own[-1].bootstrap()
    return make
