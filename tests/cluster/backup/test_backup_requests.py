"""A request for a backup gets one that began after it, whatever else happens meanwhile."""
import concurrent.futures
import contextlib
import signal
import subprocess

import pytest

import processes
from cluster import Cluster, give

AT_CHECKPOINT = "SELECT count(*) FROM pg_stat_activity WHERE application_name ~ '^pgBackRest' AND wait_event ~ '^Checkpoint'"


def enable_backups(cluster):
    repository = cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    cluster.bootstrap().standbys()[0].ttorch("backup", "enable", "--yes", "--repository", str(repository), timeout=120)
    cluster.wait(lambda: cluster.status()["backup"]["drill"], 90, "the first restore test has ended")


@pytest.fixture
def cluster(of_file, limit):
    return of_file(lambda: Cluster(3), enable_backups)


@contextlib.contextmanager
def stuck_backup(cluster, pool):
    """A backup that has begun, and waits for the primary's checkpoint."""
    primary = cluster.primary()
    checkpointer = primary.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
    processes.send([checkpointer], signal.SIGSTOP)
    try:
        backup = pool.submit(cluster.standbys()[1].ttorch, "backup", "now", timeout=120)
        cluster.wait(lambda: primary.query(AT_CHECKPOINT), 60, "the backup waits for its checkpoint")
        yield backup
    finally:
        processes.send([checkpointer], signal.SIGCONT)


@pytest.mark.limit(200)
def test_requests_meet(cluster):
    primary, before = cluster.primary(), cluster.status()["backup"]

    def ask(pool, *words):
        index = primary.status()["index"]
        answer = pool.submit(lambda: (primary.ttorch("backup", *words, timeout=120), primary.status()["backup"])[1])
        cluster.wait(lambda: primary.status()["index"] > index, 10, "the request is recorded")
        return answer

    with concurrent.futures.ThreadPoolExecutor(4) as pool, stuck_backup(cluster, pool):
        full, drill, later = ask(pool, "now", "--full"), ask(pool, "drill"), ask(pool, "now")
    assert full.result()["full"] != before["full"] and later.result()["full"] != before["full"]
    assert drill.result()["drill"] != before["drill"]


@pytest.mark.limit(200)
def test_a_backup_does_not_wait_for_a_lost_primary(cluster):
    old = cluster.primary()
    with concurrent.futures.ThreadPoolExecutor() as pool, stuck_backup(cluster, pool) as backup, old.frozen():
        assert "backup: done on" in backup.result()


@pytest.mark.limit(200)
def test_a_removed_member_ends_its_backup(make_cluster):
    """Otherwise no member would make a backup after that member is added again."""
    cluster = make_cluster(3)
    enable_backups(cluster)
    primary, maker = cluster.primary(), cluster.standbys()[0]

    def has_worker():
        return subprocess.run(["pgrep", "-f", f"{maker.config} incremental"], capture_output=True, check=False).returncode == 0

    with concurrent.futures.ThreadPoolExecutor() as pool, stuck_backup(cluster, pool) as backup:
        assert has_worker()
        primary.ttorch("member", "remove", maker.name, "--yes")
        cluster.wait(lambda: not has_worker(), 10, "the worker ends")
    assert "backup: done on" in backup.result()
