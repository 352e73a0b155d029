"""A standby that crashes while it receives the first segment of a new timeline starts again without a clone."""

import pytest

from test_rejoin import control

PAGE = 8192


def lsn(text):
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


@pytest.mark.limit(240)
@pytest.mark.parametrize("lost", ["one page", "the rest"])
def test_the_first_segment_of_a_timeline_is_incomplete(make_cluster, lost):
    cluster = make_cluster(3).bootstrap()
    old, (new, standby) = cluster.primary(), cluster.standbys()
    old.query("SELECT pg_switch_wal()")
    old.query("CHECKPOINT")
    old.query("CREATE TABLE early AS SELECT 1")
    cluster.wait(lambda: standby.query("SELECT to_regclass('early') IS NOT NULL"), 10, f"{standby} has the checkpoint")
    standby.query("CHECKPOINT")
    old.query("CREATE TABLE later AS SELECT md5(number::text) FROM generate_series(1, 5000) number")
    old.ttorch("switchover", "--to", new.name, "--yes")
    cluster.wait_redundant(30)
    standby.kill_everything()

    wal = standby.pgdata / "pg_wal"
    history = max(wal.glob("*.history"))
    switch = lsn(history.read_text().split("\n")[-2].split("\t")[1])
    checkpoint = lsn(control(standby, "Latest checkpoint location"))
    segment = wal / (history.stem + control(standby, "Latest checkpoint's REDO WAL file")[8:])
    size = segment.stat().st_size
    gap = checkpoint + 2 * PAGE - checkpoint % PAGE
    assert gap + PAGE < switch and switch // size == checkpoint // size
    with segment.open("r+b") as file:
        file.seek(gap % size)
        file.write(bytes(PAGE if lost == "one page" else size - file.tell()))

    standby.start()
    cluster.wait_redundant(20)
    assert standby.query("SELECT count(*) FROM later") == 5000
    assert standby.log().count("clone done") == 1  # at the bootstrap
    assert "completed the first WAL segment of the newest timeline" in standby.log()
