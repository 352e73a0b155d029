"""Runs the playbook of docs/examples/ansible against hosts that boot. TTORCH_ANSIBLE can name another ansible-playbook."""
import http.server
import json
import os
import re
import subprocess
import threading

from booted import NETWORK, waited
from cluster import SOURCE

EXAMPLE = SOURCE / "docs/examples/ansible"
SECRET = "hush"  # every secret of these tests contains it
SECRETS = re.compile(rf"{SECRET}|\.[0-9a-f]{{64}}")  # the second form is a token
# The hosts have no sshd. Ansible calls this with options, an address and a command.
SSH = """#!/bin/bash
[ "${!#}" != ControlPersist ] || exit 0
address=${*: -2:1} command=${!#}
[ -e "$TTORCH_PIDS/$address" ] || { echo "ssh: connect to host $address port 22: No route to host" >&2; exit 255; }
exec nsenter --target="$(cat "$TTORCH_PIDS/$address")" --mount --uts --ipc --net --pid --cgroup --wdns=/root \\
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8 HOME=/root sh -c "$command"
"""


class Web(http.server.ThreadingHTTPServer):
    """Serves the files of a directory to the hosts, and keeps what they post."""

    def __init__(self, directory):
        posts = self.posts = []

        class Handler(http.server.SimpleHTTPRequestHandler):
            def __init__(self, *arguments):
                super().__init__(*arguments, directory=directory)

            def do_POST(self):
                posts.append((self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        super().__init__((f"{NETWORK}.254", 0), Handler)
        self.url = f"http://{NETWORK}.254:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Playbook:
    """`members` and `routers` are the two groups of the inventory, and `variables` are those of all hosts."""

    def __init__(self, hosts, package):
        self.hosts, self.directory = hosts, hosts.directory / "ansible"
        self.directory.mkdir()
        self.members, self.routers, self.of_host = ["m1", "m2", "m3"], [], {}
        self.variables = {"ttorch_package": str(package), "ttorch_update_cache": False, "ansible_become": False}
        self.web = Web(self.directory)
        self.output = ""
        (self.directory / "ssh").write_text(SSH, encoding="utf-8")
        (self.directory / "ssh").chmod(0o755)

    def close(self):
        self.web.shutdown()
        self.web.server_close()

    def write_inventory(self):
        def group(names):
            return {"hosts": {name: {"ansible_host": self.hosts[name].address, **self.of_host.get(name, {})} for name in names}}
        path = self.directory / "hosts.json"
        variables = {"ansible_python_interpreter": "/usr/bin/python3", "ansible_pipelining": True, **self.variables}
        path.write_text(json.dumps({"all": {"vars": variables, "children": {
            "ttorch": group(self.members), "ttorch_routers": group(self.routers)}}}), encoding="utf-8")
        return path

    def run(self, *options, fails=False, inventory=None):
        """Returns how many tasks have changed each host. Even the most talkative output must show no secret."""
        for host in self.hosts:
            (self.directory / host.address).unlink(missing_ok=True)
            if host.machine and host.machine.poll() is None:
                (self.directory / host.address).write_text(str(host.init()), encoding="utf-8")
        environment = {**os.environ, "TTORCH_PIDS": str(self.directory), "ANSIBLE_SSH_EXECUTABLE": str(self.directory / "ssh"),
                       "ANSIBLE_SSH_TRANSFER_METHOD": "piped", "LC_ALL": "C.UTF-8",
                       "ANSIBLE_LOCAL_TEMP": str(self.directory / "local"), "PYTHONDONTWRITEBYTECODE": "1"}
        done = subprocess.run([os.environ.get("TTORCH_ANSIBLE", "ansible-playbook"), "-vvv", "--diff", "-i",
                               inventory or self.write_inventory(), "ttorch.yml", *options], cwd=EXAMPLE, env=environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.output = done.stdout
        assert (done.returncode != 0) == fails, done.stdout[-8000:]
        assert not [line for line in done.stdout.splitlines() if SECRETS.search(line)]
        return {host: int(count) for host, count in re.findall(r"^(m\d) +:.* changed=(\d+)", done.stdout, re.MULTILINE)}

    def refuse(self, words, *options):
        """The run fails with these words, and has changed nothing."""
        assert not any(self.run(*options, fails=True).values())
        assert words in self.output, self.output[-4000:]

    def wait_whole(self):
        def streams(status):
            return status and status["fresh"] and status["open"] and sorted(
                row["name"] for row in status["members"] if row["state"] in ("running", "streaming")) == sorted(self.members)
        waited(lambda: all(streams(self.hosts[name].status()) for name in self.members), 60, "every member works")
