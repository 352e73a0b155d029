"""Routers, sites and a major upgrade of release 0.4.0 or later continue with the new programs. test_carried.py has the backups."""
import contextlib
import os
import shutil
import signal

import pytest

from cluster import BUILD
from releases import RELEASES, Programs
from routers import Router, ask
from sites.two_sites import TwoSites
from test_upgrade import Host, ReleasedCluster
from upgrade.upgrading import NEW, OLD, Upgrading, UpgradingMember


class ReleasedSites(ReleasedCluster, TwoSites):
    pass


class UpgradingHost(Host, UpgradingMember):
    pass


class ReleasedUpgrading(ReleasedCluster, Upgrading):
    member_type = UpgradingHost


@pytest.fixture(params=[release for release in RELEASES if release.protocol >= 3], ids=str)
def make_released(request, clusters, make_cluster):
    def make(cluster_type, *shape, **options):
        clusters.own.append(cluster_type(Programs(request.param).make().build, *shape, **options))
        return clusters.own[-1].bootstrap()
    return make


def renew(*hosts):
    """As the package does. PostgreSQL keeps running."""
    for host in hosts:
        version, server = host.status()["version"], host.postmaster()
        host.install(BUILD)
        host.signal(signal.SIGUSR1)
        host.wait_exit()
        host.start()
        host.cluster.wait_redundant()
        assert host.status()["version"] != version and host.postmaster() == server


def test_routers_of_both_releases(make_released):
    cluster = make_released(ReleasedCluster, 2, witness=True)
    with Router(cluster, build=cluster.build) as old, Router(cluster) as new:
        with contextlib.closing(old.connect()) as one, contextlib.closing(new.connect()) as other:
            renew(*reversed(cluster.members))
            assert ask(one, "SELECT 1") == ask(other, "SELECT 1") == 1
        heir, = cluster.standbys()
        heir.ttorch("switchover", "--yes")
        cluster.wait_redundant()
        for router in old, new:
            router.wait_routes()
            assert router.query("SELECT inet_server_port()") == heir.port

        with contextlib.closing(old.connect()) as session:  # the old router hands it over to the new program
            os.replace(shutil.copy2(new.program, f"{old.program}.new"), old.program)
            old.restart()
            assert os.path.samefile(f"/proc/{old.process.pid}/exe", old.program)
            assert old.member_of(session) is heir


def test_sites_move_between_releases(make_released):
    cluster = make_released(ReleasedSites, 1, 1)
    east, west = cluster.members
    ledger = cluster.ledger()
    for asked, heir, site in (east, west, "west"), (west, east, "east"):
        renew(heir)
        asked.ttorch("switchover", "--site", site, "--yes")
        cluster.wait_redundant()
        assert (cluster.primary(), cluster.status()["site"]) == (heir, site)
        cluster.check_ledger(ledger)


@pytest.mark.limit(300)
def test_a_major_upgrade_continues(make_released):
    """The released programs build the copy. The new ones switch to it, and go back."""
    cluster = make_released(ReleasedUpgrading, 2, witness=True)
    ledger = cluster.ledger()
    cluster.upgrade(NEW)
    renew(*reversed(cluster.members))
    for verb, major in ("switch", NEW), ("back", OLD):
        cluster.wait_ready()
        cluster.upgrade(verb, "--within", "20s")
        cluster.wait_major(major)
        cluster.check_ledger(ledger)
