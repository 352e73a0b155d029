"""Debian's Patroni and etcd on the same hosts as ttorch, tuned to fail over as fast as they can."""
import contextlib
import http.client
import json
import os
import pathlib
import re
import subprocess
import time

import psycopg2
import yaml

from cluster import give, merge, postgres_programs
from swift import SwiftHost, SwiftHosts

PROGRAMS = pathlib.Path(os.environ.get("TTORCH_PEERS", "/")) / "usr/bin"  # where ./dev has unpacked them
NEWEST = PROGRAMS.parents[2] / "newest-patroni/usr" if "TTORCH_PEERS" in os.environ else PROGRAMS.parent
PATHS = {"patroni": NEWEST / "bin/patroni", "etcd": PROGRAMS / "etcd"}
MODULES = ["env", f"PYTHONPATH={NEWEST / 'lib/python3/dist-packages'}:{PROGRAMS.parent / 'lib/python3/dist-packages'}"]
API, ETCD, ETCD_PEERS = 8008, 2379, 2380  # ports; each host has an address of its own
API_TIMEOUT = 2  # seconds
POLL = 0.1  # seconds between two questions to Patroni: it answers in Python, on the processors that are measured
BOOT_SEC = 5  # a host that its watchdog has reset is back after that


class Setting:
    """One that differs from the default, and why: everybody can judge whether Patroni is treated well."""

    def __init__(self, value, why):
        self.value, self.why = value, why

    def text(self):
        return str(self.value).lower() if isinstance(self.value, bool) else str(self.value)


TTL = 20
DYNAMIC = {
    "ttl": Setting(TTL, "the minimum"),
    "loop_wait": Setting(1, "the minimum"),
    "retry_timeout": Setting(3, "the minimum"),
    "primary_start_timeout": Setting(0, "a standby takes over from a killed PostgreSQL at once, which is faster than a restart"),
}
STRICT = {
    "synchronous_mode": Setting("quorum", "commits wait for any standby, as with ttorch"),
    "synchronous_mode_strict": Setting(True, "even if there is none"),
}
POSTGRESQL = {
    "use_slots": Setting(False, "otherwise commits of a strict primary wait until Patroni has created a slot for the standby"),
    "use_pg_rewind": Setting(True, "an old primary rejoins automatically"),
    "remove_data_directory_on_rewind_failure": Setting(True, "the same"),
    "remove_data_directory_on_diverged_timelines": Setting(True, "the same"),
}
PARAMETERS = {  # of PostgreSQL; the rest is as with ttorch in both
    "wal_keep_size": Setting("1GB", "instead of slots"),
    "wal_retrieve_retry_interval": Setting("20ms", "as ttorch sets it; otherwise a standby follows a new primary up to 5 s later"),
    "wal_sender_timeout": Setting("5s", "as ttorch sets it"),
    "wal_receiver_timeout": Setting("5s", "as ttorch sets it"),
    "wal_receiver_status_interval": Setting("1s", "as ttorch sets it"),
    "recovery_init_sync_method": Setting("syncfs", "as ttorch sets it"),
}
WATCHDOG = {
    "mode": Setting("required", "protects against a primary that hangs and then continues"),
    "safety_margin": Setting(1, f"the host is reset {TTL - 1} s after Patroni's last signal, before the lock expires"),
}
OF_ETCD = {
    "heartbeat-interval": Setting(50, "ms, half the default, because the network is fast"),
    "election-timeout": Setting(500, "ms, half the default, because the lost host can have etcd's leader"),
}


def versions():
    return [subprocess.check_output([*MODULES, PATHS[name], "--version"], text=True).splitlines()[0]
            for name in ("patroni", "etcd")]


def values(settings):
    return {name: setting.value for name, setting in settings.items()}


def settings_in_words():
    groups = {"Patroni": {**DYNAMIC, **STRICT, **POSTGRESQL}, "Patroni's watchdog": WATCHDOG,
              "Patroni's PostgreSQL": PARAMETERS, "etcd": OF_ETCD}
    return [f"{program}, `{name}: {setting.text()}`: {setting.why}."
            for program, settings in groups.items() for name, setting in settings.items()]


class Watchdog:
    """In place of /dev/watchdog: Patroni's driver for tests writes to this pipe what it would tell the device."""

    def __init__(self, path):
        self.path, self.timeout, self.fed = path, None, 0.0
        os.mkfifo(path)
        give(path)
        self._pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)

    def has_expired(self):
        """Called all the time."""
        try:
            told = os.read(self._pipe, 4096)
        except BlockingIOError:
            return self.timeout is not None and time.monotonic() > self.fed + self.timeout
        self.fed = time.monotonic()
        for timeout in re.findall(rb"timeout=(\d+)", told):
            self.timeout = int(timeout)
        if told.endswith(b"V"):  # closed in order
            self.timeout = None
        return False

    def close(self):
        os.close(self._pipe)


class PatroniHost(SwiftHost):
    """A host with etcd, Patroni and PostgreSQL. systemd starts a Patroni that died again, and leaves its PostgreSQL alone, as
    Debian's unit file says."""

    def __init__(self, cluster, name, peer_port, postgres_port):
        super().__init__(cluster, name, peer_port, postgres_port)
        self.etcd = None
        self.watchdog = Watchdog(cluster.directory / f"{name}.watchdog")
        self.boots_at = None

    def url(self, port):
        return f"http://{self.address}:{port}"

    def write_config(self, **_):
        options = self.cluster.options
        postgresql = merge(self.settings(), options)["postgresql"]  # PostgreSQL's parameters are those it has with ttorch
        everybody = ["local all all trust", f"host all all {self.clients} trust", f"host replication all {self.clients} trust"]
        settings = {
            "scope": "peers", "name": self.name,
            "restapi": {"listen": f"{self.address}:{API}", "connect_address": f"{self.address}:{API}"},
            "watchdog": {**values(WATCHDOG), "driver": "testing", "device": str(self.watchdog.path)},
            "etcd3": {"hosts": [f"{member.address}:{ETCD}" for member in self.cluster.members]},
            "bootstrap": {
                "dcs": {**values(DYNAMIC), **(values(STRICT) if options["strict"] else {}),
                        "postgresql": {**values(POSTGRESQL),
                                       "parameters": {**postgresql["parameters"], **values(PARAMETERS)}}},
                "initdb": [{"encoding": "UTF8"}, "data-checksums"]},
            "postgresql": {
                "listen": f"{self.address}:{self.port}", "connect_address": f"{self.address}:{self.port}",
                "bin_dir": str(postgres_programs()), "data_dir": str(self.pgdata), "pgpass": str(self.directory / "pgpass"),
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "postgres"}},
                "parameters": {"unix_socket_directories": str(self.directory)}, "pg_hba": everybody}}
        self.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")
        give(self.config)

    def preload(self):
        return MODULES

    def daemon_command(self):
        return self.command("patroni", self.config)

    def start(self):
        if self.etcd is None:
            members = ",".join(f"{member}={member.url(ETCD_PEERS)}" for member in self.cluster.members)
            words = {"name": self.name, "data-dir": self.directory / "ttorch" / "etcd", "initial-cluster": members,
                     "listen-client-urls": self.url(ETCD), "advertise-client-urls": self.url(ETCD),
                     "listen-peer-urls": self.url(ETCD_PEERS), "initial-advertise-peer-urls": self.url(ETCD_PEERS),
                     **values(OF_ETCD)}
            with (self.cluster.directory / f"{self.name}-etcd.log").open("ab") as log:
                self.etcd = subprocess.Popen(self.command("etcd", *(f"--{name}={value}" for name, value in words.items())),
                                             cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                             start_new_session=True)  # Linux shares the processors among sessions
        super().start()

    def supervise(self):
        super().supervise()
        with self.switch:
            if self.is_on and self.watchdog.has_expired():
                self.power_cut()
                self.boots_at = time.monotonic() + BOOT_SEC
            elif self.boots_at is not None and time.monotonic() > self.boots_at:
                self.power_on()

    def power_cut(self):
        super().power_cut()
        self.etcd.wait()
        self.etcd = self.watchdog.timeout = None

    def power_on(self):
        self.boots_at = None
        super().power_on()

    def unmount(self):
        self.watchdog.close()
        super().unmount()

    def streaming(self):
        """How many standbys stream from it, and whether commits wait for one."""
        try:
            with contextlib.closing(self.connect()) as connection, connection.cursor() as cursor:
                cursor.execute("SELECT count(*), coalesce(bool_or(sync_state <> 'async'), false) "
                               "FROM pg_stat_replication WHERE state = 'streaming'")
                return cursor.fetchone()
        except psycopg2.Error:
            return None

    def ask(self, method, path, body=None):
        """(status, text) of Patroni's answer; None if there is none."""
        connection = http.client.HTTPConnection(self.address, API, timeout=API_TIMEOUT)
        try:
            connection.request(method, path, json.dumps(body) if body else None)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()


class PatroniHosts(SwiftHosts):
    """`strict`: commits wait for a standby, always."""

    member_type = PatroniHost

    def __init__(self, strict, **options):
        super().__init__(strict=strict, **options)
        self.watched = False  # that is ttorch's own API

    def program(self, name):
        return PATHS.get(name) or super().program(name)

    def rows(self):
        """What Patroni says of its members: {name: row}."""
        time.sleep(POLL)
        for member in self.members:
            answer = member.ask("GET", "/cluster") if member.is_on else None
            if answer and answer[0] == 200:
                return {row["name"]: row for row in json.loads(answer[1])["members"]}
        return {}

    def primary(self):
        leaders = [name for name, row in self.rows().items() if row["role"] == "leader" and row["state"] == "running"]
        return self[leaders[0]] if leaders else None

    def synchronous_standby(self):
        """The one that commits wait for; any, if they wait for none."""
        rows = self.rows()
        names = [name for name, row in rows.items() if row["role"] == "quorum_standby"]
        return self[names[0]] if names else self.standbys()[0]

    def is_redundant(self):
        """PostgreSQL says so, too: Patroni's rows are some seconds old. Until etcd knows the synchronous standby, nobody may
        take over."""
        rows = self.rows()
        if len(rows) != len(self.members) or any(row["state"] not in ("running", "streaming") for row in rows.values()):
            return False
        if self.options["strict"] and not any(row["role"] == "quorum_standby" for row in rows.values()):
            return False
        leader = next((self[name] for name, row in rows.items() if row["role"] == "leader"), None)
        return leader is not None and leader.streaming() == (len(self.members) - 1, self.options["strict"])

    def switchover(self):
        primary = self.primary()
        answer = primary.ask("POST", "/switchover", {"leader": primary.name})
        if answer is not None and answer[0] != 200:
            raise AssertionError(f"Patroni does not switch over: {answer[1]}")
