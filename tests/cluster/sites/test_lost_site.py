"""Ways out after a loss, with one member at each site. tests/faults/test_disaster.py has whole sites."""
import json
import shutil

from two_sites import TwoSites
from waiting import RESTARTS


def test_a_lossy_failover_moves_the_site_and_a_recovery_moves_it_back(of_file, limit):
    cluster = of_file(lambda: TwoSites(1, 1), TwoSites.start)
    cluster.wait_redundant(60)
    east, west = cluster["m1"], cluster["m2"]
    east.query("CREATE TABLE kept AS SELECT 1")
    cluster.wait(lambda: west.query("SELECT to_regclass('kept') IS NOT NULL"), 20, "m2 has the table")
    east.kill_everything()
    shutil.rmtree(east.pgdata)
    east.start()
    cluster.wait(lambda: ((east.status() or {}).get("failover") or {}).get("losses"), 30, "a failover is possible")
    east.ttorch("failover", "--to", "m2", "--accept-loss=unknown", "--yes")
    cluster.wait(lambda: [row["name"] for row in west.status()["members"] if row["votes"]] == ["m2"], 30, "only m2 votes")
    assert west.status()["site"] == "west"
    cluster.wait_redundant(60)

    # The plan finds a commit before a switch of the segment and a record that is longer than a segment.
    east.ttorch("maintenance", "m1", "--yes")
    committed = west.query("INSERT INTO kept VALUES (2) RETURNING pg_current_wal_insert_lsn()")
    west.query("SELECT pg_switch_wal()")
    east.query("SELECT pg_wal_replay_pause()")
    end = west.query("SELECT pg_logical_emit_message(false, 'long', repeat('x', 17 << 20))")
    cluster.wait(lambda: east.query("SELECT pg_last_wal_receive_lsn() >= %s", end), 30, "m1 has received the record")
    west.ttorch("config", "set", "durability=strict", "--yes")
    cluster.wait(lambda: east.status()["durability"] == "strict", 20, "m1 knows the durability")
    west.kill_everything()
    plan = json.loads(east.ttorch("recover", "--dry-run", "--json"))["plan"]
    # At about this time, m1 ends the sessions of readers, because its data is too old.
    cluster.wait(lambda: east.query("SELECT %s::pg_lsn BETWEEN %s AND pg_last_wal_receive_lsn() AND %s::pg_lsn BETWEEN %s AND %s",
                                    plan["lsn"], end, plan["last_commit_lsn"], committed, plan["lsn"]),
                 10, "the plan has the right positions", despite=RESTARTS)
    assert east.status()["primary"] != "m1"
    said = east.ttorch("recover", "--yes", check=False)
    assert said.returncode == 0 and "m1 is the primary" in said.stdout, said
    assert "commits on m1 wait" in said.stdout and "commits on m1 wait" in said.stderr, said
    cluster.wait(lambda: "ttorch config set durability=quorum" in east.ttorch("status", check=False).stdout, 20,
                 "the status has the remedy")
    east.ttorch("config", "set", "durability=quorum", "--yes")
    east.query("CREATE TABLE written ()")
    assert east.query("SELECT count(*) FROM kept") == 2 and east.status()["site"] == "east"
    chosen = [entry for entry in json.loads(east.ttorch("history", "--json"))["history"] if entry["kind"] == "assigned"][-1]
    assert chosen["loss_unknown"]


def test_only_an_observer_is_left(make_cluster):
    """The steps of DISASTER_RECOVERY.md."""
    cluster = make_cluster(1, readers=1).bootstrap()
    lost, left = cluster.members
    lost.query("CREATE TABLE kept AS SELECT 1")
    cluster.wait(lambda: left.query("SELECT to_regclass('kept') IS NOT NULL"), 20, "the observer has the table")
    lost.kill_everything()
    assert "Only an observer is left" in left.ttorch("recover", "--yes", check=False).stderr
    left.stop()
    shutil.rmtree(left.directory / "ttorch" / "raft")
    (left.directory / "ttorch" / "addresses").unlink()
    (left.pgdata / "ttorch.label").unlink()
    cluster.members = [left]
    left.observer = False
    left.write_config()
    left.start()
    cluster.wait(left.takes_writers, 30, "it is the primary of a new cluster")
    assert left.query("INSERT INTO kept VALUES (2) RETURNING (SELECT count(*) FROM kept)") == 1
