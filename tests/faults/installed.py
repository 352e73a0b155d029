"""Three hosts on which the README's commands were typed, with ttorch's standard paths and ports, and with host names.

Each has its own /etc, /var/lib and /run in memory. Unlike the hosts of tests/hosts they do not boot, so they are ready in
seconds: `systemctl` there is a script that starts ttorchd as the unit file does.
"""
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time

from hosts import NETNS, ControlGroups, Network, address  # first: it knows where the others are
import processes
from cluster import Cluster, Member, as_user, postgres_programs
from disks import run

DOMAIN = "example.test"
PASSWORD = "of-the-superuser"
DATA_DISK = "/var/lib/postgresql"
INODES = 8000  # of that disk: room for a data directory and its clone

SYSTEMCTL = """#!/bin/sh
for unit; do :; done
runs() { kill -0 "$(cat "/run/$unit.pid")"; } 2>/dev/null
case " $* " in
*" is-failed "*) ! runs ;;
*" start "*)
    runs && exit
    install -d -o postgres -g postgres -m 0700 /var/lib/ttorch
    install -d -o postgres -g postgres /run/ttorch
    setsid AS_USER ttorchd --config "/etc/ttorch/${unit#*@}.yaml" </dev/null >>"$JOURNAL" 2>&1 &
    echo $! >"/run/$unit.pid"
    ;;
esac
"""

# $1: the host's directory, $2: its name, $3: PostgreSQL's programs. It copies those, so that a test can update them.
MOUNTS = f"""
mount -t tmpfs none "$1"
for path in /etc /var/lib /usr/lib/postgresql; do
    mkdir -p "$1/upper$path" "$1/work$path"
    mount -t overlay -o "lowerdir=$path,upperdir=$1/upper$path,workdir=$1/work$path" none "$path"
done
for path in /run /dev/shm /etc/postgresql; do mkdir -p "$path" && mount -t tmpfs none "$path"; done
mkdir -p /run/systemd/system
rm -rf /etc/ttorch /var/lib/ttorch /etc/hosts /etc/resolv.conf
mount -t tmpfs -o size=1g,nr_inodes={INODES},mode=0755 none {DATA_DISK}
install -d -o postgres -g postgres /run/postgresql {DATA_DISK}
cp -a "$3/." "$1/programs"
mount --bind "$1/programs" "$3"
usual=/usr/lib/postgresql/$("$3/postgres" --version | grep -oE '[0-9]+' | head -n 1)
[ -e "$usual" ] || ln -s "$(dirname "$3")" "$usual"
hostname "$2"
echo ready
exec cat
"""


class InstalledHost(Member):
    """Its paths, such as `pgdata`, lead from here into that host."""

    def __init__(self, cluster, name, _peer_port, _postgres_port):
        super().__init__(cluster, name, 7432, 5432)
        self.address, self.host_name = address(int(name.removeprefix("m"))), f"{name}.{DOMAIN}"
        self.directory.mkdir()
        self._holder = subprocess.Popen(  # it keeps the namespaces
            ["unshare", "--mount", "--uts", "--ipc", "sh", "-euc", MOUNTS, "sh", self.directory, name, postgres_programs()],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._holder.stdout.readline(), f"{name}: could not mount its directories"
        self.config, self.pgdata = self.path("/etc/ttorch/ttorch.yaml"), self.path(f"{DATA_DISK}/main")
        self.socket = self.path("/var/lib/ttorch/ttorchd.sock")
        self.group = cluster.groups.add(name)

    def path(self, there):
        return pathlib.Path(f"/proc/{self._holder.pid}/root{there}")

    def enter(self, *words):
        """The command line that runs this as root there."""
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', self.group / "cgroup.procs", "nsenter", f"--net={NETNS / self.name}",
                "--target", str(self._holder.pid), "--mount", "--uts", "--ipc", "env", "-i", "LC_ALL=C.UTF-8",
                f"PATH={self.cluster.directory}/bin:/usr/sbin:/usr/bin", f"JOURNAL={self.log_file}", *words]

    def type(self, line, check=True):
        """Returns what it printed; without `check`, the finished process, whose `stdout` has its errors, too."""
        done = subprocess.run(self.enter("sh", "-ec", line), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=40, check=False)
        assert not check or done.returncode == 0, f"{self}: {line}: exit {done.returncode}\n{done.stdout}"
        return done.stdout if check else done

    def conninfo(self):
        return f"{super().conninfo()} password={PASSWORD}"

    # ---- processes ----

    def _pid(self, file):
        with contextlib.suppress(OSError, ValueError):
            pid = int(file.read_text(encoding="utf-8").split("\n", 1)[0])
            return pid if processes.is_alive(pid) else None
        return None

    def postmaster(self):
        return self._pid(self.pgdata / "postmaster.pid")

    def runs(self):
        return self._pid(self.path("/run/ttorchd@ttorch.pid"))

    def signal(self, number):
        os.kill(self.runs(), number)

    def _is_ending(self):
        """ttorchd no longer runs, but one of its threads may. Until it is reaped, `systemctl` would start no other."""
        with contextlib.suppress(OSError, ValueError):
            pid = int(self.path("/run/ttorchd@ttorch.pid").read_text(encoding="utf-8"))
            return not processes.is_alive(pid) and os.path.exists(f"/proc/{pid}")
        return False

    def start(self):
        self.cluster.wait(lambda: not self._is_ending(), 10, f"the former ttorchd of {self} is gone")
        self.type("systemctl start ttorchd@ttorch")

    def wait_exit(self, timeout=30):
        self.cluster.wait(lambda: not self.runs(), timeout, f"ttorchd of {self} exits")

    def restart(self):
        """As `systemctl restart`: PostgreSQL keeps running."""
        self.signal(signal.SIGUSR1)
        self.wait_exit()
        self.start()

    def kill_everything(self):
        (self.group / "cgroup.kill").write_text("1", encoding="utf-8")
        while "populated 1" in (self.group / "cgroup.events").read_text(encoding="utf-8"):
            time.sleep(0.005)

    def close(self):
        self.kill_everything()
        self._holder.communicate()

    # ---- its network ----

    def know_names(self, known=True):
        """Without them it asks the name server, which never answers."""
        lines = [f"{host.address} {host.host_name}\n" for host in self.cluster.members]
        lines.append(f"{self.cluster.network.outside} client.{DOMAIN}\n")
        self.path("/etc/hosts").write_text("127.0.0.1 localhost\n" + ("".join(lines) if known else ""), encoding="utf-8")

    @contextlib.contextmanager
    def firewall(self, port):
        """New connections of other hosts to this port get no answer. Those that exist continue."""
        def rule(*words):
            run("ip", "-n", self.name, "rule", *words)
        peers = [line.split()[3].rpartition(":") for line in self.type(f"ss -Htn state established sport = {port}").splitlines()]
        for peer, _, peer_port in peers:
            rule("add", "priority", 10, "to", peer, "dport", peer_port, "lookup", "main")
        rule("add", "priority", 11, "ipproto", "tcp", "sport", port, "blackhole")
        try:
            yield
        finally:
            for priority in [11, *len(peers) * [10]]:
                rule("delete", "priority", priority)


class Installed(Cluster):
    member_type = InstalledHost

    def __init__(self):
        self.network, self._groups = Network(), None
        self.printed = {}  # by `ttorch init` and `ttorch join`, for each host
        self._name_server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._name_server.bind((self.network.outside, 53))
        super().__init__(3)

    @property
    def groups(self):
        self._groups = self._groups or ControlGroups(self.directory)
        return self._groups

    def _write_files(self):
        self.directory.chmod(0o755)
        self.program("systemctl").write_text(SYSTEMCTL.replace("AS_USER", " ".join(as_user([]))), encoding="utf-8")
        self.program("systemctl").chmod(0o755)
        for host in self.members:
            self.network.add(host)
            host.path("/etc/resolv.conf").write_text(f"nameserver {self.network.outside}\n", encoding="utf-8")
            host.know_names()

    def start(self):
        first = self.members[0]
        self.printed[first] = first.type(f"ttorch init m2 m3 --address {first.host_name}")
        first.type(f"runuser -u postgres -- psql -c \"ALTER ROLE postgres PASSWORD '{PASSWORD}'\"")

        def join(host, line):
            self.printed[host] = host.type(f"{line} --address {host.host_name}")
        with concurrent.futures.ThreadPoolExecutor() as people:
            list(people.map(join, self.members[1:], join_lines(self.printed[first])))
        return self

    def keep_logs(self, directory):
        super().keep_logs(directory)
        for host in self.members:
            for log in host.path("/var/lib/ttorch/postgresql").glob("*.log"):
                shutil.copy(log, directory / f"{host}-{log.name}")

    def close(self):
        for ledger in self._ledgers:
            ledger.stop()
        for host in self.members:
            host.close()
            self.network.remove(host)
        self._name_server.close()
        self.groups.close()
        self.network.close()
        shutil.rmtree(self.directory)


def join_lines(printed):
    return [line.strip() for line in printed.splitlines() if line.strip().startswith("ttorch join ")]
