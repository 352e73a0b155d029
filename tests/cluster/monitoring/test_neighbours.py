"""One member with logging_collector: what ttorch counts in its log, how alerts reach other services, and `ttorch tune`."""
import contextlib
import pathlib
import re
import shutil
import signal

import psycopg2
import pytest

from alert_services import KEY, READERS, Services
from cluster import Cluster, Member

MARKUP = "<!here> <users/all> @everyone ```*a* & [b](c)"


class GermanMember(Member):
    """Its environment has only ASCII, and a German locale. The name chooses the translation, so a copy of C.UTF-8 will do."""

    def daemon_command(self):
        locales = self.cluster.directory / "locales"
        shutil.copytree("/usr/lib/locale/C.utf8", locales / "de_DE.UTF-8", dirs_exist_ok=True)
        return ["env", f"LOCPATH={locales}", "LC_ALL=C", *super().daemon_command()]


class GermanCluster(Cluster):
    member_type = GermanMember


@pytest.fixture
def member(of_file, limit):
    return of_file(lambda: GermanCluster(1, postgresql={"parameters": {"logging_collector": "on"}}), Cluster.bootstrap).members[0]


def configure(member, *settings):
    member.ttorch("config", "set", "--yes", *settings)


def problem(member, kind):
    return next((each["text"] for each in member.cluster.row(member)["problems"] if each["kind"] == kind), "")


def log_in(member, role):
    with contextlib.suppress(psycopg2.OperationalError):
        member.connect(user=role, sslmode="disable")


def wait_counted(member, role):
    """Logs in as a role that does not exist, until ttorch reports it."""
    def is_counted():
        log_in(member, role)
        return f'role "{role}" does not exist' in problem(member, "logins")
    member.cluster.wait(is_counted, 30, f"the login of {role} is reported")


@pytest.mark.limit(500)
def test_alerts_reach_each_service(member):
    """Each new service gets the open alert, whether the former one has taken it or not."""
    wait = member.cluster.wait
    with Services() as services:
        configure(member, f"alerts.webhook={services.url('pagerduty')}", "alerts.format=pagerduty", "publish.health.logins_warning=1")
        wait(lambda: "alerts.key" in problem(member, "publishing"), 30, "the missing key is reported")
        assert "config set alerts.key=" in member.ttorch("alert", "--test", check=False).stderr
        wait_counted(member, MARKUP)
        configure(member, f"alerts.webhook={services.url('slack')}", "alerts.format=slack")
        wait(lambda: services.find("slack", 202, "PostgreSQL rejected"), 45, "the alert has arrived")
        services.redirected = ["PostgreSQL rejected"]
        for service in READERS:
            configure(member, f"alerts.webhook={services.url(service)}", f"alerts.format={service}", f"alerts.key={KEY}")
            text = wait(lambda: services.find(service, 308, "PostgreSQL rejected"), 45, f"{service} gets the alert")
            assert MARKUP in text.replace("ˋ", "`").replace("‹", "<")
        wait(lambda: "HTTP status 308" in problem(member, "publishing"), 30, "the redirect is reported")
        services.redirected = []
        member.ttorch("alert", "--test")
        triggers = [wait(lambda: services.find("pagerduty", 202, words), 30, words) for words in ("this is a test", "PostgreSQL rejected")]
        configure(member, "publish.health.logins_warning=1000000", "publish.health.logins_critical=1000000")
        for key in (trigger.split()[1] for trigger in triggers):
            wait(lambda: services.find("pagerduty", 202, f"resolve {key}"), 225, f"{key} is resolved")  # logins wait 3 minutes
        assert problem(member, "publishing") == ""
        member.ttorch("config", "unset", "--yes", "alerts.webhook", "publish.health.logins_warning", "publish.health.logins_critical")
    assert KEY not in f"{member.log()}{member.status()}{member.ttorch('history')}"


def wait_for_log(member, destination, **more):
    configure(member, f"log_destination={destination}", *(f"{name}={value}" for name, value in more.items()))
    member.cluster.wait(lambda: member.query("SHOW log_destination") == destination, 30, f"the log goes to {destination}")


def test_each_kind_of_log_is_counted(member):
    wait_for_log(member, "", log_line_prefix="%u:  %d|", log_error_verbosity="verbose")
    member.cluster.wait(lambda: "cannot count rejected logins" in problem(member, "log_unread"), 30, "ttorch says that it cannot count")
    if int(member.query("SHOW server_version_num")) >= 150000:
        wait_for_log(member, "jsonlog", log_filename="json.log")
        wait_counted(member, "in_json")
    wait_for_log(member, "csvlog", log_filename="rotated.log")
    wait_counted(member, "in,csv")
    assert problem(member, "log_unread") == ""


def test_a_german_log_is_counted(member):
    catalogs = pathlib.Path(member.query("SELECT setting FROM pg_config() WHERE name = 'LOCALEDIR'"))
    if not (catalogs / f"de/LC_MESSAGES/postgres-{int(member.query('SHOW server_version_num')) // 10000}.mo").exists():
        pytest.skip("this PostgreSQL has no translations")
    wait_for_log(member, "stderr", lc_messages="de_DE.UTF-8")
    member.cluster.wait(lambda: member.query("SHOW lc_messages") == "de_DE.UTF-8", 30, "the log is German")

    def are_errors_counted():
        with contextlib.suppress(psycopg2.DataError):
            member.query("SELECT 'hush'::int")
        log_in(member, "auf_deutsch")
        return 'role "auf_deutsch" does not exist' in problem(member, "logins") and problem(member, "errors")
    assert "hush" not in member.cluster.wait(are_errors_counted, 30, "logins and errors are reported")
    assert b"FEHLER:  " in (member.pgdata / member.query("SELECT pg_current_logfile()")).read_bytes()


def test_tune_keeps_what_somebody_has_raised(member):
    """The host's own file has 50 connections, and the cluster 1000 for the others."""
    member.query("ALTER SYSTEM SET maintenance_work_mem = '3GB'")
    configure(member, "max_worker_processes=900", "max_connections=1000")
    text = member.ttorch("tune", "--dry-run")
    assert "maintenance_work_mem stays at 3GB" in text and "max_worker_processes stays at 900" in text and "1000 connections" in text
    assert not re.search("(maintenance_work_mem|max_worker_processes)[:=]", text)
    memory, work = int(re.search(r"For (\d+) MB", text)[1]), int(re.search(r" work_mem\b.*?(\d+)MB$", text, re.MULTILINE)[1])
    assert work <= max(1, memory / 1900)
    member.query("ALTER SYSTEM RESET maintenance_work_mem")
    member.ttorch("config", "undo", "--yes")


def test_an_undone_setting_needs_no_restart(member):
    configure(member, "huge_pages=off")
    member.cluster.wait(lambda: member.cluster.row(member)["pending_restart"], 30, "a restart is needed")
    member.ttorch("config", "undo", "--yes")
    member.cluster.wait(lambda: not member.cluster.row(member)["pending_restart"], 30, "no restart is needed")
    started = member.postmaster()
    member.ttorch("restart", "--pending", "--yes")
    assert member.postmaster() == started


def test_a_change_of_the_lease_is_listed_once(member):
    configure(member, "lease=3s")
    lines = member.cluster.wait(lambda: re.findall(".*lease.*", member.ttorch("config", "history")), 30, "it is listed")
    assert len(lines) == 1


def test_a_pipeline_can_detect_differences(member):
    file = member.cluster.directory / "wanted.yaml"
    file.write_text(member.ttorch("config", "show", "--yaml"), encoding="utf-8")
    member.ttorch("config", "diff", "--exit-code", str(file))
    file.write_text("settings: {read.max_lag: 7s}\n", encoding="utf-8")
    member.ttorch("config", "diff", str(file))
    assert member.ttorch("config", "diff", "--exit-code", str(file), check=False).returncode == 1


def test_the_log_names_user_and_database(member):
    assert "log_line_prefix = '%m [%p] %q%u@%d '" in (member.pgdata / "postgresql.conf").read_text(encoding="utf-8")


def test_a_standby_that_has_restarted_first_does_not_differ(make_cluster):
    """The primary still runs with the former max_connections. Its other cpu_tuple_cost shows that the standby has compared."""
    cluster = make_cluster(2).bootstrap()
    primary, (standby,) = cluster.primary(), cluster.standbys()
    standby.write_config(postgresql={"parameters": {"max_connections": "60"}})
    primary.write_config(postgresql={"parameters": {"max_connections": "60"}})
    for each in (primary, standby):
        each.signal(signal.SIGHUP)
    cluster.wait(lambda: all(cluster.row(each)["pending_restart"] for each in (primary, standby)), 30, "both wait for a restart")
    primary.ttorch("restart", standby.name, "--yes")
    with (primary.pgdata / "postgresql.conf").open("a", encoding="utf-8") as file:
        file.write("cpu_tuple_cost = 0.02\n")
    primary.query("SELECT pg_reload_conf()")
    cluster.wait(lambda: "cpu_tuple_cost" in problem(standby, "settings_differ"), 60, "the standby has compared")
    assert "max_connections" not in problem(standby, "settings_differ")
