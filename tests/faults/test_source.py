"""The commands of "From source" in INSTALL.md. To save minutes, the existing build takes the place of a new clone's."""
import json
import os
import re
import subprocess

import pytest

from cluster import BUILD, SOURCE

CHAPTER = (SOURCE / "docs/INSTALL.md").read_text(encoding="utf-8").split("\n## From source\n")[1].split("\n## ")[0]
PACKAGES, _CLONE, SET_UP, INSTALL, SET_UP_ELSEWHERE, _DISABLE, UNINSTALL = re.findall(r"^# (.*)$", CHAPTER, re.MULTILINE)
INSTALL += " --no-rebuild"  # the build need not have the unit tests
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8"}

# The host is this machine with an empty /usr/local, and a copy of /etc. It has no ttorch, and no systemd runs there.
MOUNTS = """
mount -t tmpfs none "$1" && mkdir "$1/upper" "$1/work" && ln -s "$2" "$1/build-source"
mount -t overlay -o "lowerdir=/etc,upperdir=$1/upper,workdir=$1/work" none /etc
for path in /usr/local /run /var/log; do mount -t tmpfs -o mode=755 none "$path"; done
rm -rf /etc/ttorch && sed -i /^ttorch-router:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow
echo ready
exec cat
"""


def type_line(line, *prefix, cwd=None, fails=False, **variables):
    done = subprocess.run([*prefix, "sh", "-ec", line], cwd=cwd, env=ENVIRONMENT | variables, stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=80, check=False)
    assert (done.returncode != 0) == fails, f"{line}: exit {done.returncode}\n{done.stdout}"
    return done.stdout


@pytest.fixture
def host(tmp_path):
    """Types a line there, as root."""
    with subprocess.Popen(["unshare", "--mount", "--net", "sh", "-euc", f"ip link set lo up\n{MOUNTS}", "sh", tmp_path, BUILD],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline(), "could not mount the host's directories"
        yield lambda line, **options: type_line(line, "nsenter", f"--target={holder.pid}", "--mount", "--net", f"--wdns={tmp_path}",
                                                **options)


def set_up(line, directory, hidden, fails=False):
    """Runs `meson setup` as if the libraries with these names were not installed."""
    (directory / "pkgconfig").mkdir()
    for place in type_line("pkg-config --variable=pc_path pkg-config").strip().split(":"):
        for name in os.listdir(place) if os.path.isdir(place) else ():
            if not re.fullmatch(f"({hidden})[.]pc", name) and not (directory / "pkgconfig" / name).is_symlink():
                (directory / "pkgconfig" / name).symlink_to(f"{place}/{name}")
    return type_line(line.replace("build-source", str(directory / "build")), cwd=SOURCE, fails=fails,
                     PKG_CONFIG_LIBDIR=str(directory / "pkgconfig"), CMAKE="/nonexistent", CC="gcc")


def test_install_try_and_remove(host):
    host(f"DESTDIR=$PWD/staged {INSTALL}")
    assert "ExecStart=/usr/local/sbin/ttorchd " in host("cat staged/usr/local/lib/systemd/system/ttorchd@.service")
    host("test ! -e /etc/ttorch && ! getent passwd ttorch-router && test -z \"$(ls /usr/local)\"")

    host(INSTALL)
    host("test -d /etc/ttorch && getent passwd ttorch-router && test -s /usr/local/share/man/man5/ttorch.yaml.5")
    host("systemd-analyze verify --man=no ttorchd@ttorch.service ttorch-router.service")  # it looks for the units and their programs
    assert "all members stream" in host("ttorch demo --rounds 0")  # it finds ttorchd, and ttorchd finds the guard

    host(UNINSTALL)
    assert host("find /usr/local ! -type d") == ""


def test_another_prefix_without_the_libraries_of_the_tests(tmp_path):
    set_up(SET_UP_ELSEWHERE.replace("-Dtests=false", ""), tmp_path, "cmocka|ldns")
    installed = json.loads((tmp_path / "build/meson-info/intro-installed.json").read_text(encoding="utf-8")).values()
    assert {"/opt/ttorch/sbin/ttorchd", "/opt/ttorch/sbin/ttorch-guard", "/opt/ttorch/bin/ttorch",
            "/usr/local/lib/systemd/system/ttorchd@.service"} <= set(installed)
    assert "ExecStart=/opt/ttorch/sbin/ttorchd " in (tmp_path / "build/systemd/ttorchd@.service").read_text(encoding="utf-8")


def test_one_message_names_the_missing_packages(tmp_path):
    said = set_up(SET_UP, tmp_path, "yaml-0.1|libuv|raft", fails=True)
    assert re.findall(r"\(package (\S+)\)", said) == ["libuv1-dev", "libyaml-dev", "libraft-dev"]
    wanted = re.findall(r"'(lib[\w.+-]+-dev)'|\(package ([\w-]+)\)", (SOURCE / "meson.build").read_text(encoding="utf-8"))
    assert {"".join(names) for names in wanted} - set(PACKAGES.split()) == {"libraft-dev"}
