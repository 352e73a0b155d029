"""The tests of the image use the time limits of the cluster tests."""
import pathlib
import sys

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / name) for name in ("faults", "cluster")]

from limit import limit, pytest_configure  # noqa: E402, F401
