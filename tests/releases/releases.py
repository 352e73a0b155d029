"""The releases that users run, and their programs, built from git.

A new release is one more line in RELEASES: its version, its commit, and the protocol of its members (PROTOCOL_VERSION in
model/topology.h).
"""
import dataclasses
import os
import pathlib
import shutil
import subprocess
import sys

from cluster import BUILD, PROGRAMS, SOURCE


@dataclasses.dataclass(frozen=True)
class Release:
    version: str
    commit: str
    protocol: int

    def __str__(self):
        return self.version


RELEASES = (
    Release("0.2.0", "98053ae9e68d9fb4ec62b1c2fa875565d5cd34a2", 1),
    Release("0.3.0", "203060d9d39639537de984d81fad4756471ef41c", 2),
    Release("0.4.0", "f438b0dcb0fed5123bf5d2d6a09d725a789abe88", 3),
    Release("0.5.0", "413ee2fa6db3dd8488932d1a8a1cbb53cb202598", 3),
)
PROMISING = RELEASES[3:]  # from 0.5.0 on, no key, enumerated value, exit code or metric can disappear
TARGETS = (*PROGRAMS, "config/settings-table")


class NotBuilt(Exception):
    """Says why there are no programs of a release."""


def run(*command, seconds=600):
    """The releases were built with Debian's gcc. They lack the flag in meson.build that gcc 15 and later need."""
    return subprocess.run(command, capture_output=True, text=True, timeout=seconds, check=False, stdin=subprocess.DEVNULL,
                          env={**os.environ, "GIT_TERMINAL_PROMPT": "0", "CC": "/usr/bin/gcc"})


def git(*words):
    """The clone may belong to another user, as in a container."""
    return run("git", "-c", "safe.directory=*", "-C", str(SOURCE), *words)


def require_commit(release):
    """A shallow clone lacks it; then git is asked to get it."""
    def is_there():
        return git("cat-file", "-e", f"{release.commit}^{{commit}}").returncode == 0

    if not is_there():
        fetched = git("fetch", "--quiet", "origin", release.commit)
        if not is_there():
            raise NotBuilt(f"this clone lacks the commit of release {release}, {release.commit}, and git cannot get it. "
                           f"Run: git fetch --unshallow\n{fetched.stderr}")


class Programs:
    """A release's source and its programs, in build/released/, where later runs find them."""

    def __init__(self, release):
        self.release = release
        self.directory = BUILD / "released" / f"{release}-{self._system()}"
        self.source, self.build = self.directory / "source", self.directory / "build"
        self.packages = self.directory.with_name(f"{release}-packages")

    @staticmethod
    def _system():
        """The programs fit the libraries of one Debian."""
        lines = pathlib.Path("/etc/os-release").read_text(encoding="utf-8").splitlines()
        return next((line.split("=")[1] for line in lines if line.startswith("VERSION_CODENAME=")), "debian")

    def make(self):
        """Unpacks and builds what is not there yet."""
        require_commit(self.release)
        if not (self.directory / "complete").exists():
            shutil.rmtree(self.directory, ignore_errors=True)
            self.unpack(self.source)
            self._do("/usr/bin/meson", "setup", self.build, self.source, "-Dtests=false", "--buildtype=plain", "-Dc_args=-w -pipe")
            self._do("ninja", "-C", self.build, *TARGETS, *(["router/ttorch-router"] if (self.source / "router").exists() else []))
            (self.directory / "complete").touch()
        return self

    def unpack(self, directory):
        """Puts the source into a new directory, and returns that."""
        require_commit(self.release)
        directory.mkdir(parents=True)
        archive = directory / "source.tar"
        self._do("git", "-c", "safe.directory=*", "-C", SOURCE, "archive", "--output", archive, self.release.commit)
        self._do("tar", "-C", directory, "-xf", archive)
        archive.unlink()
        return directory

    def make_packages(self):
        """Builds the portable packages with the release's own ./dev, unless they are there."""
        require_commit(self.release)
        if not self.packages.exists():
            source = self.directory.with_name(f"{self.release}-packaging")
            shutil.rmtree(source, ignore_errors=True)
            self.unpack(source)
            self._do("git", "init", "--quiet", source)  # ./dev asks git for the list of files
            self._do(source / "dev", "package", seconds=3600)
            (source / "build/package").rename(self.packages)
            shutil.rmtree(source)

    def _do(self, *command, **options):
        done = run(*map(str, command), **options)
        if done.returncode != 0:
            raise NotBuilt(f"release {self.release}: {command[0]} failed:\n{(done.stdout + done.stderr)[-3000:]}")


if __name__ == "__main__":  # ./dev test builds them first, because several tests run at once
    if sys.argv[1] == "packages":
        Programs(RELEASES[-1]).make_packages()
    else:
        for each in RELEASES[-1:] if sys.argv[1] == "newest" else RELEASES[:-1]:
            Programs(each).make()
