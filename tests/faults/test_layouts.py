"""`ttorch init` on a host without systemd and without packages of PostgreSQL. Each test has its own /etc, /run and /var/lib."""
import subprocess

import pytest

import hosts  # noqa: F401: first, because it knows where the others are
from cluster import BUILD, postgres_programs

# The directory of the programs is not called bin, so they look for their other files where they were built to be.
HOST = """
set -e
mount -t tmpfs none /run; mount -t tmpfs none /var/lib; mount -t tmpfs none /opt; mount -t tmpfs none /srv
mkdir /srv/upper /srv/work /opt/client /opt/ttorch
mount -t overlay -o lowerdir=/etc,upperdir=/srv/upper,workdir=/srv/work none /etc
rm -rf /etc/ttorch /etc/os-release; echo 'ID=rhel' >/etc/os-release
cp -aH "$PROGRAMS" /opt/pg
for path in /usr/lib/postgresql /usr/share/postgresql; do # where the copy of an unpacked Debian package expects its files
    [ ! -d "$PROGRAMS/../../../../..$path" ] || mount --bind "$PROGRAMS/../../../../..$path" "$path"
done
cp "$BUILD/cli/ttorch" "$BUILD/daemon/ttorchd" "$BUILD/guard/ttorch-guard" /opt/ttorch
for programs in /usr/lib/postgresql/*/bin; do mount -t tmpfs none "$programs"; done
mount --bind /dev/null /usr/bin/psql
ip link set lo up
cd /
init() { ttorch init --address 127.0.0.1 --member m1 "$@"; }
offer() { printf '#!/bin/sh\\necho %s\\n' "$1" >/opt/client/pg_config; chmod 755 /opt/client/pg_config; }
"""


def on_bare_host(script):
    alone = ["unshare", "--mount", "--net", "--pid", "--ipc", "--fork", "--mount-proc", "--kill-child"]
    variables = {"PATH": "/opt/ttorch:/opt/client:/usr/sbin:/usr/bin", "LC_ALL": "C.UTF-8", "BUILD": BUILD,
                 "PROGRAMS": postgres_programs(), "LIMIT": "30"}
    done = subprocess.run([*alone, "bash", "-c", HOST + script], env=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.mark.parametrize("before, options, said", [
    ("offer /opt/client", "", "dnf install postgresql19-server"),
    ("", "--bin-directory /opt/client", "/opt/client has no PostgreSQL server"),
    ("mkdir /opt/17; mv /opt/pg /opt/17/bin", "--bin-directory /opt/17", "Use --bin-directory /opt/17/bin."),
    ("rm /opt/pg/pg_waldump", "--bin-directory /opt/pg", "/opt/pg/pg_waldump is missing"),
    ("chmod 700 /opt/pg", "--bin-directory /opt/pg", "cannot run /opt/pg/postgres"),
    ("offer /opt/pg; sed -i /^postgres:/d /etc/passwd", "", "useradd --system"),
    ("offer /opt/pg", "--data-directory /opt/pg", "is not a data directory"),
    ("offer /opt/pg", "--data-directory /srv", "is a mount point"),
    ("offer /opt/pg", "--data-directory /opt/client/data", "cannot write to /opt/client"),
])
def test_init_refuses_before_it_writes(before, options, said):
    assert said in on_bare_host(f"{before}\nif init {options}; then exit 1; fi; test ! -e /etc/ttorch; test -z \"$(ls /var/lib)\"")


def test_init_refuses_a_unit_that_would_lose_its_settings():
    """A script imitates systemctl, and a mount the server's cgroup. After the remedy, init gets as far as its question."""
    said = on_bare_host("""
        chmod 755 /opt; mkdir -p /run/systemd/system; install -d -o postgres /srv/pg /etc/pg /run/postgresql
        printf '#!/bin/sh\\n[ $1 != show ] || cat /srv/unit\\n' >/opt/client/systemctl; chmod 755 /opt/client/systemctl
        runuser -u postgres -- /opt/pg/initdb --no-sync /srv/pg/data >/dev/null
        mv /srv/pg/data/postgresql.conf /etc/pg
        runuser -u postgres -- /opt/pg/pg_ctl start -D /srv/pg/data -l /srv/pg/log -o --config-file=/etc/pg/postgresql.conf
        pid=$(head -n 1 /srv/pg/data/postmaster.pid)
        echo 0::/system.slice/shop.service >/srv/cgroup; mount --bind /srv/cgroup /proc/$pid/cgroup
        for command in /opt/start-shop '/opt/pg/postgres -D /srv/pg/data --config-file=/etc/pg/postgresql.conf'; do
            printf '%s\\n' Id=shop.service ActiveState=active MainPID=$pid "ExecStart={ argv[]=$command ; ignore_errors=no }" >/srv/unit
            if init --adopt /srv/pg/data; then exit 1; fi
            test ! -e /etc/ttorch; echo NEXT
        done
        runuser -u postgres -- /opt/pg/pg_ctl stop -D /srv/pg/data -m immediate
        """)
    script, direct, _ = said.split("NEXT")
    assert "shop.service reads its settings in /etc/pg/postgresql.conf" in script and "Continue?" not in script, said
    assert "shop.service will no longer start" in direct and "Continue?" in direct, said


def test_init_records_pg_config_and_says_what_to_type():
    """ttorchd's PATH has no pg_config. `doctor` names an enforcing SELinux."""
    said = on_bare_host("""
        offer /opt/pg
        line=$(init --data-directory /srv/new/data/ | grep -- --config)
        rm /opt/client/pg_config
        $line >/srv/log 2>&1 &
        until ttorch psql -- -Atc 'SHOW data_directory'; do
            kill -0 $! && [ $SECONDS -lt $LIMIT ] || { cat /srv/log; exit 1; }
            sleep 0.2
        done
        init m2
        mount -t tmpfs none /sys/fs; mkdir /sys/fs/selinux; echo 1 >/sys/fs/selinux/enforce
        ttorch doctor || true
        """)
    assert "/srv/new/data\n" in said and "ttorch join 127.0.0.1" in said and "SELinux is enforcing" in said
    assert "systemctl" not in said
