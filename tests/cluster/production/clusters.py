"""The production cluster on this machine."""
import contextlib
import shutil
import subprocess

import psycopg2

from bucket import Bucket
from cluster import Cluster, as_user, give, merge, postgres_programs
from outside import execute
from ports import free_ports
from production import authority, content
from production.traffic import SLOT, Anywhere, Traffic


class Seed:
    """The PostgreSQL that the first member had before ttorch came."""

    def __init__(self, member):
        self.member, self.port = member, free_ports(1)[0]

    def conninfo(self):
        return f"host=127.0.0.1 port={self.port} user=postgres"

    def run(self, program, *words):
        done = subprocess.run(as_user([postgres_programs() / program, "-D", self.member.pgdata, *words]), text=True, check=False,
                              cwd=self.member.cluster.directory, capture_output=True)
        assert done.returncode == 0, done.stdout + done.stderr

    def make(self, tablespace):
        rules = self.member.pgdata / "pg_hba.conf"
        self.run("initdb", "-U", "postgres", "--auth-local=peer", "--auth-host=trust", "--data-checksums", "--locale=C.UTF-8",
                 "--no-sync", "--waldir", self.member.pgdata.parent / "wal")
        self.run("pg_ctl", "-l", self.member.cluster.directory / "seed.log", "-o",
                 f"-p {self.port} -k '' -c fsync=off -c dynamic_shared_memory_type=mmap", "start")
        try:
            content.fill(self, tablespace)
        finally:
            self.run("pg_ctl", "stop")
        rules.write_text("local all all peer\n", encoding="utf-8")
        subprocess.run(["sync", "--file-system", rules], check=True)  # a soak can cut the power at once


class Filled:
    """Gives a `Cluster`, or a subclass of it, the parameters, the certificate and the databases."""

    def _write_files(self):
        tls = self.directory / "tls"
        authority.issue(tls, [member.address for member in self.members])
        give(tls / "server.key")
        parameters = {**content.PARAMETERS, "ssl_cert_file": f"{tls}/server.pem", "ssl_key_file": f"{tls}/server.key"}
        self.options = merge({"postgresql": {"parameters": parameters}}, self.options)
        super()._write_files()
        # All members share one file system here. So the first one, too, gets a subdirectory such as a clone makes.
        tablespace = self.directory / "fast" / "ttorch-m1-1"
        tablespace.mkdir(parents=True)
        give(tablespace.parent)
        give(tablespace)
        Seed(self.members[0]).make(tablespace)

    def find_damage(self):
        """Also logs in as an application that verifies the server."""
        primary = self.wait(self.primary, 30, "a primary")
        psycopg2.connect(primary.conninfo(), user="erp", dbname="erp", sslmode="verify-full",
                         sslrootcert=self.directory / "tls" / "ca.pem").close()
        return content.find_damage(primary)

    def violations(self):
        return super().violations() + self.find_damage()


class Production(Filled, Cluster):
    """`start` returns when it is complete. `wait_redundant` also does what an operator owes the subscriber."""

    has_backups = True

    def __init__(self, *shape, **options):
        self.traffic = self.bucket = None
        super().__init__(*shape, **options)

    def start(self):
        super().start()
        if self.traffic is None:
            self._equip()
        return self

    def _equip(self):
        super().wait_redundant(60)
        writable = Anywhere([(member.address, member.port) for member in self.data_members], "user=postgres sslmode=disable")
        self.traffic = Traffic(self.directory, "127.0.0.1", free_ports(1)[0], writable,
                               lambda *words: self.primary().ttorch(*words), self.wait)
        self.traffic.start()
        for standby in self.standbys():
            self._move_wal(standby)
        if self.has_backups:
            self.wait_redundant(60)
            self.primary().ttorch("backup", "enable", "--yes", *self.repository(), timeout=240)

    def _move_wal(self, standby):
        """Onto a disk of its own, as the first member has it."""
        standby.stop()
        wal = shutil.move(standby.pgdata / "pg_wal", standby.pgdata.parent / "wal")
        (standby.pgdata / "pg_wal").symlink_to(wal)
        standby.start()
        super().wait_redundant(60)

    def repository(self):
        """The options of `ttorch backup enable` for its encrypted bucket."""
        self.bucket = self.bucket or Bucket(self.directory / "s3")
        return self.bucket.words(self.directory)

    def _is_slot_ready(self):
        """Types the remedies that the status has for it."""
        status = self.status()
        if not status or not self.says_redundant(status):
            return False
        primary = self[status["primary"]]
        slot = next(slot for slot in primary.get("/v1/slots")["slots"] if slot["name"] == SLOT)
        if len(slot["ready"]) == len(self.data_members) and not slot["gap_epoch"]:
            return True
        if any(f"ttorch slot drop {SLOT}" in (condition["remedy"] or "") for condition in status["conditions"]):
            self.traffic.replace_slot()
        elif slot["gap_epoch"]:
            primary.ttorch("slot", "resolve", SLOT, "--yes", check=False)
        elif any(row["pending_restart"] for row in status["members"]):
            primary.ttorch("restart", "--pending", "--yes", timeout=120)
        with contextlib.suppress(psycopg2.Error):  # a slot advances only at such a record, so one a second is enough
            execute(primary, "postgres", "CHECKPOINT", "SELECT pg_sleep(1)")
        return False

    def wait_redundant(self, timeout=40):
        super().wait_redundant(timeout)
        self.wait(self._is_slot_ready, 90, "the subscriber's slot is ready on every member")

    def close(self):
        for part in self.traffic, self.bucket:
            if part is not None:
                part.close()
        super().close()
