"""From PostgreSQL 18 to 19. Run these with `./dev test cluster --postgres 19`, which also provides a pgBackRest for 19."""
import pytest

from test_backups_across_versions import await_backup, listed
from test_conversion_long import check_the_restore_accepts
from test_newer_versions import since
from upgrading import make_upgrading  # noqa: F401

pytestmark = [since(19), pytest.mark.limit(600)]


def read_lock_limits(cluster):
    return {member.query("SHOW max_locks_per_transaction") for member in cluster.data_members}


def test_there_and_back_with_backups(make_upgrading):  # noqa: F811
    cluster = make_upgrading(2, old=18, new=19, witness=True)
    cluster.primary().query("CREATE TABLE files (id serial PRIMARY KEY, file oid)")
    add_file = "INSERT INTO files (file) VALUES (lo_from_bytea(0, 'abc'))"
    cluster.primary().query(add_file)
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    await_backup(cluster)
    ledger = cluster.ledger()
    cluster.upgrade(19)
    cluster.upgrade("switch", "--within", "20s")
    cluster.wait_major(19)
    assert read_lock_limits(cluster) == {"128"}
    cluster.primary().query(add_file)
    await_backup(cluster)
    cluster.wait_ready()
    cluster.upgrade("back", "--within", "20s")
    cluster.wait_major(18)
    await_backup(cluster)
    cluster.check_ledger(ledger)
    cluster.primary().query(add_file)
    assert cluster.primary().query("SELECT count(*) FROM files WHERE lo_get(file) = 'abc'") == 3
    assert [major for _, major in listed(cluster.primary())] == [18, 19, 18]


@pytest.mark.release
@pytest.mark.limit(1800)
def test_ten_upgrades_and_their_ways_back_lose_no_row(make_upgrading):  # noqa: F811
    cluster = make_upgrading(2, old=18, new=19, witness=True)
    cluster.primary().ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=180)
    await_backup(cluster)
    ledger = cluster.ledger()
    for _ in range(10):
        cluster.upgrade(19)
        for word, major in ("switch", 19), ("back", 18):
            cluster.wait_ready()
            cluster.upgrade(word, "--within", "20s")
            cluster.wait_major(major)
        cluster.upgrade("finish")
    await_backup(cluster)
    cluster.check_ledger(ledger)


def test_the_plan_names_a_lock_limit_that_a_user_has_set(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, old=18, new=19, postgresql={"parameters": {"max_locks_per_transaction": "200"}})
    assert "max_locks_per_transaction of 200 holds half" in " ".join(cluster.upgrade(19, "--check").split())


def test_in_place_after_the_removal_of_radius(make_upgrading):  # noqa: F811
    """PostgreSQL 19 does not start with such a rule."""
    cluster = make_upgrading(1, old=18, new=19, logical=False)
    member = cluster.primary()
    included = member.pgdata / "more_rules.conf"
    included.write_text("host nowhere nobody 127.0.0.1/32 radius radiusservers=127.0.0.1 radiussecrets=word\n", encoding="utf-8")
    with (member.pgdata / "pg_hba.conf").open("a", encoding="utf-8") as rules:
        rules.write(f"include {included.name}\n")
    refused = cluster.upgrade(19, "--in-place", "--check", check=False)
    assert refused.returncode != 0 and "more_rules.conf uses radius" in " ".join((refused.stdout + refused.stderr).split()), refused.stderr
    included.write_text("", encoding="utf-8")
    cluster.upgrade(19, "--in-place")
    cluster.wait_major(19)
    assert read_lock_limits(cluster) == {"128"}


def test_the_restore_accepts_what_pg_upgrade_accepts(make_upgrading):  # noqa: F811
    check_the_restore_accepts(make_upgrading(1, old=18, new=19))
