"""Slow is not dead: no work costs a healthy primary its place, however long its disk lets commits wait."""
import concurrent.futures
import os
import shutil
import subprocess
import time

import pytest

from work import MAINTENANCE, ROWS, Work, make_table

LOADS = {
    "bulk load": ["INSERT INTO load " + ROWS.format(60000)] * 2,
    "maintenance": MAINTENANCE,
    "VACUUM FULL of all": ["VACUUM FULL", "INSERT INTO load " + ROWS.format(60000), "CHECKPOINT"],
}


@pytest.mark.parametrize("load, slow_ms", [("bulk load", 60), ("maintenance", 60), ("maintenance", 700),
                                           ("VACUUM FULL of all", 60)])
def test_a_busy_primary_stays(hosts, load, slow_ms):
    """Its disk is slow for much longer than a durable write is waited for; then the work may end."""
    primary, epoch = hosts.primary(), hosts.epoch()
    make_table(primary, 60000)
    primary.postgres_disk.tell(f"slow {slow_ms}")
    try:
        work, slow_until = Work(primary, LOADS[load]), time.monotonic() + 9
        hosts.wait(lambda: work.has_ended() or time.monotonic() > slow_until, 20, "the disk was slow for long")
    finally:
        primary.postgres_disk.tell("well")
    hosts.wait(work.has_ended, 60, "the work ends")
    primary.query("DROP TABLE IF EXISTS load, load_copy")
    assert not work.errors
    assert (hosts.primary(), hosts.epoch()) == (primary, epoch)


# The brackets keep this query from finding itself.
TEST_WRITE_IS_LATE = """SELECT count(*) FROM pg_stat_activity
    WHERE query ~ 'pg_create_restore_poin[t]' AND state = 'active' AND query_start < clock_timestamp() - interval '300 ms'"""


def test_a_busy_disk_blocks_the_daemon_too(hosts):
    """With the attribute D, mkdir keeps the directory locked until the disk has caught up. ttorchd lists that directory
    while its test write waits. The disk recovers well within ten times probe.timeout, the limit for a busy disk."""
    primary, epoch = hosts.primary(), hosts.epoch()
    disk = primary.postgres_disk
    wal = next(disk.at.rglob("pg_wal"))
    subprocess.run(["chattr", "+D", wal], check=True)
    with concurrent.futures.ThreadPoolExecutor() as pool, (disk.at / "bulk").open("wb") as bulk:
        # ttorchd lists the WAL only if less than three times slot_keep is free.
        os.posix_fallocate(bulk.fileno(), 0, max(shutil.disk_usage(disk.at).free - (300 << 20), 12 << 20))
        bulk.write(bytes(12 << 20))
        bulk.flush()
        disk.tell("slow 700")
        try:
            slow_until = time.monotonic() + 15
            pool.submit(os.posix_fadvise, bulk.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)  # begins to write it
            hosts.wait(lambda: primary.query(TEST_WRITE_IS_LATE), 10, "the test write waits for the disk")
            locking = pool.submit((wal / "locks").mkdir)
            hosts.wait(lambda: locking.done() or time.monotonic() > slow_until, 20, "the disk was slow for long")
        finally:
            disk.tell("well")
            subprocess.run(["chattr", "-D", wal], check=True)
    (wal / "locks").rmdir()
    (disk.at / "bulk").unlink()
    hosts.wait_writes()
    assert (hosts.primary(), hosts.epoch()) == (primary, epoch)


FILL_ALL_SEGMENTS = """DO $$ BEGIN
    WHILE EXISTS (SELECT FROM pg_ls_waldir() WHERE name > pg_walfile_name(pg_current_wal_lsn()) AND name ~ '^[0-9A-F]+$') LOOP
        PERFORM pg_logical_emit_message(false, '', ''), pg_switch_wal();
    END LOOP;
    PERFORM pg_logical_emit_message(true, '', repeat('x', pg_size_bytes(current_setting('wal_segment_size'))::int - 200000));
END $$"""


def test_a_new_segment_takes_long(hosts):
    """PostgreSQL flushes the directory of the WAL, and names no wait meanwhile."""
    primary, epoch = hosts.primary(), hosts.epoch()
    primary.query(FILL_ALL_SEGMENTS)
    primary.postgres_disk.tell("slow 400")
    try:
        work = Work(primary, ["SELECT pg_logical_emit_message(true, '', repeat('x', 400000))"])
        hosts.wait(work.has_ended, 60, "the work ends")
    finally:
        primary.postgres_disk.tell("well")
    assert not work.errors
    assert (hosts.primary(), hosts.epoch()) == (primary, epoch)
