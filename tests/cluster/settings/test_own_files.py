"""What people and tools do to files that belong to ttorch, or that PostgreSQL has to read."""
import re

import pytest


def problem_kinds(cluster, member):
    return {problem["kind"]: problem["remedy"] for problem in (cluster.row(member) or {}).get("problems", [])}


@pytest.mark.limit(240)
def test_own_files_are_kept(trio):
    """A backup tool wants to read the password file, which PostgreSQL ignores from then on; and somebody who looks for the
    rule edits ttorch.conf. Both are as before at once, and the failover that follows succeeds."""
    primary, standbys, epoch = trio.primary(), trio.standbys(), trio.epoch()
    password_files = [member.directory / "ttorch/postgresql/pgpass" for member in trio.data_members]
    for file in password_files:
        file.chmod(0o644)
    trio.wait(lambda: all(file.stat().st_mode & 0o077 == 0 for file in password_files), 20, "nobody else can read them")
    (primary.pgdata / "standby.signal").unlink()
    trio.wait((primary.pgdata / "standby.signal").exists, 20, "the primary has its standby.signal again")
    killed = {standby: standby.postmaster() for standby in standbys}
    for standby in standbys:
        standby.kill_postgres()
    trio.wait(lambda: all(standby.postmaster() not in (None, pid) for standby, pid in killed.items()), 20, "the standbys start again")
    trio.wait_redundant(60)

    conf = primary.directory / "ttorch/postgresql/ttorch.conf"
    before = conf.read_text(encoding="utf-8")
    conf.write_text(re.sub("(?m)^synchronous_standby_names.*$", "synchronous_standby_names = ''", before), encoding="utf-8")
    primary.query("SELECT pg_reload_conf()")
    trio.wait(lambda: "reverted synchronous_standby_names = '' (somebody has edited ttorch.conf)" in primary.log(), 20,
              "it is told")
    trio.wait(lambda: primary.query("SHOW synchronous_standby_names") != "", 20, "commits wait for standbys again")
    trio.wait_redundant(60)
    primary.kill_postgres()
    trio.wait_new_epoch(epoch, 40)


@pytest.mark.limit(300)
def test_commands_that_hang_hold_up_no_takeover(trio):
    """Old scripts of another system: PostgreSQL waits for them at the end of its recovery, and when it stops."""
    lines = "".join(f"{name} = 'sleep 600'\n" for name in ("recovery_end_command", "archive_cleanup_command"))
    files = [member.pgdata / "postgresql.conf" for member in trio.data_members]
    try:
        for file, member in zip(files, trio.data_members):
            file.write_text(lines + file.read_text(encoding="utf-8"), encoding="utf-8")
            member.query("SELECT pg_reload_conf()")
        old = trio.primary()
        old.kill_everything()
        (old.pgdata / "recovery.signal").touch()  # as a restore leaves it
        trio.wait_new_primary(old, 40)
        old.start()
        trio.wait_redundant(60)
        assert "must specify restore_command" not in old.log()
    finally:
        for file in files:
            file.write_text(file.read_text(encoding="utf-8").replace(lines, ""), encoding="utf-8")


def test_a_file_that_postgresql_cannot_read(solo):
    """Root has copied a settings file in the data directory, or a mode is wrong: nobody could clone this member."""
    primary = solo.primary()
    copy = primary.pgdata / "postgresql.conf.old"
    copy.write_text("", encoding="utf-8")
    copy.chmod(0)
    try:
        primary.query("SELECT pg_reload_conf()")
        (primary.pgdata / "postgresql.conf").touch()  # which a rehearsal follows
        solo.wait(lambda: str(copy) in problem_kinds(solo, primary).get("unreadable", ""), 60, "it is told")
    finally:
        copy.unlink()
    solo.wait(lambda: "unreadable" not in problem_kinds(solo, primary), 60, "it is solved")


def test_a_log_that_belongs_to_another_user(trio):
    """As a program that rotates logs leaves it."""
    standby = trio.standbys()[0]
    standby.kill_everything()
    (standby.directory / "ttorch/postgresql/postgresql.log").chmod(0)
    standby.start()
    trio.wait_redundant(60)


@pytest.mark.limit(240)
def test_sockets_that_were_removed(trio):
    """A program that cleans up takes the sockets of ttorchd and of its guard for rubbish."""
    for member in trio.members:
        member.socket.unlink()
        (member.directory / "ttorch/postgresql/guard.sock").unlink()
    trio.wait(lambda: all(member.status() for member in trio.members), 30, "each ttorchd answers at its socket again")
    for member in trio.members:
        member.kill_daemon()
    trio.wait_redundant(60)
