"""Reports which lines of the product no test has reached. `./dev coverage` has run the tests before.

usage: unreached.py BUILD COUNTERS
"""
import collections
import itertools
import json
import pathlib
import subprocess
import sys

from parts import SOURCE


def export_lcov(build, counters):
    merged = build / "coverage.profdata"
    subprocess.run(["llvm-profdata", "merge", "--sparse", "--failure-mode=all", "-o", merged, *counters.glob("*.profraw")], check=True)
    targets = json.loads((build / "meson-info/intro-targets.json").read_text(encoding="utf-8"))
    first, *others = (target["filename"][0] for target in targets if target["type"] == "executable")
    return subprocess.run(["llvm-cov", "export", "--format=lcov", "--skip-functions", f"--instr-profile={merged}", first,
                           *(f"--object={program}" for program in others)], stdout=subprocess.PIPE, text=True, check=True).stdout


def read_lines(lcov, build):
    """Returns {file of the product: {number of a line with code: whether a test has reached it}}."""
    files, lines = {}, {}
    for row in lcov.splitlines():
        key, _, value = row.partition(":")
        if key == "SF":
            path = (build / value).resolve()
            is_ours = path.is_relative_to(SOURCE) and not path.is_relative_to(build) and not path.is_relative_to(SOURCE / "tests")
            lines = files.setdefault(str(path.relative_to(SOURCE)), {}) if is_ours else {}
        elif key == "DA":
            number, count = map(int, value.split(",")[:2])
            lines[number] = lines.get(number, False) or count > 0
    return files


def list_gaps(lines):
    """Returns the first and the last number of each run of lines that no test has reached."""
    runs = (list(numbers) for is_reached, numbers in itertools.groupby(sorted(lines), lines.get) if not is_reached)
    return [(numbers[0], numbers[-1]) for numbers in runs]


def write_gaps(files, path):
    with path.open("w", encoding="utf-8") as out:
        for name, lines in sorted(files.items()):
            source = (SOURCE / name).read_text(encoding="utf-8").splitlines()
            for first, last in list_gaps(lines):
                out.write(f"{name}:{first}:{f' (to {last})' if last > first else ''} {source[first - 1].strip()}\n")


def print_folders(files):
    folders = collections.defaultdict(list)
    for name, lines in sorted(files.items()):
        folders[f"{name.partition('/')[0]}/"] += lines.values()
    folders["all"] = [is_reached for lines in folders.values() for is_reached in lines]
    print(f"{'folder':14} {'lines':>7} {'missed':>7} {'reached':>8}")
    for folder, lines in folders.items():
        print(f"{folder:14} {len(lines):7} {lines.count(False):7} {100 * sum(lines) / len(lines):6.1f} %")


def main(build, counters):
    if not any(counters.glob("*.profraw")):
        sys.exit(f"no program has written counters into {counters}")
    files = read_lines(export_lcov(build, counters), build)
    write_gaps(files, build / "unreached.txt")
    print_folders(files)
    print(f"The lines that no test has reached are in {build.relative_to(SOURCE)}/unreached.txt")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]))
