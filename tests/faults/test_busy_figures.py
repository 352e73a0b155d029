"""The figures that `./dev bench busy` derives from the moments of commits."""
import sys

from cluster import SOURCE

sys.path.append(str(SOURCE / "tests/bench"))

from busy_figures import find_pause, find_usual_rate  # noqa: E402


def test_the_pause_can_begin_before_the_event():
    assert find_pause([0, 9, 9.9, 12, 12.5, 13, 30], 10, 13) == (9.9, 12)


def test_a_few_commits_are_not_the_usual_rate():
    slow, usual = [turn / 4 for turn in range(8)], [2 + turn / 100 for turn in range(100)]
    assert find_usual_rate(slow + usual[:50], 0, 100) is None
    assert find_usual_rate(slow + usual, 0, 100) == 2
