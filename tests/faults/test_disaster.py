"""`ttorch recover` and `ttorch rejoin` for whole sites, on real hosts with a long link."""
import json
import subprocess

import psycopg2
import pytest

from live_files import find_paths
from sites import EAST, WEST, Sites


@pytest.fixture(name="sites")
def two_sites(shared, limit):
    """m1 to m3 at east; m4, m5 and the observer m6 at west."""
    shared.drop()  # there is one network
    sites = Sites(east=3, west=2, readers=1, round_trip=0.15, postgresql={"parameters": {"checkpoint_completion_target": "0"}})
    try:
        yield sites.bootstrap()
    finally:
        print(sites.describe())
        sites.close()


def lsn(text):
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


def rows(member):
    try:
        return member.query("SELECT array_agg(name ORDER BY name) FROM events")
    except psycopg2.Error:
        return None


def write(sites, primary, name, reaches=()):
    """Returns the WAL position and the time in microseconds, both from just before the commit."""
    before = primary.query("INSERT INTO events VALUES (%s) RETURNING ARRAY[pg_current_wal_insert_lsn()::text, "
                           "(extract(epoch FROM clock_timestamp()) * 1e6)::bigint::text]", name)
    for member in reaches:
        sites.wait(lambda member=member: name in (rows(member) or []), 20, f"{member} has {name}")
    return lsn(before[0]), int(before[1])


def refusal(member, *words):
    done = member.ttorch(*words, check=False)
    assert done.returncode == 1, done
    return done.stderr


def wait_replaced(sites, members):
    for member in members:
        sites.wait(lambda member=member: (member.status() or {}).get("replaced") and not member.postmaster(), 30,
                   f"{member} has stopped its PostgreSQL")
        shown = member.ttorch("status", check=False).stdout
        assert "continues without this member" in shown and "ttorch rejoin" in shown, shown


def heal_during_the_question(sites, member):
    with subprocess.Popen(member.command("ttorch", "--config", member.config, "recover"), stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as asking:
        try:
            assert any("two primaries" in line for line in asking.stdout)
            sites.link.heal()
            sites.wait(lambda: member.status()["recovery"]["state"] == "needless", 30, "the majority is back")
            complaint = asking.communicate("y\n", timeout=30)[1]
        finally:
            asking.kill()
    assert asking.returncode == 1 and "nothing was changed" in complaint, complaint


def lose_the_link(sites):
    """East is only cut off, and writes on. It is paused, so no lease stops its primary."""
    old, east, (first, second, observer) = sites.primary(), sites.at(EAST), sites.at(WEST)
    assert "a majority of the voters answers" in refusal(second, "recover", "--yes")
    sites.link.cut()
    heal_during_the_question(sites, second)
    kept_lsn, kept_us = write(sites, old, "a", reaches=sites.members)
    old.ttorch("pause", "--yes")
    sites.link.cut()
    write(sites, old, "lost at east")
    sites.wait(lambda: not observer.status()["fresh"], 20, "the observer misses the majority")
    for verb in ("recover", "failover"):
        assert f"{observer} is an observer" in refusal(observer, verb)
    result = json.loads(second.ttorch("recover", "--yes", "--json", timeout=120))
    plan, new = result["plan"], sites[result["primary"]]
    assert kept_lsn < lsn(plan["last_commit_lsn"]) <= lsn(plan["lsn"]) and plan["last_commit_us"] >= kept_us
    assert new in (first, second) and rows(new) == ["a"]
    assert sorted(result["following"] + [new.name]) == [member.name for member in sites.at(WEST)]
    assert result["left_behind"] == [member.name for member in east]
    write(sites, new, "b", reaches=sites.at(WEST))
    write(sites, old, "lost too")
    sites.link.set_round_trip(0.002)  # for shorter rewinds
    sites.link.heal()
    wait_replaced(sites, east)
    standby = next(member for member in east if member is not old)
    assert "other members of site east" in standby.ttorch("rejoin", "--dry-run")
    assert "nothing was changed" in refusal(standby, "rejoin")
    result = json.loads(standby.ttorch("rejoin", "--yes", "--json", "--timeout", "120", timeout=150))
    assert sorted(result["following"]) == [member.name for member in east]
    write(sites, new, "c", reaches=sites.members)
    assert all(rows(member) == ["a", "b", "c"] for member in east)
    sites.wait(lambda: f"{old} was rewound" in new.ttorch("history"), 20, "the history names the lost commits")
    assert find_paths(old.directory, "**/diverged/*")


def lose_all_power(sites):
    """Only east returns, so its members have no replicated state. The one with priority 0 has the most WAL."""
    old, (behind, best, third) = sites.primary(), sites.at(EAST)
    old.ttorch("member", "set", best.name, "--priority", "0")
    behind.power_cut()
    third.power_cut()
    kept_lsn, _ = write(sites, old, "d", reaches=[best])
    best.power_cut()
    write(sites, old, "lost at west")
    sites.lose_site(WEST)
    sites.power_on_site(EAST)
    for member in sites.at(EAST):
        sites.wait(member.status, 30, f"{member} answers")
    said = behind.ttorch("recover", "--yes", timeout=120)
    assert f"{best} is the primary" in said and f"follow it: {behind}, {third}" in said
    assert lsn(said.split("survives ends at ")[1].split(",")[0]) > kept_lsn
    write(sites, best, "e", reaches=sites.at(EAST))
    sites.link.cut()
    sites.power_on_site(WEST)
    sites.wait(old.takes_writers, 60, "west continues as the old cluster, in an epoch that east does not know")
    write(sites, old, "lost later")
    sites.link.heal()
    wait_replaced(sites, sites.at(WEST))
    old.ttorch("rejoin", "--yes", "--timeout", "120", timeout=150)
    write(sites, best, "f", reaches=sites.members)
    assert all(rows(member) == list("abcdef") for member in sites.members)


@pytest.mark.limit(400)
def test_each_site_is_lost_once(sites):
    sites.primary().query("CREATE TABLE events (name text)")
    lose_the_link(sites)
    lose_all_power(sites)
