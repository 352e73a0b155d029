"""Members that are known by short host names."""
import pytest

from disks import run
from hosts import Hosts, address


class NamedHosts(Hosts):
    """/etc/hosts has the long name of each host first, as is usual, so that is what a reverse lookup finds."""

    def __init__(self):
        super().__init__(3)
        names = self.directory / "hosts"
        names.write_text("127.0.0.1 localhost\n" + "".join(
            f"{address(number)} db{number}.example.com db{number}\n" for number in (1, 2, 3)), encoding="utf-8")
        names.chmod(0o644)
        run("mount", "--bind", names, "/etc/hosts")  # only in the tests' own mount namespace

    def members_section(self):
        return {member.name: {"peer": f"db{number}:{member.peer_port}", "postgres": f"db{number}:{member.port}"}
                for number, member in enumerate(self.members, 1)}

    def close(self):
        run("umount", "/etc/hosts")
        super().close()


@pytest.fixture
def named(shared, limit):
    """In place of the shared hosts: there is one network."""
    shared.drop()
    shared.hosts = NamedHosts()
    yield shared.hosts.start()
    shared.drop()


def test_standbys_get_in_by_short_names(named):
    """PostgreSQL would compare a name in pg_hba.conf with the reverse lookup, and every client would wait for that."""
    named.wait_redundant(20)
    for member in named.members:
        assert member.query("SELECT array_agg(address) FROM pg_hba_file_rules WHERE address LIKE 'db%'") is None
