"""A command that uses this host's files refuses the daemon of another cluster, also one with the same names."""
import subprocess

import pytest

from cluster import give

USE_THIS_HOST = ["backup list", "backup repaired --yes", "backup restore --latest --yes", "backup enable --yes --keep 3d",
                 "backup restore --latest --table stock --into stock.sql", "release --yes", "config import --yes",
                 "member add m9", "tune"]


def check_restore_with_private_settings(member):
    """The command goes on as the user of ttorchd, who cannot read root's files. It must still get the latest commits."""
    private, dump = member.cluster.directory / "private.yaml", member.cluster.directory / "stock.sql"
    private.write_bytes(member.config.read_bytes())
    private.chmod(0o600)
    member.query("CREATE TABLE stock AS SELECT 4711 AS number")
    subprocess.run([member.cluster.program("ttorch"), "--config", private, "backup", "restore", "--latest", "--table", "stock",
                    "--into", dump], cwd=member.cluster.directory, stdin=subprocess.DEVNULL, timeout=120, check=True)
    assert "4711" in dump.read_text(encoding="utf-8")


@pytest.mark.limit(360)
def test_a_command_does_not_mix_two_clusters(make_cluster):
    here, other = make_cluster(1).bootstrap().primary(), make_cluster(1).bootstrap().primary()
    repository = here.cluster.directory / "repository"
    repository.mkdir()
    give(repository)
    rounded = here.ttorch("backup", "enable", "--repository", str(repository), "--keep", "36h", check=False)
    assert "for 2 days" in rounded.stdout and rounded.returncode == 1, rounded
    here.ttorch("backup", "enable", "--accept-restart", "--repository", str(repository), "--keep", "4 weeks", timeout=120)
    assert here.status()["backup"]["keep_days"] == 28
    for line in USE_THIS_HOST:
        done = here.ttorch("--socket", str(other.socket), *line.split(), check=False)
        assert done.returncode == 1 and "belongs to another cluster" in done.stderr, (line, done)
    assert [member["name"] for member in other.status()["members"]] == ["m1"]
    asked = here.ttorch("--socket", str(other.socket), "psql", "-c", "SHOW data_directory", check=False)
    assert str(here.pgdata) not in asked.stdout
    assert other.status()["cluster_id"] in here.ttorch("--socket", str(other.socket), "status", "--json")
    link = here.cluster.directory / "link"
    link.symlink_to(here.socket)
    assert "full" in here.ttorch("--socket", str(link), "backup", "list")
    check_restore_with_private_settings(here)
    here.stop()
    assert "full" in here.ttorch("--socket", str(here.socket), "backup", "list")
    done = here.ttorch("--socket", str(other.socket), "backup", "repaired", "--yes", check=False)
    assert done.returncode == 1 and "could not check" in done.stderr, done
    done = here.ttorch("backup", "restore", "--latest", "--table", "stock", "--into", "again.sql", check=False, timeout=120)
    assert done.returncode == 0 and "the archive can lack recent commits" in done.stderr, done
