"""What the pages say works: their commands are typed on a cluster that runs, in the order of the page. tests/checks/commands.py
says which test types the others."""
import http.server
import re
import subprocess
import sys
import threading
import time

import pytest

from cluster import BUILD, SOURCE, free_ports, give
from outside import execute

sys.path.insert(0, str(SOURCE / "tests/checks"))
import commands  # noqa: E402

PAGES = ("CLIENTS", "REPLICATION", "OPERATIONS", "RUNBOOKS", "READ_REPLICAS", "SLOTS", "MONITORING", "TROUBLESHOOTING",
         "DISASTER_RECOVERY", "CONFIGURATION", "SECURITY")
KINDS = {"PUBLISHING": ("console",)}  # test_publish.py types the other blocks
PROGRAMS = """
ttorch() {{
    [ "$*" != key ] || rm -f new.key
    case $1 in
    key) [ "$2" != rotate ] || {{ {build}/cli/ttorch --config {config} "$@"; return; }}
         {build}/cli/ttorch key --file new.key "${{@:2}}" ;;
    --url) {build}/cli/ttorch "$@" ;;
    *) {build}/cli/ttorch --config {config} "$@" ;;
    esac
}}
ttorchd() {{ {build}/daemon/ttorchd "$@"; }}
curl() {{ command curl --fail --silent --noproxy '*' "$@"; }}
cd {directory}
"""


class Chat(http.server.BaseHTTPRequestHandler):
    """Keeps what is posted to it, as a chat program would."""

    def do_POST(self):
        self.server.posted.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def chat():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Chat) as server:
        server.posted = []
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def serve_https(cluster):
    """As docs/PUBLISHING.md says. Returns m1's port."""
    subprocess.run([SOURCE / "tests/certificates.sh", cluster.directory], check=True, timeout=60)
    give(cluster.directory / "server.key")
    ports = free_ports(len(cluster.members))
    for member, port in zip(cluster.members, ports):
        member.write_config(http={"listen": "127.0.0.1", "port": port, "certificate_file": str(cluster.directory / "server.pem"),
                                  "key_file": str(cluster.directory / "server.key")})
    return ports[0]


def read_slots(cluster):
    """Stands in for the subscribers, and tells whether the slots are ready. From 17 on, an unread slot can stay unready."""
    primary = cluster.primary()
    slots = primary.get("/v1/slots")["slots"]
    is_decoding = primary.query("SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'")
    if not is_decoding or all(len(slot["ready"]) == len(cluster.members) for slot in slots):
        return True
    execute(primary, "shop", "SELECT txid_current()", "CHECKPOINT",
            "SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots WHERE database = 'shop'")
    return False


@pytest.fixture
def typed(make_cluster, monkeypatch, chat):
    """Types a line as an operator on m1 does, and says yes to each question."""
    cluster = make_cluster(3)
    port = serve_https(cluster)
    cluster.bootstrap()
    for statement in ("CREATE ROLE app LOGIN PASSWORD 'secret'", "CREATE DATABASE app OWNER app", "CREATE DATABASE shop"):
        cluster.primary().query(statement)
    monkeypatch.setenv("PGPASSWORD", "secret")
    program = cluster.directory / "page-me"
    program.write_text("#!/bin/sh\nexec cat\n", encoding="utf-8")
    program.chmod(0o755)
    config = cluster.members[0].config
    here = {"10.0.0.1:8008": f"127.0.0.1:{port}", "https://chat.example.org": f"http://127.0.0.1:{chat.server_port}",
            "/usr/local/bin/page-me": str(program), "/etc/ttorch/ttorch.yaml": str(config),
            "--at 03:00": f"--at {(time.localtime().tm_hour + 12) % 24:02}:00"}  # that time must not come during the test

    def run(line):
        for there, replacement in here.items():
            line = line.replace(there, replacement)
        line = re.sub(r"(>+ *)/etc/\w+/", r"\1./", line).split(" | ")[0]  # grep fails if there is nothing to see
        assert "example.org" not in line and "10.0.0." not in line, f"{line} would leave this machine"
        if re.search("switchover|restart|reclone|maintenance [^-]*$", line):
            cluster.wait(lambda: read_slots(cluster), 90, "the slots are ready")
            cluster.wait_redundant()
            if re.search(f"(--to|reclone) {cluster.primary()}", line):  # the page has another primary
                cluster.members[0].ttorch("switchover", "--to", "m1" if "m3" in line else "m3", "--yes")
                cluster.wait_redundant()
        shell = PROGRAMS.format(build=BUILD, config=config, directory=cluster.directory)
        done = subprocess.run(["/bin/bash", "-c", shell + line], input="yes\n" * 3, capture_output=True, text=True, timeout=120,
                              check=False)
        verdicts = (0, 1) if re.match("ttorch (check|doctor)", line) else (0,)
        assert done.returncode in verdicts, f"{line}: exit {done.returncode}\n{done.stdout}{done.stderr}"
        if added := re.search(r"member add (\w+)", line):  # no host joins as this one
            cluster.members[0].ttorch("member", "remove", added[1], "--yes")
        if "alert --test" in line:
            cluster.wait(lambda: any("this is a test" in message for message in chat.posted), 30, "the test alert arrives")
    return run


@pytest.mark.limit(300)
def test_commands_of_the_pages(typed):
    lines = [line for page in (*PAGES, *KINDS)
             for line in commands.commands((SOURCE / f"docs/{page}.md").read_text(encoding="utf-8"), KINDS.get(page, ("console", "sh")))
             if not commands.runs_elsewhere(line)]
    assert len(lines) > 40
    for line in lines:
        typed(line)
