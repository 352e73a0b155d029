"""pg_basebackup and pg_rewind report success for some copies that PostgreSQL cannot use."""
import shutil
import signal

import pytest

from byhand import run
from cluster import postgres_programs


@pytest.mark.limit(300)
def test_a_member_without_checksums_is_cloned_instead_of_rewound(trio):
    standby = trio.standbys()[0]
    standby.stop()
    run(standby, postgres_programs() / "pg_checksums", "--disable", "-D", standby.pgdata)
    before = len(standby.log())
    standby.start()
    trio.wait_redundant(60)
    trio.wait(lambda: "checksums_differ" in [problem["kind"] for problem in trio.row(standby)["problems"]], 20,
              "the difference is reported")
    standby.query("SELECT pg_promote(wait => false)")
    trio.wait(lambda: "replace done" in standby.log()[before:], 60, f"{standby} is cloned")
    trio.wait_redundant(60)
    assert "has data checksums, and this member has none" in standby.log()[before:]
    assert standby.query("SHOW data_checksums") == "on"


@pytest.mark.limit(300)
def test_a_clone_that_lacks_a_linked_database_replaces_nothing(trio):
    primary, cloned = trio.primary(), trio.standbys()[0]
    before = (cloned.pgdata / "global" / "pg_control").stat().st_ino
    primary.query("CREATE DATABASE moved")
    primary.query("CHECKPOINT")
    files = primary.pgdata / "base" / str(primary.query("SELECT oid FROM pg_database WHERE datname = 'moved'"))
    elsewhere = files.rename(primary.directory / "moved")
    files.symlink_to(elsewhere)
    primary.ttorch("reclone", cloned.name, "--from", primary.name, "--yes", "--timeout", "1", check=False)
    trio.wait(lambda: not trio.status()["jobs"], 60, "the reclone is given up")
    assert "the copy lacks data behind a link" in primary.ttorch("history")
    assert (cloned.pgdata / "global" / "pg_control").stat().st_ino == before
    files.unlink()
    elsewhere.rename(files)
    cloned.kill_daemon()  # the failed copies may have moved its slot; this is the remedy for a member that has stopped cloning
    trio.wait_redundant(60)
    primary.query("DROP DATABASE moved WITH (FORCE)")


@pytest.mark.limit(300)
def test_an_operators_copies_beside_the_data_stay(trio):
    primary, member = trio.primary(), trio.standbys()[0]
    copies = [member.directory / name for name in ("data.old", "data.new")]
    trio.wait(lambda: not any(copy.exists() for copy in copies), 20, "what the clone of an earlier test has replaced is removed")
    member.stop()
    for copy in copies:
        run(member, "cp", "-a", member.pgdata / "global", copy)
    member.start()
    trio.wait_redundant(60)
    primary.ttorch("reclone", member.name, "--yes", "--timeout", "1", check=False)
    trio.wait(lambda: "data.new exists" in trio.row(member)["trouble"], 30, "the clone asks for the name")
    copies[1] = copies[1].rename(member.directory / "data.mine")
    trio.wait(lambda: not trio.status()["jobs"], 60, "the clone is done")
    trio.wait_redundant(60)
    for copy in copies:
        assert (copy / "pg_control").exists()
        shutil.rmtree(copy)


def test_psql_takes_the_database_from_either_side(solo):
    primary = solo.primary()
    primary.query('CREATE DATABASE "it\'s a=b"')
    ask = ("-XAtc", "SELECT current_database()")
    assert primary.ttorch("psql", "--", "-d", "template1", *ask).strip() == "template1"
    assert primary.ttorch("psql", "--database", "it's a=b", "--", *ask).strip() == "it's a=b"
    primary.query('DROP DATABASE "it\'s a=b" WITH (FORCE)')


@pytest.mark.limit(300)
def test_a_member_that_never_finishes_its_start_is_cloned_on_request(trio):
    """The probe's query needs this index, and a login does not."""
    primary, damaged = trio.primary(), trio.standbys()[0]
    index = damaged.pgdata / damaged.query("SELECT pg_relation_filepath('pg_operator_oprname_l_r_n_index')")
    damaged.stop()
    index.write_bytes(b"x" * index.stat().st_size)
    damaged.start()
    trio.wait(lambda: "invalid page" in str((trio.row(damaged) or {}).get("problems")), 30, "status shows PostgreSQL's error")
    primary.ttorch("reclone", damaged.name, "--yes")
    trio.wait_redundant(60)


@pytest.mark.limit(300)
def test_commits_by_hand_beyond_the_limit_keep_the_whole_directory(trio):
    primary, promoted = trio.primary(), trio.standbys()[0]
    promoted.write_config(postgresql={"diverged_keep": "64MB"})
    promoted.signal(signal.SIGHUP)
    primary.ttorch("pause", "1h")
    promoted.query("SELECT pg_promote()")
    for number in range(5):
        promoted.query(f"SET synchronous_commit = local; CREATE TABLE by_hand_{number} ()")
        promoted.query("SELECT pg_switch_wal()")
    earlier = set(promoted.directory.glob("data.before-*"))  # of other tests that shared the cluster
    primary.ttorch("resume", "--yes")
    kept, = trio.wait(lambda: set(promoted.directory.glob("data.before-*")) - earlier, 60, "the old data is set aside")
    trio.wait(lambda: f"kept in {kept}" in primary.ttorch("history"), 20, "the history names it")
    promoted.write_config()
    promoted.signal(signal.SIGHUP)
    trio.wait_redundant(60)
    shutil.rmtree(kept)
