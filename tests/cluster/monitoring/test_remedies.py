"""Each test causes a condition, sees that all outputs judge it alike, types its remedy, and sees it end."""

import re
import signal
import subprocess

import pytest

import api

NAMES = ("ok", "warning", "critical")
EDITOR = 'editor() { sed -i "${1#+}d" "$2"; }'  # the operator removes the line at which the editor opens


def find_condition(member, kind):
    return next((row for row in (member.status() or {}).get("conditions", []) if row["kind"] == kind), None)


def worst(severities):
    return max(["ok", *severities], key=NAMES.index)


def read_severities(member):
    """The worst severity that each output shows."""
    doctor = member.ttorch("doctor", check=False).stdout
    metrics = api.get_text(member.socket, "/metrics")[1]
    return {
        NAMES[member.ttorch("check", check=False).returncode],
        member.get("/v1/health")["severity"],
        worst(row["severity"] for row in member.status()["conditions"]),
        worst(re.findall(r"  (warning|critical)  ", doctor)),
        NAMES[int(re.search(r"^ttorch_health\S* (\d)$", metrics, re.MULTILINE)[1])],
    }


def type_remedy(asked, row):
    cluster, remedy = asked.cluster, row["remedy"]
    host = cluster[row["remedy_host"]] if row["remedy_host"] else asked
    if remedy.startswith("start ttorchd"):
        host.start()
    elif remedy.startswith("on the primary, as another superuser: "):
        session = cluster.primary().connect(user="another")
        session.cursor().execute(remedy.split(": ", 1)[1])
        session.close()
    else:
        script = f'ttorch() {{ "{cluster.program("ttorch")}" --config "{host.config}" "$@"; }}; {EDITOR}; {remedy}'
        subprocess.run(["sh", "-c", script], input="y\n", text=True, timeout=120, check=True, cwd="/")


def pause(primary, standbys):
    primary.ttorch("pause")


def exclude_standbys(primary, standbys):
    for member in standbys:
        primary.ttorch("member", "set", member.name, "--priority", "0")


def maintain_standbys(primary, standbys):
    for member in standbys:
        primary.ttorch("maintenance", member.name, "--yes")


def stop_a_daemon(primary, standbys):
    standbys[0].stop()


def stop_the_primary_in_a_pause(primary, standbys):
    primary.ttorch("pause")
    primary.ttorch("stop", primary.name, "--yes")


def stop_a_standby_in_a_pause(primary, standbys):
    primary.ttorch("pause")
    primary.ttorch("stop", standbys[0].name, "--yes")


def damage_a_standby(primary, standbys):
    with (standbys[0].pgdata / "global/pg_control").open("r+b") as file:
        file.seek(100)
        file.write(b"damage" * 8)
    standbys[0].kill_postgres()


def pause_a_replay(primary, standbys):
    standbys[0].query("SELECT pg_wal_replay_pause()")
    primary.query("CREATE TABLE news ()")


def set_a_start_parameter(primary, standbys):
    standbys[0].query("ALTER SYSTEM SET max_files_per_process = 900")
    standbys[0].query("SELECT pg_reload_conf()")


def remove_a_socket(primary, standbys):
    (standbys[0].directory / f".s.PGSQL.{standbys[0].port}").unlink()


def close_the_database(primary, standbys):
    session = primary.connect(dbname="template1")
    session.cursor().execute("ALTER DATABASE postgres ALLOW_CONNECTIONS false")
    session.close()


def leave_a_file_of_root(primary, standbys):
    (standbys[0].pgdata / "notes").touch(mode=0o600)


def stop_both_standbys(primary, standbys):
    """The primary misses the majority a moment before it misses a member. Until then, the remedy is only "ttorch why"."""
    for member in standbys:
        member.kill_everything()
    primary.cluster.wait(lambda: find_condition(primary, "unreachable"), 30, "a standby is missed")


def leave_no_standby_under_strict(primary, standbys):
    primary.ttorch("config", "set", "durability=strict", "--yes")
    primary.ttorch("pause")
    for member in standbys:
        primary.ttorch("stop", member.name, "--yes")


def set_a_parameter_on_one_member(primary, standbys):
    standbys[0].query("ALTER SYSTEM SET work_mem = '9MB'")
    standbys[0].query("SELECT pg_reload_conf()")


def create_a_slot_by_hand(primary, standbys):
    primary.query("SELECT pg_create_physical_replication_slot('by_hand', true)")


def publish_into_a_missing_directory(primary, standbys):
    standbys[0].write_config(publish={"env_file": str(standbys[0].directory / "missing" / "ttorch.env")})
    standbys[0].signal(signal.SIGHUP)


CASES = [
    ("paused", pause),
    ("no_takeover", exclude_standbys),
    ("degraded", maintain_standbys),
    ("unreachable", stop_a_daemon),
    ("no_primary", stop_the_primary_in_a_pause),
    ("down", stop_a_standby_in_a_pause),
    ("down", damage_a_standby),
    ("replay_paused", pause_a_replay),
    ("lag", pause_a_replay),
    ("restart", set_a_start_parameter),
    ("socket", remove_a_socket),
    ("database", close_the_database),
    ("unreadable", leave_a_file_of_root),
    ("commits_wait", leave_no_standby_under_strict),
    ("alter_system", set_a_parameter_on_one_member),
    ("slot_not_kept", create_a_slot_by_hand),
    ("publishing", publish_into_a_missing_directory),
    ("no_majority", stop_both_standbys),
]


def check_remedy(cluster, kind, cause):
    primary = cluster.primary()
    cause(primary, cluster.standbys())

    def read_lasting_condition():
        """While a member fails, the condition can change from one moment to the next."""
        row, severities, status = find_condition(primary, kind), read_severities(primary), primary.ttorch("status")
        later = find_condition(primary, kind)  # its text can count seconds
        is_stable = row and later and all(row[key] == later[key] for key in ("member", "severity", "remedy", "remedy_host"))
        return is_stable and len(severities) == 1 and severities != {"ok"} and row["remedy"] in status and row

    type_remedy(primary, cluster.wait(read_lasting_condition, 60, f"all outputs agree on {kind}"))
    cluster.wait(lambda: find_condition(primary, kind) is None, 60, f"{kind} has ended")


@pytest.mark.limit(360)
@pytest.mark.short_periods
@pytest.mark.parametrize(("kind", "cause"), CASES, ids=[f"{kind}-{cause.__name__}" for kind, cause in CASES])
def test_the_remedy_ends_the_condition(make_cluster, kind, cause):
    check_remedy(make_cluster(3).bootstrap(), kind, cause)


def test_a_standby_is_not_asked_to_write(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    primary, (standby,) = cluster.primary(), cluster.standbys()
    close_the_database(primary, [standby])
    problem = cluster.wait(lambda: next((row for row in cluster.row(standby)["problems"] if row["kind"] == "database"), None),
                           60, "the standby reports the closed database")
    type_remedy(standby, {"remedy": problem["remedy"], "remedy_host": standby.name})
    assert primary.query("SELECT current_database()") == "postgres"
