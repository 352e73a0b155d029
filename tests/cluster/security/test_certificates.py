"""Members who know each other by certificates of a CA, and have no cluster key."""
import shutil
import ssl
import subprocess

import pytest
import yaml

import forged
from cluster import SOURCE, give
from test_keys import key, reload


class Certified:
    """Every member has its certificate in `NAME.now.pem`, and the key of that in `NAME.now.key`."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.directory = cluster.directory / "certificates"
        self.directory.mkdir()
        subprocess.run([SOURCE / "tests/certificates.sh", self.directory], check=True, timeout=60)
        self.directory.chmod(0o755)
        for member in cluster.members:
            self.install(member, member.name)
            self.write_config(member, password_file=str(cluster.directory / "password"))

    def install(self, member, name):
        for kind in ("pem", "key"):
            file = self.directory / f"{member}.now.{kind}"
            shutil.copy(self.directory / f"{name}.{kind}", file)
            give(file)

    def write_config(self, member, **replication):
        settings = member.settings()
        del settings["key_file"]
        settings["peer"] = {"certificate_file": str(self.directory / f"{member}.now.pem"),
                            "key_file": str(self.directory / f"{member}.now.key"), "ca_file": str(self.directory / "ca.pem")}
        settings["replication"] = replication
        member.config.write_text(yaml.safe_dump(settings), encoding="utf-8")

    def complaint(self, member):
        """What `ttorchd --check` says; "" if all is well."""
        return subprocess.run(member.command("ttorchd", "--config", member.config, "--check"), capture_output=True, text=True,
                              timeout=20, check=False).stderr

    def trouble(self, member):
        """What the status says of the certificate; None if nothing."""
        return {row["output"]: row["error"] for row in member.status()["publishing"]}["peer.certificate_file"]

    def refusal(self, name, claimed, to):
        """What a member answers somebody with the certificate `name` who says that he is `claimed`."""
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname = False
        tls.load_verify_locations(self.directory / "ca.pem")
        tls.load_cert_chain(self.directory / f"{name}.pem", self.directory / f"{name}.key")
        return forged.Forged(claimed, to, tls).receive(forged.REFUSED)[1].decode()


def test_what_is_checked(make_cluster):
    """Before the start: the certificate is this member's own, and the standbys have a password, as no key makes one."""
    cluster = make_cluster(2, witness=True)
    certified, member = Certified(cluster), cluster.members[0]
    assert certified.complaint(member) == ""
    certified.install(member, "m2")
    assert "is not valid for the name m1" in certified.complaint(member)
    certified.install(member, "m1")
    certified.write_config(member)
    assert "replication.password_file is missing: without key_file, standbys need a password" in certified.complaint(member)


@pytest.mark.limit(240)
def test_members(make_cluster):
    """Nobody speaks for another. A certificate that runs out is told, and renewed while a client writes."""
    cluster = make_cluster(3, observers=1)
    certified = Certified(cluster)
    m1, m2, m3, _ = cluster.members
    certified.install(m1, "ending")
    cluster.bootstrap()
    ledger = cluster.ledger()
    assert "but has the certificate of another member" in certified.refusal("m2", m3, m1)
    with pytest.raises(OSError):
        certified.refusal("stranger", m3, m1)
    cluster.wait(lambda: "its certificate was rejected" in m1.log(), 10, "the log names him")

    cluster.wait(lambda: "expires at" in (certified.trouble(m1) or ""), 10, "the status warns")
    assert m1.log().count("WARNING: peer.certificate_file: expires at") == 1
    assert certified.trouble(m2) is None
    certified.install(m1, "m1")
    m1.signal(1)
    cluster.wait(lambda: certified.trouble(m1) is None, 10, "it is renewed")
    m2.kill_daemon()
    cluster.wait_redundant(30)
    cluster.check_ledger(ledger)


@pytest.mark.limit(240)
def test_from_the_key_to_certificates(make_cluster):
    """While a client writes: new settings on every host, and a reload. Then each daemon connects anew, with what it has now."""
    cluster = make_cluster(3, lease="6s").bootstrap()
    ledger, epoch, password = cluster.ledger(), cluster.epoch(), cluster.directory / "replication"
    password.write_text(key(cluster, "--password"), encoding="utf-8")
    password.chmod(0o600)
    give(password)
    certified = Certified(cluster)
    for member in cluster.members:
        certified.write_config(member, password_file=str(password))
    for member in cluster.members:
        reload(member)
    (cluster.directory / "cluster.key").unlink()
    for member in cluster.members:
        member.kill_daemon()
        cluster.wait_redundant(30)
    assert cluster.epoch() == epoch, "nobody was replaced"
    cluster.check_ledger(ledger)
    verifier = "SELECT rolpassword FROM pg_authid WHERE rolname = 'ttorch'"
    cluster.wait(lambda: cluster.primary().query(verifier).startswith("SCRAM-SHA-256$4096:"), 15, "the password is hashed as usual")
