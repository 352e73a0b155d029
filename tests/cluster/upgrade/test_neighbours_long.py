"""Remote sites, delayed replicas and an archive that fails, during upgrades."""
import pytest

from test_backups_across_versions import await_backup, listed, restored_words
from test_delay import steady_commits, wait_replay
from two_sites import TwoSites
from upgrading import NEW, OLD, Upgrading, make_upgrading  # noqa: F401
from waiting import REPLAYS, RESTARTS

pytestmark = pytest.mark.release


class Sited(TwoSites, Upgrading):
    pass


def check_both_follow(cluster, delayed, major):
    """The remote standby gets a new row, and the delayed replica receives it without replaying it."""
    primary, remote = cluster["m1"], cluster["m2"]
    with steady_commits(primary):
        cluster.wait(lambda: delayed.major() == major, 40, "d1 has the version", despite=RESTARTS)
        wait_replay(cluster, delayed, "delayed")
    number, lsn = primary.query("INSERT INTO marks DEFAULT VALUES RETURNING id"), primary.query("SELECT pg_current_wal_lsn()")
    cluster.wait(lambda: remote.query("SELECT max(id) FROM marks") == number, 30, "the remote site has the row", despite=REPLAYS)
    cluster.wait(lambda: delayed.query("SELECT pg_last_wal_receive_lsn() >= %s", lsn), 30, "d1 has received the row")
    assert remote.major() == major and delayed.query("SELECT count(*) FROM marks WHERE id = %s", number) == 0


@pytest.mark.limit(400)
def test_a_remote_site_and_a_delayed_replica_continue(clusters, make_cluster):
    clusters.own.append(cluster := Sited(1, 1))
    cluster.bootstrap()["m1"].query("CREATE TABLE marks (id serial PRIMARY KEY)")
    delayed = cluster.join("d1", "--observer", "--delay", "1h", "--site", "east")
    check_both_follow(cluster, delayed, OLD)
    cluster.upgrade(NEW, "--switch", "--within", "20s")
    check_both_follow(cluster, delayed, NEW)
    cluster.upgrade("back", "--within", "20s")
    check_both_follow(cluster, delayed, OLD)
    cluster.upgrade("finish")
    cluster.upgrade(NEW, "--in-place")
    check_both_follow(cluster, delayed, NEW)


@pytest.mark.limit(400)
def test_the_archive_gets_all_wal_of_each_version(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, old=14, new=15)
    member, repository, away = cluster.primary(), cluster.directory / "repository", cluster.directory / "away"
    member.query("CREATE TABLE words AS SELECT 'first' AS word")
    member.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    await_backup(cluster)
    repository.rename(away)
    refused = cluster.upgrade(15, "--in-place", check=False)
    assert "the archive has not accepted" in refused.stderr, refused
    away.rename(repository)
    cluster.wait_major(14)
    cluster.wait_phase("none")

    member.query("INSERT INTO words VALUES ('old')")
    member.query("SELECT pg_switch_wal()")  # wakes the archiver
    cluster.upgrade(15, "--switch", "--within", "20s")
    member.query("INSERT INTO words VALUES ('new')")
    cluster.upgrade("back", "--within", "20s")
    member.query("INSERT INTO words VALUES ('back')")
    await_backup(cluster)
    assert restored_words(member, "--latest") == ["first", "old", "new", "back"]
    assert restored_words(member, "--latest", "--backup", listed(member)[0][0]) == ["first", "old"]
