"""Writes go to the router's port for writes. Reads go to its port for reads, if that shows what the reader has written."""
import logging
import time

from sqlalchemy import create_engine, text
from sqlalchemy.exc import DBAPIError
from sqlalchemy.orm import Session

PATIENCE = 10  # seconds for which a request is tried again
AGAIN = 0.1  # seconds between two tries
CATCH_UP = 0.1  # seconds that a read waits for a replica to replay
LOOK = 0.01  # between two looks at what it has replayed: PostgreSQL wakes nobody for that

# pool_pre_ping replaces connections that the router has closed. pool_recycle spreads readers over a replica that has returned.
POOL = {"pool_size": 20, "max_overflow": 10, "pool_recycle": 300, "pool_pre_ping": True}

# Going down or coming up, not the primary, in conflict with replay or with another transaction.
PASSING = ("57P", "25006", "40001", "40P01")

# How a server or the router refuses a login for now. The driver reports no code then.
REFUSED_FOR_NOW = ("the database system is", "too many", "remaining connection slots", "terminating connection",
                   "pg_hba.conf rejects connection", "ttorch-router")


class Unavailable(Exception):
    """There was no primary for PATIENCE."""


def refuses_login(error):
    """A wrong password, a missing line in pg_hba.conf or an unknown database: trying again changes nothing."""
    reason = str(error.orig)
    return error.orig.pgcode is None and "FATAL: " in reason and not any(words in reason for words in REFUSED_FOR_NOW)


def passes(error):
    """Another try, maybe on another server, may succeed."""
    if refuses_login(error):
        return False
    return error.connection_invalidated or error.orig.pgcode is None or error.orig.pgcode.startswith(PASSING)


class Databases:
    def __init__(self, write_url, read_url):
        self._primary, self._replicas = create_engine(write_url, **POOL), create_engine(read_url, **POOL)

    def write(self, work):
        """Runs work(session) in a transaction on the primary. Returns its result, and the position in the WAL that a
        replica must have replayed to show it.

        If the connection breaks, be it in COMMIT, whose outcome is then unknown, work is run again on whoever is the
        primary by then. So it must do no harm when run twice."""

        def commit(session):
            result = work(session)
            session.commit()
            return result, session.scalar(text("SELECT pg_current_wal_flush_lsn()"))

        return self._on_primary(commit)

    def read(self, work, lsn=None):
        """Runs work(session) on a replica that has replayed up to lsn, or else on the primary. Returns its result, and
        who gave it: "replica" or "primary"."""
        try:
            with Session(self._replicas, expire_on_commit=False) as session:
                if not session.scalar(text("SELECT pg_is_in_recovery()")):
                    session.invalidate()  # it was promoted, or there is no replica: the next connection can reach one
                elif has_replayed(session, lsn):
                    return work(session), "replica"
        except DBAPIError as error:
            if refuses_login(error):
                logging.error("a replica refuses readers: %s", error.orig)
            elif not passes(error):
                raise
        return self._on_primary(work), "primary"

    def _on_primary(self, work):
        """The router holds a new connection until there is a primary, so the second try usually succeeds."""
        deadline = time.monotonic() + PATIENCE
        while time.monotonic() < deadline:
            try:
                with Session(self._primary, expire_on_commit=False) as session:
                    return work(session)
            except DBAPIError as error:
                if not passes(error):
                    raise
            time.sleep(AGAIN)
        raise Unavailable()


def has_replayed(session, lsn):
    """Waits a little for it. At READ COMMITTED, the default, the statements that follow see what was replayed."""
    deadline = time.monotonic() + CATCH_UP
    while lsn is not None and not session.scalar(text("SELECT pg_last_wal_replay_lsn() >= :lsn"), {"lsn": lsn}):
        if time.monotonic() > deadline:
            return False
        time.sleep(LOOK)
    return True
