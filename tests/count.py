"""Adds up what every kind of test left behind and prints one line, `N passed, N failed`, and
`, N skipped` if there were any.

Reads meson's test logs (one JSON object a test program; its output is TAP, so each case in it counts) and pytest's
junit files. Each failure is named. What left nothing behind, or ran nothing, counts as a failure. A test that was repeated
after a time-out counts by its second try, and is named (meson: NAME-again.json beside NAME.json). More than REPEATS_MAX of
them fail the run.

    count.py --timed-out LOG.json    names meson's tests that may have that second try
"""
import json
import os
import re
import sys
import xml.etree.ElementTree

REPEATS_MAX = 3


def read_meson(name):
    """What each program did, by its name."""
    with open(name, encoding="utf-8") as file:
        return {program["name"]: program for program in map(json.loads, file)}


def timed_out_programs(name):
    """Those in which no case had failed by then. As meson wants them named: without the project and the suite."""
    return [program["name"].split(" / ")[-1] for program in read_meson(name).values()
            if program["result"] == "TIMEOUT" and not re.search(r"^not ok\b", program.get("stdout") or "", re.MULTILINE)]


def count_meson(name, repeated):
    passed = failed = skipped = 0
    programs, again = read_meson(name), name.replace(".json", "-again.json")
    if os.path.exists(again):
        programs.update(read_meson(again))
        repeated += [f"{program}: timed out" for program in read_meson(again)]
    for program in programs.values():
        text = program.get("stdout") or ""
        cases = re.findall(r"^(ok|not ok)\b(?!.*# SKIP)", text, re.MULTILINE)
        left_out = len(re.findall(r"^(?:ok|not ok)\b.*# SKIP", text, re.MULTILINE))
        for line in re.findall(r"^not ok\b(?!.*# SKIP).*", text, re.MULTILINE):
            print(f"failed: {program['name']}: {line}")
        good, bad = cases.count("ok"), cases.count("not ok")
        if program["result"] == "SKIP" and not left_out:
            left_out = 1
        if program["result"] == "OK" and not cases and not left_out:  # not TAP: the program is the case
            good = 1
        if program["result"] not in ("OK", "SKIP") and bad == 0:  # crashed, timed out, or sanitized
            print(f"{program['name']}: {program['result']}")
            bad = 1
        passed += good
        failed += bad
        skipped += left_out
    return passed, failed, skipped


def count_junit(file, repeated):
    cases = list(xml.etree.ElementTree.parse(file).iter("testcase"))
    repeated += [f"{case.get('classname')}.{case.get('name')}: {mark.get('value')}"
                 for case in cases for mark in case.iterfind("properties/property[@name='repeated']")]
    failed = 0
    for case in cases:
        if reports := case.findall("failure") + case.findall("error"):
            print(f"failed: {case.get('classname')}.{case.get('name')}: {reports[0].get('message', '')[:600]!r}")
            failed += 1
    skipped = sum(1 for case in cases if case.find("skipped") is not None)
    return len(cases) - failed - skipped, failed, skipped


def count(name, repeated):
    """What one file tells; that it tells nothing is a failure. Adds its repeated tests to `repeated`."""
    try:
        counts = count_junit(name, repeated) if name.endswith(".xml") else count_meson(name, repeated)
    except (OSError, ValueError, xml.etree.ElementTree.ParseError) as error:
        print(f"{name}: {error}")
        return 0, 1, 0
    if counts[:2] == (0, 0):
        print(f"{name}: no test ran")
        return 0, 1, counts[2]
    return counts


def main(files):
    repeated = []
    passed, failed, skipped = (sum(numbers) for numbers in zip((0, 0, 0), *(count(file, repeated) for file in files)))
    for test in repeated:
        print(f"repeated: {test}")
    if len(repeated) > REPEATS_MAX:
        print(f"{len(repeated)} tests were repeated, and at most {REPEATS_MAX} may be: this counts as a failure")
        failed += 1
    print(f"{passed} passed, {failed} failed{f', {skipped} skipped' if skipped else ''}")
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    if sys.argv[1:2] == ["--timed-out"]:
        sys.stdout.writelines(f"{program}\n" for program in timed_out_programs(sys.argv[2]))
        sys.exit(0)
    sys.exit(main(sys.argv[1:]))
