"""A cluster that a released version has made goes on with the new programs, which replace the old ones host by host."""
import http.client
import json
import re
import shutil
import signal
import subprocess

import pytest

from cluster import BUILD, PROGRAMS, Cluster, Member, as_user, free_ports, give

TEMPLATE = """cluster {{cluster}} member {{member}} fresh {{fresh}} open {{open}}
primary {{primary}} {{primary_host}}:{{primary_port}}
{{#standbys}}
standby {{number}} {{name}} {{host}}:{{port}} {{sync}} {{last}}
{{/standbys}}
{{^standbys}}
none
{{/standbys}}
"""
CHECKS = ("/", "/primary", "/read-write", "/master", "/leader", "/standby-leader", "/replica", "/replica?lag=1GB",
          "/read-only", "/sync", "/synchronous", "/quorum", "/read-only-sync", "/read-only-quorum", "/async", "/asynchronous",
          "/health", "/liveness", "/readiness", "/nothing")
ANSWERS = ("/v1/topology", "/v1/status", "/v1/members", "/v1/history", "/v1/why", "/v1/health", "/v1/tokens", "/patroni",
           "/cluster", "/config")
CLUSTER_FACTS = ("cluster", "cluster_id", "epoch", "timeline", "primary", "open", "fresh", "rules", "durability", "lease_ms",
                 "degraded")
MEMBER_FACTS = ("name", "host", "port", "duty", "state", "sync", "id", "priority", "zone", "votes")
COMMANDS = ("status", "status --json", "history", "dsn", "member list", "token list", "version", "--version", "help",
            "help status", "haproxy-config", "pgbouncer-config", "", "nonsense", "help nonsense", "status --nonsense", "join",
            "switchover --to m9 --yes", "failover --to m9 --yes", "member remove m9 --yes", "member set m9 --priority 1",
            "token revoke nobody", "token add", "--socket /nonexistent status", "--config /nonexistent status")


class Host(Member):
    """Has programs of its own."""

    @property
    def programs(self):
        return self.cluster.directory / f"{self.name}-bin"

    def install(self, build):
        """As dpkg does: each file is replaced while the old one runs."""
        self.programs.mkdir(exist_ok=True)
        for program in PROGRAMS:
            target = self.programs / program.rpartition("/")[2]
            shutil.copy2(build / program, f"{target}.new")
            target.with_suffix(".new").rename(target)

    def command(self, program, *words):
        return as_user([self.programs / program, *words])

    def ask(self, path):
        """(status, text) over HTTP."""
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=5)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        finally:
            connection.close()

    def run(self, words):
        return subprocess.run(self.command("ttorch", "--config", self.config, *words.split()), capture_output=True, text=True,
                              timeout=60, check=False, stdin=subprocess.DEVNULL, cwd=self.cluster.directory)


class ReleasedCluster(Cluster):
    member_type = Host

    def __init__(self, build, *shape, **options):
        self.build = build
        super().__init__(*shape, **options)

    def _copy_programs(self):
        (self.directory / "bin").mkdir()
        for program in PROGRAMS:
            shutil.copy2(self.build / program, self.directory / "bin")
        for member in self.members:
            member.install(self.build)

    def publish(self):
        """Every kind of file, and HTTP."""
        for member, port in zip(self.members, free_ports(len(self.members))):
            member.http_port = port
            files, template = member.directory / "published", member.directory / "template"
            files.mkdir()
            give(files)
            template.write_text(TEMPLATE, encoding="utf-8")
            member.write_config(http={"listen": "127.0.0.1", "port": port}, publish={
                "database": "postgres", "user": "postgres", "env_file": f"{files}/env", "service_file": f"{files}/service",
                "pgbouncer_file": f"{files}/pgbouncer", "freshness_file": f"{files}/fresh",
                "templates": {f"{files}/made": str(template)}})
        return self

    def join(self, name, *words, action="add"):
        """Its programs must be there before it comes."""
        host = Host(self, name, 1, 1)
        host.install(self.build)
        return super().join(name, *words, action=action)

    def let_in(self, member, *words, **options):
        """Its settings come from another member. All are on this machine, so it needs a port of its own for HTTP: else it would
        take the other one's as soon as that member restarts."""
        super().let_in(member, *words, **options)
        member.http_port, = free_ports(1)
        settings = member.config.read_text(encoding="utf-8")
        for other in self.members:
            settings = settings.replace(str(other.http_port), str(member.http_port))
        assert str(member.http_port) in settings
        member.config.write_text(settings, encoding="utf-8")


def fields(value, place=""):
    """Paths of all fields; those of a list's items count as one item's."""
    if isinstance(value, dict):
        return {path for key, inner in value.items() for path in {f"{place}.{key}"} | fields(inner, f"{place}.{key}")}
    if isinstance(value, list):
        return {path for inner in value for path in fields(inner, f"{place}[]")}
    return set()


def names_in(text):
    """Of a file with variables, or with sections: what a reader looks for. The values have an index, and may gain options."""
    section, names = "", set()
    for line in text.splitlines():
        if re.match(r"\[.+\]$", line):
            section = line
        elif found := re.match(r"([\w.-]+) *=", line):
            names.add(section + found[1])
    return names


def facts(host):
    """What must be the same before and after the upgrade."""
    status, topology = host.status(), json.loads(host.ask("/v1/topology")[1])
    return {
        "cluster": {key: status[key] for key in CLUSTER_FACTS},
        "members": [{key: row[key] for key in MEMBER_FACTS} for row in status["members"]],
        "topology": [topology["primary"], [row["member"] for row in topology["standbys"]]],
        "tokens": host.get("/v1/tokens"),
        "checks": {path: host.ask(path)[0] for path in CHECKS},
        "template": (host.directory / "published/made").read_text(encoding="utf-8"),
        "exit codes": {words: host.run(words).returncode for words in COMMANDS},
    }


def forms(host):
    """What may only grow: fields of answers, names of metrics, published files and what is in them."""
    found = {f"GET {path} {field}" for path in ANSWERS for field in fields(host.get(path))}
    found |= {f"metric {name}" for name in re.findall(r"^(\w+(?:{)?)", host.ask("/metrics")[1], re.MULTILINE)}
    for file in (host.directory / "published").iterdir():
        if file.suffix != ".ttorch-new":  # ttorchd is about to rename it, as it does with the freshness file every second
            found |= {file.name} | {f"{file.name}: {name}" for name in names_in(file.read_text(encoding="utf-8"))}
    return found - {"metric ttorch_alert{"}  # it exists only while an alert is open, as it can be after the founding


def differences(old, new):
    """{what: (old, new)}, one level below where it helps."""
    return {key: differences(old[key], new[key]) if isinstance(old[key], dict) else (old[key], new.get(key))
            for key in old if old[key] != new.get(key)}


def wait_same(cluster, host, before):
    """What depends on others comes back with them."""
    last = {}

    def is_same():
        last.update(facts(host))
        return last == before

    try:
        cluster.wait(is_same, 30, f"{host} answers as before")
    except AssertionError as error:
        raise AssertionError(f"{error}: {differences(before, last)}") from None


@pytest.fixture
def cluster(clusters, released, limit):
    made = ReleasedCluster(released.build, 2, lease="2s").publish()
    clusters.own.append(made)
    yield made
    clusters.close_own()


def go_back(cluster, host, release):
    """The new programs have started its PostgreSQL, too. The old ones take that over, and start it again."""
    host.stop()
    host.start()
    cluster.wait_redundant(40)
    host.install(release.build)
    host.kill_daemon()
    cluster.wait_redundant(40)
    host.stop()
    host.start()
    cluster.wait_redundant(40)


def restart_as_the_package_does(cluster, host, needs_pause):
    """These are the commands of debian/postinst. With a pause, the new ttorchd starts later than a lease allows."""
    assert (host.run("pause 2min --for-upgrade").returncode == 0) == needs_pause
    host.signal(signal.SIGUSR1)
    host.wait_exit()
    if needs_pause:
        other = next(member for member in cluster.members if member is not host)
        cluster.wait(lambda: other.has_missed(host, 2500), 20, "the lease is over")
    host.start()
    if needs_pause:
        cluster.wait(host.status, 20, f"{host} answers, as when systemctl returns")
        host.ttorch("status", "--wait", "40")
        assert "The pause has ended" in host.ttorch("resume", "--yes")


@pytest.mark.limit(320)
def test_upgrade_under_load(cluster, released):
    """Members, tokens and rules were recorded by the old programs, one member joined, and all settings files are theirs."""
    old_protocol = released.release.protocol
    cluster.bootstrap()
    first, second = cluster.members
    joined = cluster.join("m3")
    cluster.wait_redundant(60)
    second.ttorch("member", "set", "m2", "--priority", "200", "--zone", "north")
    token = cluster.directory / "token"
    token.write_text(first.ttorch("token", "add", "deploy", "--operate"), encoding="utf-8")
    token.chmod(0o600)
    give(token)
    cluster.wait(lambda: second.status()["protocol"] == old_protocol and facts(second)["tokens"] == facts(first)["tokens"], 30,
                 "all know the token")
    ledger, primary = cluster.ledger(), cluster.primary()
    before = {host: facts(host) for host in (first, second)}
    shown = {host: forms(host) for host in (first, second)}
    standby = next(host for host in cluster.members if host is not primary)
    standby.install(BUILD)
    standby.kill_daemon()
    cluster.wait_redundant(40)
    go_back(cluster, standby, released)
    cluster.check_ledger(ledger)
    servers = {host: host.postmaster() for host in cluster.members}
    entries = first.get("/v1/history")["history"]

    for host in sorted(cluster.members, key=lambda member: member is primary):
        assert cluster.status()["protocol"] == old_protocol, "an old member could not read what is newer"
        host.install(BUILD)
        restart_as_the_package_does(cluster, host, host is primary and old_protocol == 2)
        cluster.wait_redundant(40)
        cluster.check_ledger(ledger)
    newest = int(re.search(r"protocol (\d+)", first.ttorch("version"))[1])
    cluster.wait(lambda: cluster.status()["protocol"] == newest, 20, "what is new can be used")
    assert {host: host.postmaster() for host in cluster.members} == servers, "no PostgreSQL was restarted"
    for host in first, second:
        wait_same(cluster, host, before[host])
        assert not sorted(shown[host] - forms(host))
    kept = zip(first.get("/v1/history")["history"], entries)
    assert [{field: now[field] for field in was} for now, was in kept] == entries, "an entry may get more fields"

    done = first.run(f"--url http://127.0.0.1:{second.http_port} --token-file {token} switchover --yes")
    assert done.returncode == 0, done.stderr
    cluster.wait_redundant(40)
    joined.stop()
    joined.start()  # PostgreSQL, too, with the new guard
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)
