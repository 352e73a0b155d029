"""A green CI means that nothing was lost: runs small tests as CI does, and looks at which of them are repeated.

usage: second_try.py SOURCE_ROOT. Prints TAP.
"""
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from tap import report

# Each test fails only at its first try, so the run passes exactly if the test is repeated.
PROLOGUE = '''
import pathlib
import pytest
from limit import WaitedTooLong

class Cluster:
    harm = ()
    def in_use(self):
        return [self]
    def violations(self):
        if isinstance(self.harm, Exception):
            raise self.harm
        return list(self.harm)

@pytest.fixture
def clusters():
    return Cluster()

def first_try(name="once"):
    mark = pathlib.Path(__file__).with_name(name)
    return not mark.exists() and mark.touch() is None

@pytest.fixture
def loses_rows():
    yield
    assert not first_try("teardown"), "3 acknowledged rows are lost"
'''
TIME_OUT = 'raise WaitedTooLong("not within 3 s: a primary")'


def tests(statement, count=1, fixtures="clusters"):
    return "".join(f"\ndef test_{n}({fixtures}):\n    if first_try('{n}'):\n        {statement}\n" for n in range(count))


PYTEST_CASES = [  # name, tests, the run passes, what its output has
    ("a time-out is repeated and named", tests(TIME_OUT), True, "repeated: test_small.test_0: limit.WaitedTooLong: not within"),
    ("lost rows fail", tests('assert False, "3 acknowledged rows are lost"'), False, "0 passed, 1 failed"),
    ("two primaries fail", tests('assert False, "timeline 3: m1 and m2 acknowledged on it"'), False, "0 passed, 1 failed"),
    ("the words of a time-out are not one", tests('assert False, "WaitedTooLong: not within 3 s"'), False, "1 failed"),
    ("a time-out with lost rows fails", tests(f'clusters.harm = ["1 row is lost"]; {TIME_OUT}'), False, "1 row is lost"),
    ("a time-out with an unchecked ledger fails", tests(f"clusters.harm = OSError(); {TIME_OUT}"), False, "could not be checked"),
    ("rows lost in the teardown after a time-out fail", tests(TIME_OUT, fixtures="loses_rows"), False, "rows are lost"),
    ("a second time-out fails", f"\ndef test_0():\n    {TIME_OUT}\n", False, "0 passed, 1 failed"),
    ("three repeats pass", tests(TIME_OUT, 3), True, "3 passed, 0 failed"),
    ("four repeats fail", tests(TIME_OUT, 4), False, "4 tests were repeated"),
]
MESON_CASES = [  # name, meson's result, the program's output, it is repeated
    ("a program that timed out is repeated", "TIMEOUT", "ok 1 - a\n", True),
    ("a program that failed is not", "FAIL", "not ok 1 - a\n", False),
    ("a program that crashed is not", "ERROR", "ok 1 - a\n", False),
    ("a program that failed and then timed out is not", "TIMEOUT", "not ok 1 - a\n", False),
]


def run(root, *words, cwd):
    environment = {**os.environ, "PYTHONPATH": str(root / "tests" / "cluster"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
                   "PYTHONDONTWRITEBYTECODE": "1"}
    return subprocess.run([sys.executable, *words], cwd=cwd, env=environment, capture_output=True, text=True, check=False)


def check_pytest(root, source, passes, expected):
    with tempfile.TemporaryDirectory() as directory:
        pathlib.Path(directory, "test_small.py").write_text(PROLOGUE + source, encoding="utf-8")
        tested = run(root, "-m", "pytest", "-p", "no:cacheprovider", "-p", "repeats", "-q", "--junit-xml", "small.xml", cwd=directory)
        counted = run(root, root / "tests" / "count.py", "small.xml", cwd=directory)
    output = tested.stdout + tested.stderr + counted.stdout + counted.stderr
    return [] if (counted.returncode == 0) == passes and expected in output else [output]


def check_meson(root, result, output, is_repeated):
    with tempfile.TemporaryDirectory() as directory:
        program = {"name": "ttorch:unit / small", "result": result, "stdout": output}
        pathlib.Path(directory, "unit.json").write_text(json.dumps(program), encoding="utf-8")
        named = run(root, root / "tests" / "count.py", "--timed-out", "unit.json", cwd=directory).stdout
    return [] if named == ("small\n" if is_repeated else "") else [f"count.py --timed-out printed {named!r}"]


def main(root):
    return report([*((name, check_pytest(root, *case)) for name, *case in PYTEST_CASES),
                   *((name, check_meson(root, *case)) for name, *case in MESON_CASES)])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
