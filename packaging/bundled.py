"""Lists the libraries that the linker has copied into the programs, and copies their licences beside the list.

usage: bundled.py DIRECTORY MAP... Each MAP is the linker's report on one program. Prints a line for each library: Debian's source
package, its version, and its licence.
"""
import pathlib
import re
import shutil
import subprocess
import sys

# A library that is not here stops the build: read its licence first, and check what it asks of us.
LICENCES = {
    "gcc-12": "GPL-3.0-or-later WITH GCC-exception-3.1",
    "glibc": "LGPL-2.1-or-later",  # only libc_nonshared.a, whose files allow any linking
    "jansson": "MIT",
    "libmicrohttpd": "LGPL-2.1-or-later",
    "libseccomp": "LGPL-2.1-only",
    "libuv1": "MIT",
    "libyaml": "MIT",
    "lz4": "BSD-2-Clause",
    "nanopb": "Zlib",
    "raft": "LGPL-3.0-only WITH LGPL-3.0-linking-exception",
}
COMMON_LICENCES = pathlib.Path("/usr/share/common-licenses")
PAGE = """\
# Libraries in ttorch's programs

The programs contain these libraries, unchanged from Debian 12. An update of your system does not update them; a new build of
ttorch does. Each `.copyright` file here has a library's authors and licence. The longer licences that those files name are here, too.

| library | Debian's version | licence | in |
|---|---|---|---|
{rows}

The host provides glibc, GnuTLS, libpq, libcurl and libsystemd. A row for glibc or gcc stands for the few routines that the compiler
adds to every program.

## Replace a library

The LGPL lets you change its libraries, link ttorch with your version, and reverse engineer the programs to debug that change.
The archive `ttorch-VERSION-sources.tar.gz` is published beside this package. It has the source of ttorch, libmicrohttpd and
libseccomp. Debian has the source of the other libraries; the licences of libraft and of glibc's routines allow static linking.
On Debian 12:

1. Unpack the library with `dpkg-source -x NAME.dsc`, change it, and build it with `dpkg-buildpackage --build=binary`.
2. Install the resulting packages, including the `-dev` package.
3. Run `./dev package` in ttorch's source. It links the installed libraries, and writes new packages into `build/package/`.
"""


def ask_dpkg(*arguments: str) -> str:
    return subprocess.run(["dpkg-query", *arguments], check=True, stdout=subprocess.PIPE, text=True).stdout


def find_packages(maps: list[pathlib.Path]) -> dict[str, set[str]]:
    """Returns the programs that contain code of each Debian package. ttorch's own archives have relative paths."""
    packages: dict[str, set[str]] = {}
    for report in maps:
        for archive in set(re.findall(r"^(/\S+\.a)\(", report.read_text(encoding="utf-8"), re.MULTILINE)):
            package = ask_dpkg("--search", str(pathlib.Path(archive).resolve())).split(":")[0]
            packages.setdefault(package, set()).add(report.stem)
    return packages


def copy_licence(package: str, source: str, directory: pathlib.Path) -> None:
    text = pathlib.Path("/usr/share/doc", package, "copyright").read_text(encoding="utf-8")
    (directory / f"{source}.copyright").write_text(text, encoding="utf-8")
    names = set(re.findall(r"common-licenses/([\w.-]*\w)", text))
    for name in names | ({"GPL-3"} if "LGPL-3" in names else set()):  # version 3 of the LGPL only adds to the GPL
        shutil.copyfile(COMMON_LICENCES / name, directory / name)


def main(directory: pathlib.Path, maps: list[pathlib.Path]) -> None:
    rows = []
    directory.mkdir(parents=True)
    for package, programs in sorted(find_packages(maps).items()):
        source, version = ask_dpkg("--show", "--showformat=${source:Package} ${source:Version}", package).split()
        if source not in LICENCES:
            sys.exit(f"bundled.py: {', '.join(sorted(programs))} contains {source}, which is not in the table of licences")
        copy_licence(package, source, directory)
        rows.append(f"| {source} | {version} | {LICENCES[source]} | {', '.join(sorted(programs))} |")
        print(source, version, LICENCES[source])
    (directory / "README.md").write_text(PAGE.format(rows="\n".join(sorted(rows))), encoding="utf-8")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]), [pathlib.Path(name) for name in sys.argv[2:]])
