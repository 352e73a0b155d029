"""The runner of tests/run/ fails whenever it must, names the causes last, and continues without a second try.

usage: runner.py SOURCE_ROOT. Prints TAP.
"""
import contextlib
import io
import os
import pathlib
import sys
import tempfile

from tap import report

ROOT = pathlib.Path(sys.argv[1]).resolve()
sys.path[:0] = [str(ROOT / "tests/run"), str(ROOT / "tests/mutate")]
os.environ["TTORCH_BIN"] = "a stray variable"

from main import run_parts  # noqa: E402
from mutate import CLUSTERS  # noqa: E402
from parts import Part, make_pytest_parts  # noqa: E402
from results import Journal, summarize  # noqa: E402
from sizes import read_chosen  # noqa: E402

# The script, whether the run passes, and what one of its last two lines has.
PROGRAMS = {
    "TAP": ("echo 1..2; echo ok 1 - a; echo ok 2 - b", True, "2 passed, 0 failed"),
    "a failed case": ("echo 1..1; echo not ok 1 - a; echo '# 3 != 4'", False, "failed: small::a: 3 != 4"),
    "a leak after the last case": ("echo 1..1; echo ok 1 - a; echo SUMMARY: leak; exit 1", False, "exit status 1: SUMMARY: leak"),
    "an early end": ("echo 1..2; echo ok 1 - a", False, "planned 2 cases, and reported 1"),
    "a skip that is not listed": ("echo ok 1 - a; echo 'not ok 2 # SKIP b'", False, "small::b: tests/run/allowed_skips.py does not"),
    "a clean environment": ('test -z "$TTORCH_BIN"', True, "1 passed, 0 failed"),
}
# The same for the body of the second of two tests.
TESTS = {
    "pytest": ("pass", True, "2 passed, 0 failed"),
    "an assertion": ("assert False, 'a row is lost'", False, "test_b: AssertionError: a row is lost"),
    "a listed skip": ("pytest.skip('check_patroni is not installed')", True, "skipped: cluster/test_patroni.py::test_b: check_patroni"),
    "another reason to skip": ("pytest.skip('too old')", False, "does not allow this skip: too old"),
    "a silent exit": ("os._exit(0)", False, "test_b: no result"),
}


def run(parts, continues=False, source="same"):
    journal, output = Journal(pathlib.Path("results").resolve()), io.StringIO()
    if continues:
        journal.resume(source)
    else:
        journal.begin(source, "1")
    with contextlib.redirect_stdout(output):
        run_parts(parts, journal, is_isolated=False)
        return summarize(journal.results), output.getvalue()


def check(parts, passes, text, **options):
    has_passed, output = run(parts, **options)
    return [] if has_passed == passes and any(text in line for line in output.splitlines()[-2:]) else [output]


def make_script(script, name="small", **fields):
    return Part("checks", name, ["sh", "-c", script], **fields)


def make_tests(body):
    file = pathlib.Path("cluster/test_patroni.py")
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"import os, pytest\ndef test_a(): pass\ndef test_b(): {body}\ndef test_not_chosen(): assert False\n", encoding="ascii")
    return make_pytest_parts("cluster", [f"{file}::test_a", f"{file}::test_b"], {})


def check_continuing():
    fails_once = make_script("! mkdir tried")
    run([fails_once])
    wrong = check([fails_once, make_script("true", "later")], False, "1 passed, 1 failed", continues=True)
    with contextlib.suppress(SystemExit):
        run([fails_once], continues=True, source="changed")
        wrong.append("it has continued with another source")
    return wrong


def check_mutate():
    chosen = {path for group in read_chosen() for path in group.chosen}
    return [f"chosen.txt lacks {case}" for case in CLUSTERS
            if chosen.isdisjoint((f"tests/cluster/{case}", f"tests/cluster/{case.partition('::')[0]}"))]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch, contextlib.chdir(scratch):
        sys.exit(report([
            *((name, check([make_script(script)], *wanted)) for name, (script, *wanted) in PROGRAMS.items()),
            *((name, check(make_tests(body), *wanted)) for name, (body, *wanted) in TESTS.items()),
            ("a program that hangs", check([make_script("sleep 600", limit_seconds=0)], False, "stopped after 0 s")),
            ("no test at all", check([], False, "0 passed")),
            ("--continue", check_continuing()),
            ("./dev test has the clusters of ./dev mutate", check_mutate())]))
