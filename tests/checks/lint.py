"""Runs the usual linters over every file that is not named in older_files.txt, which lists what version 0.2.0 had. Older files
get `./dev lint`, which takes much longer. The list is a file since a clone may lack the history. The linters' settings are in
.clang-tidy, .codespellrc and .flake8.

usage: lint.py SOURCE_ROOT BUILD_ROOT.
Prints TAP: one case for each linter.
"""
import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys

from tap import Skip, report

PYTHON = "/usr/bin/python3"  # Debian's, which has flake8
NOT_OURS = ("tests/fuzz/corpus/", "tests/sim/stories/")  # inputs that were recorded, and output
TIDY_BATCH = 20  # files for one process: its start takes nearly as long as a file
ANALYZER_STEPS = 20000  # for each function; clang's default of 225,000 is too slow for CI
LEAK = re.compile(r"Potential (memory )?leak")  # the analyzer does not see that auto_free frees; the unit tests have LeakSanitizer
GCC_ONLY = "-fzero-init-padding-bits=all"  # clang refuses it
FORMAT_VERSION = "14."  # others lay out some files differently


def list_files(root):
    """What git has or would take; in a directory without git, every file that is not built."""
    git = subprocess.run(["git", "-c", "safe.directory=*", "ls-files", "-z", "--cached", "--others", "--exclude-standard"],
                         cwd=root, capture_output=True, text=True, check=False)
    if git.returncode == 0:
        return {name for name in git.stdout.split("\0") if name and (root / name).is_file()}
    names = {str(path.relative_to(root)) for path in root.rglob("*") if path.is_file()}
    return {name for name in names if not re.match(r"build|\.git/|.*__pycache__/", name)}


def list_new_files(root):
    older = set((root / "tests/checks/older_files.txt").read_text(encoding="utf-8").splitlines())
    names = list_files(root) - older
    return sorted(name for name in names if not name.startswith(NOT_OURS))


def interpreter(path):
    """"bash" of "#!/bin/bash", "" if there is none."""
    with path.open("rb") as file:
        first = file.readline(200)
    found = re.match(rb"#! *\S*/(?:env +)?([a-z]+)", first)
    return found[1].decode() if found else ""


def run(*command, **options):
    """What the command complains of; nothing if it is content."""
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, **options)
    return [] if done.returncode == 0 else [f"{done.stdout}{done.stderr}".strip() or f"{command[0]}: exit {done.returncode}"]


class Sources:
    """The new files of each language, and how the build compiles them."""

    def __init__(self, root, build):
        names = list_new_files(root)
        programs = {name: interpreter(root / name) for name in names}
        self.root, self.build = root, build
        self.all = names
        self.c = [name for name in names if name.endswith((".c", ".h"))]
        self.shell = [name for name in names if name.endswith(".sh") or programs[name] in ("sh", "bash", "dash")]
        self.python = [name for name in names if name.endswith(".py") or programs[name] == "python"]
        self.typed = [name for name in self.python if not name.startswith("tests/")]
        self.units = self._find_units()

    def _find_units(self):
        """{name: entry of compile_commands.json}: one for each file, though several targets may compile it."""
        wanted = {name for name in self.c if name.endswith(".c")}
        units = dict.fromkeys(sorted(wanted))
        for entry in json.loads((self.build / "compile_commands.json").read_text(encoding="utf-8")):
            name = os.path.relpath(os.path.join(entry["directory"], entry["file"]), self.root)
            if name in wanted:
                units[name] = entry
        return units


def check_each(check, names):
    """The complaints about all names, from as many processes as there are processors."""
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        return [complaint for complaints in pool.map(check, names) for complaint in complaints]


def check_layout(sources):
    version = subprocess.run(["clang-format", "--version"], capture_output=True, text=True, check=True).stdout
    if f"version {FORMAT_VERSION}" not in version:
        return Skip(f"the code is laid out by version {FORMAT_VERSION}x, and this is {version.strip()}")
    return run("clang-format", "--dry-run", "-Werror", *sources.c, cwd=sources.root) if sources.c else []


def check_compiled(sources):
    """The builds of ./dev have -Werror, so gcc has checked each file that they compile."""
    return [f"{name}: no target of meson compiles it" for name, entry in sources.units.items() if entry is None]


def run_tidy(names, scratch, root):
    """The analyzer reads only the product: it does not know that a failed assertion of cmocka ends the test."""
    flags = ("-Wno-unknown-warning-option", "-Wno-error", "-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={ANALYZER_STEPS}")
    done = subprocess.run(["clang-tidy", "--quiet", "-p", scratch, *(["--checks=-clang-analyzer-*"] * names[0].startswith("tests/")),
                           *(f"--extra-arg={flag}" for flag in flags), *names], capture_output=True, text=True, check=False, cwd=root)
    if done.returncode != 0:
        return [f"{done.stdout}{done.stderr}".strip()]
    return [finding for finding in re.findall(r".*: warning: .*\[clang-analyzer-.*", done.stdout) if not LEAK.search(finding)]


def check_tidy(sources, scratch):
    database = scratch / "compile_commands.json"
    database.write_text(json.dumps([entry for entry in sources.units.values() if entry]).replace(GCC_ONLY, ""), encoding="utf-8")
    groups = ([name for name, entry in sources.units.items() if entry and name.startswith("tests/") == is_test] for is_test in (0, 1))
    return check_each(lambda batch: run_tidy(batch, scratch, sources.root),
                      [names[first:first + TIDY_BATCH] for names in groups for first in range(0, len(names), TIDY_BATCH)])


def check_shell(sources):
    """The files in tools/ share their variables, so shellcheck reads them as parts of ./dev."""
    alone = [name for name in sources.shell if not name.startswith("tools/")]
    parts = ["--check-sourced", "dev"] if alone != sources.shell else []
    return [complaint for names in (alone, parts) if names
            for complaint in run("shellcheck", "-x", "-e", "SC2016,SC2064", *names, cwd=sources.root)]


def check_types(sources, scratch):
    """One by one: two scripts may have the same name."""
    return check_each(lambda name: run(
        "mypy", "--disallow-untyped-defs", "--follow-imports=silent", "--disable-error-code=import", "--no-error-summary",
        f"--cache-dir={scratch}/mypy-{name.replace('/', '-')}", name, cwd=sources.root), sources.typed)


def main(root, build):
    sources, scratch = Sources(root, build), build / "lint"
    scratch.mkdir(exist_ok=True)
    print(f"# {len(sources.all)} files are newer than 0.2.0")
    return report([
        ("clang-format", check_layout(sources)),
        ("gcc compiles each file", check_compiled(sources)),
        ("clang-tidy", check_tidy(sources, scratch)),
        ("shellcheck", check_shell(sources)),
        ("codespell", run("codespell", *sources.all, cwd=root) if sources.all else []),
        ("flake8", run(PYTHON, "-m", "flake8", *sources.python, cwd=root)
         if sources.python else []),
        ("mypy", check_types(sources, scratch))])


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve()))
