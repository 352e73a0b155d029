"""What `meson install` puts on a machine is all that it takes."""
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from cluster import BUILD, PROGRAMS, as_user, give


@pytest.fixture(scope="module")
def installed():
    """The directory with bin/ and sbin/, as installed from the build tree."""
    root = pathlib.Path(tempfile.mkdtemp(prefix="tt-install-", dir="/tmp"))
    subprocess.run(["/usr/bin/meson", "install", "-C", BUILD, "--no-rebuild", "--quiet", "--destdir", root], check=True,
                   stdin=subprocess.DEVNULL, timeout=60)
    root.chmod(0o755)
    yield next(root.rglob("bin")).parent
    shutil.rmtree(root)


def test_every_program_is_installed(installed):
    found = {path.name for path in installed.glob("*bin/*")}
    assert found == {pathlib.Path(program).name for program in PROGRAMS} | {"ttorch-router"}


def test_the_demo_runs_from_there(installed, limit):
    """A cluster starts, loses its primary, and ends: with nothing but the installed files."""
    place = pathlib.Path(tempfile.mkdtemp(prefix="tt-demo-", dir="/tmp"))
    give(place)
    try:
        done = subprocess.run(as_user([installed / "bin" / "ttorch", "demo", "--rounds", "1", "--directory", place / "d"]),
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=200, check=False, cwd="/",
                              env={"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8"})
        assert done.returncode == 0, done.stdout + done.stderr
    finally:
        shutil.rmtree(place)


@pytest.mark.parametrize("others", [["10.0.0.2"], ["m2,m3"], ["m2.example.org"], ["m2", "m2"]])
def test_names_are_checked_before_a_cluster_is_made(tmp_path, others):
    """Else there would be a cluster, and no line to type on the other hosts."""
    file = tmp_path / "ttorch.yaml"
    done = subprocess.run([BUILD / "cli/ttorch", "init", "--member", "m1", "--file", file, "--yes", *others],
                          capture_output=True, text=True, timeout=30, check=False, stdin=subprocess.DEVNULL)
    assert done.returncode == 2 and others[-1] in done.stderr
    assert not file.exists()
