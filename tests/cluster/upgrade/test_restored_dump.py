"""A restore with --clean drops the upgrade's publication for a while. PostgreSQL 17 then fails, but 18 skips the changes."""
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from upgrading import make_upgrading, programs  # noqa: F401

pytestmark = pytest.mark.limit(400)


def switch_and_dump(cluster):
    """The dump has ten rows, and both versions then have one."""
    member = cluster["m1"]
    member.query("CREATE TABLE people (id int PRIMARY KEY); INSERT INTO people SELECT generate_series(1, 10)")
    cluster.upgrade(cluster.new, "--switch", "--within", "20s")
    cluster.wait_ready()
    dump = subprocess.run([programs(cluster.new) / "pg_dump", "--clean", member.conninfo()], capture_output=True, check=True).stdout
    member.query("DELETE FROM people WHERE id > 1")
    return dump


def restore(cluster, dump):
    subprocess.run([programs(cluster.new) / "psql", "--no-psqlrc", cluster["m1"].conninfo()], input=dump, capture_output=True, check=True)


def go_back_with_all_rows(cluster):
    cluster.wait_upgrade(lambda state: state["failures"] and "restore of a dump" in state["reason"], "the rows are copied again", 40)
    cluster.wait_ready()
    cluster.upgrade("back", "--within", "20s")
    cluster.wait_major(cluster.old)
    assert cluster["m1"].query("SELECT count(*) FROM people") == 10


@pytest.mark.release
@pytest.mark.parametrize("new", [17, 18])
def test_the_way_back_is_repaired(make_upgrading, new):  # noqa: F811
    cluster = make_upgrading(1, old=15, new=new)
    restore(cluster, switch_and_dump(cluster))
    go_back_with_all_rows(cluster)


@pytest.mark.parametrize("step", [pytest.param("preparing the way back", marks=pytest.mark.release),
                                  "checking the settings for PostgreSQL 15"])
def test_a_restore_after_the_comparison_calls_the_switch_off(make_upgrading, step):  # noqa: F811
    cluster = make_upgrading(1, old=15, new=18)
    dump = switch_and_dump(cluster)
    with ThreadPoolExecutor() as pool, cluster["m1"].points.hold(f"upgrade: {step}") as point:
        back = pool.submit(cluster.upgrade, "back", "--within", "20s", check=False)
        point.wait(60)
        restore(cluster, dump)
    assert cluster["m1"].query("SELECT count(*) FROM people") == 10
    assert back.result().returncode != 0 and "restore of a dump" in back.result().stderr
    go_back_with_all_rows(cluster)
