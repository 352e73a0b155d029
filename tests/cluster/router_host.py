"""An application's host without systemd, on which a user without privileges types the commands of docs/ROUTER.md."""
import re
import shutil
import subprocess
import tempfile

from cluster import BUILD, as_user, free_ports, give, postgres_programs


class RouterHost:
    def __init__(self, cluster, name):
        self.cluster, self.name = cluster, name
        self.home = cluster.directory / tempfile.mkdtemp(dir=cluster.directory)
        self.directory, self.settings = self.home / "router", self.home / "router.env"
        self.port, self.read_port = free_ports(2)
        self.member = f"127.0.0.1:{cluster.members[0].peer_port}"
        self.process = self.token = None
        give(self.home)
        shutil.copy2(BUILD / "router/ttorch-router", self.home)
        self.token = self.add()

    def add(self):
        """Returns a new token for this host's name."""
        member = self.cluster.members[0]
        if self.token is not None:
            member.ttorch("router", "remove", self.name, "--yes")
        return re.search(r"ttorch join \S+ (\S+)", member.ttorch("router", "add", self.name))[1]

    def options(self, line):
        for there, here in {"10.0.0.1": self.member, " TOKEN": f" {self.token}", "=TOKEN": f"={self.token}",
                            "/var/lib/ttorch-router": str(self.directory), "/etc/ttorch/": f"{self.home}/"}.items():
            line = line.replace(there, here)
        return {"args": as_user(["/bin/bash", "-ec", line]), "cwd": self.home, "text": True, "stderr": subprocess.STDOUT,
                "env": {"PATH": f"{self.home}:{self.cluster.directory}/bin:{postgres_programs()}:/usr/bin:/bin", "HOME": str(self.home),
                        "LC_ALL": "C.UTF-8", "PGPASSWORD": "word", "TTORCH_ROUTER_DIRECTORY": str(self.directory)}}

    def type(self, line, code=0, answer=""):
        """Returns all that the line has printed. With `code` None, it can end in any way."""
        done = subprocess.run(**self.options(line), input=answer, stdout=subprocess.PIPE, timeout=120, check=False)
        assert code in (None, done.returncode), f"{line}\nexit {done.returncode}\n{done.stdout}"
        return done.stdout

    def join(self, more="", code=0):
        return self.type(f"ttorch join 10.0.0.1 TOKEN --file router.env --state-directory router {more}", code)

    def ports(self):
        return f"--port {self.port} --read-port {self.read_port}"

    def start(self, line):
        """`line` must replace its shell with the router."""
        with (self.cluster.directory / f"{self.name}.log").open("a", encoding="utf-8") as log:
            self.process = subprocess.Popen(**self.options(line), stdin=subprocess.DEVNULL, stdout=log)
        self.type("ttorch status --wait 60")

    def start_as_printed(self, printed):
        self.start(re.search(r"^Start the router: \((.*)\)$", printed, re.MULTILINE)[1])

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        self.process = None

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        self.stop()
        self.cluster.members[0].ttorch("router", "remove", self.name, "--yes", check=False)
