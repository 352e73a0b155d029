"""Only postgres/log/ knows the labels in the log lines of PostgreSQL and in the errors of its programs.

usage: one_log.py SOURCE_ROOT. Prints TAP.
"""
import pathlib
import re
import sys

from clocks import FOLDERS
from tap import report

COMMENT = re.compile(r"(?<!\S)/\*.*?\*/", re.DOTALL)
LABEL = re.compile(r'"(?:LOG|WARNING|ERROR|FATAL|PANIC|DETAIL|HINT|CONTEXT|QUERY):(?:  |")|",(?:FATAL|PANIC),"'
                   r'|strstr\([^"\n]*"(?:error| failed): "')
MAY_KNOW = ("postgres/log/", "base/redact.c", "base/process/child.c")  # base/ lies below postgres/


def main(root: pathlib.Path) -> int:
    readers = [str(path.relative_to(root)) for folder in FOLDERS for path in (root / folder).rglob("*.[ch]")
               if LABEL.search(COMMENT.sub("", path.read_text(encoding="utf-8")))]
    return report([("only postgres/log/ takes log lines apart",
                    sorted(name for name in readers if not name.startswith(MAY_KNOW)))])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
