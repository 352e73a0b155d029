"""Settings, times and durations as people bring them, through the commands to a real PostgreSQL."""
import subprocess

import pytest

from cluster import Cluster


@pytest.fixture
def member(of_file, limit):
    return of_file(lambda: Cluster(1), Cluster.bootstrap)["m1"]


def apply(member, text):
    command = member.command("ttorch", "--config", member.config, "config", "apply", "-", "--yes")
    return subprocess.run(command, input=text, capture_output=True, text=True, check=True, timeout=60).stdout


def wait_for(member, name, value):
    member.cluster.wait(lambda: member.query(f"SHOW {name}") == value, 10, f"{name} is {value}")


@pytest.mark.parametrize("text, name, value", [
    ("parameters:\n  TimeZone: Asia/Tokyo\n  search_path: [sales, public]\n", "TimeZone", "Asia/Tokyo"),
    ("# tuned\nport = 5433\nwork_mem = 2621kB\t\t# min 64kB\n", "work_mem", "2621kB"),
    ("ALTER SYSTEM SET\n random_page_cost = '1.1';\n", "random_page_cost", "1.1"),
    ("loop_wait: 10\npostgresql:\n  parameters: {hot_standby: 'on', temp_buffers: 16MB}\n", "temp_buffers", "16MB"),
    ("# TYPE\nhost\tshop\tapp\t10.0.0.0/8\tmd5\n", None, None),
], ids=["ttorch", "postgresql.conf", "ALTER SYSTEM", "Patroni", "pg_hba.conf"])
def test_a_file_is_applied_once(member, text, name, value):
    assert "Recorded." in apply(member, text)
    if name is None:
        rule = "SELECT count(*) FROM pg_hba_file_rules WHERE database = '{shop}' AND address = '10.0.0.0'"
        member.cluster.wait(lambda: member.query(rule) == 1, 10, "PostgreSQL has the line")
    else:
        wait_for(member, name, value)
    assert "Nothing changes." in apply(member, text)


def test_a_pasted_line_means_what_it_means_to_postgresql(member):
    member.ttorch("config", "set", "log_line_prefix = '%m [%p] '   # special values:", "--yes")
    wait_for(member, "log_line_prefix", "%m [%p] ")
    member.ttorch("config", "set", "log_filename = 'postgresql-%a.log';", "--yes")
    wait_for(member, "log_filename", "postgresql-%a.log")
    plan = member.ttorch("config", "set", "archive_command = 'cp %p /srv/wal/%f'  # command to use", "--dry-run")
    assert " cp %p /srv/wal/%f\n" in plan, plan


def test_a_second_file_is_not_dropped(member):
    done = member.ttorch("config", "apply", "-", "second.yaml", "--yes", check=False)
    assert done.returncode == 2 and "takes one file" in done.stderr, done


def test_a_name_without_effect_is_refused(member):
    assert "did you mean probe.timeout?" in member.ttorch("config", "set", "probes.timeout=5s", "--yes", check=False).stderr
    assert "Custom parameters" in member.ttorch("config", "set", "myapp.tenant=7", "--dry-run")
    assert "can have at most" in member.ttorch("config", "set", "myapp.tenant=" + "7" * 5000, "--yes", check=False).stderr


def test_libraries_in_quotes_are_one_name(member):
    """Otherwise PostgreSQL would refuse every new session."""
    refused = member.ttorch("config", "set", 'session_preload_libraries="auto_explain,plpgsql"', "--dry-run", check=False)
    assert "library auto_explain,plpgsql is not installed" in refused.stderr
    member.ttorch("config", "set", 'session_preload_libraries="auto_explain" , plpgsql', "--dry-run")


def test_options_read_times_and_durations(member):
    said = member.ttorch("restart", "--dry-run", "--at", "+1.5h", "--timeout", "1min", "--timeout", "2 min", check=False)
    assert said.returncode == 0 and "--timeout is given twice" in said.stderr, said
    assert "no such day" in member.ttorch("restart", "--yes", "--at", "2027-02-31 03:00", check=False).stderr
    assert not member.status()["jobs"]
