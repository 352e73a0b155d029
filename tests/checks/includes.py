"""Holds the include arrows of docs/CODE_MAP.md: which folder may include which, and who alone knows a library.

usage: includes.py SOURCE_ROOT. Prints TAP, one case a folder and one a library.
"""
import pathlib
import re
import sys

from sources import FOLDERS, find_part, read_sources
from tap import report

ARROWS = {  # folder: what else it may include
    "base": set(),
    "worker": {"base"},
    "model": {"base"},
    "net": {"base"},
    "guard": {"base"},
    "systemd": {"base"},
    "orchestrator": {"model", "base"},
    "postgres": {"net", "base"},
    "client": {"worker", "model", "net", "base"},
    "backup": {"worker", "upgrade", "client", "postgres", "config", "model", "net", "base"},
    "move_in": {"worker", "client", "postgres", "config", "model", "net", "base"},
    "config": {"postgres", "net", "base"},
    "raft": {"model", "net", "base"},
    "pgctl": {"worker", "postgres", "config", "model", "net", "guard", "base"},
    "upgrade": {"worker", "postgres", "pgctl", "config", "model", "net", "base"},
    "tasks": {"backup", "move_in", "upgrade", "pgctl", "client", "worker", "config", "base"},
    "publish": {"model", "config", "net", "base"},
    "api": {"worker", "publish", "model", "config", "net", "base"},
    "daemon": {"tasks", "worker", "postgres", "base", "model", "orchestrator", "raft", "net", "pgctl", "config", "publish", "api",
               "systemd", "upgrade"},
    "router": {"config", "net", "systemd", "base"},
    "cli": {"tasks", "worker", "backup", "move_in", "client", "postgres", "model", "net", "config", "guard", "upgrade", "base"},
}
LIBRARIES = {  # header: the folders that may know it
    r"raft\.h|raft/.*": {"raft"},
    r"libpq-fe\.h": {"net", "pgctl", "upgrade", "publish", "cli", "postgres", "backup", "move_in"},
    r"yaml\.h": {"config"},
    r"microhttpd\.h": {"api"},
    r"gnutls/.*": {"net", "publish", "api", "router"},
    r"ldns/.*|openssl/.*": set(),  # GnuTLS is the only TLS library, and ldns would bring OpenSSL
    r"curl/.*": {"cli", "client"},
    r"systemd/.*": {"base", "systemd"},
    r"uv\.h|sys/socket\.h|pthread\.h|unistd\.h|time\.h": set(ARROWS) - {"model", "orchestrator"},
}
# postgres/files/ is a layer of its own: above the rest of base/, and below base/platform/ and net/.
FILES = "lib/postgres/files/"
USE_FILES = ("lib/base/platform/", "lib/net/")  # in addition to the folders that may include all of postgres/
PRIVATE, SHARED_STATE = ("pgctl/space/", "pgctl/rehearsal/", "pgctl/subscribers/"), "pgctl/state/internal.h"
GENERATED = {"ttorch.pb.h": "model", "peer.pb.h": "net", "router.pb.h": "net", "consensus.pb.h": "raft",
             "handover.pb.h": "router"}
INCLUDE = re.compile(r'^\s*#\s*include\s+(?:"([^"]+)"|<([^>]+)>)', re.MULTILINE)


def includes(root, folder):
    """Yields (file, line, quoted, header) for each include of the folder. A header of lib/ gets its whole path."""
    for file, text in read_sources(root, [folder]).items():
        for match in INCLUDE.finditer(text):
            line = text.count("\n", 0, match.start(1) if match.group(1) else match.start(2)) + 1
            is_of_lib = match.group(1) is not None and find_part(f"lib/{match.group(1)}") is not None
            yield file, line, match.group(1) is not None, "lib/" * is_of_lib + (match.group(1) or match.group(2))


def folder_of(header, here):
    if header in GENERATED:
        return GENERATED[header]
    return find_part(header) if "/" in header else here


def wrong_arrows(found, folder):
    allowed = ARROWS[folder] | {folder}
    return [f"{file}:{line}: {folder}/ may not include {header}"
            for file, line, quoted, header in found
            if quoted and folder_of(header, folder) not in allowed
            and not (header.startswith(FILES) and str(file).startswith(USE_FILES))]


def wrong_in_files(found):
    """The guard and the router link postgres/files/, so it needs no library and no higher layer."""
    own = [each for each in found if each[0].startswith(FILES)]
    return [f"{file}:{line}: {FILES} may not include {header}"
            for file, line, quoted, header in own
            if header in ("libpq-fe.h", "uv.h") or header.startswith("lib/base/platform/")
            or (quoted and not header.startswith(("lib/base/", FILES)))] if own else [f"{FILES} has no file"]


def wrong_libraries(found, folder, pattern):
    if folder in LIBRARIES[pattern]:
        return []
    return [f"{file}:{line}: {folder}/ may not know <{header}>"
            for file, line, quoted, header in found
            if not quoted and re.fullmatch(pattern, header)]


def find_shared_state(root):
    """Also through other headers."""
    for folder in PRIVATE:
        waiting, seen = [str(path.relative_to(root)) for path in (root / folder).glob("*.c")], set()
        if not waiting:
            yield f"{folder} has no file"
        while waiting:
            name = waiting.pop()
            headers = {own for own, _ in INCLUDE.findall((root / name).read_text(encoding="utf-8")) if (root / own).is_file()}
            if SHARED_STATE in headers:
                yield f"{name}: {folder} must include pgctl/state/services.h instead of {SHARED_STATE}"
            waiting += headers - seen
            seen |= headers


def main(root):
    found = {folder: list(includes(root, folder)) for folder in ARROWS}
    cases = [(f"{folder} includes only what it may", wrong_arrows(found[folder], folder)) for folder in ARROWS]
    cases += [(f"who knows {pattern}", [line for folder in ARROWS for line in wrong_libraries(found[folder], folder, pattern)])
              for pattern in LIBRARIES]
    cases.append((f"{FILES} needs only base/", wrong_in_files(found["postgres"])))
    cases.append(("parts with private state do not see that of pgctl", list(find_shared_state(root))))
    built = {str(path.parent.relative_to(root)) for pattern in ("*", "lib/*", "daemon/*", "tasks/*")
             for path in root.glob(f"{pattern}/meson.build")}
    cases.append(("every folder is in the table", sorted(built ^ {*(FOLDERS[folder] for folder in ARROWS), "docs", "tests"})))
    return report(cases)


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1])))
