"""The journal of a run, from which it can continue, and its summary."""
import collections
import dataclasses
import json
import re
import shutil
import sys

from allowed_skips import find_allowance
from parts import Case

CAUSE_LENGTH = 500


@dataclasses.dataclass
class Result:
    """Of one part."""

    kind: str
    title: str
    cases: list
    variant: str = ""
    seconds: float = 0
    processor_seconds: float = 0

    def judge_skips(self):
        """A skip that the list does not allow is a failure."""
        for case in self.cases:
            if case.outcome != "skipped":
                continue
            if allowance := find_allowance(case):
                case.cause = "; ".join(filter(None, (case.cause, allowance)))
            else:
                case.outcome, case.cause = "failed", f"tests/run/allowed_skips.py does not allow this skip: {case.cause}"

    def has_failed(self):
        return any(case.outcome == "failed" for case in self.cases)


class Journal:
    """A directory with the output and the result of each part that has ended."""

    def __init__(self, directory):
        self.directory, self.results = directory, []

    def begin(self, source, seed):
        shutil.rmtree(self.directory, ignore_errors=True)
        self.directory.mkdir(parents=True)
        (self.directory / "run").write_text(f"{source} {seed}\n", encoding="ascii")

    def resume(self, source):
        """Returns the run's fresh seed. Its failures stay: no test gets a second try."""
        if not (self.directory / "run").exists():
            sys.exit("there is no run to continue; leave out --continue")
        former_source, seed = (self.directory / "run").read_text(encoding="ascii").split()
        if former_source != source:
            sys.exit("the source has changed since that run; leave out --continue")
        for path in sorted(self.directory.glob("*.json")):
            fields = json.loads(path.read_text(encoding="utf-8"))
            self.results.append(Result(**{**fields, "cases": [Case(**case) for case in fields["cases"]]}))
        return seed

    def find_file(self, title, suffix):
        return self.directory / f"{re.sub('[^A-Za-z0-9_]+', '-', title.removeprefix('tests/').replace('.py', '')).strip('-')}.{suffix}"

    def add(self, result):
        self.results.append(result)
        new = self.find_file(result.title, "new")
        new.write_text(json.dumps(dataclasses.asdict(result)), encoding="utf-8")
        new.rename(self.find_file(result.title, "json"))

    def write_times(self):
        """The most expensive first. The cases of a program in C have one time together."""
        rows = []
        for result in self.results:
            rows += [(case.processor_seconds, case.seconds, name_case(result, case)) for case in result.cases if case.seconds] or [
                (result.processor_seconds, result.seconds, result.title)]
        lines = ["processor s\twall s\tcase", *("\t".join(map(str, row)) for row in sorted(rows, reverse=True))]
        (self.directory / "times.tsv").write_text("\n".join(lines) + "\n", encoding="utf-8")


def name_case(result, case):
    return f"{case.name} ({result.variant})" if result.variant else case.name


def summarize(results):
    """Prints the skips, then the failures, and last the numbers. Returns whether the run has passed."""
    for kind in dict.fromkeys(result.kind for result in results):
        own = [result for result in results if result.kind == kind]
        print(f"{kind:9}{sum(len(result.cases) for result in own):5} cases, "
              f"{sum(result.processor_seconds for result in own) / 60:5.1f} processor minutes")
    cases = [(name_case(result, case), case) for result in results for case in result.cases]
    for outcome in "skipped", "failed":
        for name, case in cases:
            if case.outcome == outcome:
                print(f"{outcome}: {name}: {' '.join(case.cause.split())[:CAUSE_LENGTH]}")
    counts = collections.Counter(case.outcome for _, case in cases)
    print(f"{counts['passed']} passed, {counts['failed']} failed" + (f", {counts['skipped']} skipped" if counts["skipped"] else ""))
    return counts["passed"] > 0 and counts["failed"] == 0
