"""`ttorch recover` replays the archive's continuation of the survivor's WAL, and no WAL of a copy."""
import concurrent.futures
import os
import signal
import types

import pytest

import processes
from cluster import Cluster, give
from test_backup import Restored, run
from test_site_backups import archive_all
from two_sites import TwoSites
from waiting import REPLAYS

pytestmark = pytest.mark.limit(300)
ARCHIVING = {"parameters": {"archive_mode": "on"}}  # so the backups need no restart


def back_up(cluster):
    """Returns the primary. The backup has the table `item` with the row 1."""
    primary = cluster.primary()
    primary.query("CREATE TABLE item AS SELECT 1 AS id")
    primary.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    cluster.wait(lambda: primary.status()["backup"]["drill"], 90, "the first restore test has ended")
    return primary


def rows(member):
    return member.query("SELECT array_agg(id ORDER BY id) FROM item")


def archive_row(primary, number):
    primary.query("INSERT INTO item VALUES (%s)", number)
    archive_all(primary.cluster, primary)


def lose_others(cluster, survivors):
    for member in cluster.members:
        if member not in survivors:
            member.kill_everything()
    for member in survivors:
        member.start()
    cluster.wait(lambda: survivors[0].ttorch("recover", "--dry-run", check=False).returncode == 0, 60, "the majority is missed")


def recover(cluster, survivors):
    """Loses all other members. Returns the new primary, and what its history says of the archive."""
    lose_others(cluster, survivors)
    assert "of WAL from the archive." in survivors[0].ttorch("recover", "--yes", timeout=120)
    primary = cluster[survivors[0].status()["primary"]]
    notes = cluster.wait(lambda: [row["reason"] for row in primary.get("/v1/history")["history"] if "from the archive" in row["reason"]],
                         20, "the history names the archive")
    return primary, notes[0]


def archive_a_copy(member, timeline):
    """Promotes a copy of this stopped member to that timeline, and lets it archive the row -1."""
    cluster, copy = member.cluster, member.cluster.directory / f"copy-{timeline}"
    run("cp", "-a", member.pgdata, copy)
    run("touch", *(copy / f"pg_wal/{skipped:08X}.history" for skipped in range(2, timeline)))
    push = f"pgbackrest --config={member.directory}/ttorch/pgbackrest.conf --stanza=test --pg1-path={copy} archive-push %p"
    with Restored(copy, types.SimpleNamespace(path=copy), "recovery_target_timeline = current", "archive_mode = on",
                  f"archive_command = '{push}'") as server:
        server.query("INSERT INTO item VALUES (-1) RETURNING id")
        archive_all(cluster, server)
    (history,) = cluster.directory.glob(f"repository/archive/*/*/{timeline:08X}.history")
    return history


def test_without_sites_beside_a_copy_and_a_drill(make_cluster):
    cluster = make_cluster(2, witness=True, postgresql=ARCHIVING).bootstrap()
    old, (survivor,) = back_up(cluster), cluster.standbys()
    timeline = old.status()["timeline"]
    old.query("INSERT INTO item VALUES (2)")
    survivor.stop()
    archive_row(old, 3)
    archive_row(old, 4)
    histories = [archive_a_copy(survivor, timeline + skipped) for skipped in (1, 101)]
    texts = [path.read_bytes() for path in histories]
    _, note = recover(cluster, [survivor])
    assert rows(survivor) == [1, 2, 3, 4]
    assert "MB of WAL" in note and note.endswith(f"timeline {timeline + 101}, {timeline + 1}"), note
    assert survivor.status()["timeline"] == timeline + 102
    archive_row(survivor, 5)
    assert [path.read_bytes() for path in histories] == texts


def test_later_timelines_of_the_lost_site(of_file, limit):
    cluster = of_file(lambda: TwoSites(1, 2, postgresql=ARCHIVING), Cluster.bootstrap)
    old, west = back_up(cluster), cluster.at("west")
    for member in west:
        member.stop()
    for number in 2, 3:
        archive_row(old, number)
        epoch = cluster.epoch()
        old.kill_postgres()
        cluster.wait_new_epoch(epoch, 40)
    archive_row(old, 4)
    primary, note = recover(cluster, west)
    assert "MB of WAL" in note and ";" not in note, note
    primary.query("INSERT INTO item VALUES (5)")
    for member in west:
        cluster.wait(lambda member=member: rows(member) == [1, 2, 3, 4, 5], 60, f"{member} has all rows", despite=REPLAYS)
    assert "was cloned" not in primary.ttorch("history")


def test_a_repository_that_hangs(make_cluster):
    """The segment before the one that never arrives is used."""
    cluster = make_cluster(2, witness=True, postgresql=ARCHIVING).bootstrap()
    old, (survivor,) = back_up(cluster), cluster.standbys()
    survivor.stop()
    archive_row(old, 2)
    archive_row(old, 3)
    last = max(cluster.directory.glob("repository/archive/*/*/*/*.lz4"))
    last.unlink()
    os.mkfifo(last)
    give(last)
    _, note = recover(cluster, [survivor])
    assert rows(survivor) == [1, 2] and "did not answer for 10 s" in note, note


def test_a_survivor_whose_wal_has_diverged(make_cluster):
    cluster = make_cluster(2, witness=True, postgresql=ARCHIVING).bootstrap()
    survivor = back_up(cluster)
    processes.send([survivor.query("SELECT pid FROM pg_stat_replication")], signal.SIGSTOP)
    survivor.query("SET synchronous_commit = local; INSERT INTO item VALUES (2)")
    survivor.kill_everything()
    archive_row(cluster.wait_new_primary(survivor, 40), 3)
    _, note = recover(cluster, [survivor])
    assert rows(survivor) == [1, 2] and "replayed no WAL" in note and "forks off earlier" in note, note


def test_an_archive_that_cannot_be_read(make_cluster):
    """The listing succeeds at a later try. The last segment never does."""
    cluster = make_cluster(2, witness=True, postgresql=ARCHIVING).bootstrap()
    old, (survivor,), archive = back_up(cluster), cluster.standbys(), cluster.directory / "repository/archive"
    survivor.stop()
    archive_row(old, 2)
    archive_row(old, 3)
    lose_others(cluster, [survivor])
    assert "archive" not in survivor.ttorch("recover", "--dry-run", check=False).stderr
    max(archive.glob("*/*/*/*.lz4")).chmod(0)
    archive.chmod(0)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        recovery = pool.submit(survivor.ttorch, "recover", "--yes", timeout=120, check=False)
        cluster.wait(lambda: "trying the archive again" in str(survivor.status()), 60, "the first read has failed")
        archive.chmod(0o750)
    done = recovery.result()
    assert done.returncode == 0 and rows(survivor) == [1, 2] and "MB of WAL from the archive" in done.stdout, done
    assert "could not read the archive from this host" in done.stderr and "commits that were not replayed" in done.stderr, done
