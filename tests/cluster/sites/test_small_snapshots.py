"""Reverts and clones in clusters of one or two members, whose primary needs no other vote."""
import subprocess

import pytest

from machines import clone, power_off, revert, rows, snapshot, wait_shown, wait_side, write

pytestmark = pytest.mark.limit(300)


@pytest.mark.parametrize("keeps_later", [True, False])
def test_a_late_standby_keeps_what_the_primary_has_forgotten(make_cluster, keeps_later):
    cluster = make_cluster(2, lease="6s").bootstrap()
    primary, (standby,) = cluster.primary(), cluster.standbys()
    write(primary, "both", reaches=[standby])
    cluster.settle()
    snapshot(primary)
    write(primary, "later", reaches=[standby])
    power_off(primary, standby)
    revert(primary)
    wait_side(primary, serves=True)
    standby.start()
    wait_side(standby, stop="diverged")
    wait_shown(primary, f"{standby} has another history")
    if keeps_later:
        standby.ttorch("recover", "--keep-this-side", "--yes", timeout=90)
        wait_side(primary, stop="replaced")
    (primary if keeps_later else standby).ttorch("rejoin", "--yes", timeout=90)
    cluster.wait_redundant(90)
    assert rows(primary) == rows(standby) == ["both", *["later"] * keeps_later]


def test_the_only_voter_is_reverted_after_a_restart(make_cluster):
    cluster = make_cluster(2, lease="6s").bootstrap()
    primary, (standby,) = cluster.primary(), cluster.standbys()
    snapshot(primary)
    primary.ttorch("restart", "--yes", standby.name, timeout=90)
    write(primary, "later", reaches=[standby])
    revert(primary)
    wait_side(primary, stop="diverged")
    assert "ttorch recover" in primary.ttorch("rejoin", "--yes", check=False).stderr
    wait_shown(standby, '"ttorch recover"')
    standby.ttorch("recover", "--yes", timeout=90)
    primary.ttorch("rejoin", "--yes", timeout=90)
    write(standby, "now", reaches=[primary])
    assert rows(primary) == ["later", "now"]


def test_only_the_directory_of_ttorchd_is_reverted(solo):
    (member,) = solo.members
    snapshot(member)
    power_off(member)
    member.start()
    wait_side(member, serves=True)
    write(member, "later")
    power_off(member)
    saved = f"{member.directory}.disk/{member.pgdata.relative_to(member.directory)}"
    subprocess.run(["rm", "-r", saved], check=True)
    subprocess.run(["cp", "-a", member.pgdata, saved], check=True)
    revert(member)
    wait_side(member, serves=True)
    assert rows(member) == ["later"]


def test_the_clone_of_a_single_member_opens_no_primary(solo):
    (member,) = solo.members
    write(member, "both")
    snapshot(member)
    with clone(member) as copy:
        wait_side(copy, stop="copy")
        assert len(list(copy.pgdata.glob("pg_wal/*.history"))) == len(list(member.pgdata.glob("pg_wal/*.history")))
        copy.ttorch("recover", "--independent", "--yes", timeout=90)
        assert rows(copy) == ["both"]


def test_recover_on_a_host_with_a_new_address_needs_a_choice(make_cluster):
    cluster = make_cluster(2).bootstrap()
    (standby,) = cluster.standbys()
    snapshot(standby)
    power_off(*cluster.members)
    with clone(standby) as copy:
        wait_side(copy, apart=True)
        assert "may be a clone" in copy.ttorch("recover", "--yes", check=False).stderr
        copy.ttorch("recover", "--keep-this-side", "--yes", timeout=90)
