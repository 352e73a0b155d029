"""The source counts on members for its commits, or runs again after the takeover."""
import pytest

import moving
from test_site_backups import problems


@pytest.mark.limit(200)
def test_both_are_reported(make_cluster):
    cluster = make_cluster(1)
    member, source = cluster["m1"], moving.Plain(cluster, synchronous_standby_names="ANY 1 (*)", synchronous_commit="local")
    conninfo = f"host=127.0.0.1 port={source.port} user=postgres"
    source.start()
    refused = moving.init(member, conninfo)
    assert refused.returncode == 1 and "a failover within the source can lose them" in refused.stderr, refused
    done = moving.init(member, conninfo, "--accept-problems")
    assert done.returncode == 0 and "Unlogged tables arrive empty" in done.stdout, done
    moving.come_up(member)
    moving.wait_streaming(cluster)
    cluster.wait(lambda: problems(member, "source_sync"), 30, "the * is reported")
    source.sql("ALTER SYSTEM SET synchronous_standby_names = 'own'", "SELECT pg_reload_conf()")
    cluster.wait(lambda: not problems(member, "source_sync"), 30, "that report ends")

    assert "Unlogged tables are empty" in member.ttorch("switchover", "--dry-run")
    source.ctl("stop")
    member.ttorch("switchover", "--yes")
    assert not problems(member, "source_runs")
    source.start()
    member.kill_daemon()
    cluster.wait(lambda: "accepts connections again" in member.ttorch("doctor", check=False).stdout, 40, "the source is reported")
    (member.directory / "ttorch/watched_source").unlink()
    cluster.wait(lambda: not problems(member, "source_runs"), 30, "the watch has ended")
    source.ctl("stop")
