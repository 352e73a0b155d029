"""Hosts without RENAME_EXCHANGE, MD5, or parts of the sandbox. lacks.c imitates them."""
import concurrent.futures
import pathlib
import subprocess

import psycopg2
import pytest

import test_serving as serving
from cluster import Cluster, Member, give
from upgrading import NEW, OLD, Upgrading, UpgradingMember

DIGEST_OF_RELEASE_0_4 = """SELECT left(md5(string_agg(w, '' ORDER BY w, w COLLATE "C")), 16)
    FROM generate_series(32, 1119) n, unnest('{"",a,B}'::text[]) s, concat(chr(n), s) w"""


@pytest.fixture
def make_lacking(clusters, make_cluster):
    """Returns a cluster that is not started yet, and whose programs preload the library."""
    def make(cluster_base, member_base, *arguments, **options):
        class Host(member_base):
            def command(self, program, *words):
                return ["env", f"LD_PRELOAD={self.cluster.program('lacks.so')}", "ASAN_OPTIONS=verify_asan_link_order=0",
                        *super().command(program, *words)]

        class Hosts(cluster_base):
            member_type = Host

        cluster = Hosts(*arguments, **options)
        clusters.own.append(cluster)
        for name in "lacks", "repository":
            (cluster.directory / name).mkdir()
            give(cluster.directory / name)
        subprocess.run(["gcc", "-shared", "-fPIC", "-D_GNU_SOURCE", f'-DLACKS="{cluster.directory}/lacks"',
                        "-o", cluster.program("lacks.so"), pathlib.Path(__file__).with_name("lacks.c")], check=True)
        return cluster
    return make


def set_lacks(cluster, *names):
    for path in (cluster.directory / "lacks").iterdir():
        path.unlink()
    for name in names:
        (cluster.directory / "lacks" / name).touch()


@pytest.mark.limit(480)
def test_an_upgrade_survives_a_crash_between_plain_renames(make_lacking):
    cluster = make_lacking(Upgrading, UpgradingMember, 1).bootstrap()
    member, ledger = cluster.primary(), cluster.ledger()
    cluster.upgrade(NEW)
    for verb, crash, major in ("switch", "power_after_second", NEW), ("back", "power_after_first", OLD):
        cluster.wait_ready()
        set_lacks(cluster, crash)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(cluster.upgrade, verb, check=False, member=member)
            cluster.wait(lambda: not member.runs(), 90, "the daemon is killed")
            assert member.pgdata.exists() == (crash == "power_after_first")
            member.start()
            cluster.wait_major(major)
        assert not list(member.pgdata.parent.glob("*.ttorch-swap*"))
    cluster.check_ledger(ledger)


@pytest.mark.limit(300)
def test_sort_orders_are_compared_without_md5_and_a_reclone_needs_no_exchange(make_lacking):
    cluster = make_lacking(serving.Hosts, serving.Host, 2)
    set_lacks(cluster, "md5")
    serving.begin(cluster)
    primary, (standby,) = cluster.primary(), cluster.standbys()
    with pytest.raises(psycopg2.Error):
        serving.run(primary, "SELECT md5('')")
    serving.reverse_the_alphabet(standby)
    before = standby.pgdata.stat().st_ino
    primary.ttorch("reclone", standby.name, "--yes", timeout=120)
    assert standby.pgdata.stat().st_ino != before
    serving.restart(cluster, standby)
    assert "other locale data" in serving.wait_for_problem(cluster, standby, "sort_order")
    assert not serving.problem(cluster, primary, "locale")
    stored = (primary.pgdata / "ttorch.needs").read_text(encoding="utf-8")
    set_lacks(cluster)
    assert f" {serving.run(primary, DIGEST_OF_RELEASE_0_4)}\t" in stored


@pytest.mark.limit(480)
def test_restores_use_what_the_kernel_has(make_lacking):
    cluster = make_lacking(Cluster, Member, 2).bootstrap()
    cluster.primary().query("CREATE TABLE orders AS SELECT 4711 AS n")
    set_lacks(cluster, "permission")
    done = cluster.primary().ttorch("backup", "enable", "--repository", str(cluster.directory / "repository"), "--yes",
                                    timeout=180, check=False)
    for member in cluster.members:
        assert f"on {member.name}, no backup can be restored, because its sandbox fails: Landlock: " in done.stderr, done
    member, dump = cluster.primary(), cluster.directory / "orders.sql"
    assert "no backup can be restored" in member.ttorch("doctor", check=False).stdout

    def restore(*words):
        return member.ttorch("backup", "restore", "--latest", "--yes", *words, timeout=120, check=False)
    assert "cannot be isolated: Landlock: Operation not permitted" in restore("--table", "orders", "--into", str(dump)).stderr
    set_lacks(cluster, "scopes")
    assert "It runs until" in (done := restore("--serve")).stdout, done
    set_lacks(cluster, "scopes", "listener")
    assert "could signal the live server" in restore("--serve").stderr
    assert (done := restore("--table", "orders", "--into", str(dump))).returncode == 0, done
    assert "4711" in dump.read_text(encoding="utf-8")
    set_lacks(cluster, "landlock")
    assert "--accept-weak-sandbox" in restore("--serve").stderr
    assert "It runs until" in (done := restore("--serve", "--accept-weak-sandbox")).stdout, done
