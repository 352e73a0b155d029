"""Hosts whose programs all run on glibc 2.34, in the root of el9.sh. They have no systemd, so the test starts ttorchd."""
import contextlib
import os
import signal
import subprocess

import pgdg
from booted import ROOTS, Host, Hosts, waited
from disks import run
from hosts import NETNS

POSTGRES_USER = 26
BOOT = """
mount -t proc proc "$1/proc"
mount --rbind /dev "$1/dev"
mount -t tmpfs none "$1/dev/shm"
hostname "$2"
exec chroot "$1" /bin/sh -c 'touch /run/booted; while :; do sleep 1000; done'
"""
# RHEL 9 tells GnuTLS what it may use. Like its policy FIPS, this one has neither X25519 nor ChaCha20, and no exchange with a shared key.
CRYPTO_POLICY = """\
[global]
override-mode = allowlist
[overrides]
secure-hash = SHA256
secure-hash = SHA384
tls-enabled-mac = AEAD
tls-enabled-group = GROUP-SECP256R1
enabled-curve = SECP256R1
secure-sig = ECDSA-SECP256R1-SHA256
tls-enabled-cipher = AES-256-GCM
tls-enabled-kx = ECDHE-ECDSA
enabled-version = TLS1.3
[priorities]
SYSTEM=NONE
"""


class OldHost(Host):
    def make_bare(self):
        self.root = self.directory / "root"
        for part in ("upper", "work", "root"):
            (self.directory / part).mkdir()

    def boot(self):
        options = f"lowerdir={self.hosts.base},upperdir={self.directory}/upper,workdir={self.directory}/work"
        run("mount", "-t", "overlay", "none", "-o", options, self.root)
        (self.root / "etc/os-release").write_text(pgdg.OS_RELEASE, encoding="utf-8")
        self.machine = subprocess.Popen(["nsenter", f"--net={NETNS / self.name}", "unshare", "--mount", "--uts", "--ipc", "--pid", "--fork",
                                         "--kill-child", "sh", "-euc", BOOT, "sh", self.root, self.name],
                                        stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def wait_up(self):
        waited((self.root / "run/booted").exists, 30, f"{self} has booted")

    def power_cut(self):
        """The end of its first process ends all others."""
        os.kill(self.init(), signal.SIGKILL)
        self.machine.wait()

    def command(self, *words, user=0):
        return ["nsenter", f"--target={self.init()}", "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wd", f"--setuid={user}",
                f"--setgid={user}", "env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "LC_ALL=C.UTF-8",
                "GNUTLS_SYSTEM_PRIORITY_FILE=/etc/gnutls.config", "GNUTLS_SYSTEM_PRIORITY_FAIL_ON_INVALID=1", *map(str, words)]

    def start_daemon(self):
        """Does what the unit does."""
        self.type("install -d -o postgres -g postgres -m 700 /var/lib/ttorch; install -d -o postgres -g postgres /run/ttorch")
        with (self.directory / "console").open("ab") as log:
            subprocess.run(self.command("sh", "-c", "ttorchd --config /etc/ttorch/ttorch.yaml &", user=POSTGRES_USER),
                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=True)

    def journal(self, unit=None):
        with contextlib.suppress(FileNotFoundError):
            return self.console()
        return ""


class OldHosts(Hosts):
    host_type = OldHost

    def __init__(self):
        super().__init__("el9")
        self.base = ROOTS / "el9"

    def close(self):
        for host in self.hosts:
            if host.machine and host.machine.poll() is None:
                host.power_cut()
            if host.machine:
                run("umount", host.root)
        super().close()
