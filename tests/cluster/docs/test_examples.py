"""The settings files that the Ansible role and the example for cloud-init write are valid."""
import subprocess

import pytest
import yaml

from cluster import BUILD, SOURCE, as_user, free_ports, give, postgres_programs
from test_ansible_plan import NAMES, empty, make_file, others

EXAMPLES = SOURCE / "docs/examples"


def from_ansible():
    """What the role writes on m2, with a setting of each kind."""
    return make_file([empty(name) for name in NAMES], "m2", parameters={"work_mem": "64MB"},
                     hba=["host all app 10.0.0.0/8 scram-sha-256"], settings={"http": {"listen": "0.0.0.0"}})["text"]


def from_ansible_for_a_successor():
    return make_file([empty("m1"), *others()])["text"]


def from_ansible_for_a_witness():
    return make_file([empty("m1"), empty("m2"), empty("m3", is_witness=True)], "m3")["text"]


def from_cloud_init():
    text = (EXAMPLES / "cloud-init.yaml").read_text(encoding="utf-8")
    assert text.startswith("#cloud-config\n")
    return next(file["content"] for file in yaml.safe_load(text)["write_files"] if file["path"] == "/etc/ttorch/ttorch.yaml")


@pytest.mark.parametrize("write", [from_ansible, from_ansible_for_a_successor, from_ansible_for_a_witness, from_cloud_init])
def test_settings(write, tmp_path_factory):
    directory = tmp_path_factory.mktemp("example")
    for path in directory.parents:
        if path.name.startswith("pytest-"):
            path.chmod(0o755)
    give(directory)
    text = write()
    assert list(yaml.safe_load(text)["members"]) == NAMES
    key = directory / "cluster.key"
    subprocess.run(as_user([BUILD / "cli/ttorch", "key", "--file", key]), check=True, stdout=subprocess.DEVNULL)
    programs, port = postgres_programs(), free_ports(1)[0]
    text = text.replace("/var/lib/postgresql/main", f"{directory}/main\n  bin_directory: {programs}\n  socket_directory: {directory}")
    text = text.replace(":5432", f":{port}") + f"key_file: {key}\ndata_directory: {directory}/state\n"
    file = directory / "ttorch.yaml"
    file.write_text(text, encoding="utf-8")
    done = subprocess.run(as_user([BUILD / "daemon/ttorchd", "--check", "--config", file]), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
