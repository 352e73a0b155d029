"""A part of a run is one process: a program that meson lists, or pytest with the cases of one file."""
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys

SOURCE = pathlib.Path(__file__).resolve().parents[2]
PYTEST = (sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-p", "record_cases", "--rootdir", ".", "--strict-markers")
SHORTEST_LIMIT = 300  # seconds; a limit ends a program that hangs, and a busy machine must not reach it
# No other variable of the caller reaches a test. docs/TESTING.md describes those that people set.
PASSED_ON = ("PATH", "HOME", "TTORCH_ROOTS", "TTORCH_PEERS", "TTORCH_GUEST", "TTORCH_NEIGHBOURS", "TTORCH_ROUNDS", "TTORCH_ANSIBLE",
             "TTORCH_UPGRADE_FROM", "TTORCH_UPGRADE_TO")
ENVIRONMENT = {**{name: os.environ[name] for name in PASSED_ON if name in os.environ},
               "LC_ALL": "C.UTF-8", "PYTHONHASHSEED": "0", "PYTHONDONTWRITEBYTECODE": "1", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
               "PYTHONPATH": f"{SOURCE}/tests/run", "ASAN_OPTIONS": "abort_on_error=1",
               "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1"}


@dataclasses.dataclass
class Case:
    name: str
    outcome: str  # passed, failed or skipped
    cause: str = ""
    seconds: float = 0  # 0: only its part has a time
    processor_seconds: float = 0


@dataclasses.dataclass
class Part:
    kind: str
    name: str
    command: list
    variables: dict = dataclasses.field(default_factory=dict)
    cases: list = dataclasses.field(default_factory=list)  # that pytest must report; none for other programs
    variant: str = ""  # such as "PostgreSQL 14"
    limit_seconds: int = 3600
    left_out: str = ""  # why this machine cannot run it

    @property
    def title(self):
        return f"{self.name} ({self.variant})" if self.variant else self.name

    def read_cases(self, output, record, failure):
        """`failure` says how the process has ended, if not with success."""
        cases = self._read_record(record, failure) if self.cases else self._read_tap(output, failure)
        if failure and not any(case.outcome == "failed" for case in cases):
            cases.append(Case(self.name, "failed", f"{failure}: {find_cause(output)}"))
        return cases

    def _read_record(self, record, failure):
        cases = [Case(**json.loads(line)) for line in record.splitlines()]
        reported = {case.name for case in cases}
        if missing := [name for name in self.cases if name not in reported]:
            cases.append(Case(missing[0], "failed", f"no result for this case and {len(missing) - 1} more; {failure or 'exit status 0'}"))
        return cases

    def _read_tap(self, output, failure):
        """A program that prints no TAP is one case."""
        cases = []
        messages = "".join(re.findall(r"^ERROR: .*\n", output, re.MULTILINE))  # cmocka prints fail_msg outside of the TAP
        for result, title, comments in re.findall(r"^(ok|not ok) \d+ (?:- )?(.*)((?:\n#.*)*)", output, re.MULTILINE):
            name, is_skipped, reason = (text.strip() for text in title.partition("# SKIP"))
            if is_skipped:  # cmocka prints the name in the place of a reason
                cases.append(Case(f"{self.name}::{name or reason}", "skipped", reason if name else ""))
            elif result == "ok":
                cases.append(Case(f"{self.name}::{name}", "passed"))
            else:
                cases.append(Case(f"{self.name}::{name}", "failed", messages + comments.replace("\n#", "\n").strip() or find_cause(output)))
        plans = [int(count) for count in re.findall(r"^1\.\.(\d+)", output, re.MULTILINE)]
        if plans and not failure and (sum(plans) != len(cases) or not cases):
            cases.append(Case(self.name, "failed", f"it has planned {sum(plans)} cases, and reported {len(cases)}"))
        return cases if cases or failure else [Case(self.name, "passed")]


def find_cause(output):
    """A sanitizer's summary, or else the last lines."""
    return "\n".join(re.findall(r"^(?:SUMMARY: |.*: runtime error: ).*", output, re.MULTILINE) or output.splitlines()[-4:])


def list_meson_parts(kind, build, suites, variables):
    tests = json.loads((SOURCE / build / "meson-info/intro-tests.json").read_text(encoding="utf-8"))
    return [Part(kind, f"{kind}/{test['name']}", ["env", "-C", build, *test["cmd"]], {**test["env"], **variables},
                 limit_seconds=max(test["timeout"], SHORTEST_LIMIT))
            for test in sorted(tests, key=lambda test: -test["priority"]) if test["suite"][0].partition(":")[2] in suites]


def collect_cases(words, variables):
    """The names of the cases that pytest would run with these arguments."""
    done = subprocess.run([*PYTEST, "--collect-only", "-q", *words], env={**ENVIRONMENT, **variables}, capture_output=True, text=True,
                          check=False)
    if done.returncode not in (0, 5):  # 5: there are none
        sys.exit(f"{done.stdout[-4000:]}{done.stderr}could not list the tests\n0 passed, 1 failed")
    return [line for line in done.stdout.partition("\n\n")[0].splitlines() if "::" in line]


def make_pytest_parts(kind, cases, variables, variant="", words=()):
    files = {}
    for case in cases:
        files.setdefault(case.partition("::")[0], []).append(case)
    return [Part(kind, file, [*PYTEST, "-q", "--tb=short", *words, file], variables, names, variant) for file, names in files.items()]
