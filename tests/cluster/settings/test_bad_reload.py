"""A fault of one host's own files does not keep the cluster's parameters and access rules from its PostgreSQL."""

import pytest

from cluster import give

RULE = "host all revoked 127.0.0.1/32 trust"


def has_rule(member):
    return RULE in (member.pgdata / "pg_hba.conf").read_text()


@pytest.mark.limit(240)
def test_a_removed_rule_goes_although_the_password_is_unreadable(make_cluster):
    cluster = make_cluster(3)
    for member in cluster.members:
        password = member.directory / "password"
        password.write_text("the password of the standbys\n")
        password.chmod(0o600)
        give(password)
        member.write_config(replication={"password_file": str(password)})
    primary = cluster.bootstrap().primary()
    primary.ttorch("config", "set", f"hba={RULE}", "--yes")
    cluster.wait(lambda: has_rule(primary), 30, "it has the rule")
    (primary.directory / "password").chmod(0)
    cluster.standbys()[0].ttorch("config", "unset", f"hba={RULE}", "--yes")
    cluster.standbys()[0].ttorch("config", "set", "work_mem=9MB", "--yes")
    cluster.wait(lambda: not has_rule(primary) and primary.query("SHOW work_mem") == "9MB", 30, "it follows")
