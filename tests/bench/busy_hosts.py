"""The clusters of `./dev bench busy`: each host has a file system on the machine's real disk, and 1 GB of buffers."""
import fcntl
import os
import shutil
import struct
import subprocess
import sys

from cluster import PROGRAMS, SOURCE, give
from disks import MEGABYTE, Disk, run
from ways import PatroniHAProxy, PatroniTlsHost, PatroniTlsHosts, Router, TtorchHost, TtorchHosts

sys.path.append(str(SOURCE / "tests/releases"))

from releases import RELEASES, Programs  # noqa: E402

PARAMETERS = {"shared_buffers": "1GB", "max_connections": "600", "max_wal_size": "2GB"}
WAL_MEGABYTES, IDLE_MEGABYTES = 6000, 2000
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, 2


class RealDisk(Disk):
    """An ext4 in a file that bypasses the machine's cache. A power cut loses what the host has not written, and its cache."""

    def __init__(self, name, at, megabytes, workshop):
        self.at, self._image = at, workshop / name
        workshop.mkdir(exist_ok=True)
        with self._image.open("wb") as image:
            os.posix_fallocate(image.fileno(), 0, megabytes * MEGABYTE)
        run("mkfs.ext4", "-q", "-F", "-b", 4096, "-m", 0, "-N", 16384, "-E", "nodiscard,lazy_journal_init=1", self._image)
        at.mkdir(exist_ok=True)
        self._mount()
        (at / "lost+found").rmdir()
        give(at)

    def _mount(self):
        run("mount", "-o", "loop,noatime", self._image, self.at)
        run("losetup", "--direct-io=on", subprocess.check_output(["findmnt", "-no", "SOURCE", self.at], text=True).strip())

    def power_cut(self):
        descriptor = os.open(self.at, os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
        finally:
            os.close(descriptor)

    def power_on(self):
        self._unmount()
        self._mount()

    def close(self):
        self._unmount()


class OnDisk:
    """What the hosts of all systems have in common."""

    disk_type = RealDisk

    def drop_cache(self):
        """Empties the kernel's cache of its tables."""
        for path in (self.pgdata / "base").glob("*/*"):
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def processor_seconds(self):
        return int((self.group / "cpu.stat").read_text(encoding="ascii").split()[1]) / 1e6


class BusyHost(OnDisk, TtorchHost):
    pass


class BusyPatroniHost(OnDisk, PatroniTlsHost):
    pass


class OnDisks:
    place = "/var/tmp"

    def __init__(self, gigabytes):
        self.data_megabytes = int(gigabytes * 1200) + (WAL_MEGABYTES if gigabytes else IDLE_MEGABYTES)
        # A host that is nearly full behaves differently, and so does one whose slots keep little WAL.
        super().__init__(postgresql={"parameters": dict(PARAMETERS), "slot_keep": "2GB", "diverged_keep": "1GB"})


class BusyHosts(OnDisks, TtorchHosts):
    member_type = BusyHost

    def restart_standby(self, standby):
        standby.ttorch("restart", standby.name, "--yes", timeout=120)


class ReleasedHosts(BusyHosts):
    """Runs the newest release."""

    def _copy_programs(self):
        super()._copy_programs()
        self.build = Programs(RELEASES[-1]).make().build
        for program in PROGRAMS:
            shutil.copy2(self.build / program, self.directory / "bin")


class BusyPatroniHosts(OnDisks, PatroniTlsHosts):
    member_type = BusyPatroniHost


SYSTEMS = {"ttorch": (BusyHosts, Router), str(RELEASES[-1]): (ReleasedHosts, Router), "Patroni": (BusyPatroniHosts, PatroniHAProxy)}
