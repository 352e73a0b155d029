"""Servers as administrators set them up: hardened, tuned, with a disk for WAL, with long jobs."""
import shutil
import subprocess

import psycopg2
import pytest

import byhand
import processes
from cluster import as_user
from test_config import check
from test_readers import diverge
from test_start import begin_long_job
from test_strangers import ctl
from test_takeover import init_command, take_over

pytestmark = pytest.mark.limit(300)


def test_a_server_with_minimal_wal_is_adopted(make_cluster):
    """No standby starts from such WAL, and ttorch starts every server as a standby."""
    cluster = make_cluster(1)
    member = cluster["m1"]
    byhand.make(member, "CREATE TABLE kept AS SELECT generate_series(1, 1000) AS number",
                settings="wal_level = minimal\nmax_wal_senders = 0\n")
    cluster.start().wait_redundant(20)
    assert member.query("SELECT count(*) FROM kept") == 1000
    assert member.query("SHOW wal_level") == "replica"


def test_all_roles_are_serializable(trio):
    """A standby refuses every statement in such a transaction."""
    old, epoch = trio.primary(), trio.epoch()
    old.query("SET synchronous_commit = remote_apply; ALTER ROLE ALL SET default_transaction_isolation = serializable")
    old.kill_postgres()
    new = trio.wait_new_epoch(epoch)
    trio.wait_redundant()
    new.query("ALTER ROLE ALL RESET ALL")


def test_a_rewind_and_a_clone_without_public_connect(trio):
    """Hardening guides take that right away."""
    old, epoch = trio.primary(), trio.epoch()
    old.query("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC")
    logged = len(old.log())
    subprocess.run(as_user(["mkdir", "-p", old.pgdata / "log/collected"]), check=True)
    diverge(old)
    old.kill_postgres()
    trio.wait_new_epoch(epoch)
    trio.wait_redundant(20)
    assert "rewind done" in old.log()[logged:]
    assert (old.pgdata / "log/collected").exists(), "the logs tell why it has failed"
    old.stop()
    shutil.rmtree(old.pgdata)
    old.start()
    trio.wait_redundant(20)
    trio.primary().query("GRANT CONNECT ON DATABASE postgres TO PUBLIC")


def test_a_clone_keeps_the_disk_for_wal(trio):
    """Its slot is dropped and its WAL removed while the member is off, so it has to be cloned."""
    primary, member = trio.primary(), trio.standbys()[0]
    member.stop()
    disk, link = member.directory / "wal-disk", member.pgdata / "pg_wal"
    link.rename(disk)
    link.symlink_to(disk)
    former = set(disk.glob("0*"))
    needed = primary.query("SELECT pg_walfile_name(pg_current_wal_lsn())")

    def is_gone():
        primary.query("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s",
                      f"ttorch_{member}")
        primary.query("SELECT pg_logical_emit_message(true, 'test', ''), pg_switch_wal()")
        primary.query("CHECKPOINT")
        return not primary.query("SELECT count(*) FROM pg_ls_waldir() WHERE name = %s", needed)
    trio.wait(is_gone, 30, f"the WAL that {member} needs is gone")
    logged = len(member.log())
    member.start()
    trio.wait_redundant(60)
    assert "clone done" in member.log()[logged:]
    assert disk in link.resolve().parents
    trio.wait(lambda: not any(path.exists() for path in former), 20, "the former WAL is removed")


def test_power_fails_everywhere_during_a_long_job(trio):
    """No server lets anybody in as a standby before it knows how a transaction with many subtransactions has ended."""
    old, epoch = trio.primary(), trio.epoch()
    job = begin_long_job(old)
    old.query("SET synchronous_commit = remote_apply; CREATE TABLE paid_meanwhile AS SELECT 1")
    for standby in trio.standbys():
        standby.query("CHECKPOINT")
    processes.kill_all_in(trio.directory)
    for member in trio.members:
        member.wait_exit()
    job.close()
    trio.start()
    new = trio.wait_new_epoch(epoch, 60)
    trio.wait_redundant()  # a server that was started hidden admits clients some milliseconds after its epoch has opened
    assert (new.query("SELECT count(*) FROM job"), new.query("SELECT count(*) FROM paid_meanwhile")) == (0, 1)


def test_fewer_connections_on_the_primary_only(trio):
    """As a standby it needs as many as the next primary has."""
    old = trio.primary()
    old.query("ALTER SYSTEM SET max_connections = 30")
    old.ttorch("switchover", "--yes")
    trio.wait_redundant(20)
    assert trio.primary() is not old
    old.query("ALTER SYSTEM RESET max_connections")


def test_postgresql_conf_is_written_from_a_template(trio):
    """The new file has none of ttorch's lines."""
    epoch, rule = trio.epoch(), trio.primary().query("SHOW synchronous_standby_names")
    before = {member: (member.pgdata / "postgresql.conf").read_text(encoding="utf-8") for member in trio.members}
    for member, text in before.items():
        kept = "".join(line for line in text.splitlines(keepends=True) if "ttorch" not in line)
        (member.pgdata / "postgresql.conf").write_text(kept + "temp_buffers = 9MB\n", encoding="utf-8")
        member.query("SELECT pg_reload_conf()")
        trio.wait(lambda member=member: member.query("SHOW temp_buffers") == "9MB", 10, f"{member} has loaded it")
    assert trio.primary().query("SHOW synchronous_standby_names") == rule
    assert all(standby.query("SHOW primary_conninfo") for standby in trio.standbys())
    trio.wait_redundant()
    assert trio.epoch() == epoch
    for member, text in before.items():
        (member.pgdata / "postgresql.conf").write_text(text, encoding="utf-8")
        member.query("SELECT pg_reload_conf()")


@pytest.mark.parametrize("settings, complaint", [
    ({"parameters": {"max_conections": "200"}}, "did you mean max_connections?"),
    ({"hba": ["host all all 10.0.0.0/8 scram-sha256"]}, "scram-sha256"),
    ({"hba": [f"host shop reader{number} samenet md5" for number in range(500)]}, "found 500\nhint: Add"),
    ({"hba": 500 * "host shop reader samenet md5\n"}, "found 500\nhint: Add"),
    ({"parameters": {f"shop.setting{number}": "on" for number in range(100)}}, 'hint: Set the others with "ttorch config set"'),
], ids=["parameter", "method", "many lines", "a long text", "many parameters"])
def test_check_complains_once(make_cluster, settings, complaint):
    cluster = make_cluster(1)
    cluster["m1"].write_config(postgresql=settings)
    done = check(cluster, cluster["m1"].config)
    assert done.returncode == 1 and complaint in done.stderr and done.stderr.count("m1.yaml:") == 1, done.stderr


def test_a_server_without_a_socket_is_not_adopted(make_cluster):
    """Its postmaster.pid has an empty line, and the next one is no directory."""
    member = make_cluster(1)["m1"]
    byhand.initdb(member)
    byhand.run(member, *ctl(member, member.pgdata), "-o", "-k ''", "start")
    member.config.unlink()
    done = subprocess.run(as_user(init_command(member, "--adopt", member.pgdata)), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "unix_socket_directories" in done.stderr, done.stderr


def test_quotes_in_pg_hba_conf_are_adopted(make_cluster):
    cluster = make_cluster(1)
    member = cluster["m1"]
    byhand.initdb(member)
    with (member.pgdata / "pg_hba.conf").open("a", encoding="utf-8") as file:
        file.write('host replication "night shift" 10.9.9.0/24 ldap ldapserver=ldap.example.com ldapprefix="cn=" '
                   'ldapsuffix=", dc=example, dc=com"\n')
    byhand.run(member, *ctl(member, member.pgdata), "start")
    rules = "SELECT json_agg(options) FROM pg_hba_file_rules WHERE user_name = '{night shift}'"
    options, = member.query(rules)
    take_over(member)
    cluster.wait(lambda: cluster.primary() is member, 30, "its epoch is open")
    assert member.query("SELECT count(*) FROM pg_hba_file_rules WHERE error IS NOT NULL") == 0
    assert member.query(rules) == [options, options], "among ttorch's lines, and where it was"


def test_a_role_that_reads_by_default_finds_the_primary(trio):
    primary = trio.primary()
    primary.query("CREATE ROLE careful LOGIN; ALTER ROLE careful SET default_transaction_read_only = on")
    try:
        trio.wait(lambda: all(standby.query("SELECT to_regrole('careful')") for standby in trio.standbys()), 20,
                  "the standbys have the role: libpq tries them first, and no other host after a rejected login")
        connection = psycopg2.connect(primary.ttorch("dsn", "--primary", "--user", "careful", "--database", "postgres"))
        assert connection.info.port == primary.port
        connection.close()
    finally:
        primary.query("DROP ROLE careful")
