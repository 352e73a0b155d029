"""A directory that only root can enter, and that notices each use; and programs that note who has run them."""
import contextlib
import ctypes
import os
import pathlib
import shutil
import socket
import struct
import subprocess
import tempfile
import threading

from cluster import as_user, give, postgres_programs

SECRET = "marker-of-root"
ALL_EVENTS = 0xFFF  # of inotify: access, open, change, creation, removal and move
PROGRAMS = sorted(program.name for program in postgres_programs().iterdir())
# What ttorch looks for in its own directory and in PostgreSQL's.
NAMES = ["file", "cluster.settings", "pgbackrest.conf", "pgbackrest.tried.conf", "replication.password", "postgresql.pem", "member",
         "topology.json", "restore.log", "restore.lock", "restored.lock", "restore.settings", "restore.kept", "restore.taken",
         "postgresql/programs", "postgresql/former_slot", "postgresql/ttorch.conf", "last_good/of", "raft/metadata1", "PG_VERSION",
         "postmaster.pid", "postgresql.conf", "postgresql.auto.conf", "pg_hba.conf", "pg_ident.conf", "ttorch.label",
         "global/pg_control", "pg_wal/000000010000000000000001", "database.env"]


def write_program(path, log):
    path.write_text(f'#!/bin/sh\necho "$(id -u) $(id -ru) $0" >>{log}\nexit 1\n', encoding="utf-8")
    path.chmod(0o755)


class RootsFiles:
    """`place` is root's and open to all, as /etc is. `closed` has the files."""

    def __init__(self, port):
        self.place = pathlib.Path(tempfile.mkdtemp(prefix="tt-"))
        self.place.chmod(0o755)
        self.closed, self.ran = self.place / "closed", self.place / "ran"
        self.ran.touch()
        self.ran.chmod(0o666)
        self.closed.mkdir(mode=0o700)
        for name in NAMES:
            (self.closed / name).parent.mkdir(exist_ok=True)
            (self.closed / name).write_text(f"{SECRET}\n", encoding="utf-8")
        for name in PROGRAMS:
            write_program(self.closed / name, self.ran)
        self._connected = []
        self.listeners = [self._listen(name) for name in ("ttorchd.sock", f".s.PGSQL.{port}")]
        libc = ctypes.CDLL(None)
        self._events = libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        folders = [self.closed, *(path for path in self.closed.iterdir() if path.is_dir())]
        assert all(libc.inotify_add_watch(self._events, bytes(folder), ALL_EVENTS) > 0 for folder in folders)
        (self.closed / "file").read_bytes()
        assert self.take_uses() == ["file"]

    def _listen(self, name):
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(str(self.closed / name))
        listener.listen(1000)
        threading.Thread(target=self._hang_up, args=[listener], daemon=True).start()
        return listener

    def _hang_up(self, listener):
        with contextlib.suppress(OSError):
            while True:
                with listener.accept()[0]:
                    self._connected.append(listener.getsockname())

    def take_uses(self):
        """Returns what was opened, changed or connected to since the last call, and which programs have run as root."""
        uses = {line for line in self.ran.read_text(encoding="utf-8").splitlines() if "0" in line.split()[:2]}
        self.ran.write_bytes(b"")
        while self._connected:
            uses.add(self._connected.pop())
        try:
            while events := os.read(self._events, 1 << 16):
                while events:
                    end = 16 + struct.unpack_from("I", events, 12)[0]
                    uses.add(events[16:end].rstrip(b"\0").decode() or "a directory")
                    events = events[end:]
        except BlockingIOError:
            pass
        return sorted(uses)

    def link_all(self, directory):
        """Makes a directory of the user's in which each file is a link to root's, and each program is the user's own."""
        for name in NAMES:
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            give((directory / name).parent)
        subprocess.run(as_user(["sh", "-ec", 'for name; do ln -s "$0/$name" "$name"; done', self.closed, *NAMES,
                                *(os.path.basename(listener.getsockname()) for listener in self.listeners)]), cwd=directory, check=True)
        for name in PROGRAMS:
            write_program(directory / name, self.ran)
            give(directory / name)
        return directory

    def close(self):
        os.close(self._events)
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()
        shutil.rmtree(self.place)
