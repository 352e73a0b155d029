"""Monitoring that was made for Patroni: every service of the plugin check_patroni says what is true of these members."""
import hashlib
import json
import signal
import time
import urllib.request

import pytest

from cluster import free_ports

OK, WARNING, CRITICAL = 0, 1, 2


@pytest.fixture
def monitored(make_cluster):
    pytest.importorskip("check_patroni", reason="check_patroni is not installed: Debian 13 has it")
    cluster = make_cluster(3)
    for member, port in zip(cluster.members, free_ports(3)):
        member.http_port = port
        member.write_config(http={"listen": "127.0.0.1", "port": port})
    cluster.start()
    cluster.wait_redundant(60)
    return cluster


def check(member, service, *options):
    """The exit status, and what the plugin printed. It runs in this process: it takes a second to start."""
    from check_patroni.cli import main  # pylint: disable=import-outside-toplevel
    from click.testing import CliRunner  # pylint: disable=import-outside-toplevel
    done = CliRunner().invoke(main, ["--timeout", "0", "-e", f"http://127.0.0.1:{member.http_port}", service, *options])
    return done.exit_code, done.output


def config_hash(member):
    """As the plugin makes it of the settings."""
    with urllib.request.urlopen(f"http://127.0.0.1:{member.http_port}/config", timeout=10) as answer:
        return hashlib.md5(json.dumps(json.load(answer)).encode()).hexdigest()


def expect(member, status, service, *options):
    """Waits until the service says so: after a fault each member hears of the others a moment later."""
    deadline = time.monotonic() + 15
    while (said := check(member, service, *options))[0] != status:
        assert time.monotonic() < deadline, f"{service} of {member} is not {status}, but {said}"


def expect_cluster(member, healthy):
    """The services that are about all members, while `healthy` of three run."""
    nodes = OK if healthy == 3 else CRITICAL
    expect(member, OK, "cluster_has_leader")
    expect(member, nodes, "cluster_node_count", "--healthy-critical", "3:")
    expect(member, nodes, "cluster_has_replica", "--critical", "2:", "--max-lag", "1MB")
    expect(member, nodes, "cluster_has_replica", "--sync-critical", "2:", "--sync-type", "quorum")
    expect(member, OK, "cluster_is_in_maintenance")
    expect(member, OK, "cluster_has_scheduled_action")


def expect_duties(cluster):
    for member in cluster.members:
        primary = member is cluster.primary()
        expect(member, OK, "node_is_alive")
        expect(member, OK if primary else CRITICAL, "node_is_primary")
        expect(member, OK if primary else CRITICAL, "node_is_leader")
        expect(member, CRITICAL if primary else OK, "node_is_replica", "--max-lag", "1MB")
        expect(member, CRITICAL if primary else OK, "node_is_replica", "--is-sync")
        expect(member, OK, "node_is_pending_restart")
        expect(member, OK, "node_patroni_version", "--patroni-version", "4.1.0")
        expect(member, OK, "node_tl_has_changed", "--timeline", str(cluster.status()["timeline"]))


@pytest.mark.limit(360)
def test_every_service(monitored):
    standby, other = monitored.standbys()
    settings = config_hash(standby)
    expect(standby, CRITICAL, "cluster_config_has_changed", "--hash", "0" * 32)
    expect_duties(monitored)
    for member in monitored.members:
        expect_cluster(member, 3)

    # A standby is stopped.
    standby.signal(signal.SIGTERM)
    standby.wait_exit()
    expect_cluster(other, 2)
    standby.start()
    monitored.wait_redundant()
    expect_cluster(other, 3)

    # A changed parameter waits for a restart.
    other.write_config(http={"listen": "127.0.0.1", "port": other.http_port},
                       postgresql={"parameters": {"max_files_per_process": "900"}})
    other.signal(signal.SIGHUP)
    expect(other, CRITICAL, "node_is_pending_restart")
    other.signal(signal.SIGTERM)
    other.wait_exit()
    other.start()
    monitored.wait_redundant()
    expect(other, OK, "node_is_pending_restart")

    # A failover: another member is the primary, on another timeline.
    epoch, timeline = monitored.epoch(), str(monitored.status()["timeline"])
    monitored.primary().kill_postgres()
    monitored.wait_new_epoch(epoch)
    monitored.wait_redundant()
    for member in monitored.members:
        expect(member, CRITICAL, "node_tl_has_changed", "--timeline", timeline)
        expect(member, OK, "cluster_config_has_changed", "--hash", settings)
        expect_cluster(member, 3)
    expect_duties(monitored)
