"""The settings that all members have in common."""
import pathlib
import re
import signal
import subprocess

import pytest

from live_files import find_paths


def shown(cluster, name):
    return {member.query(f"SHOW {name}") for member in cluster.data_members}


@pytest.mark.limit(240)
def test_every_member_follows(trio, ledger):
    """It is set on one member, and undone on another. What a member's PostgreSQL would refuse is never recorded."""
    first, second = trio.members[:2]
    before = shown(trio, "work_mem")
    first.ttorch("config", "set", "work_mem=12MB", "--yes")
    trio.wait(lambda: shown(trio, "work_mem") == {"12MB"}, 30, "all have it")
    for wrong in "work_mem=12 apples", "work_mom=12MB", "shared_preload_libraries=nothing_like_that", "fsync=off", \
                 "pg_hba=host all all", "ssl_crl_file=missing.crl", "max_wal_senders=1", "hba=host all all all md5 # D:\\", \
                 "hba=host all all all radius radiusservers=127.0.0.1 radiussecrets=s radiusports=x":
        refused = second.ttorch("config", "set", wrong, "--yes", check=False)
        assert refused.returncode == 1 and "cannot use this" in refused.stderr, wrong
    assert "work_mem = 12MB" in second.ttorch("config", "history")
    second.ttorch("config", "undo", "--yes")
    trio.wait(lambda: shown(trio, "work_mem") == before, 30, "none has it")
    trio.check_ledger(ledger)


@pytest.mark.limit(240)
def test_a_disk_without_room(trio):
    """One member cannot write the change, neither ttorchd's file nor PostgreSQL's. It follows once there is room."""
    member = trio.data_members[-1]
    files = member.directory / "ttorch/cluster.settings", find_paths(member.directory, "**/ttorch.conf")[0]
    obstacles = [pathlib.Path(f"{file}.ttorch-new") for file in files]  # where the new text is written first
    unneeded = member.directory / "ttorch/replication.password.ttorch-new"  # it has not changed, so it needs no room
    unneeded.mkdir()
    for obstacle in obstacles:
        obstacle.mkdir()
    trio.members[0].ttorch("config", "set", "work_mem=13MB", "--yes", check=False)
    trio.wait(lambda: trio.data_members[0].query("SHOW work_mem") == "13MB", 30, "another member has it")
    for obstacle, file in zip(obstacles, files):
        assert not file.exists() or not re.search(r"\b13MB", file.read_text())
        obstacle.rmdir()
        trio.wait(lambda: file.exists() and "13MB" in file.read_text(), 30, f"{file} has it")
    trio.wait(lambda: shown(trio, "work_mem") == {"13MB"}, 30, "all have it")


@pytest.mark.limit(240)
def test_as_people_type_it(solo):
    """In several words, with a mistake, for one member, twice."""
    member = solo.members[0]
    member.ttorch("config", "set", "Work_Mem", "=", "11MB", "-y")
    solo.wait(lambda: shown(solo, "work_mem") == {"11MB"}, 30, "all have it")
    for wrong, why in ("work_mom=1MB", "did you mean work_mem?"), ("work_mem=1mb", "Valid units"), ("lease=10ms", "500ms"):
        refused = member.ttorch("config", "set", wrong, "--yes", check=False)
        assert refused.returncode == 1 and why in refused.stderr, refused.stderr
    for same in ("work_mem='11MB'",), ("work_mem: 11MB",), ("work_mem:", "11MB"):  # from postgresql.conf, and from a YAML file
        member.ttorch("config", "set", *same, "--yes")
        assert shown(solo, "work_mem") == {"11MB"}, same
    assert "11MB -> 12MB" in member.ttorch("config", "set", "work_mem=12MB", "--yes")
    assert "12MB -> 11MB" in member.ttorch("config", "undo", "--yes")
    member.ttorch("config", "undo", "--yes")
    assert "work_mem" not in member.ttorch("config", "show")
    member.ttorch("config", "set", "log_line_prefix = '%m it''s '", "--yes")  # a line of postgresql.conf
    solo.wait(lambda: shown(solo, "log_line_prefix") == {"%m it's "}, 30, "all have it")
    rules = [f"pg_hba=host shop all 10.{number}.0.0/16 md5" for number in range(3)]
    member.ttorch("config", "set", *rules, "--yes")
    member.ttorch("config", "unset", rules[1], "--yes")
    left = member.ttorch("config", "show", "hba")
    assert "10.0.0.0/16" in left and "10.1.0.0/16" not in left and "10.2.0.0/16" in left, left
    member.ttorch("config", "unset", "hba", "log_line_prefix", "--yes")
    unset = member.ttorch("config", "show", "work_mem", check=False)
    assert unset.returncode == 1 and "The cluster does not set work_mem" in unset.stdout, unset


@pytest.mark.limit(360)
def test_several_at_once(trio):
    """As when a program runs on each host at the same time: every change is recorded, one after the other."""
    clients = [subprocess.Popen(member.command("ttorch", "--config", member.config, "config", "set", f"shop.{member}=1", "--yes"),
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=trio.directory)
               for member in trio.members]
    said = [client.communicate(timeout=150)[0] for client in clients]
    assert all(client.returncode == 0 for client in clients), said
    shown_now = trio.members[0].ttorch("config", "show")
    assert all(f"shop.{member}" in shown_now for member in trio.members), shown_now
    for _ in clients:
        trio.members[0].ttorch("config", "undo", "--yes")
    assert "shop" not in trio.members[0].ttorch("config", "show")


@pytest.mark.limit(240)
def test_what_a_hosts_own_file_has(trio):
    """It counts there, whatever the cluster has, and every member says so."""
    member, other = trio.members[:2]
    other.ttorch("config", "set", "work_mem=11MB", "publish.database=shop", "--yes")
    member.write_config(postgresql={"parameters": {"work_mem": "21MB"}}, publish={"database": "own"})
    member.signal(signal.SIGHUP)
    trio.wait(lambda: member.query("SHOW work_mem") == "21MB" and other.query("SHOW work_mem") == "11MB", 30, "both count")
    trio.wait(lambda: f"21MB on {member} (its own file)" in other.ttorch("config", "show", "--why"), 30, "it is shown")
    assert f"own on {member} (its own file)" in other.ttorch("config", "show", "--why")
    plan = other.ttorch("config", "set", "work_mem=12MB", "publish.database=store", "lock_timeout=1h", "--dry-run")
    assert f"This has no effect on {member}, whose own settings file sets work_mem, publish.database.\n" in plan, plan
    assert "All members" not in plan and "ttorch config import" in plan and f"on {other}" not in plan, plan
    assert "no effect" not in other.ttorch("config", "set", "work_mem=21MB", "--dry-run")
    assert "no effect" not in other.ttorch("config", "set", "--member", other.name, "work_mem=12MB", "--dry-run")
    member.write_config()
    member.signal(signal.SIGHUP)
    trio.wait(lambda: "own file" not in other.ttorch("config", "show", "--why"), 30, "it is gone")
    other.ttorch("config", "undo", "--yes")


@pytest.mark.limit(240)
def test_a_file_with_a_thousand_lines(trio, tmp_path):
    """Applied twice it changes nothing."""
    member = trio.members[0]
    file = trio.directory / "cluster.yaml"
    lines = "".join(f"  - host shop reader{number} 10.{number % 250}.0.0/16 scram-sha-256\n" for number in range(1000))
    parameters = "".join(f"  shop.setting{number}: '{number}'\n" for number in range(500))
    file.write_text(f"parameters:\n{parameters}hba:\n{lines}", encoding="utf-8")
    file.chmod(0o644)
    assert "pg_hba: host shop reader0 " in member.ttorch("config", "diff", str(file))
    member.ttorch("config", "apply", str(file), "--yes")
    for each in trio.data_members:
        trio.wait(lambda: each.query("SELECT count(*) FROM pg_hba_file_rules WHERE 'shop' = ANY (database) AND error IS NULL")
                  == 1000 and each.query("SHOW shop.setting499") == "499", 30, f"{each} has them")
    assert "agree" in member.ttorch("config", "diff", str(file))
    assert "Nothing changes" in member.ttorch("config", "apply", str(file), "--yes")
    more = "".join(lines.replace("reader", f"writer{copy}_") for copy in range(4))
    file.write_text(f"hba:\n{lines}{more}", encoding="utf-8")
    refused = member.ttorch("config", "apply", str(file), "--yes", check=False)
    assert refused.returncode == 1 and "1,000 lines" in refused.stderr, refused.stderr
    file.write_text("members:\n  m9:\n    parameters: {work_mem: 2MB}\n", encoding="utf-8")
    refused = member.ttorch("config", "apply", str(file), "--yes", check=False)
    assert refused.returncode == 1 and 'member "m9" does not exist' in refused.stderr, refused.stderr
    file.write_text("parameters:\nhba:\n", encoding="utf-8")
    member.ttorch("config", "apply", str(file), "--yes")
    trio.wait(lambda: "shop" not in member.ttorch("config", "show"), 30, "all are gone")


@pytest.mark.limit(360)
def test_a_new_max_connections(trio, ledger):
    """The test cluster's own files have one, which counts more: so this is about another one that needs a restart."""
    old = trio.primary()
    old.ttorch("config", "set", "max_locks_per_transaction=160", "--yes")
    trio.wait(lambda: all(row["pending_restart"] for row in trio.status()["members"]), 30, "all wait for a restart")
    assert "max_locks_per_transaction" in old.ttorch("status")
    assert f"restart {old}" in old.ttorch("restart", "--pending", "--yes", timeout=120)
    assert trio.primary() is not old
    trio.wait_redundant(60)  # a former primary can stream a moment before it admits clients
    assert shown(trio, "max_locks_per_transaction") == {"160"}
    trio.check_ledger(ledger)


@pytest.mark.limit(240)
def test_lines_for_a_role(trio):
    """The server that runs judges the lines, and a new primary has those of the primary at once."""
    old = trio.primary()

    def those_with(database):
        return {member for member in trio.data_members if member.query(
            "SELECT count(*) FROM pg_hba_file_rules WHERE %s = ANY (database)", database)}

    for wrong, why in ("host all all 10.0.0.0/8 scram", "invalid authentication method"), \
                      ("local all all peer nonsense", "not in name=value format"):
        refused = old.ttorch("config", "set", f"pg_hba={wrong}", "--yes", check=False)
        assert refused.returncode == 1 and why in refused.stderr, refused.stderr
    old.ttorch("config", "set", "--primary", "pg_hba=host written all 10.0.0.0/8 scram-sha-256", "--yes")
    old.ttorch("config", "set", "--standbys", "pg_hba=host read all 10.0.0.0/8 scram-sha-256", "--yes")
    trio.wait(lambda: (those_with("written"), those_with("read")) == ({old}, set(trio.standbys())), 30, "each has its lines")
    old.ttorch("switchover", "--yes")
    trio.wait_redundant(60)
    new = trio.primary()
    trio.wait(lambda: (those_with("written"), those_with("read")) == ({new}, set(trio.standbys())), 30, "they follow the role")
    new.ttorch("config", "unset", "--primary", "pg_hba", "--yes")
    new.ttorch("config", "unset", "--standbys", "pg_hba", "--yes")


@pytest.mark.limit(240)
def test_what_alter_system_has_set(trio):
    """It counts on one host only, until an operator adopts it for the cluster or reverts it."""
    primary, standby = trio.primary(), trio.standbys()[0]
    before = shown(trio, "work_mem")
    primary.query("ALTER SYSTEM SET work_mem = '11MB'")
    primary.query("SELECT pg_reload_conf()")
    trio.wait(lambda: "ALTER SYSTEM has set work_mem here" in standby.ttorch("status"), 30, "the status says so")
    assert f"{primary}: ALTER SYSTEM has set work_mem = 11MB" in standby.ttorch("config", "show")
    standby.ttorch("config", "adopt", "--yes")
    trio.wait(lambda: shown(trio, "work_mem") == {"11MB"}, 30, "all have it")
    trio.wait(lambda: "ALTER SYSTEM" not in standby.ttorch("config", "show"), 30, "no host has one of its own")
    standby.query("ALTER SYSTEM SET work_mem = '13MB'")
    standby.query("SELECT pg_reload_conf()")
    trio.wait(lambda: "work_mem = 13MB, the cluster has 11MB" in primary.ttorch("config", "show"), 30, "it is shown")
    primary.ttorch("config", "revert", "work_mem", "--yes")
    trio.wait(lambda: shown(trio, "work_mem") == {"11MB"}, 30, "all have the cluster's again")
    standby.query("ALTER SYSTEM SET work_mem = '13MB'")
    trio.wait(lambda: "work_mem = 13MB" in primary.ttorch("config", "show"), 30, "it is shown again")
    assert "ALTER SYSTEM" not in primary.ttorch("config", "set", "--primary", "work_mem=12MB", "--dry-run")
    assert f"replaces work_mem = 13MB, which ALTER SYSTEM has set on {standby}" in primary.ttorch("config", "set", "work_mem=12MB", "--yes")
    trio.wait(lambda: "#work_mem= '13MB'" in (standby.pgdata / "postgresql.auto.conf").read_text(encoding="utf-8"), 30, "it is a comment")
    primary.ttorch("config", "unset", "work_mem", "--yes")
    trio.wait(lambda: shown(trio, "work_mem") == before, 30, "none has it")


@pytest.mark.limit(360)
def test_fewer_connections(trio, ledger):
    """The primary restarts first, in its place: PostgreSQL starts no standby with fewer locks than its primary has."""
    primary = trio.primary()
    before = shown(trio, "max_prepared_transactions")
    primary.ttorch("config", "set", "max_prepared_transactions=20", "--yes")
    primary.ttorch("restart", "--pending", "--yes", timeout=120)
    trio.wait_redundant(60)
    assert shown(trio, "max_prepared_transactions") == {"20"} != before
    primary = trio.primary()
    primary.ttorch("config", "unset", "max_prepared_transactions", "--yes")
    said = primary.ttorch("restart", "--pending", "--yes", timeout=150)
    assert f"1. restart {primary} without a switchover" in said
    trio.wait_redundant(60)
    assert shown(trio, "max_prepared_transactions") == before and trio.primary() is primary
    trio.check_ledger(ledger)


@pytest.mark.limit(360)
def test_settings_with_which_nothing_starts(trio, ledger):
    """Most are refused before they are recorded. With another one, the first standby goes on with its former value, and
    nobody else restarts."""
    primary, file = trio.primary(), trio.primary().config
    file.write_text(re.sub(r"\n +(max_connections|shared_buffers): .*", "", file.read_text(encoding="utf-8")), encoding="utf-8")
    primary.signal(signal.SIGHUP)
    for wrong, why in ("max_connections=8", "connections are reserved"), ("shared_buffers=7TB", "more than the memory"):
        trio.wait(lambda: why in primary.ttorch("config", "set", wrong, "--dry-run", check=False).stderr, 30, why)
    primary.write_config()
    primary.signal(signal.SIGHUP)
    primary.ttorch("config", "set", "unix_socket_group=nobody_has_this", "ssl_min_protocol_version=TLSv1.3", "--yes")
    trio.wait(lambda: all(row["pending_restart"] for row in trio.status()["members"]), 30, "all wait for a restart")
    ended = primary.ttorch("restart", "--pending", "--yes", timeout=150, check=False)
    assert ended.returncode == 1 and "does not start with its new settings" in ended.stderr, ended.stderr
    assert trio.primary() is primary
    tried = next(member for member in trio.standbys() if f"PostgreSQL on {member} " in ended.stderr)
    assert tried.query("SHOW ssl_min_protocol_version") == "TLSv1.3", "what restricts logins does not go back"
    primary.ttorch("config", "undo", "--yes")
    primary.ttorch("restart", str(tried), "--yes", timeout=150)
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.limit(240)
def test_publishing_for_all(trio):
    """Settings of ttorch: each member writes the file, and a host's own file counts more."""
    member = trio.members[0]
    path = trio.directory / "published.env"
    member.ttorch("config", "set", f"publish.env_file={path}", "publish.database=shop", "--yes")
    trio.wait(lambda: path.exists() and "/shop?" in path.read_text(encoding="utf-8"), 30, "the file is written")
    for wrong, why in ("publish.env_fil=/tmp/x", "did you mean"), ("publish.libpq=3", "publish.libpq"), \
                      ("postgresql.data_directory=/tmp/x", "in the settings file of each host"):
        refused = member.ttorch("config", "set", wrong, "--yes", check=False)
        assert refused.returncode == 1 and why in refused.stderr, refused.stderr
    trio.wait(lambda: "published.env" not in member.ttorch("status"), 30, "no error is left of three that write one file")
    member.ttorch("config", "undo", "--yes")
    assert "publish" not in member.ttorch("config", "show", "--yaml")


@pytest.mark.limit(240)
def test_editing(solo, tmp_path):
    """What is refused is not lost."""
    member = solo.members[0]
    editor = solo.directory / "editor"
    editor.write_text("""#!/bin/sh
grep -q '^parameters:' "$1" || echo parameters: >>"$1"
sed -i -e '/^  work_mem:/d' -e "/^parameters:/a\\  work_mem: $VALUE" "$1"
""", encoding="utf-8")
    editor.chmod(0o755)

    def edit(value, answers):
        return subprocess.run(member.command("ttorch", "--config", member.config, "config", "edit"), input=answers, text=True,
                              capture_output=True, check=False, cwd=solo.directory,
                              env={"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "VALUE": value, "EDITOR": str(editor)})

    refused = edit("9 apples", "n\n")
    assert refused.returncode == 1 and "cannot use this" in refused.stderr
    path = pathlib.Path(re.search(r"stays in (\S+\.yaml)", refused.stderr).group(1))
    assert "9 apples" in path.read_text(encoding="utf-8")
    path.unlink()
    assert edit("9MB", "y\n").returncode == 0
    solo.wait(lambda: shown(solo, "work_mem") == {"9MB"}, 30, "all have it")
    member.ttorch("config", "undo", "--yes")
