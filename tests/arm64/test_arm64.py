"""The programs of `./dev cross` in an emulated arm64 machine, with Debian's kernel and PostgreSQL, and without a network.

qemu-user would be faster, but lacks the asynchronous I/O of libraft, and seccomp. `./dev test arm64` prepares the guest's files.
"""
import json
import os
import pathlib
import queue
import subprocess
import tarfile
import threading
import time

import pytest

BUILD = pathlib.Path(__file__).resolve().parents[2] / "build-arm64"
PROGRAMS = {"cli/ttorch": "bin", "daemon/ttorchd": "sbin", "guard/ttorch-guard": "sbin", "router/ttorch-router": "sbin"}
PATIENCE = 1800  # seconds for one command
DONE = "the command has ended with "
TTORCH = "ttorch --config /tmp/demo/m1.yaml"

# No package was configured, so this does what their scripts and systemd would have done.
SET_UP = """
export PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
busybox mount -t proc none /proc && busybox mount -t sysfs none /sys && busybox mount -t devtmpfs none /dev
mkdir -p /dev/shm && busybox mount -t tmpfs none /dev/shm && chmod 1777 /tmp && ln -s /proc/self/fd /dev/fd
test -e /bin/sh || ln -s busybox /bin/sh
busybox ip link set lo up && busybox hostname guest && echo 127.0.0.1 localhost guest >/etc/hosts
echo root:x:0:0::/root:/bin/sh >/etc/passwd && echo postgres:x:100:100::/tmp:/bin/sh >>/etc/passwd
echo root:x:0: >/etc/group && echo postgres:x:100: >>/etc/group
busybox tar -x -f /dev/nvme0n2 -C /
"""


class Guest:
    """A shell on its serial console. Its clock counts instructions, so a busy host makes no lease end."""

    def __init__(self, root, image, programs):
        # Behind a pipe, the shell prints no prompts. busybox's cat would keep that pipe locked while it waits.
        shell = "/bin/busybox stty -echo; echo ready; /bin/busybox dd bs=4k | /bin/busybox sh"
        # With fixed addresses, qemu translates each program only once.
        kernel = "root=/dev/nvme0n1 rw rootwait console=ttyAMA0 quiet panic=-1 norandmaps mitigations=off"
        self.qemu = subprocess.Popen(
            ["qemu-system-aarch64", "-machine", "virt", "-cpu", "cortex-a72", "-m", "2G", "-icount", "shift=0", "-nodefaults",
             "-nic", "none", "-display", "none", "-serial", "stdio", "-no-reboot", "-kernel", max(root.glob("boot/vmlinuz-*")),
             "-append", f'{kernel} init=/bin/busybox -- sh -c "{shell}"',
             "-drive", f"file={image},format=raw,if=none,id=root,snapshot=on",
             "-drive", f"file={programs},format=raw,if=none,id=programs", "-device", "nvme,serial=guest",
             "-device", "nvme-ns,drive=root,nsid=1", "-device", "nvme-ns,drive=programs,nsid=2"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
        self.lines = queue.Queue()
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        for line in self.qemu.stdout:
            print(line, end="", flush=True)
            self.lines.put(line)
        self.lines.put(None)

    def read_until(self, start):
        """Returns the lines before the one that starts so, and that line."""
        lines, deadline = [], time.monotonic() + PATIENCE
        while (line := self.lines.get(timeout=max(0, deadline - time.monotonic()))) is not None:
            if line.startswith(start):
                return "".join(lines), line
            lines.append(line)
        raise AssertionError("the guest has stopped")

    def type(self, command):
        self.qemu.stdin.write(f'{{ {command}; }} </dev/null; printf "\\n{DONE}%s\\n" $?\n')
        self.qemu.stdin.flush()
        printed, end = self.read_until(DONE)
        assert end == f"{DONE}0\n", f"{command}: {end}{printed}"
        return printed.strip()

    def close(self):
        self.qemu.kill()
        self.qemu.wait()


def make_image(root):
    """The image is kept beside the root, and the guest never writes to it."""
    image, new = root.with_name(f"{root.name}.ext4"), root.with_name(f"{root.name}.new")
    if not image.exists() or image.stat().st_mtime < (root / "made").stat().st_mtime:
        subprocess.run(["/sbin/mke2fs", "-q", "-F", "-t", "ext4", "-d", root, new, "3G"], check=True)
        new.rename(image)
    return image


@pytest.fixture(scope="module")
def guest(tmp_path_factory):
    root, programs = pathlib.Path(os.environ["TTORCH_GUEST"]), tmp_path_factory.mktemp("arm64") / "programs.tar"
    with tarfile.open(programs, "w") as archive:
        for program, directory in PROGRAMS.items():
            archive.add(BUILD / program, f"usr/local/{directory}/{pathlib.PurePath(program).name}")
    machine = Guest(root, make_image(root), programs)
    try:
        machine.read_until("ready")
        for command in SET_UP.strip().splitlines():
            machine.type(command)
        yield machine
    finally:
        machine.close()
        programs.unlink()


@pytest.fixture(scope="module")
def report(guest):
    """Of a cluster of three that has lost all processes of its primary while a client wrote. It keeps running."""
    demo = "ttorch demo --fault host --keep --directory /tmp/demo --json"
    guest.type(f"{demo} >/tmp/report 2>/tmp/said || {{ cat /tmp/said /tmp/report; false; }}")  # on a terminal it would draw
    return json.loads(guest.type("cat /tmp/report"))


def test_a_standby_takes_over_with_every_row(guest, report):
    assert report["rounds"][0]["to"] != report["rounds"][0]["from"]
    assert report["acknowledged"] > 0 and report["lost"] == 0
    assert "aarch64" in guest.type("cat /tmp/demo/m1/data/ttorch.needs")


@pytest.mark.usefixtures("report")
def test_a_backup_is_restored_in_the_sandbox(guest):
    """The sandbox lists system calls, and arm64 lacks the older ones, such as open and mkdir."""
    guest.type("install -d -o postgres /tmp/backups")
    guest.type(f"{TTORCH} backup enable --repository /tmp/backups --yes")
    guest.type(f"{TTORCH} backup drill")
