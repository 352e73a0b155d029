"""What `ttorch upgrade`, the other commands and the API say during one upgrade of one member."""
import concurrent.futures
import contextlib
import json
import signal
import subprocess

import pytest

import api
from test_publish import API, check_schema
from upgrading import NEW, OLD, STEP_SECONDS, Upgrading

MISTAKES = [
    ("17.2", "no major version"),
    ("cancel", '"ttorch upgrade finish" cancels'),
    ("finish --at +1h", "--at does not apply here"),
    ("switch --accept-loss", 'an option of "ttorch upgrade back"'),
    ("17 --in-place --within 1s", "--within cannot limit"),
    ("switch --within 1min", "at most 20 s"),
    ("switch --json", "add --yes"),
]


def refusal(member, line, status=1):
    done = member.ttorch(*line.split(), check=False)
    assert done.returncode == status, f"{line}: {done.stdout}{done.stderr}"
    return done.stderr


def check_before(member):
    for line, text in MISTAKES:
        assert text in refusal(member, f"upgrade {line}", 2)
    for step in "switch", "back", "finish":
        assert "no upgrade is in progress" in refusal(member, f"upgrade {step} --yes")
    assert f"already runs PostgreSQL {OLD}" in refusal(member, f"upgrade {OLD} --yes")
    assert "and not PostgreSQL 99" in refusal(member, "upgrade 99 --yes")
    assert "use --yes" in refusal(member, f"upgrade {NEW} --port {member.cluster.side_port}")
    assert member.upgrade_state()["end"] == "checked" and member.status()["upgrade"] is None and not member.side.exists()


def begin_and_interrupt(member):
    words = "--config", member.config, "upgrade", NEW, "--port", member.cluster.side_port, "--yes"
    with subprocess.Popen(member.command("ttorch", *words), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)) as command:
        assert any("builds the copy" in line for line in command.stdout), command.stderr.read()
        command.send_signal(signal.SIGINT)
        assert "continues in the background" in command.stderr.read()
    assert "is ready for a switch" in member.ttorch("upgrade", "status", "--wait", timeout=240)


def check_while_ready(member):
    check_schema(API["components"]["schemas"]["Status"], member.status(), "/v1/status")
    assert f"Upgrade from PostgreSQL {OLD} to {NEW}, now on {OLD}" in member.ttorch("status")
    assert "ready for a switch" in member.ttorch("why")
    assert "ttorch upgrade finish" in refusal(member, "cancel")
    assert "already in progress" in refusal(member, f"upgrade {NEW} --yes")
    assert "no way back to take" in refusal(member, "upgrade back --yes")
    assert "begins again" in member.get("/v1/jobs/plan?kind=switchover")["warnings"]
    assert "This cancels the upgrade" in member.ttorch("upgrade", "finish", "--dry-run")
    member.ttorch("upgrade", "switch", "--at", "+1h", "--yes")
    assert "the switch is planned for" in member.ttorch("status")
    assert "upgrade switch --cancel" in refusal(member, "upgrade back --cancel")
    member.ttorch("upgrade", "switch", "--cancel")
    assert "no switch is requested" in refusal(member, "upgrade switch --cancel")
    assert member.major() == OLD


def check_no_alarm(member):
    metrics = api.get_text(member.socket, "/metrics")[1].splitlines()
    counts = [line.split()[-1] for line in metrics if line.startswith("ttorch_failovers_total")]
    assert set(counts) == {"0"} and any(line.startswith("ttorch_upgrade_switched") and line.endswith(" 1") for line in metrics)
    assert [entry["cause"] for entry in member.get("/v1/history")["history"] if entry["kind"] == "sealed"] == ["upgrade"]
    assert member.get("/v1/alerts")["alerts"] == []


def check_new_database(member):
    """Right after the switch, the old version does not follow yet. The answer must be the same as later."""
    cluster = member.cluster
    member.query("CREATE DATABASE late TEMPLATE template0")
    said = cluster.upgrade("back", "--timeout", STEP_SECONDS, check=False).stderr
    assert "database late was created" in said and "Undo that change" in said, said
    assert member.upgrade_state()["request"] is None
    member.query("DROP DATABASE late")


def finish_beside_reader(member):
    """The ledger has no key, so its replica identity is restored under an exclusive lock."""
    cluster = member.cluster
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(cluster._connect()) as reader:
        reader.cursor().execute("BEGIN; LOCK ledger IN ACCESS SHARE MODE")
        command = pool.submit(cluster.upgrade, "finish")
        cluster.wait_upgrade(lambda state: "waiting for a lock on public.ledger" in state["text"], "finish names the table")
        member.query("CREATE TABLE allowed ()")
    assert "is finished" in command.result()
    assert member.query("SELECT relreplident FROM pg_class WHERE relname = 'ledger'") == "d"
    return command.result()


@pytest.mark.limit(400)
def test_the_commands_of_one_upgrade(clusters, make_cluster):
    clusters.own.append(cluster := Upgrading(1))
    member, = cluster.found().members  # the start from a copy would count as a failover
    member.ttorch("config", "set", "--yes", "publish.health.logins_warning=1")
    check_before(member)
    ledger = cluster.ledger(pause=0.1)
    begin_and_interrupt(member)
    check_while_ready(member)
    state = json.loads(cluster.upgrade("switch", "--within", "20s", "--json"))
    assert (state["result"], state["live_major"], member.major()) == ("done", NEW, NEW)
    check_new_database(member)
    assert "already switched" in refusal(member, "upgrade switch --yes")
    cluster.wait_ready()
    check_no_alarm(member)
    said = finish_beside_reader(member)
    assert f"stays on PostgreSQL {NEW}" in said and f"removes its data of PostgreSQL {OLD}" in said and "is finished" in said
    assert "second data directory" not in said and not member.side.exists()
    cluster.check_ledger(ledger)
    assert "problem: PostgreSQL rejected" not in member.log(), "the switch itself has rejected these logins"
