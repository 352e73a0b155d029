"""A fault at any step of a switch loses no commit, and no unlogged row unless an open primary crashes."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from upgrading import NEW, OLD, Upgrading, programs

pytestmark = [pytest.mark.release, pytest.mark.limit(400)]

BEFORE_EXCHANGE = ["upgrade: applying the last commits", "stop: wait", "upgrade: stopping the copy"]
AFTER_EXCHANGE = ["exchange: rename", "start: wait", "detach: position"]


def begin(cluster):
    cluster.bootstrap().primary().query("CREATE UNLOGGED TABLE baskets (step text); CREATE TABLE orders (step text)")
    cluster.upgrade(NEW)


@pytest.fixture
def cluster(of_file, limit):
    return of_file(lambda: Upgrading(1), begin)


@contextlib.contextmanager
def switch_held_at(cluster, step):
    """Yields the verb, which depends on the version that an earlier test has left live."""
    member = cluster["m1"]
    cluster.wait_ready()
    word = "switch" if member.major() == OLD else "back"
    member.query("TRUNCATE baskets, orders; INSERT INTO baskets VALUES (%s); INSERT INTO orders TABLE baskets", step)
    with ThreadPoolExecutor() as threads, member.points.hold(step) as point:
        threads.submit(cluster.upgrade, word, "--within", "20s", check=False)
        point.wait()
        yield word
    cluster.wait_ready()
    cluster.wait_redundant()
    assert member.query("SELECT ARRAY[(TABLE baskets), (TABLE orders)]") == [step, step]


@pytest.mark.parametrize("step", [*BEFORE_EXCHANGE, *AFTER_EXCHANGE, "promote: rule"])
def test_ttorchd_is_killed(cluster, step):
    with switch_held_at(cluster, step):
        cluster["m1"].kill_daemon()


@pytest.mark.parametrize("step", [step for step in BEFORE_EXCHANGE if step.startswith("upgrade")])
def test_the_operator_cancels(cluster, step):
    with switch_held_at(cluster, step) as word:
        cluster.wait(lambda: cluster.upgrade(word, "--cancel", check=False).returncode == 0, 10, "no last checkpoint refuses that")


@pytest.mark.parametrize("step", AFTER_EXCHANGE)
def test_all_processes_of_the_host_are_killed(cluster, step):
    with switch_held_at(cluster, step):
        cluster["m1"].kill_everything()
        cluster["m1"].start()


def test_missing_programs_are_named_and_leave_the_copy_alone(cluster):
    member = cluster["m1"]
    if member.major() != OLD:
        cluster.upgrade("back", "--within", "20s")
    before, settings = cluster.wait_ready(), member.config.read_text(encoding="utf-8")
    member.config.write_text(settings.replace(str(programs(NEW)), "/nonexistent"), encoding="utf-8")
    member.kill_daemon()
    cluster.wait_upgrade(lambda state: f"PostgreSQL {NEW} is not installed" in str(state), "the programs are named", 30)
    member.config.write_text(settings, encoding="utf-8")
    member.kill_daemon()
    assert cluster.wait_ready()["phase_began_ms"] == before["phase_began_ms"]
