"""pg_start_backup() of PostgreSQL 14 writes backup_label into the live data directory. Run these with `--postgres 14`."""
import shutil

import pytest

from cluster import give
from test_newer_versions import MAJOR
from test_start import is_open

pytestmark = [pytest.mark.limit(240), pytest.mark.skipif(MAJOR > 14, reason="only PostgreSQL 14 has them")]


def begin_backup(cluster):
    """Returns its label, which is older than the last checkpoint."""
    member = cluster.primary()
    member.query("SELECT pg_start_backup('nightly', true)")
    member.query("CREATE TABLE meanwhile AS SELECT generate_series(1, 1000) AS number")
    member.query("CHECKPOINT")
    return member.pgdata / "backup_label"


def test_a_crash_during_a_backup(make_cluster):
    cluster = make_cluster(1).bootstrap()
    member, epoch = cluster.primary(), cluster.epoch()
    begin_backup(cluster)
    member.kill_everything()
    member.start()
    cluster.wait(lambda: is_open(cluster, epoch), 30, f"{member} writes again")
    assert member.query("SELECT count(*) FROM meanwhile") == 1000


def test_a_label_that_was_copied_back_counts(make_cluster):
    """It belongs to a restored backup, whose data would be corrupt without it."""
    cluster = make_cluster(1).bootstrap()
    member, label = cluster.primary(), begin_backup(cluster)
    member.kill_everything()
    copy = shutil.copy2(label, cluster.directory)
    label.unlink()
    give(shutil.copy2(copy, label))
    logged = len(member.log())
    member.start()
    cluster.wait(lambda: "needs more WAL than it has" in member.log()[logged:], 30, f"{member} waits for the backup's end")
    assert "exclusive backup" not in member.log()
