"""E-mail to a real SMTP server on loopback, the heartbeat, and what a receiver's refusal means."""
import contextlib
import email
import email.policy
import http.server
import ssl
import subprocess
import threading

import psycopg2
import pytest
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

from alert_services import KEY, Services
from cluster import BUILD, free_ports, give
from production import authority

PASSWORD = 'hush "ü" \\ %40:@'
ROLE = "Größe 日本語日本語 =?utf-8?Q?x?="
FAILED, REFUSED = 1, 3  # model/delivery.h


class Mailbox:
    """Refuses a recipient such as 550@example.org with that code, and quotes a wrong password in its answer."""

    def __init__(self):
        self.envelopes, self.logins, self.port = [], [], free_ports(1)[0]
        self.methods, self.greeting = "LOGIN PLAIN", ""

    def check_login(self, _server, _session, _envelope, _mechanism, login):
        self.logins.append(login)
        if login == (b"db@example.org", PASSWORD.encode()):
            return AuthResult(success=True)
        return AuthResult(success=False, handled=False, message=f"535 {login.password!r} is wrong")

    async def handle_EHLO(self, _server, session, _envelope, name, answers):
        session.host_name = self.greeting = name
        return [f"250-AUTH {self.methods}" if line.startswith("250-AUTH") else line for line in answers]

    async def auth_CRAM__MD5(self, server, _arguments):
        self.logins.append(await server.challenge_auth("<1@mail>"))
        return AuthResult(success="PLAIN" not in self.methods, handled=False)

    async def handle_RCPT(self, _server, _session, envelope, address, _options):
        if (code := address[:3]).isdigit():
            return f"{code}-no such user\r\n{code} see our help"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server, _session, envelope):
        self.envelopes.append(envelope)
        return "250 OK"

    def find(self, words):
        messages = [email.message_from_bytes(each.content, policy=email.policy.strict) for each in self.envelopes]
        return [message for message in messages if words in message.get_content()]


@contextlib.contextmanager
def serve_mail(**options):
    box = Mailbox()
    server = Controller(box, hostname="127.0.0.1", port=box.port, server_hostname="mail", ready_timeout=30,
                        authenticator=box.check_login, auth_require_tls=False, **options)
    server.start()
    try:
        yield box
    finally:
        server.stop()


class Watcher(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.calls.append(self.path)
        self.send_response(self.server.answer)
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def watcher():
    with http.server.HTTPServer(("127.0.0.1", 0), Watcher) as server:
        server.calls, server.answer, server.url = [], 200, f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def configure(member, **settings):
    member.ttorch("config", "set", "--yes", *(f"alerts.email.{name}={value}" for name, value in settings.items()))


def fail(member, *words):
    done = member.ttorch(*words or ("alert", "--test"), check=False)
    assert done.returncode == 1 and "hush" not in done.stdout + done.stderr, done
    return done.stderr


def run_worker(task, options, body=""):
    return subprocess.run(["bash", "-c", 'exec "$0" --worker "$1" "" "" 3< <(echo "$2")', BUILD / "daemon/ttorchd", task, options],
                          input=body, text=True, env={"PATH": "/usr/bin:/bin"}, timeout=60, check=False).returncode


def test_which_refusals_are_permanent(watcher):
    for watcher.answer, outcome in {204: 0, 302: FAILED, 403: REFUSED, 404: REFUSED, 429: FAILED, 503: FAILED}.items():
        assert run_worker("webhook", f'url = "{watcher.url}"') == outcome
    with serve_mail() as box:
        for to, outcome in {"550@a": REFUSED, "450@a": FAILED, "450@a, 550@a": FAILED}.items():
            assert run_worker("email", f"server=smtp://127.0.0.1:{box.port}\nfrom=b@a\nto={to}", "text\r\n") == outcome


@pytest.mark.parametrize("methods", ["GSSAPI NTLM LOGIN", "CRAM-MD5 PLAIN", "CRAM-MD5"])
def test_a_strict_server_with_other_methods_of_login(tmp_path, methods):
    """Such a server also wants the full name of the host."""
    secret = tmp_path / "password"
    secret.write_text(PASSWORD, encoding="utf-8")
    secret.chmod(0o600)
    with serve_mail() as box:
        box.methods = methods
        options = f"server=smtp://127.0.0.1:{box.port}\nfrom=db@example.org\nto=b@a\nuser=db@example.org\npassword_file={secret}"
        assert run_worker("email", options, "text\r\n") == 0
    assert len(box.logins) == len(box.envelopes) == 1 and "." in box.greeting


@pytest.mark.short_periods
def test_tls_and_login(solo):
    member, certificates, secret = solo.members[0], solo.directory / "mail", solo.directory / "mail.password"
    authority.issue(certificates, ["127.0.0.1"])
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificates / "server.pem", certificates / "server.key")
    secret.write_text("hush wrong\n", encoding="utf-8")
    give(secret)
    secret.chmod(0o644)
    assert "other users can read" in fail(member, "config", "set", "--yes", f"alerts.email.password_file={secret}")
    assert "No such file" in fail(member, "config", "set", "--yes", "alerts.email.ca_file=/nowhere")
    assert "mean alerts.email.to?" in fail(member, "config", "set", "--yes", "alerts.email=ann@example.org")
    secret.chmod(0o600)
    with serve_mail() as plain, serve_mail(tls_context=tls, require_starttls=True) as starttls, \
            serve_mail(ssl_context=tls) as smtps:
        configure(member, to="ann@example.org,bob@example.org", server=f"smtp://127.0.0.1:{plain.port}", user="db@example.org")
        assert "needs both" in fail(member)
        configure(member, password_file=secret)
        assert "no STARTTLS" in fail(member)
        configure(member, server=f"smtp://127.0.0.1:{starttls.port}")
        assert "alerts.email.ca_file" in fail(member)
        configure(member, server=f"smtps://localhost:{smtps.port}", ca_file=certificates / "ca.pem")
        assert "check the server's name" in fail(member)
        assert plain.logins + starttls.logins + smtps.logins == []
        configure(member, server=f"smtp://127.0.0.1:{starttls.port}")
        assert "refused the login (535)" in fail(member)
        secret.write_text(f"\ufeff{PASSWORD}\r\n", encoding="utf-8")
        assert "alerts.email: accepted by smtp://127.0.0.1" in member.ttorch("alert", "--test")
        assert starttls.envelopes[0].rcpt_tos == ["ann@example.org", "bob@example.org"]
        assert starttls.envelopes[0].mail_from == "db@example.org"

        configure(member, server=f"smtps://127.0.0.1:{smtps.port}", to="[550@example.org, bob@example.org]")
        assert "refused only TO:<550@example.org>: 550-no such user" in fail(member)
        solo.wait(lambda: "550@example.org" in member.ttorch("alert"), 30, "the refusal is an alert")
        assert len(smtps.find("this is a test")) == 1 and smtps.logins
    shown = [member.ttorch(*words.split()) for words in ("status --json", "history", "config show", "config history")]
    assert "hush" not in f"{shown}{member.log()}"


@pytest.mark.short_periods
def test_a_warning_that_turns_critical_pages_again(solo):
    member = solo.members[0]

    def provoke(predicate, what):
        def look():
            with contextlib.suppress(psycopg2.OperationalError):
                member.connect(user=ROLE, sslmode="disable")
            return predicate()
        return solo.wait(look, 60, what)

    with Services() as services, serve_mail() as box:
        member.ttorch("config", "set", "--yes", f"alerts.webhook={services.url('pagerduty')}", "alerts.format=pagerduty",
                      f"alerts.key={KEY}", "publish.health.logins_warning=1", "publish.health.logins_critical=1000000")
        configure(member, to="ann@example.org", server=f"smtp://127.0.0.1:{box.port}")
        key = provoke(lambda: box.find(ROLE) and services.find("pagerduty", 202, "PostgreSQL rejected"), "the warning").split()[1]
        member.ttorch("config", "set", "--yes", "publish.health.logins_critical=2")
        provoke(lambda: len(box.find(ROLE)) == 2 and services.find("pagerduty", 202, f"resolve {key}"), "the second page")
        member.ttorch("config", "set", "--yes", "publish.health.logins_warning=1000000", "publish.health.logins_critical=1000000")
        solo.wait(lambda: len(box.find(ROLE)) == 3 and services.find("pagerduty", 202, f"resolve {key}/critical"), 60, "the end")
        assert [text.split()[:2] for *_, text in services.shown if key in text][:3] == [
            ["trigger", key], ["trigger", f"{key}/critical"], ["resolve", key]]
    messages = box.find(ROLE)
    assert [message["Subject"].split("] ")[0] for message in messages] == ["[test, warning", "[test, critical", "[test, solved"]
    assert len({message["Message-ID"] for message in messages}) == 3
    for message in messages:
        assert "Größe" in message["Subject"] and message["Subject"].rstrip(".") in message.get_content()
        assert message["Date"].datetime and not [header for header in message.values() if header.defects]
    lines = [line for each in box.envelopes for line in each.content.decode("ascii").split("\r\n")]
    assert not [line for line in lines if "\n" in line or ("=" in line and len(line) > 76)]


@pytest.mark.short_periods
def test_the_heartbeat_follows_the_primary(trio, watcher):
    for member in trio.members:
        member.ttorch("config", "set", "--yes", "--member", member.name, f"alerts.heartbeat={watcher.url}/hush/{member}")
    old = trio.primary()
    trio.wait(lambda: len(watcher.calls) >= 3, 30, "three calls")
    assert set(watcher.calls) == {f"/hush/{old}"}
    old.kill_everything()
    trio.wait_new_primary(old, 30)
    new = trio.primary()
    trio.wait(lambda: f"/hush/{new}" in watcher.calls, 30, "the new primary calls")
    watcher.answer = 404
    trio.wait(lambda: "alerts.heartbeat: HTTP status 404" in new.ttorch("alert"), 30, "the failure is an alert")
    assert "HTTP status 404" in fail(new)

    third = next(member for member in trio.members if member not in (old, new))
    third.kill_everything()
    trio.wait(lambda: "no contact with a majority" in new.ttorch("alert"), 30, "the outage is an alert")
    assert "not called" in new.ttorch("alert", "--test")
    watcher.calls.clear()
    watcher.answer = 200
    trio.wait(lambda: new.has_missed(third, 12000), 30, "several calls would have been due")
    assert watcher.calls == []
    third.start()
    trio.wait(lambda: watcher.calls, 90, "the calls continue")
    assert "hush" not in f"{new.log()}{new.status()}{new.ttorch('history')}"
