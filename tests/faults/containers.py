"""Imitates containers with namespaces: each has its own processes, network, host name and root directory, and only variables."""
import contextlib
import itertools
import os
import pathlib
import re
import secrets
import shutil
import signal
import subprocess
import tempfile
import time

import psycopg2
import psycopg2.errors

from cluster import BUILD, NEIGHBOURS, SOURCE, postgres_programs, user
from limit import WaitedTooLong

VOLUME = "/var/lib/postgresql/data"
PROGRAMS = ("daemon/ttorchd", "guard/ttorch-guard", "cli/ttorch", "router/ttorch-router")
NETWORK, BRIDGE = "10.140.0", "containers"
LINKS = (f"container{number}" for number in itertools.count())
# The hardware address follows the IP address, as in Docker. So no neighbour remembers a wrong one.
PLUG = f"""set -e
test=$1 link=$2 number=$3; shift 3
ip link add eth0 address 02:00:00:00:00:0$number type veth peer name $link netns $test
nsenter -t $test -n ip link set $link master {BRIDGE} up
printf 'address add {NETWORK}.%s/24 dev eth0\\nlink set eth0 up\\nlink set lo up\\n' $number | ip -batch -
exec "$@"
"""
ENTER = f"""set -e
top=$1 name=$2 volume=$3 bin=$4; shift 4
hostname "$name"
mount -t tmpfs -o mode=755 root "$top/root"
cd "$top/root"
for part in bin lib lib64 sbin; do ln -s usr/$part $part; done
mkdir -p usr etc dev proc run/postgresql tmp test docker-entrypoint-initdb.d .{VOLUME} var/lib/ttorch-router ".$bin"
chmod 1777 tmp run/postgresql var/lib/ttorch-router
ln -s /run var/run
for part in /usr /etc /dev "$bin"; do mount --rbind "$part" ".$part"; done
mount -t tmpfs shm dev/shm
mount -t proc proc proc
mount --bind "$top/test" test
mount --bind "$top/test/hosts" etc/hosts
mount --bind "$top/scripts" docker-entrypoint-initdb.d
[ -z "$OUTER_VOLUME" ] || {{ mount --bind "$OUTER_VOLUME" var/lib/postgresql; mkdir -p .{VOLUME}; }}
mount --bind "$volume" .{VOLUME}
exec chroot . "$@"
"""


def wait(predicate, what, seconds=30):
    deadline = time.monotonic() + seconds
    while not (result := predicate()):
        if time.monotonic() > deadline:
            raise WaitedTooLong(what)
        time.sleep(0.05)
    return result


def as_postgres(*words, uid=None):
    return ["setpriv", f"--reuid={uid or user().pw_uid}", f"--regid={user().pw_gid}", "--clear-groups", *words]


def move_data(volume):
    """Runs the manual's command for data at the top of a volume, as root."""
    page = (SOURCE / "docs/CONTAINERS.md").read_text(encoding="utf-8")
    command = re.search(f"```sh\n(cd {VOLUME} .*?)```", page, re.DOTALL)[1]
    return subprocess.run(["sh", "-c", command.replace(VOLUME, str(volume))], check=False).returncode == 0


def children(pid):
    with contextlib.suppress(OSError):
        return [int(word) for word in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="utf-8").split()]
    return []


def read_proc(pid, name):
    with contextlib.suppress(OSError):
        return pathlib.Path(f"/proc/{pid}/{name}").read_bytes().decode(errors="replace")
    return ""


class Container:
    def __init__(self, site, name, variables, command=("postgres",)):
        self.site, self.name, self.variables, self.command = site, name, variables, command
        self.volume = site.make_volume()
        self.log_file = site.top / f"{name}.log"
        self.process = self.link = self.uid = None
        self.installation = postgres_programs().parent if not str(postgres_programs()).startswith("/usr/") else "/usr"

    def environment(self, **changes):
        variables = {"PATH": f"/test:{NEIGHBOURS}{postgres_programs()}:/usr/sbin:/usr/bin", "LANG": "C.UTF-8", "PGDATA": VOLUME,
                     "TTORCH_CONTAINER": "1", **self.variables, **changes}
        return {name: value for name, value in variables.items() if value is not None}

    def start(self, root=False, **changes):
        """The kernel ends all its processes with the first one."""
        words = ["ttorchd", "--entrypoint", *self.command]
        self.link = next(LINKS)
        with self.log_file.open("wb") as log:
            self.process = subprocess.Popen(
                ["unshare", "--net", "sh", "-c", PLUG, "plug", str(os.getpid()), self.link, str(self.site.numbers[self.name]),
                 "unshare", "--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child", "sh", "-c", ENTER, "enter", self.site.top,
                 self.name, self.volume, self.installation, *(words if root else as_postgres(*words, uid=self.uid))],
                env=self.environment(**changes), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def first(self):
        """The id of its process 1, as the test sees it."""
        return wait(lambda: [pid for pid in children(self.process.pid) if read_proc(pid, "comm").startswith("ttorch")],
                    f"{self.name} has a process 1")[0]

    def daemon(self):
        return next((pid for pid in children(self.first()) if read_proc(pid, "comm") == "ttorchd\n"), None)

    def processes(self):
        found = [self.first()]
        for pid in found:
            found += children(pid)
        return found

    def wait_exit(self):
        status = self.process.wait(30)
        self.process = None
        subprocess.run(["ip", "link", "delete", self.link], stderr=subprocess.DEVNULL, check=False)  # the kernel does that later
        return status

    def send(self, number):
        os.kill(self.first(), number)

    def kill(self):
        if self.process is not None:
            for pid in children(self.process.pid) or [self.process.pid]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            self.wait_exit()

    def refusal(self, **changes):
        """Starts it, and returns what it has printed before it gave up."""
        assert self.start(**changes).wait_exit() != 0
        return self.log()

    def log(self):
        return self.log_file.read_text(encoding="utf-8", errors="replace") if self.log_file.exists() else ""

    def run(self, *words, timeout=60):
        """As `docker exec`."""
        return subprocess.run(["nsenter", "-t", str(self.first()), "-m", "-u", "-i", "-n", "-p", "-r", "-w",
                               *as_postgres(*words, uid=self.uid)],
                              env=self.environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout,
                              check=False)

    def is_healthy(self):
        status = self.run("ttorch", "check", "--local").returncode
        assert status in (0, 1)
        return status == 0


class Site:
    """Three members and a router, which are not started yet."""

    def __init__(self):
        subprocess.run(["ip", "-batch", "-"], text=True, check=True, input=f"""link add {BRIDGE} address 02:00:00:00:00:fe type bridge
            address add {NETWORK}.254/24 dev {BRIDGE}
            link set {BRIDGE} up\n""")
        self.top = pathlib.Path(tempfile.mkdtemp(prefix="tt-", dir="/dev/shm"))
        self.shared, self.scripts = self.top / "test", self.top / "scripts"
        for directory in (self.top / "root", self.shared, self.scripts):
            directory.mkdir()
            directory.chmod(0o777)
        for program in PROGRAMS:
            shutil.copy(BUILD / program, self.shared)
        self.key, self.password = secrets.token_hex(32), f"it's {secrets.token_hex(8)}"
        self.write(self.shared / "token", f"router.app.{secrets.token_hex(32)}\r\n")
        self.numbers = {}  # of the addresses
        self.move(1, 2, 3)
        common = {"TTORCH_MEMBERS": "db1,db2,db3", "TTORCH_KEY": self.key, "TTORCH_ROUTERS_TOKEN_FILE": "/test/token",
                  "POSTGRES_PASSWORD": self.password, "POSTGRES_USER": "owner", "POSTGRES_DB": "my shop",
                  "POSTGRES_INITDB_ARGS": "--no-sync --lc-collate='C'", "TTORCH_POSTGRESQL_BIN_DIRECTORY": str(postgres_programs()),
                  "TTORCH_POSTGRESQL_PARAMETERS": "{shared_buffers: 16MB, work_mem: 5MB}"}
        self.members = [Container(self, name, common) for name in ("db1", "db2", "db3")]
        self.router = Container(self, "router", {
            "TTORCH_ROUTER_MEMBERS": "db1,db2,db3", "TTORCH_ROUTER_TOKEN_FILE": "/test/token", "TTORCH_ROUTER_LISTEN": "*",
            "TTORCH_ROUTER_DIRECTORY": "/var/lib/ttorch-router"}, ["ttorch-router"])

    @staticmethod
    def write(path, content, mode=0o644):
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        path.chmod(mode)

    def move(self, *numbers):
        self.numbers = dict(zip(("db1", "db2", "db3", "twin", "router"), (*numbers, 8, 9)))
        self.write(self.shared / "hosts", "".join(f"{NETWORK}.{number} {name}\n" for name, number in self.numbers.items()))

    def make_volume(self):
        volume = pathlib.Path(tempfile.mkdtemp(prefix="volume-", dir=self.top))
        (volume / "lost+found").mkdir(mode=0o700)
        os.chown(volume, user().pw_uid, user().pw_gid)
        return volume

    def query(self, sql):
        """Through the router; None if that fails."""
        try:
            with contextlib.closing(psycopg2.connect(host=f"{NETWORK}.9", user="owner", password=self.password, dbname="my shop",
                                                     connect_timeout=5)) as connection, connection.cursor() as cursor:
                connection.autocommit = True
                cursor.execute(sql)
                return cursor.fetchall()
        except (psycopg2.OperationalError, psycopg2.errors.ReadOnlySqlTransaction):
            return None

    def primary(self):
        name = wait(lambda: self.query("SELECT current_setting('cluster_name') WHERE NOT pg_is_in_recovery()"), "a primary")[0][0]
        return next(member for member in self.members if member.name == name)

    def wait_healthy(self, *containers):
        for container in containers or (*self.members, self.router):
            wait(container.is_healthy, f"{container.name} is healthy")

    def close(self):
        for container in (*self.members, self.router):
            container.kill()
            print(f"---- {container.name}\n{container.log()[-5000:]}")
        subprocess.run(["ip", "link", "delete", BRIDGE], check=True)
        shutil.rmtree(self.top)
