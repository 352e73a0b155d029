"""Each rule of the application's judge can fail, and no round ends before its rules can. These cases need no cluster."""
import dataclasses
import itertools

import pytest

from application.judge import Look, is_over, list_violations, read_first_finding
from application.kinds import KINDS
from application.rounds import plan_kinds

NAMED = {kind.name: kind for kind in KINDS}
PORT, LOCK, REPLAY = "no member reaches port 5432", "12 sessions wait for locks", "m2 replays the WAL too slowly"
NEVER = 1000


@dataclasses.dataclass
class Story:
    """Times are seconds after the injection."""

    kind: str
    doctor: dict  # from when on it has which first finding
    stuck: tuple = (0, NEVER)
    failovers: tuple = ()
    check_warns: tuple = (5, NEVER)

    def look(self, at):
        start, end = self.stuck
        outage = max(0, min(at, end) - start)
        finding = ["", *(text for since, text in self.doctor.items() if since <= at)][-1]
        return Look(at, outage if at < end else 0, outage, sum(when <= at for when in self.failovers),
                    at not in range(*self.check_warns), finding)

    def play(self):
        looks = [self.look(3)]
        while not is_over(NAMED[self.kind], looks):
            looks.append(self.look(looks[-1].at + 3))
        return looks


CLOSED, QUEUE = "closed port", "lock queue on pg_authid"
STORIES = {
    "a failover helps": (Story(CLOSED, {5: PORT}, stuck=(0, 11), failovers=(10,)), 15, None),
    "a failover ends the cause": (Story(CLOSED, {}, stuck=(0, 11), failovers=(10,)), 15, None),
    "the primary stays": (Story(QUEUE, {5: REPLAY, 12: LOCK}), 30, None),
    "check is silent": (Story(QUEUE, {5: LOCK}, check_warns=(0, 0)), 30, "check said OK"),
    "check falls silent": (Story(QUEUE, {5: LOCK}, check_warns=(5, 20)), 30, "check said OK"),
    "check is silent about a late outage": (Story(QUEUE, {5: LOCK}, stuck=(12, NEVER), check_warns=(0, 0)), 42, "check said OK"),
    "no failover": (Story(CLOSED, {5: PORT}), 30, "would have helped"),
    "a failover without effect": (Story(CLOSED, {5: PORT}, failovers=(10,)), 60, "could not write for 60 s"),
    "a slow failover": (Story(CLOSED, {5: PORT}, stuck=(0, 32), failovers=(29,)), 36, "could not write for 32 s"),
    "there and back": (Story(CLOSED, {5: PORT}, stuck=(0, 11), failovers=(10, 14)), 15, "2 failovers"),
    "a needless failover": (Story(QUEUE, {5: LOCK}, failovers=(28,)), 30, "could not help"),
    "another cause": (Story(QUEUE, {5: LOCK, 29: REPLAY}), 30, "another cause: m2 replays"),
    "another cause for long": (Story(QUEUE, {5: REPLAY, 25: LOCK}), 30, "another cause for 18 s"),
    "another cause after a failover": (Story(CLOSED, {5: REPLAY}, stuck=(0, 11), failovers=(10,)), 60, "another cause"),
    "a similar word": (Story(QUEUE, {5: "the clock is wrong, and clients are blocked"}), 30, "another cause"),
    "no cause": (Story(QUEUE, {}), 30, "no cause"),
    "a harmless injection": (Story(CLOSED, {}, stuck=(0, 0)), 30, "did not reach"),
}


@pytest.mark.parametrize("story, ends_at, violation", STORIES.values(), ids=STORIES)
def test_rules(story, ends_at, violation):
    looks = story.play()
    found = list_violations(NAMED[story.kind], looks)
    assert looks[-1].at == ends_at
    assert len(found) == bool(violation) and all(violation in text for text in found), found


@pytest.mark.parametrize("printed, finding", [
    ("No problems: m2 would take over.\n", ""),
    ("m1  warning  one\n  remedy:\n    df\n", "m1  warning  one"),
    ("m1  warning  one\nm2  critical  the disk\n              is full\n", "m1  warning  one"),
    ("ttorch: no ttorchd answers\n  Start it.\n", "ttorch: no ttorchd answers"),
    ("", "doctor printed nothing")])
def test_only_the_first_finding_counts(printed, finding):
    assert read_first_finding(printed) == finding


def test_a_series_of_crashes_hides_no_other_finding():
    series = "all  critical  the primary has failed 3 times in a row\n  remedy:\n    grep\n\n"
    assert read_first_finding(series) == ""
    assert read_first_finding(series + "m2  warning  it is\n             slow\n  remedy:\n    df\n") == "m2  warning  it is slow"


def test_each_pass_of_a_plan_has_all_kinds():
    plan = plan_kinds(1, KINDS)
    first, second = ([kind.name for kind in itertools.islice(plan, len(KINDS))] for _ in range(2))
    assert first != second and sorted(first) == sorted(second) == sorted(NAMED)
