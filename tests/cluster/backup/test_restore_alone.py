"""A member that has lost all others says what a restore can lack, and what to type first."""
import pytest

from cluster import give
from test_backup_damage import enable


@pytest.mark.limit(360)
def test_a_survivor_that_has_restarted(make_cluster):
    cluster = make_cluster(2, witness=True)
    member = enable(cluster, "repo1-retention-full=2")
    for other in cluster.members:
        if other is not member:
            other.kill_everything()
    cluster.wait(lambda: member.status()["stranded"], 30, "the majority is lost")
    asked = member.ttorch("backup", "restore", "--latest", check=False)
    assert "the archive can lack recent commits" in asked.stderr and "nothing was changed" in asked.stderr, asked
    member.kill_daemon()
    assert "to be created" not in cluster.wait(member.status, 30, "ttorchd answers")["waiting"]
    cluster.wait(lambda: (member.status() or {}).get("stranded"), 60, "it finds no majority")
    refused = member.ttorch("backup", "restore", "--latest", "--yes", check=False)
    assert refused.returncode == 1 and "ttorch recover" in refused.stderr, refused
    assert "the archive can lack recent commits" in member.ttorch("backup", "restore", "--latest", "--table", "stock",
                                                                  "--into", "stock.sql", check=False).stderr
    own = member.pgdata.with_name(member.pgdata.name + ".next")  # an operator's file is no restored data
    own.touch()
    give(own)
    member.ttorch("recover", "--yes", timeout=90)
    own.unlink()
    assert "ttorch rejoin" in member.ttorch("backup", "restore", "--latest", "--yes", timeout=120)
    assert member.query("SELECT count(*) FROM stock") == 1000
    assert "PostgreSQL has ended during the restore" in member.log_file.read_text()
