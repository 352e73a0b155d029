"""How the writers of `./dev bench` search for the primary."""
import sys

import pytest

from cluster import SOURCE

sys.path.append(str(SOURCE / "tests/bench"))

from writers import Line, Writer  # noqa: E402


@pytest.mark.parametrize("servers", [1, 2, 3, 5])
def test_a_writer_that_standbys_refuse_tries_every_server(servers):
    writer = Writer([Line(None, number) for number in range(servers)], period=0.01, first=0, calm_turns=1)
    tried = set()
    for _ in range(servers):
        tried.add(writer.favourite.number)
        writer.take_refusal(writer.favourite)
    assert tried == set(range(servers))
