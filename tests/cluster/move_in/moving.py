"""Servers that a cluster moves in from, and the commands of docs/MOVE_IN.md."""
import os
import pathlib
import re
import shlex
import subprocess

import byhand
import outside
from cluster import as_user, free_ports, give, postgres_programs
from waiting import REPLAYS

PAGE = (pathlib.Path(__file__).parents[3] / "docs/MOVE_IN.md").read_text(encoding="utf-8")
PASSWORD = r"s3:cr\et 'x"
SMALL = {"shared_buffers": "16MB", "max_connections": "50", "dynamic_shared_memory_type": "mmap", "fsync": "off"}
HBA = ["local all all trust", "host all,replication postgres 127.0.0.1/32 trust"]
HBA_OF_MOVER = ["host all mover 127.0.0.1/32 scram-sha-256", "host replication mover 127.0.0.1/32 scram-sha-256"]


def blocks(kind, text=PAGE):
    return re.findall(rf"^```{kind}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def command(start, conninfo=""):
    """The words after the program of the page's command that begins so."""
    line = next(line for block in blocks("sh") for line in block.splitlines() if line.startswith(start))
    return [conninfo if word.startswith("host=") else word for word in shlex.split(line)[1:]]


class Server:
    def __init__(self, cluster, name):
        self.cluster, self.name, self.directory = cluster, name, cluster.directory / name
        self.pgdata, self.port = self.directory / "data", free_ports(1)[0]
        self.directory.mkdir(mode=0o700)
        give(self.directory)

    def conninfo(self):
        return f"host=127.0.0.1 port={self.port} user=postgres"

    def sql(self, *statements, database="postgres"):
        return outside.execute(self, database, *statements)

    def ctl(self, *words):
        byhand.run(self, postgres_programs() / "pg_ctl", "-D", self.pgdata, "-w", "-l", self.directory / "log", *words)

    def slots(self):
        return self.sql("SELECT slot_name FROM pg_replication_slots WHERE starts_with(slot_name, 'move_') ORDER BY 1")

    def add_mover(self):
        self.sql(blocks("sql")[0], ("ALTER ROLE mover PASSWORD %s", [PASSWORD]))


class Plain(Server):
    """As on Debian, its settings are outside of its data directory."""

    def __init__(self, cluster, **settings):
        super().__init__(cluster, "source")
        byhand.initdb(self)
        for name in ("postgresql.conf", "pg_hba.conf", "pg_ident.conf"):
            (self.pgdata / name).rename(self.directory / name)
        settings = {**SMALL, "port": self.port, "listen_addresses": "127.0.0.1", "unix_socket_directories": self.directory,
                    "data_directory": self.pgdata, "hba_file": self.directory / "pg_hba.conf",
                    "ident_file": self.directory / "pg_ident.conf", **settings}
        with (self.directory / "postgresql.conf").open("a", encoding="utf-8") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in settings.items())
        self.admit()

    def admit(self, *lines):
        (self.directory / "pg_hba.conf").write_text("\n".join([*HBA, *lines, ""]), encoding="utf-8")

    def start(self):
        self.ctl("-o", f"-c config_file={self.directory}/postgresql.conf -c temp_buffers=9MB", "start")


def ttorch(member, *words, password=PASSWORD):
    return subprocess.run(list(map(str, member.command("ttorch", *words))), env={**os.environ, "PGPASSWORD": password},
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, cwd=member.cluster.directory)


def init(member, conninfo, *words, password=PASSWORD):
    member.config.unlink(missing_ok=True)
    return ttorch(member, *command("ttorch init", conninfo), "--cluster", "test", "--member", member.name, "--address", member.address,
                  "--port", member.port, "--peer-port", member.peer_port, "--file", member.config, "--key-file", member.key_file(),
                  "--state-directory", member.directory / "ttorch", "--data-directory", member.pgdata,
                  "--bin-directory", postgres_programs(), "--yes", *words, password=password)


def come_up(member):
    """Starts ttorchd with its sockets where the tests look for them."""
    text = re.sub(r"(?m)^  socket_directory:.*\n", "", member.config.read_text(encoding="utf-8"))
    text = text.replace("postgresql:\n", f"postgresql:\n  socket_directory: {member.directory}\n  listen_addresses: 127.0.0.1\n")
    member.config.write_text(f"{text}runtime_directory: {member.directory}\n", encoding="utf-8")
    member.start()


def refusal(member, *words):
    done = member.ttorch(*words, check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def wait_rows(cluster, count):
    for member in cluster.members:
        cluster.wait(lambda member=member: member.query("SELECT count(*) FROM moved") == count, 60, f"{member} has {count} rows",
                     despite=REPLAYS)


def wait_streaming(cluster):
    cluster.wait(lambda: all((cluster.row(member) or {}).get("state") == "streaming" for member in cluster.members), 60, "all stream")


def run_as_user(cluster, *words, **options):
    return subprocess.run(as_user(words), cwd=cluster.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          check=True, **options).stdout
