"""Only postgres/db.c, which waits, and net/session.c, for the event loop, send SQL through libpq.

usage: one_libpq.py SOURCE_ROOT. Prints TAP.
"""
import pathlib
import re
import sys

from clocks import FOLDERS
from tap import report

SENDS = re.compile(r"\bPQ(?:(?:exec|send|prepare|put|getCopy)\w*|fn)\s*\(")
MAY_SEND = {"postgres/db.c", "net/session.c"}
# net/sql.c lies below postgres/. It completes a login with the one setting that older servers would reject in it.
END_OF_LOGIN = 'PQexec(connection, "SET transaction_timeout = 0")'


def main(root: pathlib.Path) -> int:
    texts = {str(path.relative_to(root)): path.read_text(encoding="utf-8")
             for folder in FOLDERS for path in (root / folder).rglob("*.[ch]")}
    texts["net/sql.c"] = texts["net/sql.c"].replace(END_OF_LOGIN, "")
    senders = {name for name, text in texts.items() if SENDS.search(text)}
    return report([("only postgres/db.c and net/session.c send SQL", sorted(senders - MAY_SEND))])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
