"""A planned move over a long link, which is cut before the new primary accepts commits."""
import concurrent.futures
import contextlib

import pytest

from sites import EAST, WEST, Sites


@pytest.mark.limit(300)
def test_a_move_ends_at_the_old_site_if_the_link_is_cut(shared, limit):
    shared.drop()  # there is one network
    with contextlib.closing(Sites(east=3, west=2, round_trip=0.15)) as sites:
        try:
            move_and_cut(sites.bootstrap())
        except BaseException:
            print(sites.describe())
            raise


def move_and_cut(sites):
    m1, m2, m4, m5 = (sites[name] for name in ("m1", "m2", "m4", "m5"))
    ledger = sites.ledger()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        sites.link.set_round_trip(0.4)  # the new primary needs the link for at least so long before it opens
        move = pool.submit(m2.ttorch, "switchover", "--site", WEST, "--yes", check=False)
        sites.wait(lambda: m2.status()["epoch"] == 2, 30, "the epoch of the move is assigned")
        sites.link.cut()
        sites.wait(lambda: (status := m2.status())["epoch"] > 2 or status["site"] == WEST, 30, "that epoch ends or opens")
        has_opened = m2.status()["site"] == WEST
        if has_opened:  # this test was too slow
            sites.link.heal()
        done = move.result()
    assert (done.returncode == 0) == has_opened, done.stdout + done.stderr
    assert sites.wait_new_epoch(1).site == (WEST if has_opened else EAST)
    sites.check_ledger(ledger)

    sites.link.set_round_trip(0.15)
    sites.link.heal()
    sites.wait_redundant(90)
    if not has_opened:
        m1.ttorch("switchover", "--to", "m5", "--yes")
    sites.link.cut()
    sites.members = (everybody := sites.members) and [m4, m5]
    try:
        sites.check_ledger(ledger)
    finally:
        sites.members = everybody
