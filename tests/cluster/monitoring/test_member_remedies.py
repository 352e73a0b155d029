"""More cases for test_remedies.py: problems that members report. Each remedy leaves the shared cluster whole."""

import pytest

import byhand
from cluster import Cluster, give, postgres_programs
from test_remedies import check_remedy

PARAMETERS = {"wal_level": "logical"}


@pytest.fixture
def cluster(of_file, limit):
    cluster = of_file(lambda: Cluster(3, postgresql={"parameters": PARAMETERS}), Cluster.bootstrap)
    cluster.wait_redundant(60)
    return cluster


def add_line(member, file, line):
    with (member.pgdata / file).open("a") as settings:
        settings.write(line + "\n")
    member.query("SELECT pg_reload_conf()")


def mistype_a_parameter(primary, standbys):
    add_line(standbys[0], "postgresql.conf", "work_men = '8MB'")


def mistype_an_access_rule(primary, standbys):
    add_line(standbys[0], "pg_hba.conf", "host all all 127.0.0.1/32 trusst")


def tune_only_the_primary(primary, standbys):
    add_line(primary, "postgresql.conf", "random_page_cost = 1.5")
    (standbys[0].pgdata / "postgresql.conf").touch()  # it compares the settings now, not in a minute


def subscribe_without_waiting(primary, standbys):
    primary.query("CREATE SUBSCRIPTION feed CONNECTION 'host=/nowhere' PUBLICATION news WITH (connect = false)")
    primary.query("ALTER SUBSCRIPTION feed ENABLE")


def forbid_the_superuser_to_log_in(primary, standbys):
    primary.query("CREATE ROLE another SUPERUSER LOGIN")
    primary.query("ALTER ROLE postgres NOLOGIN")
    (primary.pgdata / "postgresql.conf").touch()


def start_a_standby_by_hand(primary, standbys):
    member = standbys[0]
    primary.ttorch("pause")
    primary.ttorch("stop", member.name, "--yes")
    options = f"-p {member.port} -k {member.directory}"
    byhand.run(member, postgres_programs() / "pg_ctl", "-D", member.pgdata, "-l", "by-hand.log", "-o", options, "start")


def turn_checksums_off_on_a_standby(primary, standbys):
    standbys[0].stop()
    byhand.run(standbys[0], postgres_programs() / "pg_checksums", "--disable", "--no-sync", standbys[0].pgdata)
    standbys[0].start()


def enable_backups_without_archive_timeout(primary, standbys):
    repository = primary.cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    primary.ttorch("backup", "enable", "--yes", "--repository", str(repository), timeout=150)
    primary.ttorch("config", "set", "archive_timeout=0", "--yes")


CASES = [
    ("settings_file", mistype_a_parameter),
    ("settings_file", mistype_an_access_rule),
    ("settings_differ", tune_only_the_primary),
    ("subscription", subscribe_without_waiting),
    ("login", forbid_the_superuser_to_log_in),
    ("checksums_differ", turn_checksums_off_on_a_standby),
    ("started_by_hand", start_a_standby_by_hand),
    ("archive_timeout", enable_backups_without_archive_timeout),
]


@pytest.mark.limit(360)
@pytest.mark.parametrize(("kind", "cause"), CASES, ids=[f"{kind}-{cause.__name__}" for kind, cause in CASES])
def test_the_remedy_ends_the_problem(cluster, kind, cause):
    check_remedy(cluster, kind, cause)
    if cluster.status()["paused"]:
        cluster.primary().ttorch("resume", "--yes")
