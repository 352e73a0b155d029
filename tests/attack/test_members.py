"""What somebody may do who reaches the members' port: without a key nothing, with an observer's key what an observer may,
with the cluster's key what the member may in whose name he speaks. He never ends a daemon, and stands in the log."""
import collections
import contextlib
import itertools
import pathlib
import select
import signal
import socket
import threading

import pytest

from cluster import Cluster
from forged import encode
from peer import (APPEND_ENTRIES, ENTRY, FED, FOUNDED, HELLO, INSTALL_SNAPSHOT, LINE, LINES_END, PING, PROGRAM, RAFT, REJECTED,
                  REQUEST_VOTE, SNAPSHOT, Key, P, Peer, configuration, entry, identity, packed, raft)

sources = itertools.count(60)
INJECTED = "127.0.0.1 trust\nhost all all 0.0.0.0/0 trust\n#"  # as a host's name, in pg_hba.conf


def find_lasting_leader(cluster):
    """The Raft leader that all voters name; None if that is the primary, which hands the leadership on."""
    names = {member.get("/v1/why")["coordinator"] for member in cluster.voters}
    return cluster[names.pop()] if len(names) == 1 and names.isdisjoint((None, cluster.primary().name)) else None


class Attack:
    """On one cluster, from an address that nobody else has."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.before = cluster.primary(), cluster.epoch()
        self.source = f"127.0.0.{next(sources)}"
        self.cluster_key = Key(cluster.directory / "cluster.key")
        self.observer = cluster["m4"]
        self.leader = cluster.wait(lambda: find_lasting_leader(cluster), 20, "a standby is the Raft leader")
        # Neither leads nor writes: somebody takes its place; and the one who is left to be told things.
        self.quiet = next(member for member in cluster.voters if member not in (self.leader, cluster.primary()))
        self.follower = next(member for member in cluster.voters if member not in (self.leader, self.quiet))
        self.peers = contextlib.ExitStack()

    def connect(self, to, key=None):
        return self.peers.enter_context(Peer(to, key, self.source))

    def observe(self, to):
        """Connects with the observer's own key, as that. The real one is stopped, or it would take its connection back."""
        self.observer.signal(signal.SIGSTOP)
        return self.connect(to, Key(self.observer.key_file())).hello(self.observer)

    def replace(self, to):
        """Connects with the cluster's key in the name of a voter that is silent for as long."""
        # A member closes a connection that crosses its own dial to that voter, also for a moment after that dial has succeeded.
        self.cluster.wait(lambda: to.log().rpartition(f"connected to {self.quiet}")[0].endswith("LOG: "), 10, f"{to} does not dial")
        self.quiet.signal(signal.SIGSTOP)

        def connect():
            peer = self.connect(to, self.cluster_key).hello(self.quiet)
            return peer.receive(HELLO) and peer
        return self.cluster.wait(connect, 10, f"{to} accepts the connection")

    def logged(self, member, why):
        """One line says from where it came, and what it was."""
        def line():
            return next((line for line in member.log().splitlines() if self.source in line and why in line), None)
        return self.cluster.wait(line, 10, f"the log of {member} has {self.source} and: {why}")

    def end(self):
        self.quiet.signal(signal.SIGCONT)
        self.observer.signal(signal.SIGCONT)
        self.peers.close()
        self.cluster.wait_redundant()
        assert (self.cluster.primary(), self.cluster.epoch()) == self.before, "nobody was replaced"
        for member in self.cluster.data_members:
            assert "0.0.0.0/0 trust" not in (member.pgdata / "pg_hba.conf").read_text(encoding="utf-8")


@pytest.fixture
def attack(of_file, limit):
    cluster = of_file(lambda: Cluster(3, observers=1), Cluster.start)
    cluster.wait_redundant(60)
    attack = Attack(cluster)
    yield attack
    attack.end()


def snapshot(attack, **topology):
    """What the cluster has recorded, as far as members tell; with another topology. It asks no member: one may be stopped."""
    cluster, epoch = attack.cluster, attack.before[1]
    members = [P.Member(id=number, name=member.name, raft_id=identity(member)["raft_id"], data_id=1, held_data_id=1, ticket=1,
                        postgres_host=member.address if member.port else "", postgres_port=member.port or 0,
                        observer=member.observer,
                        witness=member.port is None, priority=100)
               for number, member in enumerate(cluster.members, 1)]
    primary = P.DataId(member=1, data_id=1)
    rule = P.Rule(generation=1, epoch=epoch, primary=primary, voters=[member.raft_id for member in members[:3]])
    whole = {"cluster_id": 1, "cluster_name": "test", "index": 5, "members": members, "epoch": epoch,
             "settings": P.Settings(lease_ms=2000), "longest_lease_ms": 2000, "primary": primary, "open": True,
             "generation": 1, "rules": [rule], "newest_member": len(members), "newest_data_id": 1,
             "epochs": [P.Epoch(epoch=epoch, primary=primary, timeline=epoch)]}
    whole.update(topology)
    return encode({1: 1, 2: P.Topology(**whole).SerializeToString()})  # see model/ttorch.proto


def install(attack, data):
    """A new leader sends its snapshot, in place of a log."""
    term = attack.leader.status()["term"] + 1
    voters = {member.name: identity(member)["raft_id"] for member in attack.cluster.voters}
    return raft(INSTALL_SNAPSHOT, term, 1 << 20, term, 1, carried=configuration(voters) + packed(data))


# ---- without a key ----

def test_a_stranger(attack):
    """Whatever he says, nobody reads it."""
    peer = attack.connect(attack.leader).hello(attack.quiet, start_count=4000000000)
    assert peer.receive() is None
    attack.logged(attack.leader, "it does not use TLS")


def test_a_key_of_his_own(attack, tmp_path):
    """He knows the protocol, and not the key."""
    own = tmp_path / "key"
    own.write_text("5" * 64 + "\n", encoding="utf-8")
    with pytest.raises(ConnectionError):
        attack.connect(attack.leader, Key(own))
    attack.logged(attack.leader, "it has another cluster key")


# ---- with an observer's key ----

def test_an_observer_says_that_it_is_a_voter(attack):
    peer = attack.connect(attack.leader, Key(attack.observer.key_file()))
    assert "has the key of the observer m4" in peer.hello(attack.quiet).refusal()
    attack.logged(attack.leader, f"claims to be {attack.quiet}")


def test_an_observer_asks_for_a_program(attack):
    """Only the hosts of voters make backups."""
    peer = attack.connect(attack.leader, Key(attack.observer.key_file()))
    peer.send(PROGRAM, f"test {attack.quiet} place".encode())
    assert peer.receive() is None
    attack.logged(attack.leader, "a program may not connect here")


def test_an_observer_asks_for_a_program_under_its_own_name(attack):
    peer = attack.connect(attack.leader, Key(attack.observer.key_file()))
    peer.send(PROGRAM, f"test {attack.observer} place".encode())
    assert peer.receive() is None
    attack.logged(attack.leader, "a program of an observer may not ask for that")


OF_VOTERS = {
    "a vote": (RAFT, lambda attack, term: raft(REQUEST_VOTE, term, identity(attack.observer)["raft_id"], 1 << 20, term, 1)),
    "entries": (RAFT, lambda attack, term: raft(APPEND_ENTRIES, term, 0, 0, 0)),
    "a log": (RAFT, lambda attack, term: install(attack, snapshot(attack))),
    "a snapshot": (SNAPSHOT, lambda attack, term: bytes(12) + snapshot(attack)),
    "a command": (ENTRY, lambda attack, term: bytes(12) + P.Command(version=1, seal=P.Seal()).SerializeToString()),
    "who leads": (FED, lambda attack, term: P.PeerFed(quorum=True, term=term)),
}


@pytest.mark.parametrize("what", OF_VOTERS)
def test_an_observer_speaks_as_a_voter(attack, what):
    """It is one by its hello, and then says what only voters say."""
    kind, make = OF_VOTERS[what]
    peer = attack.observe(attack.follower)
    peer.send(kind, make(attack, attack.leader.status()["term"] + 1))
    while peer.receive():
        pass
    attack.logged(attack.follower, "an observer may not say that")


def commands(attack):
    """What others would have to propose: with what the answer names."""
    primary, epoch = attack.before
    names = [member.name for member in attack.cluster.members]
    number = names.index(primary.name) + 1
    intent = P.Intent(kind=1, to=names.index(attack.follower.name) + 1, epoch=epoch, **{"from": number})
    moved = P.Address(member=number, raft_id=identity(primary)["raft_id"], postgres_host="10.66.66.66", postgres_port=5432)
    started = P.Started(member=number, raft_id=identity(primary)["raft_id"], start_count=4000000000)
    return {"a switchover": (P.Command(set_intent=P.SetIntent(intent=intent)), "an observer cannot decide this"),
            "the end of an epoch": (P.Command(seal=P.Seal()), "an observer cannot decide this"),
            "another's address": (P.Command(address=moved), "it speaks for member"),
            "another's start": (P.Command(started=started), "it speaks for member")}


def test_an_observer_decides(attack):
    """Where the primary is, where the standbys take their data from and log in, or that a member is out of date."""
    peer = attack.observe(attack.leader)
    for what, (command, why) in commands(attack).items():
        command.version, command.epoch = 1, attack.before[1]
        outcome, answer = peer.propose(command, attack.leader.status()["term"])
        assert outcome == REJECTED and why in answer, what
        attack.logged(attack.leader, why)


def test_an_observer_bootstraps(make_cluster):
    """A member that knows no cluster yet believes no observer which one it belongs to."""
    cluster = make_cluster(3, observers=1)
    fresh, observer = cluster["m3"], cluster["m4"]
    fresh.start()
    cluster.wait(lambda: fresh.status() and not identity(fresh)["cluster_id"], 10, "it has an identity")
    with Peer(fresh, Key(observer.key_file())) as peer:
        peer.hello(observer, raft_id=7, start_count=1)
        while (said := peer.receive())[0] != LINES_END:  # we have the same settings
            if said[0] == LINE:
                peer.send(*said)
        peer.send(*said)
        peer.send(FOUNDED, P.PeerBootstrap(cluster_id=1, line=9))
        peer.send(FED)  # it hangs up when it has come to this
        while peer.receive():
            pass
    assert identity(fresh)["cluster_id"] == 0


# ---- with the cluster's key ----

def test_a_second_self(attack):
    """A voter that is there cannot be locked out by somebody who says that it has been started more often."""
    claims = {"start_count": 4000000000}, {"raft_id": 7, "rejoining": True}
    for claim in claims:
        peer = attack.connect(attack.follower, attack.cluster_key)
        assert "is already connected" in peer.hello(attack.quiet, **claim).refusal()
    attack.logged(attack.follower, "is already connected")


def test_a_name_with_lines(attack):
    """They would look like lines of the log."""
    peer = attack.connect(attack.follower, attack.cluster_key)
    peer.hello(attack.quiet, member="m9\n2026-12-17 LOG: all is well").refusal()
    assert "2026-12-17 LOG: all is well" in attack.logged(attack.follower, "is not a valid member name")


SNAPSHOTS = {
    "a host of several lines": ("is not a valid address", lambda: {"members": [P.Member(id=1, name="m1", postgres_host=INJECTED,
                                                                            postgres_port=5432)]}),
    "everybody as a host": ("is not a valid address", lambda: {"members": [P.Member(id=1, name="m1", postgres_host="all",
                                                                        postgres_port=5432)]}),
    "a name of several lines": ("no name", lambda: {"cluster_name": "test\nTTORCH_PRIMARY=m9"}),
    "an index to come": ("it claims to reach index", lambda: {"index": 1 << 63}),
    "members without numbers": ("there can be no member 0", lambda: {"members": [P.Member(name="m1")]}),
    "a primary that there is not": ("cannot be", lambda: {"primary": P.DataId(member=100, data_id=1)}),
    "no rule": ("cannot be", lambda: {"rules": []}),
    "a timeline that follows itself": ("cannot be", lambda: {"epochs": [P.Epoch(epoch=1, timeline=1,
                                                                                base=P.Position(timeline=1))]}),
    "the last epoch": ("beyond all that can be", lambda: {"epoch": (1 << 32) - 1}),
}


@pytest.mark.parametrize("what", SNAPSHOTS)
def test_a_forged_record(attack, what):
    """It would take the place of the log, and be read again at each start."""
    why, change = SNAPSHOTS[what]
    peer = attack.replace(attack.follower)
    peer.send(RAFT, install(attack, snapshot(attack, **change())))
    while peer.receive():
        pass
    attack.logged(attack.follower, why)


MALFORMED = {
    "entries after an entry of no term": lambda me, term: raft(APPEND_ENTRIES, term, 5, 0, 0),
    "an entry of no term": lambda me, term: raft(APPEND_ENTRIES, term, 0, 0, 0, carried=entry(0, packed(b"x"))),
    "a damaged command": lambda me, term: raft(APPEND_ENTRIES, term, 0, 0, 0, carried=entry(1, bytes(7) + b"x")),
    "a snapshot of nothing": lambda me, term: raft(INSTALL_SNAPSHOT, term, 0, 0, 0, carried=configuration({"m1": 1}) + b"x"),
    "voters twice": lambda me, term: raft(INSTALL_SNAPSHOT, term, 9, 1, 1, carried=configuration({"m1": 1, "m2": 1}) + b"x"),
    "a vote for another": lambda me, term: raft(REQUEST_VOTE, term, me + 1, 1 << 20, term, 1),
    "half a message": lambda me, term: raft(REQUEST_VOTE, term, me),
}


@pytest.mark.parametrize("what", MALFORMED)
def test_a_malformed_log(attack, what):
    """libraft's own decoder would believe it, or end the daemon."""
    peer = attack.replace(attack.follower)
    peer.send(RAFT, MALFORMED[what](identity(attack.quiet)["raft_id"], attack.leader.status()["term"] + 1))
    while peer.receive():
        pass
    attack.logged(attack.follower, "dropped")


def test_a_voter_moves_to_pg_hba(attack):
    """As its own address a voter may say much, but no lines of pg_hba.conf."""
    peer = attack.replace(attack.leader)
    for host in (INJECTED, "all", "10.1", "10.0.0.0/0", "", "a b"):
        address = P.Address(member=attack.cluster.members.index(attack.quiet) + 1, postgres_port=5432,
                            raft_id=identity(attack.quiet)["raft_id"], postgres_host=host)
        outcome, why = peer.propose(P.Command(version=1, address=address), attack.leader.status()["term"])
        assert outcome == REJECTED and "is not a valid address" in why, host
    attack.logged(attack.leader, "is not a valid address")


# ---- in the middle ----

class Relay:
    """Between a member and somebody who has the key; keeps what that one says, and may change it."""

    def __init__(self, to, source):
        self.to, self.source, self.said, self.change = to, source, b"", lambda data: data
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address, self.peer_port = self.listener.getsockname()
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        inside = self.listener.accept()[0]
        outside = socket.create_connection((self.to.address, self.to.peer_port), source_address=(self.source, 0))
        with inside, outside, contextlib.suppress(OSError):
            while True:
                for ready in select.select([inside, outside], [], [])[0]:
                    data = ready.recv(65536)
                    if not data:
                        return
                    if ready is inside:
                        data = self.change(data)
                        self.said += data
                    (outside if ready is inside else inside).sendall(data)


def test_in_the_middle(attack):
    """What is changed on the way, or said again, is dropped: nobody reads it."""
    relay = Relay(attack.leader, attack.source)
    peer = attack.observe(relay)
    assert peer.receive(HELLO)
    relay.change = lambda data: data[:-1] + bytes([data[-1] ^ 1])
    peer.send(PING)
    while peer.receive():
        pass
    attack.logged(attack.leader, "(m4) dropped")
    again = attack.connect(attack.leader)
    with contextlib.suppress(ConnectionError):
        again.socket.sendall(relay.said)
        while again.socket.recv(65536):
            pass
    attack.logged(attack.leader, f"{attack.source} dropped")


# ---- too many ----

def flood(to, source, stop):
    """Strangers, as fast as one thread makes them: they say nothing, the first bytes of TLS, or noise."""
    held = collections.deque(maxlen=200)
    for words in itertools.cycle((b"", b"\x16\x03\x01\x02\x00\x01", b"GET / HTTP/1.1\r\n\r\n")):
        if stop.is_set():
            return
        held.append(socket.socket())
        held[-1].setblocking(False)
        with contextlib.suppress(OSError):
            held[-1].bind((source, 0))
            held[-1].connect_ex((to.address, to.peer_port))
            held[-1].send(words)


def cost(member):
    """Open descriptors, and memory in MB."""
    process = pathlib.Path("/proc", str(member.daemon.pid))
    pages = int((process / "statm").read_text(encoding="ascii").split()[1])
    return len(list((process / "fd").iterdir())), pages * 4 // 1024


def test_a_flood(attack):
    """Nobody has to stop writing, and a member that is started anew gets through the crowd."""
    ledger, leader, stop = attack.cluster.ledger(), attack.leader, threading.Event()
    descriptors, memory = cost(leader)
    crowd = threading.Thread(target=flood, args=(leader, attack.source, stop))
    crowd.start()
    try:
        before = leader.log().count("connected to m4\n")
        attack.observer.kill_daemon()
        attack.cluster.wait(lambda: leader.log().count("connected to m4\n") > before, 20, "m4 gets through")
        rows = len(ledger.acknowledged)
        attack.cluster.wait(lambda: len(ledger.acknowledged) > rows + 100, 30, "writes go on")
        attack.cluster.check_ledger(ledger)
        now = cost(leader)
    finally:
        stop.set()
        crowd.join()
        ledger.stop()
    assert now[0] < descriptors + 50 and now[1] < memory + 100
    attack.logged(leader, "dropped")
