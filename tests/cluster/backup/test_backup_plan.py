"""`ttorch backup enable` encrypts what the user meant to encrypt, and removes no backup that the user has not given up."""
import subprocess

import pytest

from cluster import Cluster, as_user, give


@pytest.fixture
def member(of_file, limit):
    return of_file(lambda: Cluster(1), Cluster.bootstrap).members[0]


def new_repository(member, name):
    path = member.cluster.directory / name
    path.mkdir()
    give(path)
    return path


def enable(member, repository, settings, *words, check=True):
    file = member.cluster.directory / "more.conf"
    file.write_text(settings, encoding="utf-8")
    return member.ttorch("backup", "enable", *(("--repository", str(repository)) if repository else ()), "--settings", str(file),
                         *words, timeout=120, check=check)


def refusal(member, repository, settings):
    file = member.directory / "ttorch/pgbackrest.conf"
    before = file.exists() and file.read_bytes()
    done = enable(member, repository, settings, "--yes", check=False)
    assert done.returncode == 1 and (file.exists() and file.read_bytes()) == before, done
    assert "hush" not in done.stdout + done.stderr, done
    return done.stderr


def full_backups(repository):
    return sorted(path.name for path in (repository / "backup/test").glob("*F"))


def option_in_force(member, name):
    """What pgBackRest makes of the file that ttorchd has written."""
    said = subprocess.run(as_user(["pgbackrest", f"--config={member.directory}/ttorch/pgbackrest.conf", "--stanza=test", "help",
                                   "backup", name]), capture_output=True, text=True, check=True).stdout
    values = dict(line.split(": ", 1) for line in said.splitlines() if line.startswith(("current: ", "default: ")))
    return values.get("current", values.get("default"))


@pytest.mark.limit(300)
def test_a_passphrase_encrypts(member):
    repository, other = new_repository(member, "encrypted"), new_repository(member, "other")
    assert "spelling" in refusal(member, repository, "repo1-cypher-pass=hush\n")
    assert "no setting \"repo1-passphrase\"" in refusal(member, repository, "repo1-passphrase=hush\n")
    assert "cannot have keys" in refusal(member, "s3://key:hush@backups/shop", "")
    assert "inside PostgreSQL's data directory" in refusal(member, member.pgdata / "base", "")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PGBACKREST_REPO1_CIPHER_PASS", "hush")
        assert "would not encrypt" in refusal(member, repository, "")
    enable(member, repository, "repo1-cipher-pass=hush\n", "--yes")
    assert (repository / "backup/test/backup.info").read_bytes().startswith(b"Salted__")
    assert "encrypted with aes-256-cbc" in member.ttorch("status")
    assert "another passphrase" in refusal(member, repository, "repo1-cipher-pass=hush-too\n")
    assert "have no passphrase" in refusal(member, other, "")


def test_a_placeholder_for_the_archive_is_refused(member):
    """It outranks ttorch's command, so the first backup would never begin."""
    member.write_config(postgresql={"parameters": {"archive_command": "/bin/true"}})
    try:
        assert "sets archive_command to /bin/true" in refusal(member, new_repository(member, "unused"), "")
    finally:
        member.write_config()


@pytest.mark.limit(200)
def test_existing_backups_stay(member, monkeypatch):
    repository, theirs = new_repository(member, "plain"), member.cluster.directory / "pgbackrest.conf"
    enable(member, repository, "repo1-cipher-type=none\n", "--yes", "--keep", "30d")
    member.ttorch("backup", "now", "--full", timeout=120)
    before = full_backups(repository)
    assert "are not encrypted" in refusal(member, repository, "repo1-cipher-pass=hush\n")
    assert "kept for 30 days" in enable(member, repository, "", "--every", "12h"), "no default replaces the retention"
    enable(member, repository, "")
    assert member.status()["backup"]["every_s"] == 12 * 3600, "nor the time between two backups"

    monkeypatch.setenv("PGBACKREST_CONFIG", str(theirs))
    second = member.cluster.directory / "second"
    subprocess.run(["cp", "-a", repository, second], check=True)
    theirs.write_text(f"[global]\nrepo1-path={repository}\nrepo1-retention-full=2\nrepo2-path={second}\n"
                      "repo2-retention-full=1\n[test]\n", encoding="utf-8")
    asked = enable(member, None, "", "--accept-restart", check=False)
    assert asked.returncode == 1 and before[0] in asked.stdout and before[1] not in asked.stdout, asked
    assert member.status()["backup"]["repository"] == str(repository) and full_backups(repository) == before
    enable(member, None, "", "--yes")
    monkeypatch.delenv("PGBACKREST_CONFIG")
    assert full_backups(repository)[:-1] == before[1:], "the plan came true"
    assert full_backups(second) == before and "only in repo1" in asked.stdout
    assert option_in_force(member, "repo1-retention-full-type") == "count"
