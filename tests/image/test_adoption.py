"""A volume of the official image becomes a cluster, which then grows. The containers are the imitations of tests/faults."""
import subprocess

import pytest

from cluster import postgres_programs
from containers import Container, Site, as_postgres, move_data, wait


@pytest.fixture
def site(limit):
    made = Site()
    yield made
    made.close()


def make_official_data(site, volume):
    site.top.chmod(0o755)
    (volume / "lost+found").rmdir()
    subprocess.run(as_postgres(postgres_programs() / "initdb", "-D", volume, "-U", "owner", "--no-sync", "--locale=C.UTF-8", "-A", "trust"),
                   cwd="/", capture_output=True, check=True)
    subprocess.run(as_postgres(postgres_programs() / "postgres", "--single", "-D", volume, "postgres"), cwd="/", capture_output=True,
                   check=True, text=True, input=f'CREATE DATABASE "my shop"\nALTER ROLE owner PASSWORD $${site.password}$$\n')
    with (volume / "pg_hba.conf").open("a", encoding="utf-8") as hba:
        hba.write("host all all all scram-sha-256\n")


def test_data_of_the_official_image_is_adopted_and_a_member_joins(site):
    holder = site.members[1]
    make_official_data(site, holder.volume)
    site.write(site.scripts / "1.sql", "no SQL, so it must not run")
    assert "data at its top" in holder.refusal()
    assert move_data(holder.volume)
    control = (holder.volume / "pgdata/global/pg_control").read_bytes()
    assert "set TTORCH_ADOPT_DATA=true" in holder.refusal()
    assert (holder.volume / "pgdata/global/pg_control").read_bytes() == control
    holder.start(TTORCH_ADOPT_DATA="true")
    wait(lambda: "runs as member db2" in holder.log(), "it has passed the checks of its start")
    lock = holder.volume / "pgdata/postmaster.pid"
    lock.write_text("4000\n", encoding="utf-8")  # the old container is started again
    for container in (*site.members, site.router):
        if container is not holder:
            container.start()
    wait(lambda: "another container has left postmaster.pid" in holder.log(), "it refuses to adopt the data")
    assert lock.exists() and not (holder.volume / "pgdata/ttorch.label").exists()
    lock.unlink()
    site.wait_healthy()
    assert site.primary() is holder

    assert "TTORCH_JOIN=true" in holder.run("ttorch", "member", "add", "twin").stdout
    site.members.append(Container(site, "twin", {**holder.variables, "TTORCH_MEMBERS": "db1,db2,db3,twin", "TTORCH_JOIN": "true"}))
    site.wait_healthy(site.members[-1].start())
    assert (site.members[-1].volume / "pgdata/PG_VERSION").exists()
    wait(lambda: "make it name db1, db2, db3, twin" in holder.log(), "the log says that TTORCH_MEMBERS is incomplete")
