"""What ttorch's own searches cost does not grow with the number of databases."""
import contextlib
import time

import psycopg2
import pytest

DATABASES = 30
SECONDS = 20


def connect(member, database):
    session = psycopg2.connect(member.conninfo(), dbname=database)
    session.autocommit = True
    return contextlib.closing(session)


def count_logins(member):
    return member.query("SELECT sum(sessions) FROM pg_stat_database WHERE datname LIKE 'shop%%'")


@pytest.mark.short_periods
@pytest.mark.limit(300)
def test_busy_databases_share_one_budget(solo):
    """Without a budget, the two searches would log in to each database 14 times."""
    member = solo.primary()
    with contextlib.ExitStack() as stack:
        cursors = []
        for number in range(DATABASES):
            member.query(f"CREATE DATABASE shop{number}")
            cursors.append(stack.enter_context(connect(member, f"shop{number}")).cursor())
            cursors[-1].execute("CREATE TABLE orders (number int)")
        solo.wait(lambda: count_logins(member) >= 3 * DATABASES, 60, "the first searches have ended")
        before, end = count_logins(member), time.monotonic() + SECONDS
        while time.monotonic() < end:
            for cursor in cursors:
                cursor.execute("INSERT INTO orders SELECT 1 FROM pg_sleep(0.02)")
        assert 0 < count_logins(member) - before < 8 * DATABASES
