"""`ttorch recover` after work by hand, and at both sites."""
import pytest

import byhand
from cluster import postgres_programs
from machines import wait_shown, wait_side
from two_sites import TwoSites
from waiting import REPLAYS


@pytest.mark.limit(300)
def test_a_promoted_standby_is_passed_over_and_a_second_recovery_is_given_up(of_file, limit):
    cluster = of_file(lambda: TwoSites(2, 2, witness=True), TwoSites.start)
    cluster.wait_redundant(60)
    east, other, west, promoted, witness = cluster.members
    for member in west, promoted:
        east.ttorch("member", "set", member.name, "--priority", "0")
    east.query("CREATE TABLE events (name text)")
    promoted.kill_everything()
    east.query("INSERT INTO events VALUES ('both')")
    cluster.wait(lambda: west.query("SELECT count(*) FROM events"), 20, "m3 has the row", despite=REPLAYS)
    for member in east, other, witness:
        member.kill_everything()
    (promoted.pgdata / "postmaster.pid").unlink()  # it names a process that init may not have reaped yet
    options = f"-c primary_conninfo= -c listen_addresses= -k {promoted.pgdata}"
    for words in ("start", "-o", options, "-l", promoted.directory / "by-hand.log"), ("promote",), ("stop",):
        byhand.run(promoted, postgres_programs() / "pg_ctl", "-D", promoted.pgdata, *words)
    promoted.start()
    cluster.wait(lambda: "it ran outside of ttorch" in west.ttorch("recover", "--dry-run", check=False).stdout, 60,
                 "the plan passes over m4")
    said = west.ttorch("recover", "--yes", timeout=90)
    assert "m3 is the primary" in said and "it ran outside of ttorch" in said and "have priority 0" in said, said
    assert "Subscriptions into this cluster" in said and "did not wait for a standby" not in west.ttorch("history")
    west.ttorch("member", "set", west.name, "--priority", "100")  # it has to open another epoch
    west.query("SET synchronous_commit = local; INSERT INTO events SELECT 'west' FROM generate_series(1, 5000)")

    promoted.kill_everything()
    west.kill_everything()
    east.start()
    cluster.wait(east.status, 30, "m1 answers")
    east.ttorch("recover", "--yes", timeout=90)
    east.query("SET synchronous_commit = local; INSERT INTO events VALUES ('east')")
    other.start()
    witness.start()
    cluster.wait(lambda: (other.status() or {}).get("replaced"), 30, "m2 is left behind")
    assert "ttorch member add" in other.ttorch("status", check=False).stdout
    other.ttorch("rejoin", "--yes", timeout=90)
    assert "knows no member of site east that needs" in other.ttorch("rejoin", "--yes", check=False).stderr
    cluster.wait(lambda: other.query("SELECT count(*) FROM events") == 2, 60, "m2 follows m1", despite=REPLAYS)
    west.start()
    wait_side(west, stop="replaced")  # the other side has a primary
    wait_shown(west, "has made two clusters")
    wait_shown(east, "m3 has another history")
    west.ttorch("recover", "--keep-this-side", "--yes", timeout=90)
    wait_side(east, stop="replaced")
    east.ttorch("rejoin", "--yes", timeout=90)
    west.query("SET synchronous_commit = local; INSERT INTO events VALUES ('later')")
    rows = "SELECT json_object_agg(name, count) FROM (SELECT name, count(*) FROM events GROUP BY name) AS counts"
    for member in west, east, other:
        cluster.wait(lambda member=member: member.query(rows) == {"both": 1, "west": 5000, "later": 1}, 30,
                     f"{member} has exactly the commits of m3")
