"""The cluster's own CA, as docs/TLS.md types it: clients verify the members, and the key stays where it belongs."""
import base64
import contextlib
import json
import re
import shutil
import socket
import ssl
import struct
import subprocess

import psycopg2
import pytest

import forged
from cluster import BUILD, SOURCE, as_user, free_ports, give
from live_files import find_files_with, find_paths
from router_host import RouterHost
from routers import Router
from test_certificates import Certified
from test_client_tls import shell, type_chapter
from test_keys import reload

MESSAGE, ASK_PROGRESS, PROGRESS, ASK_KEYS, KEYS = 4, 22, 23, 30, 31
# Each reads a URL from every line of its input, connects anew, and prints whether the server is a standby.
JAVA_CLIENT = """
public class Client {
    public static void main(String[] words) throws Exception {
        for (var lines = new java.util.Scanner(System.in); lines.hasNextLine();)
            try (var connection = java.sql.DriverManager.getConnection(lines.nextLine(), "postgres", "");
                 var row = connection.createStatement().executeQuery("SELECT pg_is_in_recovery()")) {
                System.out.println(row.next() && row.getBoolean(1) ? "t" : "f");
            } catch (java.sql.SQLException error) {
                System.out.println(error.getMessage().lines().findFirst().get());
            }
    }
}
"""
NODE_CLIENT = """
require("readline").createInterface({input: process.stdin}).on("line", async url => {
    const client = new (require("pg").Client)({connectionString: url.replace("//", "//postgres@")});
    client.on("error", () => {});
    console.log(await client.connect().then(() => client.query("SELECT pg_is_in_recovery() AS is"))
        .then(result => result.rows[0].is ? "t" : "f", error => error.message));
    client.end();
});
"""
PSQL_CLIENT = """while read -r url; do psql "$url" -U postgres -Atc 'SELECT pg_is_in_recovery()' 2>&1 | head -1; done"""


@contextlib.contextmanager
def drivers(cluster):
    """Yields a function that has psql, JDBC and node-pg connect with the URLs that it gets, and returns what each has said."""
    (cluster.directory / "Client.java").write_text(JAVA_CLIENT, encoding="utf-8")
    programs = {"PRODUCTION_DATABASE_URL": ["bash", "-c", PSQL_CLIENT], "TTORCH_PLAIN_WRITE_URL": ["node", "-e", NODE_CLIENT],
                "TTORCH_JDBC_WRITE_URL": ["java", "-XX:TieredStopAtLevel=1", "-cp", "/usr/share/java/postgresql.jar", "Client.java"]}
    environment = {"PATH": "/usr/bin:/bin", "NODE_PATH": f"/usr/share/nodejs:{SOURCE}/build/node/node_modules"}
    with contextlib.ExitStack() as stack:
        running = {name: stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                                              cwd=cluster.directory, env=environment))
                   for name, command in programs.items()}

        def connect(urls):
            for name, process in running.items():
                print(urls[name], file=process.stdin, flush=True)
            return [process.stdout.readline().strip() for process in running.values()]
        yield connect


def urls_of(router):
    return dict(re.findall(r'^(\w+)="(.*)"$', (router.directory / "database.env").read_text(encoding="utf-8"), re.MULTILINE))


def shown(member, roots, name="localhost"):
    """The certificate that OpenSSL accepts from this member by its strictest rules, or None."""
    context = ssl.create_default_context(cadata=roots)
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    with socket.create_connection((member.address, member.port), timeout=10) as plain:
        plain.sendall(bytes.fromhex("0000000804d2162f"))
        assert plain.recv(1) == b"S"
        try:
            with context.wrap_socket(plain, server_hostname=name) as secured:
                return secured.getpeercert()
        except ssl.SSLCertVerificationError:
            return None


def wait_shown(cluster, roots, name="localhost"):
    cluster.wait(lambda: all(shown(member, roots, name) for member in cluster.data_members), 40, f"all certificates have {name}",
                 despite=(OSError,))


def keys_of(member):
    return (member.directory / "ttorch/ca.keys").read_text(encoding="utf-8").split()


def kinds_of_problems(member):
    return {problem["kind"] for row in member.status()["members"] for problem in row["problems"]}


def write_secret(path, text):
    path.write_text(text, encoding="utf-8")
    path.chmod(0o600)
    give(path)
    return str(path)


@pytest.mark.limit(360)
def test_drivers_verify_across_a_failover_a_renewal_and_a_new_ca(make_cluster):
    cluster = make_cluster(3).bootstrap()
    first = cluster.members[0]
    cluster.primary().query("CREATE ROLE app LOGIN PASSWORD 'word'")
    cluster.primary().query("CREATE DATABASE app OWNER app")
    with Router(cluster) as router, drivers(cluster) as connect:
        assert "has no CA" in first.ttorch("tls")
        assert not find_paths(cluster.directory, "**/*root.crt") + find_paths(cluster.directory, "**/ca.keys")
        started = [member.postmaster() for member in cluster.members]
        _, _, conninfo, _ = type_chapter(cluster, "Use the cluster's CA")
        assert "SSL" in conninfo
        urls = router.wait(lambda: "verify-full" in (now := urls_of(router))["PRODUCTION_DATABASE_URL"] and now, "its URLs verify")
        assert all("sslmode=verify-full" in url and f"sslrootcert={router.directory}/root.crt" in url for url in urls.values()), urls
        old_root = (cluster.directory / "root.crt").read_text(encoding="utf-8")
        assert router.ttorch("dsn", "--root") == old_root and f"sslrootcert={router.directory}/root.crt" in router.ttorch("dsn")
        assert connect(urls) == 3 * ["f"]
        assert {("DNS", "127.0.0.1"), ("IP Address", "127.0.0.1")} <= set(shown(first, old_root)["subjectAltName"])

        with contextlib.closing(router.connect(sslmode="verify-full", sslrootcert=f"{router.directory}/root.crt")) as session:
            first.ttorch("config", "set", "--yes", "dns.zone=db.example.org", "dns.listen=127.0.0.1", f"dns.port={free_ports(1)[0]}",
                         "publish.router_host=localhost")
            wait_shown(cluster, old_root, "primary.db.example.org")
            first.ttorch("config", "unset", "--yes", "dns.zone", "dns.listen", "dns.port")
            session.cursor().execute("SELECT 1")
        assert connect(urls) == 3 * ["f"] and [member.postmaster() for member in cluster.members] == started

        lost = cluster.primary()
        lost.kill_everything()
        cluster.wait_new_primary(lost, 30)
        router.wait(lambda: router.query("SELECT NOT pg_is_in_recovery()"), "it has the new primary", despite=(psycopg2.OperationalError,))
        assert connect(urls) == 3 * ["f"]
        lost.start()
        cluster.wait_redundant(60)

        assert "is not being replaced" in first.ttorch("tls", "finish", check=False).stderr
        type_chapter(cluster, "Replace the CA", slice(1))
        both = (router.directory / "root.crt").read_text(encoding="utf-8")
        assert both.startswith(old_root) and both.count("BEGIN") == 2 and connect(urls) == 3 * ["f"]
        assert "being replaced already" in first.ttorch("tls", "replace", check=False).stderr
        assert first.ttorch("tls", "finish", check=False).returncode == 1 and shown(first, old_root), "it asks first"
        with subprocess.Popen(first.command("ttorch", "--config", first.config, "tls", "finish", "--yes"), cwd=cluster.directory) as finish:
            while finish.poll() is None:
                assert connect(urls) == 3 * ["f"]
        assert finish.returncode == 0 and connect(urls) == 3 * ["f"]
        assert (router.directory / "root.crt").read_text(encoding="utf-8") == both.removeprefix(old_root)
        outdated = {name: url.replace(str(router.directory), str(cluster.directory)) for name, url in urls.items()}
        assert all("certif" in answer for answer in connect(outdated))
        cluster.wait(lambda: all(len(keys_of(member)) == 1 for member in cluster.members), 20, "the old key is gone")


@pytest.mark.limit(240)
def test_only_full_members_get_the_key(make_cluster):
    """These members have certificates of their own for each other, and no cluster key."""
    cluster = make_cluster(2, witness=True, readers=1)
    certified = Certified(cluster)
    m1, m2, witness, observer = cluster.bootstrap().members
    for member in witness, observer:
        assert "do not get the key" in member.ttorch("tls", "enable", check=False).stderr
    m1.ttorch("tls", "enable")
    roots, (secret,) = m1.ttorch("dsn", "--root"), keys_of(m1)
    assert shown(observer, roots) and observer.ttorch("dsn", "--root") == roots
    cluster.settle()
    files = find_files_with(cluster.directory, secret.encode(), base64.b64decode(secret),
                            wanted=lambda path: not {"bin", "base", "pg_wal"} & set(path.parts))
    assert files == {member.directory / "ttorch/ca.keys" for member in (m1, m2)}
    assert secret not in json.dumps([m1.get(f"/v1/{name}") for name in ("tls", "status", "history", "config")])

    def first_answer(member):
        """Asks m1 for the keys in that member's place, and then for its progress, which every member gets."""
        member.stop()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname = False
        tls.load_verify_locations(certified.directory / "ca.pem")
        tls.load_cert_chain(certified.directory / f"{member}.pem", certified.directory / f"{member}.key")
        peer = forged.Forged(member, m1, tls)
        with peer.socket:
            peer.receive(forged.HELLO)
            peer.send(MESSAGE, {ASK_KEYS: b""})
            peer.send(MESSAGE, {ASK_PROGRESS: forged.encode({1: ("fixed", 1)})})
            while not (answer := {KEYS, PROGRESS} & set(peer.receive(MESSAGE))):
                pass
        member.start()
        cluster.wait_redundant(60)
        return answer.pop()
    assert [first_answer(member) for member in (observer, witness, m2)] == [PROGRESS, PROGRESS, KEYS]

    m1.ttorch("config", "set", "--yes", "publish.router_host=router.example.org")
    wait_shown(cluster, roots, "router.example.org")


@pytest.mark.limit(240)
def test_members_that_come_and_go_and_keys_that_change(make_cluster):
    cluster = make_cluster(2).bootstrap()
    m1, m2 = cluster.members
    own = write_secret(cluster.directory / "own.pem", (m2.directory / "ttorch/postgresql.pem").read_text(encoding="utf-8"))
    m1.ttorch("config", "set", "--yes", "--member", "m2", f"ssl_cert_file={own}", f"ssl_key_file={own}")
    m1.ttorch("tls", "create")
    roots = m1.ttorch("dsn", "--root")
    cluster.wait(lambda: shown(m1, roots), 30, "m1 shows a certificate of the CA")
    refusal = m1.ttorch("tls", "enable", "--timeout", "3", check=False)
    assert refusal.returncode == 1 and "PostgreSQL on m2 shows no certificate of the cluster's CA" in refusal.stderr
    assert "verify" not in m1.ttorch("dsn") and not shown(m2, roots)
    m1.ttorch("config", "unset", "--yes", "--member", "m2", "ssl_cert_file", "ssl_key_file")
    m1.ttorch("tls", "enable")
    assert "sslmode=verify-full" in m1.ttorch("dsn")
    with RouterHost(cluster, "app1") as host:
        printed = host.join(host.ports())
        assert f"sslrootcert={host.directory}/root.crt" in printed and "warning" not in printed, printed
        host.start_as_printed(printed)
        assert host.type("""psql "$(ttorch dsn --user postgres)" -Atc 'SELECT 1'""") == "1\n"
    m1.ttorch("config", "undo", "--yes")
    assert "verify" not in m1.ttorch("dsn")

    m1.ttorch("key", "rotate", "--yes")
    m3, observer = cluster.join("m3"), cluster.join("r1", "--observer")
    cluster.wait_redundant(60)
    wait_shown(cluster, roots)
    assert keys_of(m3) == keys_of(m1) and not (observer.directory / "ttorch/ca.keys").exists()

    m3.stop()
    (m3.directory / "ttorch/ca.keys").unlink()
    pem = m3.directory / "ttorch/postgresql.pem"
    shell(cluster, f"ttorch dsn --root >ca.crt; base64 -d {m1.directory}/ttorch/ca.keys | openssl pkey -inform DER >ca.key; "
                   f"openssl pkey -in {pem} >aged.pem; openssl x509 -x509toreq -copy_extensions copy -in {pem} -key {pem} | "
                   f"openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -days 59 >>aged.pem; cat aged.pem >{pem}")
    aged = pem.read_text(encoding="utf-8")
    m3.start()
    cluster.wait(lambda: pem.read_text(encoding="utf-8")[:200] != aged[:200], 30, "an aged certificate is renewed, with a new key")
    cluster.wait_redundant(60)
    cluster.members.remove(m3)
    assert "also has the key of the cluster's CA" in m1.ttorch("member", "remove", "m3", "--yes")
    cluster.members.append(m3)


@pytest.mark.limit(240)
def test_lost_logs_a_lost_key_and_a_root_that_cannot_be_written(make_cluster):
    cluster = make_cluster(1, lease="2s").found()
    member = cluster.members[0]
    member.write_config(tls={"root_file": str(cluster.directory / "missing/root.crt")})
    reload(member)
    assert "m1 has not stored the root" in member.ttorch("tls", "enable", "--timeout", "1", check=False).stderr
    cluster.wait(lambda: "ca" in kinds_of_problems(member), 20, "the status warns")
    member.write_config()
    reload(member)
    member.ttorch("tls", "enable")
    roots = member.ttorch("dsn", "--root")
    assert (cluster.directory / "test-root.crt").stat().st_mode & 0o777 == 0o644
    assert (member.directory / "ttorch/ca.keys").stat().st_mode & 0o777 == 0o600

    member.stop()
    shutil.rmtree(member.directory / "ttorch/raft")
    (member.pgdata / "ttorch.label").unlink()
    cluster.found()
    member.ttorch("tls", "enable")
    assert member.ttorch("dsn", "--root") == roots

    member.stop()
    (member.directory / "ttorch/ca.keys").unlink()
    cluster.found()
    cluster.wait(lambda: "ca" in kinds_of_problems(member), 20, "the status names the lost key")
    member.ttorch("tls", "replace")
    member.ttorch("tls", "finish", "--yes")
    assert not shown(member, roots) and shown(member, member.ttorch("dsn", "--root"))
    cluster.wait(lambda: "ca" not in kinds_of_problems(member), 20, "the warning has ended")


def read_copy(member):
    """All copies of the CA in the repository must be the same."""
    info = subprocess.run(as_user(["pgbackrest", f"--config={member.directory}/ttorch/pgbackrest.conf", "--output=json", "info"]),
                          capture_output=True, check=True).stdout
    [copy] = {backup["annotation"]["ttorch-ca"] for backup in json.loads(info)[0]["backup"] if "ttorch-ca" in backup.get("annotation", {})}
    return copy


def back_up_and_rebuild(make_cluster, cluster, *options):
    """Returns the only member of a new cluster, and what its restore has printed."""
    cluster.primary().ttorch("backup", "now", "--full", timeout=120)
    for member in cluster.members:
        member.kill_everything()
    rebuilt = make_cluster(1, lease="2s").found().members[0]
    rebuilt.ttorch("backup", "enable", "--yes", *options, timeout=120, check=False)
    return rebuilt, rebuilt.ttorch("backup", "restore", "--latest", "--yes", timeout=180)


@pytest.mark.limit(300)
def test_the_ca_survives_the_loss_of_all_hosts(make_cluster):
    cluster = make_cluster(1, lease="2s").found()
    member = cluster.members[0]
    options = [*cluster.repository(), "--settings", write_secret(cluster.directory / "secret.conf", "repo1-cipher-pass=passphrase\n")]
    member.ttorch("tls", "enable")
    roots = member.ttorch("dsn", "--root")
    member.ttorch("backup", "enable", "--yes", *options, timeout=120)
    assert keys_of(member)[0] not in read_copy(member)
    rebuilt, printed = back_up_and_rebuild(make_cluster, cluster, *options)
    assert re.search("  restored: .*cluster_ca", printed), printed
    wait_shown(rebuilt.cluster, roots)
    assert "sslmode=verify-full" in (dsn := rebuilt.ttorch("dsn", "--user", "postgres"))
    psycopg2.connect(dsn).close()


@pytest.mark.limit(300)
def test_observers_find_no_key_in_the_repository(make_cluster):
    cluster = make_cluster(1, lease="2s").found()
    member, options = cluster.members[0], cluster.repository()
    member.ttorch("tls", "create")
    roots = member.ttorch("dsn", "--root")
    member.ttorch("backup", "enable", "--yes", *options, timeout=120)
    assert keys_of(member)[0] in read_copy(member), "as the manual warns"
    cluster.invite("r1", "--observer")
    cluster.wait(lambda: "ca_backup" in kinds_of_problems(member), 20, "the status warns")
    member.ttorch("backup", "now", timeout=120)
    assert "key" not in "".join(json.loads(read_copy(member)))

    tls = {"passphrase_file": write_secret(cluster.directory / "passphrase", "long and random\n")}
    member.write_config(tls=tls)
    reload(member)
    cluster.wait(lambda: "ca_backup" not in kinds_of_problems(member), 20, "the warning has ended")
    rebuilt, printed = back_up_and_rebuild(make_cluster, cluster, *options)
    assert keys_of(member)[0] not in read_copy(member)
    assert "not restored: cluster_ca: its key needs tls.passphrase_file" in printed, printed
    rebuilt.write_config(tls={"passphrase_file": write_secret(cluster.directory / "wrong", "another one\n")})
    assert "the passphrase does not fit" in rebuilt.ttorch("backup", "settings")
    rebuilt.write_config(tls=tls)
    assert "  restored: cluster_ca" in rebuilt.ttorch("backup", "settings")
    wait_shown(rebuilt.cluster, roots)


def test_the_passphrase_and_the_root_stay_where_they_belong(make_cluster):
    """An observer joins without the passphrase, and the last good settings name the same root."""
    cluster = make_cluster(1, lease="2s")
    member = cluster.members[0]
    member.write_config(tls={"passphrase_file": write_secret(cluster.directory / "passphrase", "long and random\n")})
    cluster.found()
    member.ttorch("tls", "enable")
    assert "passphrase" not in cluster.join("r1", "--observer").config.read_text(encoding="utf-8")
    root_file = member.get("/v1/tls")["root_file"]
    reload(member)
    kept = member.directory / "ttorch/last_good/settings.yaml"
    cluster.wait(lambda: root_file in kept.read_text(encoding="utf-8"), 10, "the copy names the root")


@pytest.mark.limit(300)
def test_a_former_host_finds_no_new_key_in_the_repository(make_cluster):
    cluster = make_cluster(1, lease="2s").found()
    member = cluster.members[0]
    member.write_config(tls={"passphrase_file": write_secret(cluster.directory / "passphrase", "which that host knows\n")})
    reload(member)
    member.ttorch("tls", "create")
    member.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    member.ttorch("tls", "replace")
    member.ttorch("tls", "finish", "-y")
    member.ttorch("backup", "now", timeout=120)
    assert "key" not in "".join(json.loads(read_copy(member)))
    cluster.wait(lambda: "ca_backup" in kinds_of_problems(member), 20, "the status warns")
    write_secret(cluster.directory / "passphrase", "a new one\n")
    member.ttorch("backup", "now", timeout=120)
    assert "root_key" in json.loads(read_copy(member))
    cluster.wait(lambda: "ca_backup" not in kinds_of_problems(member), 20, "the warning has ended")


def test_a_wrong_clock_renews_no_certificate(make_cluster):
    cluster = make_cluster(3).bootstrap()
    member, clock = cluster.standbys()[0], cluster.directory / "clock"
    member.ttorch("tls", "create")
    roots = member.ttorch("dsn", "--root")
    wait_shown(cluster, roots)
    clock.write_bytes(struct.pack("=q", 45 * 86400))
    shutil.copy(BUILD / "tests/faults/libclock.so", cluster.directory)
    command = ["env", f"LD_PRELOAD={cluster.directory}/libclock.so", f"TTORCH_CLOCK={clock}", "ASAN_OPTIONS=verify_asan_link_order=0",
               *member.daemon_command()]
    member.daemon_command = lambda: command
    issued = member.log().count("issued a certificate")
    member.kill_daemon()
    cluster.primary().ttorch("config", "set", "publish.router_host=db.example.org", "--yes")
    cluster.wait(lambda: "db.example.org" in cluster.primary().log().rpartition("issued a certificate")[2], 30, "the others renew theirs")
    assert member.log().count("issued a certificate") == issued
    clock.write_bytes(struct.pack("=q", 0))
    wait_shown(cluster, roots, "db.example.org")


def test_members_with_different_passphrases_are_reported(make_cluster):
    cluster = make_cluster(2, witness=True).bootstrap()
    first, second = cluster.members[:2]
    first.ttorch("tls", "create")
    first.ttorch("backup", "enable", "--yes", *cluster.repository(), timeout=120)
    for member in first, second:
        member.write_config(tls={"passphrase_file": write_secret(cluster.directory / f"{member}.passphrase", f"of {member}\n")})
        reload(member)
    cluster.wait(lambda: "copy the tls.passphrase_file of m1" in " ".join(first.ttorch("doctor", check=False).stdout.split()), 40,
                 "doctor warns")


def test_a_ca_that_cannot_be_stored_fails_no_backup_and_keeps_its_copy(make_cluster):
    cluster = make_cluster(1, lease="2s").found()
    member = cluster.members[0]
    member.ttorch("tls", "create")
    settings = write_secret(cluster.directory / "one.conf", "repo1-retention-full=1\nrepo1-retention-full-type=count\n")
    member.ttorch("backup", "enable", "--yes", *cluster.repository(), "--settings", settings, timeout=120)
    copy = read_copy(member)
    member.write_config(tls={"passphrase_file": write_secret(cluster.directory / "passphrase", "with\ta tab\n")})
    reload(member)
    assert "backup: done" in member.ttorch("backup", "now", "--full", timeout=120)
    cluster.wait(lambda: "ca_backup" in kinds_of_problems(member), 20, "the status warns")
    assert read_copy(member) == copy
