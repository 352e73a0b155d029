"""A run founds each common shape of cluster once. Tests start from a copy of that cluster, taken after it was stopped.

A copy needs the same paths and ports as its original. Each part of a run has its own /tmp and network, so its first
cluster always gets the same ones. Without namespaces, $TEST_COPIES is not set, and each test founds its cluster.
"""
import fcntl
import hashlib
import os
import pathlib
import shutil
import signal
import subprocess

import processes

STORE = os.environ.get("TEST_COPIES")
PLACE = pathlib.Path("/tmp/tt-first")
PORTS = range(14100, 14400)  # below those of ports.py


def claim_place():
    """Makes PLACE, unless another cluster has it."""
    if STORE is None or PLACE.exists():
        return False
    PLACE.mkdir(mode=0o700)
    return True


def digest_files(cluster):
    """Of all that decides what a founding makes. The keys are random, and come with the copy."""
    digest = hashlib.sha256()
    for path in sorted(cluster.directory.rglob("*")):
        digest.update(f"{path} {path.is_mount()} {path.lstat().st_mode} {path.lstat().st_size if path.is_file() else 0}".encode())
        if path.suffix == ".yaml":
            digest.update(path.read_bytes())
    return digest.hexdigest()


def shut_down(cluster):
    """The daemons end first, so that none hands over or changes the rule. The standbys get the primary's last record."""
    servers = [cluster.primary(), *cluster.standbys()]
    for member in cluster.members:
        member.signal(signal.SIGSTOP)
    for member in cluster.members:
        member.kill_daemon(restart=False)
    for member in servers:
        os.kill(member.postmaster(), signal.SIGINT)
        cluster.wait(lambda: not member.postmaster(), 30, f"{member} stops its PostgreSQL")
    processes.kill_all_in(cluster.directory)


def fill(cluster):
    """Gives a cluster that has never run the files of one that was founded with its settings."""
    copy = pathlib.Path(STORE, digest_files(cluster))
    with copy.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not copy.exists():
            shut_down(cluster.found())
            new = copy.with_suffix(".new")
            shutil.rmtree(new, ignore_errors=True)
            new.mkdir()
            subprocess.run(["cp", "-a", "--sparse=always", *(path for path in PLACE.iterdir() if path.name != "bin"), new], check=True)
            new.rename(copy)
    for member in cluster.members:
        shutil.rmtree(member.directory)
    subprocess.run(["cp", "-a", *copy.iterdir(), PLACE], check=True)
