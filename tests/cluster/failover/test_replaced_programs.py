"""A package replaces ttorch's and PostgreSQL's programs while they run, and nothing restarts."""
import os
import pathlib
import signal

import pytest

from own_programs import copy_programs, replace_as_a_package_does  # noqa: F401


def find_guard(member):
    return int(pathlib.Path(f"/proc/{member.postmaster()}/stat").read_text(encoding="utf-8").split()[3])


@pytest.mark.limit(240)
def test_members_still_clone_fence_and_fail_over(programs, make_cluster):
    cluster = make_cluster(3, postgresql={"bin_directory": str(programs)}).found()
    cluster.wait_redundant()
    ledger, old, standby = cluster.ledger(), cluster.primary(), cluster.standbys()[0]
    for program in (programs / "postgres", *(cluster.directory / "bin").iterdir()):
        replace_as_a_package_does(program)
    postmaster, guard = old.postmaster(), find_guard(old)
    assert all(os.readlink(f"/proc/{pid}/exe").endswith(" (deleted)") for pid in (postmaster, guard))

    old.ttorch("reclone", standby.name, "--yes", timeout=120)  # ttorchd starts its own program as a helper
    cluster.wait_redundant()

    # With a lock file that names a living postmaster, PostgreSQL would not start again.
    os.kill(postmaster, signal.SIGSTOP)
    os.kill(guard, signal.SIGKILL)
    cluster.wait(lambda: not os.path.exists(f"/proc/{postmaster}/exe"), 30, "the next guard has ended that server")
    cluster.wait_redundant(60)

    old = cluster.primary()
    old.kill_everything()
    cluster.wait_new_primary(old, 30)
    old.start()
    cluster.wait_redundant(60)
    cluster.check_ledger(ledger)


def test_the_next_daemon_keeps_a_server_whose_program_was_replaced(programs, make_cluster):
    cluster = make_cluster(1, postgresql={"bin_directory": str(programs)}).found()
    member = cluster.primary()
    postmaster = member.postmaster()
    for program in (programs / "postgres", *(cluster.directory / "bin").iterdir()):
        replace_as_a_package_does(program)
    member.kill_daemon()
    cluster.wait(lambda: cluster.row(member)["state"] == "running", 30, "the primary answers")
    assert member.postmaster() == postmaster
