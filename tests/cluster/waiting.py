"""How often `Cluster.wait` looks, and which errors of its predicate mean "not yet". All others fail the test at once."""
import os
import threading
import time

import psycopg2.errors

RESTARTS = psycopg2.OperationalError  # for `despite`: the server that the predicate asks restarts during this wait
REPLAYS = (RESTARTS, psycopg2.errors.UndefinedTable)  # the same for a standby that may not have the table yet

SHORTEST_PAUSE, LONGEST_PAUSE = 0.05, 0.3

_look = threading.local()


def pause_between_looks(began):
    """A look starts backends or programs, so a test looks less often the longer it has waited. Benchmarks need exact times."""
    is_test = "PYTEST_CURRENT_TEST" in os.environ
    time.sleep(min(max((time.monotonic() - began) / 4, SHORTEST_PAUSE), LONGEST_PAUSE) if is_test else SHORTEST_PAUSE)


def note_absence(answer):
    """Returns the answer. None says that no daemon answers, none is fresh, or there is no such primary or row."""
    if answer is None:
        _look.lacks_answer = True
    return answer


def evaluate(predicate, despite):
    """Returns the predicate's result, and the error that counts as a false one: one of `despite`, or the use of an absent answer."""
    _look.lacks_answer = False
    try:
        return predicate(), None
    except despite as error:
        return None, error
    except (TypeError, AttributeError) as error:
        if not _look.lacks_answer:
            raise
        return None, error
