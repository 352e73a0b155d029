"""Keys, certificates and sudo, with the owners and the sandbox that the package gives a host."""
import re

import pytest

import readme
from booted import waited

pytestmark = [pytest.mark.limit(360), pytest.mark.everyday]


def test_the_key_is_changed(hosts):
    """The key is changed with one command, and a host is rebooted"""
    before = hosts["m1"].type("cat /etc/ttorch/cluster.key")
    assert "All 3 members have a new key" in hosts.standbys()[0].type("ttorch key rotate")
    after = {host.type("cat /etc/ttorch/cluster.key") for host in hosts}
    assert len(after) == 1 and before not in after
    assert {host.type("stat -c '%U %a' /etc/ttorch /etc/ttorch/cluster.key") for host in hosts} == {"root 755\npostgres 600\n"}
    hosts.standbys()[0].reboot()


def test_a_rule_of_sudo(hosts):
    """A DBA gets a superuser's session through the manual's rule for sudo"""
    primary, standby = hosts.primary(), hosts.standbys()[0]
    rule = re.search(r"^%dba .*$", readme.chapter("SECURITY.md", "A rule for sudo"), re.MULTILINE)[0]
    standby.type("apt-get -qy install sudo && groupadd dba && useradd --groups dba --create-home alice")
    standby.write("/etc/sudoers.d/ttorch", rule.replace("(root) ", "(root) NOPASSWD: ") + "\n", mode="0440")
    standby.write("/home/alice/typed", "SELECT current_user, pg_is_in_recovery();\n\\! id -un\n", owner="alice")
    printed = standby.type("runuser -u alice -- sh -c 'cd && sudo -n ttorch psql <typed'")
    assert re.search(r"postgres +\| f\n", printed) and "\nalice\n" in printed, printed
    waited(lambda: re.search(rf"member {standby.name} \(sudo: alice\)", primary.journal()), 10, "the primary's log names her")
    standby.type("runuser -u alice -- sudo -n ttorch psql --config /home/alice/typed", fails=True)


def test_the_cluster_gets_a_ca(hosts):
    """The cluster gets a CA of its own, and an ordinary user verifies each member"""
    assert "now have sslmode=verify-full" in hosts["m1"].type("ttorch tls enable")
    for host in hosts:
        url = host.type("ttorch dsn --user nobody --database postgres").strip()
        assert "sslmode=verify-full" in url and "sslrootcert=/var/cache/ttorch/" in url
        refusal = host.type(f"runuser -u nobody -- env PGPASSWORD=wrong psql '{url}' -c '' 2>&1 || true")
        assert "password authentication failed" in refusal and "certificate" not in refusal, refusal
    hosts["m1"].type("ttorch config undo --yes")
