"""Derives the figures of `./dev bench busy` from the sorted moments of the commits."""
import bisect
import itertools

WINDOW = 1.0  # seconds
USUAL_SHARE = 0.9


def find_pause(moments, begun, ended):
    """Returns the two commits around the longest pause that touches the time from `begun` to `ended`."""
    first, last = max(bisect.bisect_right(moments, begun) - 1, 0), bisect.bisect_left(moments, ended)
    return max(itertools.pairwise(moments[first:last + 1]), key=lambda pair: pair[1] - pair[0])


def find_usual_rate(moments, since, rate):
    """Returns the first commit from `since` on that begins a second with nine tenths of the rate; None if there is none yet."""
    needed = round(USUAL_SHARE * rate * WINDOW)
    for first in range(bisect.bisect_left(moments, since), len(moments) - needed):
        if moments[first + needed] - moments[first] <= WINDOW:
            return moments[first]
    return None
