"""The page for browsers shows each site by itself."""
import pytest

from browser import complaints, open_browser, text_of
from cluster import free_ports
from two_sites import TwoSites


@pytest.mark.limit(240)
def test_members_are_grouped_by_site(of_file, limit):
    port = free_ports(1)[0]

    def begin(cluster):
        cluster["m1"].write_config(http={"listen": "127.0.0.1", "port": port})
        cluster.bootstrap()
    cluster = of_file(lambda: TwoSites(1, 1), begin)
    with open_browser() as driver:
        driver.get(f"http://127.0.0.1:{port}/")
        cluster.wait(lambda: 'If site east fails: run "ttorch recover" on m2' in text_of(driver, "#outages"), 30, "the page is drawn")
        west = text_of(driver, "#topology table[data-key=west]")
        assert "Site west remote" in west and "m2" in west and "m1" not in west
        with cluster.silenced("west"):
            cluster.wait(lambda: "no member of site west answers" in text_of(driver, "#problems"), 30, "the site is missed")
        assert not complaints(driver)
