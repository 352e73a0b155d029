"""Sites and delays need the new programs on every member."""
import pytest

from cluster import BUILD
from releases import RELEASES, Programs
from test_upgrade import ReleasedCluster


@pytest.fixture(scope="module")
def release():
    return Programs(next(release for release in RELEASES if release.version == "0.3.0")).make()


def upgrade(host):
    host.install(BUILD)
    host.kill_daemon()


def assert_refused(cluster, names):
    first = cluster["m1"]
    cluster.wait(lambda: first.run("member add w1 --site west").stderr.rstrip().endswith(f"upgrade or start {names}"), 30,
                 f"the refusal names {names}")
    for words in ("member set m1 --site east --whole-site", "member add d1 --observer --delay 1h"):
        done = first.run(words)
        assert done.returncode != 0 and f"newer ttorch than 0.3 on every member; first upgrade or start {names}" in done.stderr
    assert "the cluster has no sites" in first.run("switchover --site west --yes").stderr


@pytest.mark.limit(240)
def test_sites_wait_for_the_upgrade(clusters, release, limit):
    cluster = ReleasedCluster(release.build, 1, True, 0, 1).publish()
    clusters.own.append(cluster)
    try:
        first, witness, observer = cluster.bootstrap().members
        upgrade(first)
        assert_refused(cluster, "m2, m3")
        upgrade(witness)
        assert_refused(cluster, "m3")
        upgrade(observer)
        cluster.wait(lambda: first.run("member set m1 --site east --whole-site").returncode == 0, 30, "sites are accepted")

        late = cluster.join("w1", "--site", "west", "--witness")
        cluster.wait(lambda: "supports only up to 2; upgrade it there" in late.log(), 30, "a host with 0.3.0 is refused")
        assert cluster.row(late)["state"] == "invited"
        upgrade(late)
        cluster.wait_redundant()
        assert (cluster.row(late)["site"], cluster.row(late)["votes"]) == ("west", False)
    finally:
        clusters.close_own()
