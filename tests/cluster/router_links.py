"""Connects to a cluster as routers do, without their ports: tests/bench/router_load.c."""
import json
import pathlib
import re
import subprocess
import tempfile

from cluster import BUILD


def add_router(member, name):
    """What `ttorch router add --json` prints."""
    return json.loads(member.ttorch("router", "add", name, "--json"))


class RouterLinks:
    """`count` routers in one process, which know `members` at first."""

    def __init__(self, cluster, members, token, count=1):
        descriptor, path = tempfile.mkstemp(prefix="router_links-", suffix=".log", dir=cluster.directory)
        self.file = pathlib.Path(path)
        with open(descriptor, "wb") as log:
            self.process = subprocess.Popen([BUILD / "tests/bench/router_load", members, str(count)], stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, env={"TTORCH_ROUTER_TOKEN": token})

    def __enter__(self):
        return self

    def __exit__(self, *_error):
        self.process.kill()
        self.process.wait()

    def log(self):
        assert self.process.poll() is None, self.file.read_text(encoding="utf-8")
        return self.file.read_text(encoding="utf-8").rpartition("\n")[0] + "\n"

    def links(self):
        return int(["0", *re.findall(r"^links (\d+)$", self.log(), re.MULTILINE)][-1])

    def heard(self):
        """{member: the fields of its last Routes}, of the members that the first router hears now."""
        members = {}
        for kind, member, rest in re.findall(r"^(routes|lost) (\S+) (.*)$", self.log(), re.MULTILINE):
            members[member] = dict(field.split("=") for field in rest.split()) if kind == "routes" else None
        return {member: routes for member, routes in members.items() if routes}
