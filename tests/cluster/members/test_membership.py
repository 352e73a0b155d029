"""Members come and go while the cluster runs: `ttorch join`, `ttorch member`."""
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster import SOURCE, as_user

PAGE = (SOURCE / "docs" / "MEMBERS.md").read_text(encoding="utf-8")

pytestmark = pytest.mark.limit(400)


def voters(cluster):
    status = cluster.status()
    return {row["name"] for row in status["members"] if row["votes"]} if status else None


def wait_voters(cluster, names):
    cluster.wait(lambda: voters(cluster) == set(names), 30, f"{', '.join(names)} vote")


def test_one_three_five_three_one(make_cluster):
    """A cluster grows from one host to five and shrinks again, under load: no acknowledged row is lost. Of two members only
    the primary votes."""
    cluster = make_cluster(1).bootstrap()
    ledger = cluster.ledger()
    for count in (2, 3, 4, 5):
        cluster.join(f"m{count}")
        cluster.wait_redundant(90)
        wait_voters(cluster, ["m1"] if count == 2 else [f"m{i}" for i in range(1, count + 1)])
    for name in ("m5", "m4", "m3", "m2"):
        if cluster.primary().name == name:
            cluster.members[0].ttorch("switchover", "--to", "m1", "--yes")
        cluster.remove(cluster[name])
        cluster.wait_redundant(60)
    wait_voters(cluster, ["m1"])
    cluster.check_ledger(ledger)


@pytest.mark.parametrize("who", ["the first host", "everybody"])
def test_restarted(make_cluster, who):
    """The settings file of the first host names only itself, and each other one those who were there before it."""
    cluster = make_cluster(1).bootstrap()
    for name in ("m2", "m3"):
        cluster.join(name)
        cluster.wait_redundant(90)
    lost = cluster.members[:1] if who == "the first host" else cluster.members
    for member in lost:
        member.kill_everything()
    if who == "the first host":
        cluster.wait(lambda: cluster.primary() not in (None, lost[0]), 60, "another primary")
    for member in lost:
        member.start()
    cluster.wait_redundant(60)


def test_a_dead_host_is_replaced(make_cluster):
    """One command on each side."""
    cluster = make_cluster(3).bootstrap()
    dead = next(member for member in cluster.members if member is not cluster.primary())
    cluster.lose(dead)
    cluster.join(dead.name, action="replace")
    cluster.wait_redundant(90)
    wait_voters(cluster, [member.name for member in cluster.members])


def test_the_primary_of_two_is_gone(make_cluster):
    """The other host says which command makes it the primary, and a new host joins it. So a cluster of two loses nothing."""
    cluster = make_cluster(1).bootstrap()
    lost, left = cluster["m1"], cluster.join("m2")
    cluster.wait_redundant(90)
    assert '"ttorch recover" on m2' in lost.ttorch("status")
    lost.query("CREATE TABLE kept AS SELECT generate_series(1, 1000)")
    cluster.members.remove(lost)
    lost.kill_everything()
    cluster.wait(lambda: "ttorch recover" in (left.status() or {"waiting": ""})["waiting"], 30, "status names the command")
    left.ttorch("recover", "--yes")
    left.query("INSERT INTO kept VALUES (1001)")
    left.ttorch("member", "remove", "m1", "--yes")
    new = cluster.join("m3")
    cluster.wait_redundant(90)
    assert new.query("SELECT count(*) FROM kept") == 1001


def test_the_primary_of_two_is_shut_down(make_cluster):
    """Its host is rebooted, say. It ends once the other one votes, who writes on alone, and can do all that a cluster can."""
    cluster = make_cluster(1).bootstrap()
    stopped, left = cluster["m1"], cluster.join("m2")
    cluster.wait_redundant(90)
    wait_voters(cluster, ["m1"])
    ledger = cluster.ledger()
    stopped.stop()
    written = len(ledger.acknowledged)
    cluster.wait(lambda: len(ledger.acknowledged) > written + 20, 15, "the other one writes")
    assert (left.status()["leader"], voters(cluster)) == ("m2", {"m2"})
    left.kill_postgres()  # which takes a decision
    written = len(ledger.acknowledged)
    cluster.wait(lambda: len(ledger.acknowledged) > written, 15, "the other one writes again")
    stopped.start()
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)


def test_the_page(make_cluster):
    """Every command of docs/MEMBERS.md, in its order. A `join` belongs to the `add` before it."""
    cluster = make_cluster(1).bootstrap()
    typed = re.findall(r"^m1# ttorch (.*)$", PAGE, re.MULTILINE)
    assert len(typed) > 6
    for command in typed:
        action, name, *words = command.split()[1:] + [""] * (command == "member list")
        if action == "replace":
            cluster.lose(cluster[name])
        if action in ("add", "replace"):
            cluster.join(name, *words, action=action)
            cluster.wait_redundant(90)
        elif action == "remove":
            cluster.remove(cluster[name])
        else:
            cluster.members[0].ttorch(*command.split())
    assert {row["name"]: row["duty"] for row in cluster.status()["members"]} == {"m1": "primary", "w1": "witness", "r1": "observer"}
    # A clone begins while its slot is being made. The fourth try comes after 0.7 s, long before the periodic round of slots.
    assert all(member.log().count("clone failed") < 4 for member in cluster.members), "its slot was there in time"


def test_who_is_refused(make_cluster):
    """A token is good for one member, and once; the primary cannot be removed; each refusal says what to do."""
    cluster = make_cluster(1).bootstrap()
    asked, token = cluster.invite("m2")

    def join(word, name):
        return subprocess.run(as_user([cluster.program("ttorch"), "join", asked, word, "--file", cluster.directory / name,
                                       "--key-file", cluster.directory / f"{name}.key"]),
                              capture_output=True, text=True, check=False)

    wrong = token[:-1] + ("0" if token[-1] != "0" else "1")
    assert "another cluster key" in join(wrong, "x.yaml").stderr or "closed the connection" in join(wrong, "x.yaml").stderr
    assert "incomplete token" in join(token[:20], "x.yaml").stderr
    assert not (cluster.directory / "x.yaml").exists()
    cluster.join("m2")
    cluster.wait_redundant(90)
    refused = join(token, "y.yaml")
    assert "another host has already joined with this token" in refused.stderr and refused.returncode == 1
    assert "it is the primary" in cluster["m2"].ttorch("member", "remove", cluster.primary().name, "--yes", check=False).stderr
    assert "does not exist" in cluster["m1"].ttorch("member", "remove", "m9", "--yes", check=False).stderr
    cluster["m1"].ttorch("member", "set", "m2", "--priority", "50", "--zone", "east")
    assert (cluster.row(cluster["m2"])["priority"], cluster.row(cluster["m2"])["zone"]) == (50, "east")
    with ThreadPoolExecutor() as operators:  # who comes while another change is recorded waits for it
        list(operators.map(lambda priority: cluster["m1"].ttorch("member", "set", "m2", "--priority", str(priority)), range(8)))


def test_the_first_host_comes_back(make_cluster):
    """Its settings file names nobody else, and the others have gone on without it."""
    cluster = make_cluster(1).bootstrap()
    for name in ("m2", "m3"):
        cluster.join(name)
    cluster.wait_redundant(90)
    first = cluster["m1"]
    first.kill_everything()
    cluster.wait_new_primary(first)
    first.start()
    cluster.wait_redundant(60)


def test_a_removed_host_comes_back(make_cluster):
    """As often as wanted. Meanwhile its PostgreSQL is stopped, and it says what to type. It may be off when it is added."""
    cluster = make_cluster(3).bootstrap()
    primary = cluster.primary()
    member = next(each for each in cluster.members if each is not primary)
    for is_off in (False, True):
        primary.ttorch("member", "remove", member.name, "--yes")
        cluster.wait(lambda: not member.postmaster(), 30, f"{member} stops its PostgreSQL")
        assert "removed from the cluster; to add it again" in member.ttorch("status")
        if is_off:
            member.kill_everything()
        primary.ttorch("member", "add", member.name)
        if is_off:
            member.start()
        cluster.wait_redundant(60)
