"""What the role's modules share. They run on the hosts, with Python 3.9 or later and no other library."""
from __future__ import annotations

import json
import os
import pathlib
import subprocess
import tempfile
from typing import Any

from ansible.module_utils.basic import AnsibleModule

DIRECTORY = "/etc/ttorch"
SETTINGS_FILE = f"{DIRECTORY}/ttorch.yaml"
KEY_FILE = f"{DIRECTORY}/cluster.key"
BACKUP_RECORD = f"{DIRECTORY}/ansible-backup.sha256"
SILENT_STATES = ("unreachable", "unknown", "invited")


def read_text(path: str) -> str | None:
    """Returns None if the file does not exist."""
    try:
        return pathlib.Path(path).read_text(encoding="utf-8-sig", errors="replace")
    except (FileNotFoundError, NotADirectoryError):
        return None


def write_temporary(module: AnsibleModule, text: str, directory: str) -> str:
    """Returns the path of a new file that only root can read. The module removes it when it ends."""
    descriptor, path = tempfile.mkstemp(prefix=".ansible-", dir=directory)
    module.add_cleanup_file(path)
    with os.fdopen(descriptor, "w", encoding="utf-8") as file:
        file.write(text)
        file.flush()
        os.fsync(descriptor)
    return path


def run_program(module: AnsibleModule, *words: str, text: str = "") -> tuple[int, str, str]:
    """The program's input ends after `text`, so ttorch gets no answer to a question. The user postgres cannot enter /root."""
    # module.run_command fails with "Broken pipe" if the program ends before its input is written.
    try:
        done = subprocess.run(words, input=f"{text}\n", capture_output=True, encoding="utf-8", errors="replace", cwd="/", check=False)
    except OSError as error:
        module.fail_json(msg=f"cannot run {words[0]}: {error.strerror}")
    return done.returncode, done.stdout, done.stderr


def run_ttorch(module: AnsibleModule, *words: str, text: str = "") -> str:
    """Returns the output. If the command fails, the module ends with ttorch's message, but without that output."""
    code, output, errors = run_program(module, "ttorch", *words, text=text)
    if code != 0:
        module.fail_json(msg=errors.strip())
    for line in errors.splitlines():
        module.warn(line)
    return output


def ask_ttorch(module: AnsibleModule, *words: str) -> dict[str, Any] | None:
    """Returns the JSON of a command, or None if ttorch is not installed, or the command fails."""
    if module.get_bin_path("ttorch") is None:
        return None
    code, output, _ = run_program(module, "ttorch", *words, "--json")
    return json.loads(output) if code == 0 else None


def ask_status(module: AnsibleModule) -> dict[str, Any] | None:
    """Without --config, a host that has only a router would answer with the router's status."""
    return ask_ttorch(module, "--config", SETTINGS_FILE, "status")
