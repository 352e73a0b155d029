"""Programs that a test can replace while they run."""
import os
import pathlib
import shutil
import tempfile

import pytest

from cluster import postgres_programs


@pytest.fixture(name="programs")
def copy_programs():
    """A directory of PostgreSQL's programs in which the test can replace `postgres`. That one finds its files by relative paths."""
    real = postgres_programs().resolve()
    prefix = next(parent for parent in real.parents if (parent / "share").is_dir() and (parent / "lib").is_dir())
    with tempfile.TemporaryDirectory(prefix="tt-programs-") as top:
        own = pathlib.Path(top)
        own.chmod(0o755)
        for step in (*real.relative_to(prefix).parts, "postgres"):
            own.mkdir(exist_ok=True)
            for entry in prefix.iterdir():
                if entry.name != step:
                    (own / entry.name).symlink_to(entry)
            own, prefix = own / step, prefix / step
        shutil.copy(prefix, own)
        yield own.parent


def replace_as_a_package_does(program):
    os.replace(shutil.copy(program, f"{program}.new"), program)
