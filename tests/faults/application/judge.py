"""Decides whether ttorch has served the application during one fault. It reads no clock and asks no cluster."""
import dataclasses
import itertools
import re

LIMIT = 30  # seconds in which ttorch must fail over, or name the cause
MISLEADS = 15  # seconds; for a shorter time, doctor can show a symptom whose cause ttorch is still measuring
HURTS = 3  # seconds without a write that no healthy client has


@dataclasses.dataclass(frozen=True)
class Look:
    """What the application and an operator saw at one moment. Times are in seconds."""

    at: float  # since the injection
    stuck: float  # since the last write of the client that has waited longest
    outage: float  # the longest such wait since the injection
    failovers: int  # since the injection
    is_ok: bool  # the verdict of `ttorch check`
    finding: str  # the first line of `ttorch doctor`; "" if it finds no problem


def read_first_finding(printed):
    """A series of crashes is left out: the rounds before have caused it, as each round may have only one failover."""
    if re.match(r"all +critical +the primary has failed .*times in a row", printed):
        later = re.search(r"\n\n(\S+ +(critical|warning) .*(\n {8,}.*)*)", printed)  # doctor wraps all but the first
        return re.sub(r"\n +", " ", later[1]) if later else ""
    first = printed.partition("\n")[0] or "doctor printed nothing"
    return "" if first.startswith("No problems") else first


def names_cause(kind, look):
    return re.search(kind.cause, look.finding, re.IGNORECASE) is not None


def is_explained(kind, look):
    """A failover can end the cause, and then nothing is left to report."""
    return names_cause(kind, look) or not look.finding and kind.failover_helps and look.stuck < HURTS


def is_over(kind, looks):
    """A failover ends a round when it has helped in two looks. That none comes is known only at the limit."""
    last = looks[-1]
    if last.at >= 2 * LIMIT or last.failovers > kind.failover_helps:
        return True
    if last.failovers:
        return len(looks) > 1 and all(look.failovers and look.stuck < HURTS and is_explained(kind, look) for look in looks[-2:])
    return last.at >= LIMIT and not HURTS <= last.stuck < LIMIT


def judge_check(_kind, looks):
    silent = next((look for look in looks if look.stuck >= LIMIT and look.is_ok), None)
    return silent and f"the application could not write for {silent.stuck:.0f} s, and check said OK"


def judge_failover(kind, looks):
    last = looks[-1]
    if last.failovers and not kind.failover_helps:
        return "a failover came, and could not help"
    if last.failovers > 1:
        return f"{last.failovers} failovers came, and one would have helped"
    if not kind.failover_helps or last.outage < LIMIT:
        return None
    if last.failovers:
        return f"a failover came, but the application could not write for {last.outage:.0f} s"
    return "a failover would have helped, and did not come"


def judge_doctor(kind, looks):
    last = looks[-1]
    if not is_explained(kind, last):
        return f"doctor named another cause: {last.finding}" if last.finding else "doctor named no cause"
    for is_other, group in itertools.groupby(looks, lambda look: bool(look.finding) and not names_cause(kind, look)):
        run = list(group)
        if is_other and run[-1].at - run[0].at >= MISLEADS:
            return f"doctor named another cause for {run[-1].at - run[0].at:.0f} s: {run[-1].finding}"
    return None


def judge_injection(kind, looks):
    """A fault that does nothing would pass the other rules."""
    last = looks[-1]
    return kind.stops_writes and last.outage < HURTS and not last.failovers and "the fault did not reach the application"


def list_violations(kind, looks):
    return [text for rule in (judge_check, judge_failover, judge_doctor, judge_injection) if (text := rule(kind, looks))]
