"""The hardened settings of docs/PRODUCTION.md keep out what they promise to, and the cluster still does its work."""
import shlex
import sys

import psycopg2
import pytest

from cluster import SOURCE

sys.path.insert(0, str(SOURCE / "tests/checks"))
import commands  # noqa: E402

pytestmark = pytest.mark.limit(240)
ADDRESS = "10.213.250.1"  # of tests/run/isolate.sh. Unlike loopback, only the line with samenet admits it


def connect(member, user="app", **more):
    return psycopg2.connect(host=ADDRESS, port=member.port, user=user, password="secret", dbname="shop", **more)


def test_the_block_of_the_checklist(make_cluster):
    cluster = make_cluster(3, postgresql={"listen_addresses": "*"}).bootstrap()
    primary = cluster.primary()
    primary.query("CREATE ROLE app LOGIN PASSWORD 'secret'; CREATE ROLE other LOGIN PASSWORD 'secret'")
    primary.query("CREATE DATABASE shop OWNER app")
    connect(primary, "other", sslmode="disable").close()
    starts = [member.postmaster() for member in cluster.members]

    lines = list(commands.commands((SOURCE / "docs/PRODUCTION.md").read_text(encoding="utf-8"), ("sh",)))
    assert len(lines) == 4
    for line in lines:
        primary.ttorch(*shlex.split(line.replace("10.0.1.0/24", f"{ADDRESS}/32"))[1:], "--yes")
    assert [member.postmaster() for member in cluster.members] == starts

    primary.kill_postgres()
    cluster.wait_new_primary(primary)
    cluster.wait_redundant(60)
    for member in cluster.members:
        connect(member).close()
        for wrong in {"sslmode": "disable"}, {"user": "other"}, {"sslmode": "require", "ssl_max_protocol_version": "TLSv1.2"}:
            with pytest.raises(psycopg2.OperationalError):
                connect(member, **wrong)
    with connect(cluster.primary()) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE audited ()")
    connection.close()
    log = (cluster.primary().directory / "ttorch/postgresql/postgresql.log").read_text(encoding="utf-8")
    assert f"app@shop {ADDRESS} LOG:  statement: CREATE TABLE audited" in log
    assert f"app@shop {ADDRESS} LOG:  connection authorized" in log
    assert cluster.primary().ttorch("psql", "-XAtc", "SELECT 1").strip() == "1"
    cluster.primary().ttorch("verify")
