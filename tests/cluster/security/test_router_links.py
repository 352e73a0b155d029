"""Who can follow a cluster as a router, and what operators see of routers. The tests share one cluster."""
import json
import re
import signal

import pytest

import api
from browser import complaints, open_browser, text_of
from cluster import Cluster, free_ports
from router_links import RouterLinks, add_router
from test_certificates import Certified
from test_keys import key, reload
from test_publish import check_schema


def make_shop():
    return Cluster(2, witness=True, observers=1)


@pytest.fixture
def shop(of_file, limit):
    """m1 and m2 have data, m3 is a witness, and m4 an observer."""
    cluster = of_file(make_shop, Cluster.start)
    cluster.wait_redundant(60)
    cluster.wait(lambda: all(member.status()["protocol"] >= 3 and member.status()["fresh"] for member in cluster.members), 30,
                 "all use the protocol of routers")
    return cluster


def wait_heard(cluster, router_links, members=None):
    names = {member.name for member in members or cluster.voters}
    cluster.wait(lambda: set(router_links.heard()) == names, 60, f"the router hears {sorted(names)}")


def router_row(member, name):
    return next((row for row in member.get("/v1/routers", 10)["routers"] if row["name"] == name), None)


def restart_daemon(cluster, member, router_links):
    """The router comes back by itself."""
    seen = len(router_links.log())
    member.kill_daemon()
    cluster.wait(lambda: re.search(rf"^lost {member} (?s:.*)^routes {member} fresh=1", router_links.log()[seen:], re.MULTILINE), 60,
                 f"the router follows {member} again")


def test_from_add_to_remove(shop):
    m1, m2, _, observer = shop.members
    printed = m2.ttorch("router", "add", "app1")
    host, token = re.search(r"^    ttorch join (\S+) (\S+)$", printed, re.MULTILINE).groups()
    assert host == f"127.0.0.1:{m2.peer_port}" and f"TTORCH_ROUTER_TOKEN={token}\n" in printed
    assert f"TTORCH_ROUTER_MEMBERS={','.join(f'127.0.0.1:{member.peer_port}' for member in shop.voters)}\n" in printed
    assert 'router "app1" already exists' in m2.ttorch("router", "add", "app1", check=False).stderr
    assert re.search(r"^app1 .* not connected to m2$", m2.ttorch("status"), re.MULTILINE)
    shop.wait(lambda: router_row(observer, "app1"), 30, "the observer knows the name")
    shop.wait(lambda: "m4 has no vote" in observer.ttorch("router", "add", "app2", check=False).stderr, 30, "the observer refuses")

    with RouterLinks(shop, host, token) as router_links, RouterLinks(shop, host, token[:-1] + "01"[token[-1] == "0"]) as wrong:
        wait_heard(shop, router_links)
        shop.wait(lambda: router_links.heard()["m3"]["primary"] == shop.primary().name, 30, "the witness names the primary")
        shop.wait(lambda: "the token is not the one" in wrong.log() and "it has another token" in m2.log(), 30, "both say why")
        assert "routes" not in wrong.log()

        shop.wait(lambda: router_row(m1, "app1")["processes"] == 1, 30, "m1 has the report")
        assert re.search(r"^app1 +1 +3 +2 +0 +0$", m1.ttorch("status"), re.MULTILINE)
        assert re.search(r'^app1 +<b>"load"\?\? +127.0.0.1 +0 +3 +2 +0 +10 +0$', m1.ttorch("router", "list"), re.MULTILINE)
        assert 'ttorch_router_writers{scope="test",name="m1",router="app1"} 3\n' in api.get_text(m1.socket, "/metrics", 10)[1]
        for member in (m1, observer):
            for resource, schema in (("/v1/routers", "Routers"), ("/v1/status", "Status")):
                check_schema({"$ref": f"#/components/schemas/{schema}"}, member.get(resource, 10), resource)
        assert "not connected" not in observer.ttorch("status") + observer.ttorch("router", "list")
        assert json.loads(observer.ttorch("status", "--json"))["routers"]["processes"] is None
        assert "router=" not in api.get_text(observer.socket, "/metrics", 10)[1]

        asked = m1.ttorch("router", "remove", "app1", check=False)
        assert asked.returncode == 1 and "1 process of app1 follows m1" in asked.stdout and router_row(m1, "app1")
        m1.ttorch("router", "remove", "app1", "--yes")
        shop.wait(lambda: not router_links.heard(), 30, "no member tells it anything")
        assert 'lost m1 router "app1" was removed from the cluster' in router_links.log()
    assert 'router "app1" does not exist' in m1.ttorch("router", "remove", "app1", "--yes", check=False).stderr
    history = m1.ttorch("history")
    assert "added the router app1" in history and "removed the router app1" in history
    assert token.split(".")[2] not in history + "".join(member.log() for member in shop.members)


def test_the_dashboard(shop):
    m3, port = shop["m3"], free_ports(1)[0]
    added = add_router(m3, "web")
    add_router(m3, "absent")
    m3.write_config(http={"listen": "127.0.0.1", "port": port})
    with RouterLinks(shop, added["host"], added["token"]) as router_links:
        wait_heard(shop, router_links)
        restart_daemon(shop, m3, router_links)
        driver = open_browser()
        try:
            driver.get(f"http://127.0.0.1:{port}/")
            shop.wait(lambda: "with 1 process: 3 connections for writes, 2 for reads" in text_of(driver, "#routers"), 60,
                      "the page counts the connections")
            assert "Not connected to m3" in text_of(driver, "#router-cards")
            assert not complaints(driver)
        finally:
            driver.quit()


def test_members_come_move_and_go(shop):
    added = add_router(shop["m1"], "mover")
    with RouterLinks(shop, added["host"], added["token"]) as router_links:
        wait_heard(shop, router_links)
        shop.members.sort(key=lambda member: member.name != "m3")  # with m1's file, `ttorch join` would wait for m1's PostgreSQL
        newcomer = shop.join("m5", "--witness")
        shop.members.sort(key=lambda member: member.name)
        wait_heard(shop, router_links)
        newcomer.stop()
        former, newcomer.peer_port = newcomer.peer_port, free_ports(1)[0]
        settings = newcomer.config.read_text(encoding="utf-8")
        newcomer.config.write_text(settings.replace(f":{former}", f":{newcomer.peer_port}"), encoding="utf-8")
        newcomer.start()
        shop.wait(lambda: f"m5:{newcomer.peer_port}," in router_links.heard().get("m5", {}).get("sources", ""), 60, "it follows m5 there")
        shop.remove(newcomer)
        shop.wait(lambda: "m5" not in router_links.heard()["m1"]["sources"], 30, "m5 is no source any more")
        wait_heard(shop, router_links)


@pytest.mark.limit(240)
def test_the_token_outlives_keys_snapshots_and_the_majority(clusters, shop):
    """It ends with a cluster of one, so a later test gets a new cluster."""
    clusters.hurt.add(__name__)
    m1, m2, m3, observer = shop.members
    added = add_router(m1, "app")
    with RouterLinks(shop, added["members"], added["token"]) as router_links:
        wait_heard(shop, router_links)
        for number in range(10):
            add_router(m1, f"more{number}")
        count = m1.status()["routers"]["count"]
        status = m1.ttorch("status")
        assert re.search(rf"^all {count} .* not connected to m1$", status, re.MULTILINE) and "\napp " not in status
        observer.kill_daemon()
        shop.wait(lambda: observer.status()["routers"]["count"] == count, 60, "the observer gets the list in a snapshot")

        for step in ("--add", "--swap", "--drop"):
            key(shop, step)
            for member in shop.voters:
                reload(member)
        restart_daemon(shop, m3, router_links)
        assert m3.status()["routers"]["count"] == count

        observer.stop()
        shop.members.remove(observer)
        password = key(shop, "--password")
        (shop.directory / "password").write_text(password, encoding="utf-8")
        Certified(shop)
        for member in shop.voters:
            reload(member)
        kept, = (m1.directory / "ttorch").glob("*password*")
        assert kept.read_text(encoding="utf-8") == password, "certificates have no key of which to make another one"
        restart_daemon(shop, m3, router_links)

        survivor = shop.wait(shop.primary, 60, "a primary")
        epoch = survivor.status()["epoch"]
        for member in {m1, m2, m3} - {survivor}:
            member.kill_everything()
        shop.wait(lambda: survivor.status()["stranded"], 60, "it has no majority")
        survivor.ttorch("recover", "--yes")
        shop.wait(lambda: (routes := router_links.heard().get(survivor.name)) and routes["primary"] == survivor.name and
                  int(routes["epoch"]) > epoch + 100, 60, "the router learns of the new cluster")
        survivor.signal(signal.SIGTERM)
        assert survivor.wait_exit() == 0
