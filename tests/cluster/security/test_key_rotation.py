"""`ttorch key rotate` changes the key on all members, and nobody else gets the new one."""
import contextlib
import select
import socket

import psycopg2
import pytest

from key_hosts import KeyHosts, psql_session, session_from_elsewhere, start_rotation
from live_files import find_files_with
from test_keys import reload

pytestmark = pytest.mark.limit(300)
ELSEWHERE = {"postgresql": {"hba": ["hostssl postgres ttorch 127.0.0.9/32 scram-sha-256", "host all all 127.0.0.1/32 trust"]}}


@pytest.fixture
def hosts(clusters, make_cluster):
    def make(*shape, **options):
        clusters.own.append(KeyHosts(*shape, **options))
        return clusters.own[-1].bootstrap()
    return make


@pytest.mark.parametrize("changes", [2, 10])
def test_changes_fail_no_write(hosts, changes):
    cluster = hosts(2, witness=True, readers=1, observers=1)
    ledger, epoch, keys = cluster.ledger(), cluster.epoch(), [cluster.only_key()]
    cluster.wait(lambda: ledger.acknowledged, 10, "the client writes")
    ledger.last_error = ""
    for turn in range(changes):
        assert "All 5 members have a new key" in cluster.voters[turn % 3].ttorch("key", "rotate")
        keys.append(cluster.only_key())
    assert len(set(keys)) == changes + 1
    cluster.check_ledger(ledger)
    assert (ledger.last_error, cluster.epoch()) == ("", epoch)
    assert len({member.password() for member in cluster.data_members}) == 1
    for member in cluster.members[2:]:  # their files must be right too
        member.kill_daemon()
    cluster.break_streams()
    cluster.wait_redundant()
    logs = "".join(member.log() for member in cluster.members)
    assert not any(key in logs for key in keys)


def test_a_removed_host_learns_nothing(hosts):
    """It has missed its removal, and keeps calling with the old key."""
    cluster = hosts(3, **ELSEWHERE)
    primary, (other, removed) = cluster.primary(), cluster.standbys()
    old_key, old_password = cluster.only_key(), removed.password()
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(psql_session(other, primary, "of_a_member"))]
        sessions += [stack.enter_context(session_from_elsewhere(member, old_password)) for member in (primary, other)]
        with removed.frozen():
            cluster.members.remove(removed)
            assert 'run "ttorch key rotate" now' in primary.ttorch("member", "remove", removed.name, "--yes")
        assert all(runs() for runs in sessions)
        assert "ends 1 session" in primary.ttorch("key", "rotate", check=False).stdout
        primary.ttorch("key", "rotate", "--yes")
        cluster.wait(lambda: not any(runs() for runs in sessions), 5, "all that the old key has opened ends")
    new_key = cluster.only_key()
    assert removed.keys() == [old_key] != [new_key]
    for member in primary, other, removed:
        for file in find_files_with(member.directory / "ttorch", new_key.encode(), bytes.fromhex(new_key)):
            assert member is not removed and file.parent.name == "last_good", file
    assert new_key in (primary.directory / "ttorch/last_good/key_file").read_text(encoding="utf-8")
    with pytest.raises(psycopg2.OperationalError, match="password authentication failed"), session_from_elsewhere(primary, old_password):
        pass
    removed.kill_everything()
    removed.remove_shared_memory()


@pytest.mark.parametrize("point", ["key: write", "key: written"])
@pytest.mark.parametrize("step", [1, 2, 3])
def test_everything_crashes_at_a_step(hosts, step, point):
    """The command dies, and so does the member that was to follow. Standbys can log in before anybody runs it again."""
    cluster = hosts(3)
    ledger, old_key = cluster.ledger(), cluster.only_key()
    primary, (victim, other) = cluster.primary(), cluster.standbys()
    with crash_after(cluster, victim, other, step, point):
        victim.kill_daemon(restart=False)
    victim.start()
    cluster.wait_redundant()
    cluster.break_streams()
    other.ttorch("key", "rotate")
    assert cluster.only_key() != old_key and cluster.primary() is primary
    cluster.break_streams()
    cluster.check_ledger(ledger)


@contextlib.contextmanager
def crash_after(cluster, victim, caller, step, point):
    """Holds the victim at that point of that step, and kills the command."""
    with contextlib.ExitStack() as stack:
        order = ["key: write", "key: written"] * step
        order = order if point == order[-1] else order[:-1]
        held = stack.enter_context(victim.points.hold(order[0]))
        command = stack.enter_context(start_rotation(caller))
        stack.callback(command.kill)
        for name in order[1:]:
            held.wait()
            former, held = held, stack.enter_context(victim.points.hold(name))
            former.release()
        held.wait()
        command.kill()
        yield


def test_the_command_waits_for_a_daemon_that_restarts(hosts):
    cluster = hosts(3)
    old_key, victim = cluster.only_key(), cluster.standbys()[0]
    with victim.points.hold("key: written") as point, start_rotation(victim) as command:
        point.wait()
        victim.kill_daemon(restart=False)
        point.release()
        victim.start()
        assert "have a new key" in command.communicate(timeout=90)[0]
    assert cluster.only_key() != old_key


def test_two_commands_at_once(hosts):
    cluster = hosts(3)
    ledger, epoch = cluster.ledger(), cluster.epoch()
    for command in [start_rotation(member) for member in cluster.members]:
        printed = command.communicate(timeout=120)[0]
        assert ("have a new key" in printed) == (command.returncode == 0)
    cluster.members[0].ttorch("key", "rotate")
    cluster.only_key()
    cluster.check_ledger(ledger)
    assert cluster.epoch() == epoch


@pytest.mark.short_periods
def test_refusals_change_nothing(hosts):
    cluster = hosts(3, readers=1)
    m1, m2, m3, reader = cluster.members
    key = cluster.only_key()

    def refusal(member=m1):
        done = member.ttorch("key", "rotate", check=False)
        assert done.returncode == 1 and cluster.only_key() == key
        return done.stderr

    assert "is an observer" in refusal(reader)
    m3.key_file().parent.chmod(0o555)  # as /etc/ttorch, which is root's. The last change of this test succeeds so
    m3.key_file().chmod(0o400)
    neighbour = cluster.directory / "neighbour.yaml"
    neighbour.write_text(f"cluster: other\nkey_file: {m3.key_file()}\n", encoding="utf-8")
    assert f"m3: {neighbour} uses" in (text := refusal()) and "the key was not changed" in text
    neighbour.unlink()
    m1.ttorch("member", "add", "m9")
    assert "--yes" in refusal()
    m1.ttorch("member", "remove", "m9", "--yes")
    reader.kill_daemon(restart=False)
    assert reader.name in refusal()
    reader.start()

    m2.ttorch("key", "--file", str(m2.key_file()), "--add")
    reload(m2)
    cluster.wait(lambda: "ttorch key rotate" in m1.ttorch("doctor", check=False).stdout, 40, "doctor names the second key")
    assert "Ending an earlier change first" in m1.ttorch("key", "rotate")
    assert cluster.only_key() != key and m3.key_file().stat().st_mode & 0o777 == 0o400


def test_a_stale_address_in_the_settings_gets_no_key(hosts):
    cluster = hosts(3)
    m1, _, m3 = cluster.members
    with socket.create_server(("127.0.0.1", 0)) as former_host:
        members = cluster.members_section()
        members[m3.name]["peer"] = f"127.0.0.1:{former_host.getsockname()[1]}"
        m1.write_config(members=members)
        m1.ttorch("key", "rotate")
        assert not select.select([former_host], [], [], 0)[0]
    cluster.only_key()


def test_the_password_needs_a_primary(hosts):
    cluster = hosts(2, witness=True)
    primary, key = cluster.primary(), cluster.only_key()
    primary.ttorch("pause", "--yes")
    primary.ttorch("stop", primary.name, "--yes")
    assert "no primary runs" in primary.ttorch("key", "rotate", check=False).stderr and cluster.only_key() == key


def test_doctor_names_the_old_password_of_an_observer(hosts):
    cluster = hosts(1, readers=1)
    primary, reader = cluster.members
    (cluster.directory / f"{reader}.password").write_text("former\n", encoding="utf-8")
    reload(reader)
    cluster.wait(lambda: "rejects its replication password" in primary.ttorch("doctor", check=False).stdout, 30, "doctor says it")
    primary.ttorch("key", "rotate")
    cluster.break_streams()
    cluster.wait(lambda: "password" not in primary.ttorch("doctor", check=False).stdout, 30, "the problem ends")


def test_a_primary_that_has_moved_keeps_its_lease(hosts):
    """The others still dial its former address, so only its own dials replace the links."""
    cluster = hosts(3, postgresql={"listen_addresses": "*"})
    moved = cluster["m3"]
    moved.stop()
    moved.address = "127.0.0.13"
    moved.write_config()
    moved.start()
    cluster.wait(lambda: (cluster.row(moved) or {}).get("host") == moved.address, 30, "the cluster has its address")
    cluster.wait_redundant(60)
    moved.ttorch("switchover", "--yes", "--to", moved.name)
    cluster.wait_redundant(60)
    epoch = cluster.epoch()
    for _ in range(2):  # the first change ends before the lease would
        moved.ttorch("key", "rotate")
    cluster.wait_redundant(60)
    assert cluster.epoch() == epoch
