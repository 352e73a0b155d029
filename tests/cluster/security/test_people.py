"""Who may look and who may change: users and groups on the unix socket, tokens over TCP."""
import grp
import os
import pwd
import subprocess

import pytest

from cluster import free_ports


class People:
    """A cluster whose members answer over HTTP, and a place for tokens."""

    def __init__(self, cluster, **http):
        self.cluster, self.urls = cluster, {}
        for member in cluster.members:
            port, = free_ports(1)
            self.urls[member] = f"http://127.0.0.1:{port}"
            member.write_config(http={"listen": "127.0.0.1", "port": port, **http})
        cluster.bootstrap()

    def add(self, member, name, *words):
        """Makes a token over the member's socket; returns the file with it."""
        file = self.cluster.directory / f"{name}.token"
        done = subprocess.run(member.command("ttorch", "--config", member.config, "token", "add", name, *words),
                              capture_output=True, text=True, timeout=30, check=True)
        file.write_text(done.stdout, encoding="utf-8")
        file.chmod(0o600)
        os.chown(file, *self.owner())
        return file

    def owner(self):
        info = self.cluster.members[0].config.stat()
        return info.st_uid, info.st_gid

    def ask(self, member, token, *words):
        """From a laptop: knows a URL and a token, and has no file of the cluster."""
        words = ["--url", self.urls[member], *(["--token-file", token] if token else []), *words]
        return subprocess.run(member.command("ttorch", *words), capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.limit(240)
def test_a_token_is_good_everywhere_until_it_is_revoked(make_cluster):
    people = People(make_cluster(3))
    cluster = people.cluster
    first, second, third = cluster.members
    refused = people.ask(second, None, "switchover", "--yes")
    assert refused.returncode == 1 and "ttorch token add NAME --operate" in refused.stderr

    looks = people.add(first, "looks", "--read")
    deploy = people.add(first, "deploy", "--operate", "--expires", "90d")
    cluster.wait(lambda: people.ask(second, deploy, "status").returncode == 0, 10, "m2 has heard of it")
    assert "permission denied for looks (token)" in people.ask(second, looks, "switchover", "--yes").stderr

    old = cluster.primary()
    done = people.ask(second, deploy, "switchover", "--yes")
    assert done.returncode == 0, done.stderr
    assert cluster.primary() is not old
    assert "deploy (token) asked to switch from" in people.ask(third, None, "history").stdout
    assert "deploy" in first.ttorch("token", "list")
    assert "ttorch token add NAME --admin" in people.ask(third, deploy, "token", "list").stderr

    third.ttorch("token", "revoke", "deploy")
    for member in cluster.members:
        cluster.wait(lambda at=member: "this token is unknown" in people.ask(at, deploy, "status").stderr, 10,
                     f"{member} refuses it")
        assert people.ask(member, looks, "status").returncode == 0
    assert "deploy" not in first.ttorch("token", "list")


def ask_as(member, user, group, *words, is_primary_group=False):
    """`ttorch` as that user, whose only further group is `group`."""
    person, number = pwd.getpwnam(user), grp.getgrnam(group).gr_gid
    groups = (f"--regid={number}", "--clear-groups") if is_primary_group else (f"--regid={person.pw_gid}", f"--groups={number}")
    words = ["setpriv", f"--reuid={person.pw_uid}", *groups,
             member.cluster.program("ttorch"), "--socket", member.socket, *words]
    return subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can be somebody else")
def test_groups_on_the_socket(make_cluster):
    """games is in the group that may read, man in the one that may operate, news in neither."""
    cluster = make_cluster(2, socket={"read_group": "floppy", "operate_group": "operator"}).bootstrap()
    cluster.directory.chmod(0o755)
    old = cluster.primary()
    for member in cluster.members:
        member.directory.chmod(0o755)
    stranger = ask_as(old, "news", "users", "status")
    assert stranger.returncode == 1 and "permission denied for news: only root" in stranger.stderr

    assert ask_as(old, "games", "floppy", "status").returncode == 0
    refused = ask_as(old, "games", "floppy", "switchover", "--yes")
    assert refused.returncode == 1 and cluster.primary() is old
    assert "and the group operator can do this (socket.operate_group)" in refused.stderr
    assert "refused POST /v1/switchover from the unix socket: permission denied for games" in old.log()

    done = ask_as(old, "man", "operator", "switchover", "--yes")
    assert done.returncode == 0, done.stderr
    assert "man asked to switch from" in ask_as(old, "games", "floppy", "history").stdout
    assert "use sudo" in ask_as(old, "man", "operator", "token", "list").stderr
    assert ask_as(old, "news", "floppy", "status", is_primary_group=True).returncode == 0


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can be somebody else")
def test_no_group_on_the_socket(make_cluster):
    """A group that is not set, or does not exist, admits nobody. The group root is the number 0."""
    cluster = make_cluster(1, socket={"operate_group": "nosuchgroup"}).bootstrap()
    member = cluster.primary()
    for directory in cluster.directory, member.directory:
        directory.chmod(0o755)
    assert 'group "nosuchgroup" does not exist' in member.log()
    for is_primary_group in False, True:
        refused = ask_as(member, "news", "root", "status", is_primary_group=is_primary_group)
        assert refused.returncode == 1 and "permission denied for news; use sudo, or set socket.read_group" in refused.stderr
