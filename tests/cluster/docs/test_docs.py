"""What the README and the tour say works: every command in its order, those for production on hosts that boot, and the
picture of the demo."""
import pathlib
import re
import subprocess
import sys
import tempfile
import xml.etree.ElementTree

import pytest

import processes
from cluster import BUILD, SOURCE

README = (SOURCE / "README.md").read_text(encoding="utf-8")


def tour():
    """Its commands: lines after a $ in console blocks."""
    page = (SOURCE / "docs/CONCEPTS.md").read_text(encoding="utf-8")
    blocks = re.findall(r"^```console\n(.*?)^```$", page, re.MULTILINE | re.DOTALL)
    return [line[2:] for block in blocks for line in block.splitlines() if line.startswith("$ ")]


@pytest.mark.limit(360)
def test_tour():
    assert len(tour()) > 8
    directory = pathlib.Path(tempfile.mkdtemp(prefix="tour-", dir="/tmp"))
    directory.rmdir()  # the demo makes it
    script = "\n".join(["set -euo pipefail", *(f"echo '#### {number}'\n{command}" for number, command in enumerate(tour()))])
    script = script.replace("/tmp/tour", str(directory)).replace("$PWD/build-demo/cli", str(BUILD / "cli"))
    script = script.replace("./dev demo", f"{BUILD}/cli/ttorch demo")  # a test compiles nothing beside other clusters
    try:
        done = subprocess.run(["timeout", "-k", "5", "500", "/bin/bash", "-c", script], cwd=SOURCE,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        said = done.stdout.split("#### ")
        assert done.returncode == 0, f"{tour()[len(said) - 2]}\n{said[-1]}\n{done.stderr}"
        assert not directory.exists() and not processes.all_in(directory), "nothing is left of the demo"
    finally:
        processes.kill_all_in(directory)
        subprocess.run(["rm", "-rf", directory], check=True)


def lines_of(picture):
    """What an SVG shows, where nothing moves: the end."""
    texts = xml.etree.ElementTree.parse(picture).iter("{http://www.w3.org/2000/svg}text")
    return ["".join(text.itertext()) for text in texts if text.get("display") != "none"]


def test_picture_of_the_demo(tmp_path):
    """The script makes it from a real run, and the one in the README is of a demo that says the same."""
    picture = tmp_path / "demo.svg"
    subprocess.run([sys.executable, SOURCE / "docs/demo.py", picture], stdin=subprocess.DEVNULL, check=True)
    now, shown = lines_of(picture), lines_of(SOURCE / "docs/demo.svg")
    without_figures = [[" ".join(re.sub(r"[\d.]+ m?s|\d+|/tmp/\S+", "N", line).split()) for line in lines if "under" not in line]
                       for lines in (now, shown)]
    assert without_figures[0] == without_figures[1]
    assert re.match(r"\d+ rows acknowledged, 0 lost; outage: ", now[-1])


def test_production_is_typed():
    """Hosts that boot get each part of the section "Quick start" typed, and
    each chapter of docs/OPERATIONS.md that needs systemd."""
    section = README.split("\n## Quick start\n")[1].split("\n## ")[0]
    parts = [part for part in re.split(r"^\*\*", section, flags=re.MULTILINE) if "```console" in part]
    chapters = [chapter for chapter in (SOURCE / "docs" / "OPERATIONS.md").read_text(encoding="utf-8").split("\n## ")[1:]
                if "\n# systemctl" in chapter or "\n# apt" in chapter]
    tests = "".join(path.read_text(encoding="utf-8") for path in (SOURCE / "tests" / "hosts").glob("*.py"))
    typed = re.findall(r'type_on\([^"]+"([^"]+)"', tests)
    without_hosts = (SOURCE / "tests/cluster/security/test_client_tls.py").read_text(encoding="utf-8")
    typed += re.findall(r'split\("\*\*([^*]+)', without_hosts)
    assert len(parts) > 3 and len(chapters) == 3
    assert [part.count("\n# ") for part in parts[:3]] == [1, 1, 1], "two commands a host make a cluster"
    assert not [part for part in parts if not part.startswith(tuple(typed))]
    assert not [chapter for chapter in chapters if f'"OPERATIONS.md", "{chapter.splitlines()[0]}"' not in tests]
