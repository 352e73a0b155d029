"""docs/TUTORIAL.md, typed from its first line to its last, while an application without retries writes."""
import http.server
import json
import re
import threading

import pytest

import readme
from booted import NETWORK, SHARED, waited
from cluster import SOURCE
from test_takeover import put_in_production, sql

pytestmark = [pytest.mark.everyday, pytest.mark.limit(900)]

PAGE = (SOURCE / "docs/TUTORIAL.md").read_text(encoding="utf-8")
WORDS_MAX = 1200
REQUEST = "BEGIN; INSERT INTO orders VALUES ($number); SELECT pg_sleep(0.1); COMMIT"
# Each request has a connection of its own. Its answer, or its error, is one line.
APPLICATION = f"""
for ((number = 1; ; number++)); do
    . /root/application.env
    if said=$(PGPASSWORD=secret psql "$PRODUCTION_DATABASE_URL" -XAtqc "{REQUEST}" 2>&1); then said=done; fi
    echo $number $said >>/root/requests
    sleep 0.1
done
"""


class Application:
    def __init__(self, host, server):
        self.host = host
        host.type("apt-get install -y postgresql-client-common 'postgresql-client-[0-9]*' && touch /root/requests")
        host.write("/root/application.env", f"PRODUCTION_DATABASE_URL=postgresql://app@{server.address}/app\n")
        host.write("/root/application", APPLICATION)
        host.type("systemd-run --unit application bash /root/application")

    def restart(self):
        """It reads the router's URL only now."""
        self.host.type("cp /var/lib/ttorch-router/database.env /root/new.env && mv /root/new.env /root/application.env")

    def requests(self):
        return [line.split(" ", 1) for line in self.host.type("cat /root/requests").splitlines()]

    def check(self, when):
        """Returns the number of a request that began after this call."""
        count = len(self.requests()) + 2
        waited(lambda: len(self.requests()) >= count, 60, f"the application continues after {when}")
        assert not [request for request in self.requests() if request[1] != "done"], when
        return count


@pytest.fixture
def webhook():
    """A server that keeps the messages that it gets."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.server.messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    with http.server.ThreadingHTTPServer(("", 0), Handler) as server:
        server.messages = []
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def four(shared, limit):
    yield shared.bootstrap(4)
    shared.drop()


def test_tutorial(four, webhook):
    """One running server becomes three hosts with a router, alerts, TLS and backups"""
    assert len(PAGE.split()) <= WORDS_MAX
    first, *standbys, app = four
    hosts = {"m1": first, "m2": standbys[0], "m3": standbys[1], "app1": app}
    put_in_production(first)
    first.type(f"chown postgres: {SHARED} && runuser -u postgres -- psql app -c 'SET ROLE app' -c 'CREATE TABLE orders (number int)'")
    for host in (first, *standbys):
        host.type(f"mkdir /srv/backup && mount --bind {SHARED} /srv/backup")
    application = Application(app, first)
    application.check("its start")
    said, join = {}, None

    for heading in re.findall(r"^## (.*)$", PAGE, re.MULTILINE):
        for name, line in re.findall(r"^(\w+)# (.*)$", readme.chapter("TUTORIAL.md", heading), re.MULTILINE):
            typed = join if line == readme.JOIN else line.replace("=URL", f"=http://{NETWORK}.254:{webhook.server_port}/")
            if line == "ttorch doctor":  # a router explains no session in its first 15 s of use, and nobody types as fast as this
                waited(lambda: not first.status()["direct_clients"], 60, "ttorch sees that the application uses the router")
            said[line] = hosts[name].type(typed, answer="y\n", timeout=300)
            print(f"{name}# {line}\n{said[line][-1500:]}")
            join = next(iter(re.findall(r"ttorch join \S+ \S+", said[line])), join)
            application.check(line)
            assert "has clients without a router" not in said[line]
        if heading == "Set up a router":
            waited(lambda: first.status()["direct_clients"] == f"app at {app.address}", 60, "ttorch names the application")
        if heading in ("Set up a router", "Verify TLS"):
            application.restart()
        if heading == "Add two hosts":
            assert four.primary() is first and said["ttorch doctor"].startswith("No problems")

    assert first.type("ttorch doctor").startswith("No problems")
    assert "sslmode=verify-full" in app.type("cat /root/application.env")
    count = application.check("the last step")
    assert four.query(f"SELECT count(DISTINCT number) FROM orders WHERE number <= {count}") == count
    assert sql(four.primary(), "SHOW archive_mode") != "off"
    assert [message["text"] for message in webhook.messages if "test" not in message["text"]] == []
    assert len(webhook.messages) == 1
