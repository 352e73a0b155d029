"""What a host does around a change of version: its programs, settings, links and leftovers."""
import shutil
import subprocess

from cluster import give
from live_files import find_paths
from upgrading import NEW, OLD, make_upgrading, programs  # noqa: F401
from waiting import RESTARTS

# Parameters that the old version has and the new one lacks, each with a value that changes nothing.
GONE = {"vacuum_defer_cleanup_age": "0", "force_parallel_mode": "off", "db_user_namespace": "off"} if OLD < 16 < NEW else {}


def problems(cluster, member):
    return " ".join(problem["text"] for problem in cluster.row(member).get("problems", []))


def source_of(member, name):
    return member.query("SELECT sourcefile FROM pg_settings WHERE name = %s", name)


def release(member):
    with subprocess.Popen(member.command("ttorch", "--config", member.config, "release", "--yes"), stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=member.cluster.directory) as typed:
        if any("Stop ttorchd now" in line for line in typed.stdout):
            member.stop()
        said = typed.stdout.read()
    assert typed.returncode == 0, said


def test_settings_and_programs_follow_the_version(make_upgrading):  # noqa: F811
    cluster = make_upgrading(2, witness=True, logical=False)
    members = cluster.data_members
    for size, member in enumerate(members, 5):
        member.query("ALTER SYSTEM SET wal_level = replica")
        with (member.pgdata / "postgresql.conf").open("a", encoding="utf-8") as file:
            file.write(f"work_mem = {size}MB\n" + ("db_user_namespace = off\n" if GONE else ""))
        if GONE:
            member.query("ALTER SYSTEM SET force_parallel_mode = off")
    if GONE:
        members[0].ttorch("config", "set", "vacuum_defer_cleanup_age=0", "--yes")
    cluster.primary().query("CREATE UNLOGGED TABLE cache AS SELECT 1")

    cluster.upgrade(NEW)
    cluster.wait_ready()
    rules = cluster.primary().pgdata / "pg_hba.conf"
    with rules.open("a", encoding="utf-8") as file:
        file.write("nonsense\n")  # PostgreSQL would keep its former rules, and admit clients during the switch
    assert "cannot load pg_hba.conf" in cluster.upgrade("switch", check=False).stderr
    cluster.wait_redundant()
    rules.write_text(rules.read_text(encoding="utf-8").replace("nonsense\n", ""), encoding="utf-8")
    cluster.wait_ready()
    cluster.upgrade("switch")
    cluster.wait_major(NEW)
    assert [member.query("SHOW work_mem") for member in members] == ["5MB", "6MB"]
    assert cluster.primary().query("SELECT count(*) FROM cache") == 1, "the restarts for wal_level have emptied it"
    assert [member.query("SHOW wal_level") for member in members] == ["logical", "logical"]
    if GONE:
        cluster.wait(lambda: "ignoring parameter vacuum_defer_cleanup_age" in problems(cluster, members[0]), 10, "a warning")
    members[0].ttorch("config", "set", "temp_buffers=9MB", "--yes")

    cluster.wait_ready()
    cluster.upgrade("back")
    cluster.wait_major(OLD)
    for member in members:
        assert all(source_of(member, name) for name in GONE)
        assert member.query("SHOW temp_buffers") == "9MB"
        assert "slots:" not in member.log()  # the upgrade's event triggers let ttorchd's GRANT pass

    cluster.upgrade("finish")
    for member in members:
        cluster.wait(lambda: not member.side.exists(), 30, "the side is gone")
        assert member.query("SHOW wal_level") == "logical" and "must restart" not in problems(cluster, member)
    standby = cluster.standbys()[0]
    standby.kill_postgres()
    cluster.wait(lambda: cluster.is_redundant() and standby.query("SHOW wal_level") == "replica", 30, "the former wal_level",
                 despite=RESTARTS)


def test_a_host_needs_only_the_new_version_afterwards(make_upgrading):  # noqa: F811
    cluster = make_upgrading(1, logical=False)
    member = cluster["m1"]
    old, wal, space = (cluster.directory / name for name in ("old", "wal", "space"))
    old.symlink_to(programs(OLD))
    space.mkdir(mode=0o700)
    give(space)
    member.stop()
    shutil.move(member.pgdata / "pg_wal", wal)
    (member.pgdata / "pg_wal").symlink_to(wal)
    member.write_config(postgresql={"bin_directory": str(old)})
    member.start()
    cluster.wait_redundant()
    member.query(f"CREATE TABLESPACE space LOCATION '{space}'")
    member.query("CREATE TABLE kept TABLESPACE space AS SELECT 42 AS n")
    if GONE:
        member.ttorch("config", "set", "vacuum_defer_cleanup_age=0", "--yes")

    cluster.upgrade(NEW, "--in-place")
    cluster.wait_major(NEW)
    assert find_paths(space, f"**/PG_{OLD}_*")
    cluster.upgrade("finish")
    cluster.wait(lambda: not member.side.exists(), 30, "the side is gone")
    assert not find_paths(space, f"**/PG_{OLD}_*") and not list(wal.glob("0*"))
    assert wal in (member.pgdata / "pg_wal").resolve().parents

    old.unlink()
    member.kill_everything()
    subprocess.run(member.command("ttorchd", "--check", "--config", member.config), check=True, cwd=cluster.directory)
    member.start()
    cluster.wait_major(NEW)
    assert member.ttorch("psql", "--command", "COPY kept TO STDOUT").strip() == "42"

    joined = cluster.join("m2")
    cluster.wait_major(NEW)
    assert str(programs(NEW)) in joined.config.read_text(encoding="utf-8").split("other_bin_directories")[0]
    joined.ttorch("reclone", "m2", "--yes")
    cluster.wait_major(NEW)
    assert joined.query("SELECT n FROM kept") == 42

    release(member)
    assert member.query("SELECT count(*) FROM pg_file_settings WHERE error LIKE 'unrecognized%%'") == 0
