"""`ttorch config edit` and `apply` change exactly what the text says, and the plan says whom that does not reach."""
import pathlib
import re
import shlex
import subprocess

import pytest

pytestmark = pytest.mark.limit(240)

ADMITS, REJECTS, OTHER = "host all bob 10.9.0.0/16 trust", "host all bob all reject", "host all eve 10.8.0.0/16 scram-sha-256"


def edit(member, script, answers="y\n"):
    editor = member.directory / "editor"
    editor.write_text(f"#!/bin/sh -e\n{script}\n", encoding="utf-8")
    editor.chmod(0o755)
    return subprocess.run(member.command("ttorch", "--config", member.config, "config", "edit"), input=answers, text=True,
                          capture_output=True, check=False, cwd=member.directory,
                          env={"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "EDITOR": str(editor)})


def apply(member, text):
    path = member.directory / "wanted.yaml"
    path.write_text(text, encoding="utf-8")
    return member.ttorch("config", "apply", str(path), "--yes")


def test_a_removed_section_is_removed(solo):
    member = solo.members[0]
    apply(member, f"primary_hba: [{ADMITS}]\nmembers: {{{member.name}: {{hba: [{OTHER}], parameters: {{work_mem: 7MB}}}}}}\n")
    edited = edit(member, """sed -i -e '/^ordered_hba:/,+2d' -e '/^members:/,$d' "$1" """)
    assert edited.returncode == 0, edited.stderr
    now = member.ttorch("config", "show", "--yaml")
    assert ADMITS not in now and OTHER not in now and "7MB" not in now


def test_an_edit_cannot_remove_durability(solo):
    edited = edit(solo.members[0], """sed -i '/^  durability:/d' "$1" """, answers="n\n")
    assert edited.returncode == 1 and "durability cannot be removed" in edited.stderr
    pathlib.Path(re.search(r"stays in (\S+\.yaml)", edited.stderr).group(1)).unlink()


def test_an_edit_keeps_a_line_that_was_added_meanwhile(solo):
    member = solo.members[0]
    apply(member, f"hba: [{ADMITS}]\n")
    meanwhile = shlex.join(map(str, [member.command("ttorch")[-1], "--config", member.config, "config", "set", f"hba={REJECTS}", "--yes"]))
    try:
        edited = edit(member, f"""{meanwhile}\nsed -i '/^hba:/a\\  - {OTHER}' "$1" """)
        assert edited.returncode == 1 and "while you were editing" in edited.stderr, edited.stdout + edited.stderr
        pathlib.Path(re.search(r"stays in (\S+\.yaml)", edited.stderr).group(1)).unlink()
        now = member.ttorch("config", "show", "--yaml")
        assert REJECTS in now and OTHER not in now
    finally:
        apply(member, "hba: []\n")


def test_a_saved_file_brings_the_order_of_the_access_rules_back(solo):
    member = solo.members[0]
    member.ttorch("config", "set", f"hba={REJECTS}", "--member", member.name, "--yes")
    plan = member.ttorch("config", "set", f"hba={ADMITS}", "--yes")
    assert re.search(f"in this order.*\n  {REJECTS} +# on {member.name}\n  {ADMITS}\n", plan)
    saved = member.ttorch("config", "show", "--yaml")
    try:
        apply(member, f"ordered_hba: [{ADMITS}, member {member.name}: {REJECTS}]\n")
        solo.wait(lambda: re.search(f"{ADMITS}.*{REJECTS}", member.ttorch("config", "show", "hba"), re.DOTALL), 10, "the order changes")
        apply(member, "ordered_hba: []\n")
        apply(member, saved)
        solo.wait(lambda: re.search(f"{REJECTS}.*{ADMITS}", member.ttorch("config", "show", "hba"), re.DOTALL), 10, "the order is back")
        assert "Nothing changes" in apply(member, saved)
    finally:
        apply(member, "ordered_hba: []\n")


def test_the_plan_names_a_member_that_does_not_answer(trio):
    primary, away = trio.primary(), trio.standbys()[0]
    away.stop()
    try:
        trio.wait(lambda: trio.row(away)["state"] == "unreachable", 20, "it is silent")
        plan = primary.ttorch("config", "set", f"hba={REJECTS}", "--dry-run")
    finally:
        away.start()
    assert f"{away.name} does not answer" in plan and "All members" not in plan


def test_settings_of_tls_that_postgresql_rejects_are_reported(solo):
    def reported():
        return [any("ssl_* settings" in problem["text"] for problem in solo.row(member)["problems"]) for member in solo.members]
    plan = solo.members[0].ttorch("config", "set", "ssl_ciphers=HIHG", "--yes")
    try:
        assert "All members" not in plan
        solo.wait(lambda: all(reported()), 20, "each member reports it")
    finally:
        solo.members[0].ttorch("config", "unset", "ssl_ciphers", "--yes")
    solo.wait(lambda: not any(reported()), 20, "it is solved")
