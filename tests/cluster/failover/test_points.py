"""A second fault lands at a named step of the recovery from the first one."""
import subprocess

import pytest

from cluster import BUILD
from test_readers import diverge


def test_installed_programs_have_no_hooks():
    def has_hooks(program):
        return "__wrap_" in subprocess.run(["nm", BUILD / program], capture_output=True, text=True, check=True).stdout
    assert has_hooks("tests/hooks/ttorchd")
    assert not any(map(has_hooks, ("daemon/ttorchd", "cli/ttorch", "guard/ttorch-guard", "router/ttorch-router")))


@pytest.mark.parametrize("step", ["history files", "wait"])
def test_the_successor_dies_in_its_promotion(trio, ledger, step):
    old, (heir, _) = trio.primary(), trio.standbys()
    with heir.points.hold(f"promote: {step}") as point:
        command = old.command("ttorch", "--config", old.config, "switchover", "--to", heir.name, "--yes")
        with subprocess.Popen(command, cwd=trio.directory) as switchover:
            point.wait()
            heir.kill_everything()
    assert switchover.returncode == 1
    trio.wait_new_primary(heir, 30)
    trio.check_ledger(ledger)
    heir.start()
    trio.wait_redundant(60)
    trio.check_ledger(ledger)


@pytest.mark.parametrize("step", ["pg_rewind", "sync"])
def test_the_former_primary_dies_in_its_rewind(trio, ledger, step):
    old = trio.primary()
    diverge(old)
    old.kill_everything()
    new = trio.wait_new_primary(old)
    with old.points.hold(f"rewind: {step}") as point:
        old.start()
        point.wait()
        old.kill_everything()
    old.start()
    trio.wait_redundant(60)
    trio.check_ledger(ledger)
    ledger.stop()
    trio.settle()
    assert old.query("SELECT sum(number) FROM ledger") == new.query("SELECT sum(number) FROM ledger")
