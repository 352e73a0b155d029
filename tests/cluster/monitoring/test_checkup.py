"""`doctor`, `status --wait` and `restart --pending` see what has changed a moment before. So these tests wait for no report."""
import json
import shutil

import psycopg2
import pytest

from cluster import Cluster, postgres_programs
from router_host import RouterHost

HEALTH = {"response_warning": "50s", "response_critical": "60s", "lag_warning": "50s", "lag_critical": "60s"}
RULES = ["hostssl all app all scram-sha-256", "host all app all reject", "host all all 127.0.0.1/32 trust"]
pytestmark = pytest.mark.limit(300)


def install_library(cluster):
    """As a package manager does, under the same name."""
    shutil.copy(next((postgres_programs().resolve().parent / "lib").rglob("auth_delay.so")), cluster.directory / "new.so")
    return (cluster.directory / "new.so").rename(cluster.directory / "updated.so")


def make():
    cluster = Cluster(2, witness=True, lease="10s", publish={"health": HEALTH})
    library = install_library(cluster)
    for member in cluster.data_members:
        member.write_config(postgresql={"parameters": {"shared_preload_libraries": str(library)}, "hba": RULES})
    return cluster


@pytest.fixture
def cluster(of_file, limit):
    cluster = of_file(make, Cluster.bootstrap)
    assert json.loads(cluster.members[-1].ttorch("status", "--wait", "--json", timeout=150))["takeover"]["by"]
    return cluster


def doctor(cluster):
    """Asks the witness, which has all findings from the others. Returns them as one line."""
    return " ".join(cluster.members[-1].ttorch("doctor", check=False).stdout.split())


def test_the_published_role_must_exist(cluster):
    primary = cluster.primary()
    primary.ttorch("config", "set", "--yes", "publish.user=o'brien")
    assert 'the role "o\'brien", which does not exist' in doctor(cluster)
    primary.query('CREATE ROLE "o\'brien"')
    assert "which accepts no logins" in doctor(cluster)
    primary.query('ALTER ROLE "o\'brien" LOGIN VALID UNTIL \'2020-01-01\'')
    assert "which accepts no logins" in doctor(cluster)
    primary.query('ALTER ROLE "o\'brien" VALID UNTIL \'infinity\'')
    assert "published URLs" not in doctor(cluster)


def test_verify_gets_a_commit_from_an_idle_primary_that_archives(make_cluster):
    parameters = {"archive_mode": "on", "archive_command": "true", "archive_timeout": 60}
    member = make_cluster(1, postgresql={"parameters": parameters}).bootstrap().primary()
    for _ in range(3):
        assert "wrote a commit" in member.ttorch("verify", "--timeout", "10")


def test_doctor_knows_of_routers(cluster):
    with RouterHost(cluster, "app1") as host:
        assert "app1 warning this router is not connected" in doctor(cluster)
        host.start_as_printed(host.join(host.ports()))
        assert "No problems with this host's router" in host.type("ttorch doctor")
        cluster.primary().ttorch("config", "set", "--yes", "publish.options=sslmode=verify-ca sslrootcert=/nowhere/ca.crt")
        cluster.wait(lambda: "verify-ca" in host.type("ttorch dsn"), 30, "the router has the options")
        assert "cannot be read on this host" in host.type("ttorch doctor", 1)
    cluster.primary().ttorch("config", "unset", "--yes", "publish.options")


def test_only_many_wrong_passwords_are_a_problem(cluster):
    primary = cluster.primary()
    primary.query("CREATE ROLE app LOGIN PASSWORD 'secret'")

    def mistype(times):
        for _ in range(times):
            with pytest.raises(psycopg2.OperationalError, match="pg_hba.conf"):
                primary.connect(user="app", password="typo", sslmode="prefer")
        return doctor(cluster)
    assert "rejected" not in mistype(1)
    told = mistype(9)
    assert 'password authentication failed for user "app" from host "127.0.0.1"' in told and "ALTER ROLE" not in told


def test_a_standby_tries_the_repository(cluster):
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=200)
    backups, = (cluster.directory / "repository/backup").iterdir()
    backups.chmod(0o500)
    assert f"{cluster.standbys()[0]} warning as primary it could not archive WAL or make backups" in doctor(cluster)
    backups.chmod(0o700)
    assert "could not archive" not in doctor(cluster)


def test_an_update_is_pending_at_once(cluster):
    witness = cluster.members[-1]
    assert "No member reports" in witness.ttorch("restart", "--pending", "--dry-run")
    install_library(cluster)
    plan = witness.ttorch("restart", "--pending", "--dry-run")
    assert f"restart {cluster.standbys()[0]}\n" in plan and "switch over" in plan


def test_a_member_that_has_just_stalled_is_named(cluster):
    standby = cluster.standbys()[0]
    with standby.frozen():
        told = cluster.members[-1].ttorch("doctor", check=False)
    assert told.returncode == 1 and f"no answer from {standby}" in told.stderr
