"""Types docs/UPGRADE.md on three hosts, while a client writes."""
import concurrent.futures
import json
import re
import subprocess
import time

import pytest

import readme
from booted import ROOTS, waited
from cluster import SOURCE

PAGE = (SOURCE / "docs/UPGRADE.md").read_text(encoding="utf-8")
NAMED = 17  # the new version on that page
CHAPTERS = [heading for heading in re.findall(r"^## (.*)$", PAGE, re.MULTILINE) if "```console" in readme.chapter("UPGRADE.md", heading)]
IN_PLACE = "Upgrade in place"
COMMAND_SECONDS = 240


def find_programs(old):
    """Returns a newer version, and its directory. The hosts reach no network, so it must have been fetched."""
    new = max(NAMED, old + 1)
    root = ROOTS / f"postgres-{new}"
    if not (root / "bin" / "postgres").exists():
        pytest.skip(f"PostgreSQL {new} is missing")
    return new, root


def install(host, new, root):
    """Imitates Debian's package with conda-forge's build, which has its own path compiled in. So the files keep that path, and
    a link stands where the package has its programs."""
    with subprocess.Popen(["tar", "-c", "--exclude=include", "--exclude=conda-meta", "--exclude=man", "--exclude=doc", "-C", root, "."],
                          stdout=subprocess.PIPE) as packing:
        subprocess.run(host.command("sh", "-c", 'mkdir -p "$1" && tar -x -C "$1"', "sh", root), stdin=packing.stdout, check=True)
    assert packing.returncode == 0
    host.type(f"ln -s {root} /usr/lib/postgresql/{new} && runuser -u postgres -- /usr/lib/postgresql/{new}/bin/postgres --version")


class Operator:
    """Types on m2, which is a standby at first, and answers each question with yes."""

    def __init__(self, hosts):
        self.hosts, self.host = hosts, hosts["m2"]
        self.old = self.major()
        self.new, root = find_programs(self.old)
        with concurrent.futures.ThreadPoolExecutor() as people:
            list(people.map(lambda host: install(host, self.new, root), hosts))
        if b"pg_attver" not in (root / "bin" / "postgres").read_bytes():  # conda-forge's minor release is older than Debian's
            hosts.wait_whole()
            hosts.primary().type('runuser -u postgres -- psql -X app -c "UPDATE pg_attribute SET attoptions = NULL '
                                 "WHERE attrelid = 'ledger'::regclass\"")

    def major(self):
        return int(self.hosts.query("SHOW server_version_num")) // 10000

    def type(self, line):
        """Returns the version that accepts writes afterwards."""
        self.host.type(line.replace(f"upgrade {NAMED}", f"upgrade {self.new}"), timeout=COMMAND_SECONDS, answer="y\n")
        self.hosts.wait_writes(time.monotonic())
        return self.major()

    def type_chapter(self, heading):
        return [self.type(line) for line in readme.commands(readme.chapter("UPGRADE.md", heading))]

    def check_finished(self, end):
        self.hosts.wait_whole()
        state = json.loads(self.host.type("ttorch upgrade status --json"))
        assert (state["phase"], state["end"]) == ("none", end)
        for host in self.hosts:
            waited(lambda host=host: not host.type("find /var/lib/postgresql -name '*.upgrade' -prune 2>/dev/null || true"), 30,
                   f"{host} has removed its second data directory")
        assert not self.hosts.failed_units()

    def check_rows(self, since, record_property):
        lost = self.hosts.lost()
        record_property("pause", f"{self.hosts.pause(since):.2f}")
        record_property("lost", len(lost))
        assert not lost, f"{len(lost)} acknowledged rows are lost: {lost[:10]}"
        assert self.hosts.query("SELECT count(*) - count(DISTINCT number) FROM ledger") == 0, "rows are doubled"


@pytest.fixture
def operator(shared, limit):
    """Its hosts have other programs afterwards, so no other scenario gets them."""
    hosts = shared.take()
    hosts.wait_whole()
    yield Operator(hosts)
    shared.drop()


@pytest.mark.everyday
@pytest.mark.limit(900)
def test_default_method(operator, record_property):
    """major upgrade, way back, and upgrade again"""
    began, old, new = time.monotonic(), operator.old, operator.new
    live = {heading: operator.type_chapter(heading) for heading in CHAPTERS if heading != IN_PLACE}
    assert {heading: versions[-1] for heading, versions in live.items()} == {
        "Check": old, "Rehearse": old, "Build the copy": old, "Switch": new, "Go back": new, "Finish": new}
    assert live["Go back"] == [old, new]
    operator.check_finished("done")
    connection = operator.hosts.connect()
    connection.cursor().execute("CREATE TABLE after_the_upgrade ()")
    connection.close()
    operator.check_rows(began, record_property)


@pytest.mark.limit(900)
def test_in_place(operator, record_property):
    """major upgrade in place"""
    began, ledger = time.monotonic(), operator.hosts.ledger
    upgrade, *back = readme.commands(readme.chapter("UPGRADE.md", IN_PLACE))
    before = [number for number, _ in list(ledger.acknowledged)]
    assert operator.type(upgrade) == operator.new
    operator.check_rows(began, record_property)
    assert [operator.type(line) for line in back] == [operator.old, operator.old]
    operator.check_finished("cancelled")
    assert not set(before) & set(operator.hosts.lost()), "rows from before the upgrade are lost"
