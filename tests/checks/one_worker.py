"""Holds the product to one worker (worker/worker.h): no code below cli/ starts the command line.

usage: one_worker.py SOURCE_ROOT. Prints TAP.
"""
import pathlib
import re
import sys

from includes import ARROWS
from tap import report

COMMAND_LINE = (r'(bin|cli)/ttorch"|\[\]\)?( =)?\s*\{\s*"ttorch",|exec\w+\("ttorch"|\bcompanion_find_in\('
                r'|"(backup|follow)",\s*"run"|"alert",\s*"--post"')


def find(root, folders, pattern):
    return sorted(str(path.relative_to(root)) for folder in folders for path in (root / folder).rglob("*.c")
                  if re.search(pattern, path.read_text(encoding="utf-8")))


def main(root):
    below = set(ARROWS) - {"cli"}
    return report([
        ("nothing below cli/ starts the command line",
         find(root, below - {"base"}, COMMAND_LINE) + find(root, ["base"], r'(bin|cli)/ttorch"')),
        ("only worker/ spells the arguments of a worker", find(root, set(ARROWS) - {"worker"}, r'"--worker"|"/proc/self/exe",\s*["A-Z]')),
        ("only one table chooses a task", find(root, set(ARROWS) - {"worker", "tasks"}, r"\bworker_read_call\(")),
        ("ttorchd calls libcurl only through client/libcurl.h", find(root, below, r"\bcurl_\w+\("))])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
