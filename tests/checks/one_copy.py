"""Files that are newer than 0.2.0 cut no text silently. They use base/str.h, which marks a cut, or check snprintf's result.

usage: one_copy.py SOURCE_ROOT. Prints TAP.
"""
import pathlib
import re
import sys

from sources import read_sources
from tap import report

COMMENT = re.compile(r"(?<!\S)/\*.*?\*/", re.DOTALL)
SILENT = re.compile(r"(?:[;{}):]|\belse)\s*v?snprintf\(|\b(?:strncpy|strlcpy|strlcat)\(")
CAST = re.compile(r"\(size_t\)")
PLANTED = ("{ snprintf(a, 9, b); }", "if (x)\n snprintf(a, 9, b);", "#define COPY(a) snprintf(a, 9, b)", "; (void)vsnprintf(a, 9, b, c);",
           "; strncpy(a, b, 9);")


def cuts_silently(text):
    return SILENT.search(CAST.sub("", COMMENT.sub("", text))) is not None


def main(root):
    older = (root / "tests/checks/older_files.txt").read_text(encoding="utf-8").splitlines()
    return report([("the search finds each planted copy", [text for text in PLANTED if not cuts_silently(text)]),
                   ("no newer file cuts a text silently", [f"{name}: use STR_SET or str_print" for name, text in read_sources(root).items()
                                                           if name not in older and cuts_silently(text)])])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
