"""No name in the database spoils a backup unnoticed, or changes a command that a restore prints."""
import re
import subprocess

from test_backup_damage import enable, labels


def paste(line, directory):
    """Returns the words that a shell makes of the line."""
    return subprocess.run(["bash", "-c", rf"printf '%s\0' {line}"], cwd=directory, capture_output=True, text=True,
                          check=True).stdout.split("\0")[:-1]


def test_a_line_end_in_a_name_fails_the_backup(make_cluster):
    member = enable(make_cluster(1), "repo1-retention-full=1")
    intact = labels(member)
    member.query('CREATE DATABASE "it\'s\r\nmine"')
    done = member.ttorch("backup", "now", "--full", timeout=120, check=False)
    assert done.returncode != 0 and 'U&"it\'s\\000D\\000Amine"' in done.stdout + done.stderr
    assert labels(member) == intact

    remedy = member.cluster.wait(lambda: re.search(r"ttorch (psql .*)", member.ttorch("doctor", check=False).stdout), 20,
                                 "doctor has the remedy")
    member.ttorch(*paste(remedy[1], member.directory))
    member.ttorch("backup", "now", timeout=120)


def test_a_restores_hint_survives_pasting(make_cluster, tmp_path):
    member = enable(make_cluster(1), "repo1-retention-full=1")
    schema = "a'$(touch pasted)\x1b[2J"
    member.query(f'CREATE SCHEMA "{schema}"; CREATE TABLE "{schema}".stock ()')
    done = member.ttorch("backup", "restore", "--latest", "--table", "stock", "--into", member.directory / "stock.dump", "--yes",
                         timeout=120, check=False)
    assert "\x1b" not in done.stdout + done.stderr
    assert f'"{schema}".stock' in paste(re.search(r"Name one of them: (.*)", done.stderr)[1], tmp_path)
    assert not list(tmp_path.iterdir())
