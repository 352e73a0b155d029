"""A start that fails gets the former value of only those TLS settings that PostgreSQL has complained of."""
import subprocess

import pytest

from cluster import give


def make_certificate(member, name):
    path = member.directory / f"{name}.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-subj",
                    f"/CN={name}", "-keyout", path, "-out", path], check=True, capture_output=True)
    path.chmod(0o600)
    give(path)
    return str(path)


@pytest.fixture(name="member")
def started_member(make_cluster):
    member = make_cluster(1).bootstrap().primary()
    member.cluster.wait((member.directory / "ttorch/postgresql/started.conf").exists, 30, "its settings are kept")
    return member


def restart_with(member, **settings):
    epoch = member.cluster.epoch()
    for name, value in settings.items():
        member.query(f"ALTER SYSTEM SET {name} = %s", value)
    member.stop()
    member.start()
    member.cluster.wait_new_epoch(epoch, 40)


def test_a_new_certificate_stays_if_other_settings_are_wrong(member):
    """The library stops the first start, and the cipher the second."""
    new, ciphers = make_certificate(member, "new"), member.query("SHOW ssl_ciphers")
    restart_with(member, ssl_cert_file=new, ssl_key_file=new, ssl_ciphers="HIHG", shared_preload_libraries="sslutils")
    assert member.query("SHOW ssl_ciphers") == ciphers
    assert member.query("SHOW ssl_cert_file") == new


def test_each_wrong_setting_gets_its_former_value(member):
    """PostgreSQL complains of one at each start. Its log is CSV, as on many hosts."""
    curve = "ssl_groups" if int(member.query("SHOW server_version_num")) >= 180000 else "ssl_ecdh_curve"
    (member.directory / "empty.pem").touch()
    wrong = {"ssl_dh_params_file": str(member.directory / "empty.pem"), curve: "prime1", "ssl_max_protocol_version": "TLSv1"}
    former = {name: member.query(f"SHOW {name}") for name in wrong}
    restart_with(member, log_destination="csvlog", logging_collector="on", **wrong)
    assert {name: member.query(f"SHOW {name}") for name in wrong} == former


def test_a_failed_passphrase_command_is_not_shown(member):
    plain, locked = make_certificate(member, "plain"), member.directory / "locked.pem"
    subprocess.run(["openssl", "pkey", "-in", plain, "-aes128", "-passout", "pass:word", "-out", locked], check=True)
    locked.chmod(0o600)
    give(locked)
    restart_with(member, ssl_cert_file=plain, ssl_key_file=str(locked), ssl_passphrase_command="false --token S3CRET")
    member.cluster.wait(lambda: "ssl_key_file" in member.ttorch("status", check=False).stdout, 30, "the fallback is reported")
    assert "S3CRET" not in member.log() + str(member.status())


def test_settings_of_commands_are_tried(member):
    """The first is no command, although its name has that word. PostgreSQL 16 and later can end on the second."""
    member.ttorch("config", "set", "ssl_passphrase_command_supports_reload=on", "--yes")
    if int(member.query("SHOW server_version_num")) >= 160000:
        refused = member.ttorch("config", "set", "ssl_passphrase_command=echo %p 100%% S3CR%T", "--yes", check=False)
        assert refused.returncode != 0 and "unknown placeholder at character 19" in refused.stderr
