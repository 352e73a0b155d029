"""A cluster whose members have a key file each, as on real hosts, and what the tests of keys ask about it."""
import contextlib
import select
import shutil
import socket
import subprocess
import threading

import psycopg2

from cluster import Cluster, Member, give


class MemberWithKey(Member):
    def key_file(self):
        return self.cluster.directory / f"{self.name}.key" if self.observer else self.cluster.directory / f"{self.name}.keys/cluster.key"

    def keys(self):
        return [line.split()[-1] for line in self.key_file().read_text(encoding="utf-8").splitlines() if not line.startswith("#")]

    def password(self):
        path = self.cluster.directory / f"{self.name}.password" if self.observer else self.directory / "ttorch/replication.password"
        return path.read_text(encoding="utf-8").strip()


class KeyHosts(Cluster):
    member_type = MemberWithKey

    def _write_keys(self):
        super()._write_keys()
        for member in self.voters:
            member.key_file().parent.mkdir()
            give(member.key_file().parent)
            shutil.copy(self.directory / "cluster.key", member.key_file())
            give(member.key_file())

    def only_key(self):
        """Fails unless all voters have the same key, and no other one."""
        keys = {tuple(member.keys()) for member in self.voters}
        assert len(keys) == 1 and len(next(iter(keys))) == 1, keys
        return keys.pop()[0]

    def break_streams(self):
        """Returns when every standby has logged in again."""
        primary = self.primary()
        former = primary.query("SELECT array_agg(pid) FROM pg_stat_replication") or []
        primary.query("SELECT count(pg_terminate_backend(pid)) FROM unnest(%s::int[]) pid", former)
        streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND pid <> ALL (%s::int[])"
        self.wait(lambda: primary.query(streams, former) == len(self.data_members) - 1, 40, "all standbys stream again")


def start_rotation(member):
    return subprocess.Popen(member.command("ttorch", "--config", member.config, "key", "rotate"), stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


@contextlib.contextmanager
def psql_session(member, primary, name):
    """Opens `ttorch psql` on the member's host, with a statement that runs for long. Gives a function: whether it still runs."""
    command = [member.cluster.program("ttorch"), "--config", member.config, "psql", "-X",
               "-c", "SET client_connection_check_interval = 0", "-c", f"SELECT pg_sleep(600) AS {name}"]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as psql:
        def runs():
            return primary.query("SELECT count(*) FROM pg_stat_activity WHERE query = %s", command[-1]) == 1
        try:
            member.cluster.wait(runs, 20, "the session begins")
            yield runs
        finally:
            psql.kill()


def _forward(listener, port):
    with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", port), source_address=("127.0.0.9", 0)) as server:
        with contextlib.suppress(OSError):
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(65536):
                (server if ready is client else client).sendall(data)


@contextlib.contextmanager
def session_from_elsewhere(member, password):
    """The replication role logs in from 127.0.0.9, which is no member's address. Gives a function: whether the session is open."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=_forward, args=(listener, member.port), daemon=True).start()
        port = listener.getsockname()[1]
        with contextlib.closing(psycopg2.connect(host="127.0.0.1", port=port, user="ttorch", password=password, dbname="postgres",
                                                 sslmode="require")):
            yield lambda: member.query("SELECT count(*) FROM pg_stat_activity WHERE client_addr = '127.0.0.9'") == 1
