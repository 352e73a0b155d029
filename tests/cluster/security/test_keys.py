"""Who has the cluster's key is a member, and nobody else."""
import socket
import subprocess

import pytest

from cluster import as_user, give


def key(cluster, *words):
    """`ttorch key` on the cluster's file."""
    return subprocess.run(as_user([cluster.program("ttorch"), "key", "--file", cluster.directory / "cluster.key", *words]),
                          capture_output=True, text=True, check=True).stdout


def reload(member):
    """Returns when the daemon has done it."""
    before = member.log().count("reloaded the settings file")
    member.ttorch("status")  # it answers, so it knows the signal
    member.signal(1)
    member.cluster.wait(lambda: member.log().count("reloaded the settings file") > before, 10, f"{member} reloads")


def test_a_stranger(solo):
    """Somebody who reaches the port gets nothing, and stands in the log."""
    member = solo.members[0]
    with socket.create_connection(("127.0.0.1", member.peer_port), timeout=10) as stranger:
        stranger.sendall(b"t\xd7\x01\x01" + bytes(8))  # begins as a hello of a member without a key
        while stranger.recv(4096):
            pass
        address = "127.0.0.1"
    solo.wait(lambda: f"connection from {address} dropped: it does not use TLS" in member.log(), 10, "the log names him")


def test_another_key(make_cluster):
    """A member with another key is told so, and takes part in nothing."""
    cluster = make_cluster(3)
    odd = cluster.members[2]
    own = cluster.directory / "odd.key"
    subprocess.run(as_user([cluster.program("ttorch"), "key", "--file", own]), stdout=subprocess.DEVNULL, check=True)
    give(own)
    odd.write_config(key_file=str(own))
    cluster.start()
    cluster.wait(lambda: "another cluster key" in odd.log(), 30, "it says why")
    assert not odd.status()["open"]
    odd.signal(9)
    odd.wait_exit()
    odd.write_config()
    odd.start()
    cluster.wait_redundant(60)


def test_an_observers_key_makes_no_voter(make_cluster):
    """Somebody took it from the observer's host, and says that he is m3."""
    cluster = make_cluster(3)
    thief = cluster.members[2]
    stolen = cluster.directory / "stolen.key"
    stolen.write_text(key(cluster, "--observer", "reports"), encoding="utf-8")
    stolen.chmod(0o600)
    give(stolen)
    thief.write_config(key_file=str(stolen))
    cluster.start()
    cluster.wait(lambda: "dropped: it has another cluster key" in thief.log(), 30, "they have no key in common")
    assert not thief.status()["open"]


@pytest.mark.limit(240)
@pytest.mark.trio(lease="6s")
def test_the_key_changes(trio, ledger):
    """While a client writes: three steps on all members, each with a restart of one daemon in between, which has to connect
    anew while the others have not all got the new file."""
    epoch = trio.epoch()
    for step, restarted in zip(("--add", "--swap", "--drop"), trio.members):
        key(trio, step)
        members = sorted(trio.members, key=lambda member: member is not trio.primary())  # its password comes first
        for member in members:
            reload(member)
        restarted.kill_daemon()
        trio.wait_redundant(30)
    assert trio.epoch() == epoch, "nobody was replaced"
    trio.check_ledger(ledger)
