"""`ttorch config edit` changes exactly what the operator has changed in the editor."""
import pathlib
import re
import shlex
import subprocess

import pytest

pytestmark = pytest.mark.limit(120)

ADMITS, REJECTS, OTHER = "host all bob 10.9.0.0/16 trust", "host all bob all reject", "host all eve 10.8.0.0/16 scram-sha-256"


def edit(member, script):
    editor = member.directory / "editor"
    editor.write_text(f"#!/bin/sh -e\n{script}\n", encoding="utf-8")
    editor.chmod(0o755)
    return subprocess.run(member.command("ttorch", "--config", member.config, "config", "edit"), input="y\n", text=True,
                          capture_output=True, check=False, cwd=member.directory,
                          env={"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "EDITOR": str(editor)})


def apply(member, text):
    path = member.directory / "wanted.yaml"
    path.write_text(text, encoding="utf-8")
    member.ttorch("config", "apply", str(path), "--yes")


def test_a_removed_section_is_removed(trio):
    member = trio.members[0]
    apply(member, f"primary_hba: [{ADMITS}]\nmembers: {{{member.name}: {{hba: [{OTHER}]}}}}\n")
    edited = edit(member, """sed -i -e '/^primary_hba:/,+1d' -e '/^members:/,$d' "$1" """)
    assert edited.returncode == 0, edited.stderr
    now = member.ttorch("config", "show", "--yaml")
    assert ADMITS not in now and OTHER not in now


def test_an_edit_keeps_a_line_that_was_added_meanwhile(trio):
    member = trio.members[0]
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
