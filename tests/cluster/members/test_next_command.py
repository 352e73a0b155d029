"""When a command has returned, the next one sees its effect on any member that reaches the majority."""
import contextlib
import json
import socket

import pytest

import api


def read_priority(status, member):
    return next(row["priority"] for row in status["members"] if row["name"] == member.name)


def test_a_member_that_is_behind_catches_up_first(make_cluster):
    """It sleeps through a change, and the next request is there before it wakes."""
    cluster = make_cluster(1, witness=2, lease="10s").bootstrap()
    asked = cluster.primary()
    for priority in range(1, 6):
        leader = cluster.wait_coordinator()
        behind = next(member for member in cluster.members if member not in (asked, leader))
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(str(behind.socket))
            with behind.frozen():
                asked.ttorch("member", "set", asked.name, "--priority", str(priority))
                connection.sendall(b"GET /v1/status HTTP/1.0\r\nTtorch-Catch-Up: 1\r\n\r\n")
            answer = connection.makefile("rb").read()
        assert read_priority(json.loads(answer.partition(b"\r\n\r\n")[2]), asked) == priority


def test_commands_on_one_member_after_another(make_cluster):
    cluster = make_cluster(2, witness=True, readers=1).bootstrap()
    for number, asked in enumerate(2 * cluster.voters, 1):
        asked.ttorch("member", "set", "m2", "--priority", str(number))
        for other in reversed(cluster.members):
            assert read_priority(json.loads(other.ttorch("status", "--json")), cluster["m2"]) == number
    for number, asked in enumerate(cluster.voters, 5):
        assert "not confirmed" not in asked.ttorch("config", "set", f"work_mem={number}MB", "--yes")
        assert {member.query("SHOW work_mem") for member in cluster.data_members} == {f"{number}MB"}


@pytest.mark.short_periods
def test_a_change_names_the_member_that_has_not_loaded_it(make_cluster):
    cluster = make_cluster(1, readers=1).bootstrap()
    with cluster["m2"].points.hold("slots: begin") as point:
        point.wait()
        assert "m2 has not confirmed the new settings" in cluster["m1"].ttorch("config", "set", "work_mem=5MB", "--yes")


def test_a_member_answers_without_the_others(trio):
    alone, *others = trio.members
    with contextlib.ExitStack() as stack:
        for member in others:
            stack.enter_context(member.frozen())
        trio.wait(lambda: not api.get(alone.socket, "/v1/status", catch_up=True)[1]["fresh"], 10, "it misses the majority")
