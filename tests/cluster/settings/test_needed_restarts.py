"""ttorch asks for a restart only if one helps, and warns of a start only if that would fail."""

import signal

import pytest


@pytest.fixture
def cluster(make_cluster):
    """Not the shared one, because these tests leave settings behind."""
    return make_cluster(3).bootstrap()


def problems(cluster):
    return [problem for row in cluster.status()["members"] for problem in row["problems"]]


@pytest.mark.limit(240)
def test_what_no_restart_would_change(cluster):
    primary = cluster.primary()
    for role in "--primary", "--standbys":
        refused = primary.ttorch("config", "set", role, "max_files_per_process=900", "--yes", check=False)
        assert refused.returncode == 1 and "omit --primary" in refused.stderr
    primary.ttorch("config", "set", "track_activity_query_size=4096", "--yes")
    cluster.wait(lambda: len(problems(cluster)) == len(cluster.members), 30, "all members wait for a restart")
    primary.ttorch("config", "undo", "--yes")
    cluster.wait(lambda: not problems(cluster), 30, "no member waits for a restart")


@pytest.mark.limit(240)
def test_a_standby_whose_daemon_has_restarted_gets_its_turn(cluster):
    primary, standby = cluster.primary(), cluster.standbys()[0]
    primary.ttorch("config", "set", "--member", standby.name, "max_files_per_process=900", "--yes")
    standby.kill_daemon()
    primary.ttorch("restart", "--pending", "--yes")
    assert standby.query("SHOW max_files_per_process") == "900"


@pytest.mark.limit(240)
def test_a_setting_can_name_an_object_of_another_database(cluster):
    """The same query finds both mistakes, and reports the first one of the file."""
    standby = cluster.standbys()[0]
    with (standby.pgdata / "postgresql.conf").open("a") as file:
        file.write("default_text_search_config = 'public.of_the_shop'\nwork_mem = '12 apples'\n")
    standby.signal(signal.SIGHUP)
    found = cluster.wait(lambda: [row for row in problems(cluster) if row["kind"] == "settings_file"], 60, "it finds a mistake")
    assert "work_mem" in found[0]["text"]
