"""Prints what each scenario cost, from pytest's junit files: the longest time without an acknowledged write, and how many
acknowledged rows are lost. Each file's name ends in its release of Debian: -RELEASE.xml.
"""
import pathlib
import sys
import xml.etree.ElementTree

NUMBERS = {"bookworm": 12, "trixie": 13}


def read(file):
    """Scenario: pause and lost rows."""
    rows = {}
    for case in xml.etree.ElementTree.parse(file).iter("testcase"):
        told = {entry.get("name"): entry.get("value") for entry in case.iter("property")}
        failed = case.find("failure") is not None or case.find("error") is not None
        rows[told.get("scenario", case.get("name"))] = (
            ", ".join([told.get("pause", "-"), *filter(None, [told.get("took"), failed and "failed"])]), told.get("lost", "-"))
    return rows


def main(files):
    releases = {}
    for path in map(pathlib.Path, files):
        releases.setdefault(path.stem.rpartition("-")[2], {}).update(read(path))
    scenarios = list(dict.fromkeys(name for rows in releases.values() for name in rows))
    lines = [["scenario", *(text for release in releases for text in (
        f"Debian {NUMBERS.get(release, release)}: writes paused for, s", "rows lost"))]]
    lines += [[name, *(text for rows in releases.values() for text in rows.get(name, ("-", "-")))] for name in scenarios]
    widths = [max(map(len, column)) for column in zip(*lines)]
    lines.insert(1, ["-" * width for width in widths])
    for line in lines:
        print("|", " | ".join(text.ljust(width) for text, width in zip(line, widths)), "|")


if __name__ == "__main__":
    main(sys.argv[1:])
