"""docs/TLS.md, as it is typed: clients verify the members, TLS is required, and certificates expire and are renewed."""
import re
import shutil
import socket
import ssl
import subprocess
import sys

import psycopg2
import pytest

from cluster import BUILD, SOURCE, Cluster, free_ports, give, postgres_programs
from router_host import RouterHost

sys.path.insert(0, str(SOURCE / "tests/checks"))
import commands  # noqa: E402 pylint: disable=wrong-import-position

PAGE = (SOURCE / "docs/TLS.md").read_text(encoding="utf-8")
NAMES = "IP:127.0.0.1,DNS:*.db.example.org"


def shell(cluster, line):
    """Runs a line on m1, and says yes to its question."""
    member = cluster.members[0]
    for there, here in {"/etc/ssl/ttorch": f"{cluster.directory}/tls", "/etc/pgbouncer/": "", "10.0.0.1": "127.0.0.1",
                        "chown postgres": f"chown --reference={member.config}"}.items():
        line = line.replace(there, here)
    start = (f'ttorch() {{ {BUILD}/cli/ttorch --config {member.config} "$@"; }}; export PGPASSWORD=word\n'
             f"PATH={postgres_programs()}:$PATH\n")
    done = subprocess.run(["/bin/bash", "-ec", start + line], input="yes\n", capture_output=True, text=True, timeout=60,
                          cwd=cluster.directory, check=False)
    assert done.returncode == 0 or line == "ttorch doctor", f"{line}\n{done.stdout}{done.stderr}"
    return done.stdout


def type_chapter(cluster, heading, part=slice(None)):
    chapter = PAGE.split(f"## {heading}\n")[1].split("\n##")[0]
    return [shell(cluster, line) for line in list(commands.commands(chapter))[part]]


def sign(cluster, name, days=90, names=NAMES, usage="digitalSignature"):
    """The intermediate CA signs NAME.csr. NAME.crt has both certificates."""
    shell(cluster, f"openssl x509 -req -in {name}.csr -CA middle.crt -CAkey middle.key -days {days} -out {name}.crt "
                   f"-extfile <(echo 'subjectAltName={names}'; echo keyUsage={usage}); cat middle.crt >>{name}.crt")


def request(name, subject):
    return f"openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={subject} -keyout {name}.key"


def issue(cluster, name, **more):
    shell(cluster, f"{request(name, 'm1')} -out {name}.csr")
    sign(cluster, name, **more)
    give(cluster.directory / f"{name}.key")


def link(cluster, name, *kinds):
    """As certbot renews."""
    for kind in kinds:
        shell(cluster, f"ln -sfn ../{name}.{kind} tls/next; mv -T tls/next tls/server.{kind}")


def serves(cluster, name):
    first = re.search("-----BEGIN.*?END CERTIFICATE-----", (cluster.directory / f"{name}.crt").read_text(encoding="utf-8"), re.DOTALL)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

    def served(member):
        with socket.create_connection((member.address, member.port), timeout=10) as plain:
            plain.sendall(bytes.fromhex("0000000804d2162f"))
            assert plain.recv(1) == b"S"
            with context.wrap_socket(plain) as secured:
                return secured.getpeercert(binary_form=True)
    return all(served(member) == ssl.PEM_cert_to_DER_cert(first[0]) for member in cluster.members)


def wait_reports(cluster, *words):
    """Each member reports one problem for each of the words, and no other one with its certificate."""
    def fits(row):
        texts = [problem["text"] for problem in row["problems"] if problem["kind"] == "certificate"]
        return len(texts) == len(words) and all(any(word in text for text in texts) for word in words)
    cluster.wait(lambda: all(map(fits, cluster.members[0].status()["members"])), 20, f"all members report {words}")


def begin(cluster):
    cluster.bootstrap()
    cluster.primary().query("CREATE ROLE app LOGIN PASSWORD 'word'")
    cluster.primary().query("CREATE DATABASE app OWNER app")
    shell(cluster, f"{request('ca', 'root')} -x509 -days 900 -out ca.crt; "
                   f"{request('middle', 'middle')} -x509 -days 400 -CA ca.crt -CAkey ca.key -out middle.crt")
    type_chapter(cluster, "Get a certificate for each member", slice(3))
    sign(cluster, "server")
    type_chapter(cluster, "Get a certificate for each member", slice(3, None))
    type_chapter(cluster, "Make clients verify it", slice(1))
    cluster.wait(lambda: serves(cluster, "server"), 30, "all members serve the certificate")


@pytest.fixture
def pair(of_file, limit):
    def make():
        cluster = Cluster(2)
        own = cluster.members[0].directory
        cluster.members[0].write_config(publish={
            "user": "app", "database": "app", "env_file": str(own / "urls"), "service_file": str(own / "services"),
            "pgbouncer_file": str(own / "databases.ini")})
        return cluster
    cluster = of_file(make, begin)
    cluster.wait_redundant(60)
    return cluster


def test_every_form_verifies(pair):
    member, authority = pair.members[0], pair.directory / "tls/ca.crt"

    def urls():
        return dict(re.findall(r'^(\w+_URL)="(.*)"$', (member.directory / "urls").read_text(encoding="utf-8"), re.MULTILINE))
    found = pair.wait(lambda: len(now := urls()) == 7 and all("sslmode=verify-full" in url for url in now.values()) and now, 30,
                      "all URLs verify")
    pair.wait(lambda: pair.standbys()[0].query("SELECT count(*) FROM pg_database WHERE datname = 'app'"), 30, "the standby has it")
    assert "SSL" in type_chapter(pair, "Make clients verify it", slice(1, None))[1]
    bouncer = (pair.directory / "pgbouncer.ini").read_text(encoding="utf-8")
    assert f"server_tls_sslmode = verify-full\nserver_tls_ca_file = {authority}\nclient_tls_sslmode = require\n" in bouncer
    clients = [f"psql '{url}'" for name, url in found.items() if "JDBC" not in name] + [
        'psql "$(ttorch dsn --user app --database app)"', f"PGSERVICEFILE={member.directory}/services psql service=rw",
        "ttorch psql --user app -- -d app"]
    for client in clients:
        assert shell(pair, f"{client} -Atc 'SELECT current_user'") == "app\n"
    shell(pair, f"{request('other', 'other')} -x509 -out {authority}")
    try:
        for client in clients:
            assert "certificate verify failed" in shell(pair, f"! {client} -c '' 2>&1"), client
        wait_reports(pair, "has no chain to a root CA")
    finally:
        shutil.copy(pair.directory / "ca.crt", authority)
    wait_reports(pair)


JAVA_CLIENT = """
public class Client {
    public static void main(String[] urls) throws Exception {
        for (String url : urls)
            try (var connection = java.sql.DriverManager.getConnection(url, "app", "word")) {
                System.out.println("connected");
            } catch (java.sql.SQLException error) {
                System.out.println(error.getMessage().contains("could not be verified") ? "wrong name" : error);
            }
    }
}
"""
NODE_CLIENT = """
const client = new (require("pg").Client)({connectionString: process.argv[1]});
client.connect().then(() => "connected", error => error.code).then(result => { console.log(result); process.exit(); });
"""


@pytest.mark.limit(360)
def test_clients_verify_through_a_router(pair):
    with RouterHost(pair, "app1") as host:
        printed = pair.wait(lambda: "verify-full" in (now := host.join(host.ports())) and now, 30, "the URLs verify")
        assert all(f"the certificate of {member} is not valid for localhost" in printed for member in pair.members), printed
        host.start_as_printed(printed)
        pair.wait(lambda: "//app@localhost" in host.type("ttorch status"), 30, "the router has the settings of m1")
        variables = f"set -a; . {host.directory}/database.env; NODE_PATH=/usr/share/nodejs:{SOURCE}/build/node/node_modules; "
        node = f"{variables} node -e '{NODE_CLIENT}' \"$TTORCH_PLAIN_WRITE_URL\""
        assert shell(pair, node) == "ERR_TLS_CERT_ALTNAME_INVALID\n"
        wait_reports(pair, "is not valid for localhost, the host in the URLs of a router")
        type_chapter(pair, "Verify through a router")
        try:
            wait_reports(pair, "is not valid for the DNS name localhost (publish.router_host)")
            issue(pair, "common", names=f"{NAMES},DNS:localhost")
            link(pair, "common", "crt", "key")
            wait_reports(pair)
            assert serves(pair, "common") and "warning" not in host.join()
            for client in ['psql "$(ttorch dsn --user app --database app)"', "ttorch psql --",
                           '. router/database.env; psql "$READ_REPLICA_POOL_URL"', "PGSERVICEFILE=router/pg_service.conf psql service=rw"]:
                assert host.type(f"{client} -Atc 'SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()'") == "t\n"
            assert shell(pair, node) == "connected\n"
            (pair.directory / "Client.java").write_text(JAVA_CLIENT, encoding="utf-8")
            assert shell(pair, f"{variables} echo 127.0.0.1 localhost other >hosts; "
                               "java -XX:TieredStopAtLevel=1 -Djdk.net.hosts.file=hosts "
                               '-cp /usr/share/java/postgresql.jar Client.java "$TTORCH_JDBC_WRITE_URL" '
                               '"${TTORCH_JDBC_WRITE_URL/localhost/other}"') == "connected\nwrong name\n"

            pair.members[0].ttorch("config", "set", "--yes", "publish.router_host=router.db.example.org")
            pair.wait(lambda: host.type("ttorch dsn").startswith("host=router.db.example.org hostaddr=127.0.0.1 "), 30, "dsn has the name")
            host.type('psql "$(ttorch dsn --user app --database app)" -c ""')
        finally:
            pair.members[0].ttorch("config", "unset", "--yes", "publish.router_host")


@pytest.mark.limit(360)
def test_renewal_and_expiry(pair):
    issue(pair, "ending", days=1)
    link(pair, "ending", "key")
    wait_reports(pair, "is not the key of the first certificate")
    link(pair, "ending", "crt")
    wait_reports(pair, "certificate expires within a day")
    assert serves(pair, "ending") and "certificate expires" in shell(pair, "ttorch doctor")

    issue(pair, "elsewhere", names="IP:192.0.2.1")
    link(pair, "elsewhere", "crt", "key")
    wait_reports(pair, "not loaded, because it is not valid for 127.0.0.1", "expires within a day")
    assert serves(pair, "ending")
    for member in pair.members:
        member.query("SELECT pg_reload_conf()")
    wait_reports(pair, "is not valid for 127.0.0.1: clients that verify it cannot connect")

    issue(pair, "nameless", names="IP:127.0.0.1")
    link(pair, "nameless", "crt", "key")
    pair.members[0].ttorch("config", "set", "--yes", "dns.zone=db.example.org", "dns.listen=127.0.0.1", f"dns.port={free_ports(1)[0]}")
    wait_reports(pair, "is not valid for the DNS name primary.db.example.org")
    shell(pair, "openssl req -newkey rsa:2048 -nodes -subj /CN=m1 -keyout renewed.key -out renewed.csr")
    give(pair.directory / "renewed.key")
    sign(pair, "renewed", usage="keyEncipherment")  # libpq accepts that; by default, GnuTLS does not
    link(pair, "renewed", "crt", "key")
    wait_reports(pair)
    assert serves(pair, "renewed")

    shell(pair, "openssl x509 -in renewed.crt -out alone.crt")  # the same certificate, without its intermediate one
    link(pair, "alone", "crt")
    wait_reports(pair, "not loaded, because it has no chain")
    shell(pair, "cat middle.crt ca.crt >cas.crt")
    pair.members[0].ttorch("config", "set", "--yes", f"ssl_ca_file={pair.directory}/cas.crt")  # OpenSSL completes the chain from it
    wait_reports(pair)
    issue(pair, "completed")
    shell(pair, "openssl x509 -in completed.crt -out leaf.crt; mv leaf.crt completed.crt")
    link(pair, "completed", "crt", "key")
    pair.wait(lambda: serves(pair, "completed"), 20, "a renewal without the intermediate certificate is loaded")
    shell(pair, "cp cas.crt both.crt; cat ca.crt >cas.crt")
    wait_reports(pair, "not loaded, because it has no chain")
    shell(pair, "cat both.crt >cas.crt")
    link(pair, "renewed", "crt", "key")
    pair.wait(lambda: serves(pair, "renewed"), 20, "the whole chain is back")
    pair.members[0].ttorch("config", "unset", "--yes", "ssl_ca_file", "dns.zone", "dns.listen", "dns.port")
    wait_reports(pair)


def test_an_expired_cross_signature_does_not_stop_a_renewal(pair):
    """Without sslrootcert, ttorchd cannot know whether clients need it."""
    issue(pair, "crossed")
    shell(pair, "openssl req -new -key ca.key -subj /CN=root | openssl x509 -req -CA middle.crt -CAkey middle.key -days -1 >>crossed.crt")
    assert "invalid sslmode" in shell(pair, "! ttorch config set --yes publish.options=sslmode=verify_full 2>&1")
    pair.members[0].ttorch("config", "set", "--yes", "publish.options=connect_timeout=3")
    try:
        wait_reports(pair)
        link(pair, "crossed", "crt", "key")
        wait_reports(pair, 'sends an expired certificate of the CA "root"')
        assert serves(pair, "crossed")
    finally:
        pair.members[0].ttorch("config", "undo", "--yes")
    wait_reports(pair)


def test_tls_is_required_whatever_other_lines_admit(pair):
    def admit(expected, **more):
        def admits(member):
            try:
                psycopg2.connect(member.conninfo(), connect_timeout=5, **more).close()
            except psycopg2.OperationalError as error:
                return False if "rejects" in str(error) else None
            return True
        pair.wait(lambda: all(admits(member) is expected for member in pair.members), 20, f"{more} is admitted: {expected}")

    pair.members[0].ttorch("config", "set", "--yes", "hba=host replication all samehost trust")
    admit(True, sslmode="disable", replication="true")
    type_chapter(pair, "Require TLS")
    try:
        for more in {}, {"replication": "true"}:
            admit(False, sslmode="disable", **more)
            admit(True, sslmode="require", **more)
        primary, sql = pair.primary(), "SELECT {}(pid) FROM pg_stat_replication WHERE usename = 'ttorch' AND state = 'streaming'"
        before = primary.ttorch("psql", "--", "-Atc", sql.format(""))
        primary.ttorch("psql", "-c", sql.format("pg_terminate_backend"))
        pair.wait(lambda: primary.ttorch("psql", "--", "-Atc", sql.format("")) not in ("", before), 30, "the standby logs in again")
    finally:
        pair.members[0].ttorch("config", "unset", "--yes", "postgresql.require_tls", "hba")
    admit(True, sslmode="disable")


def test_the_quick_start_admits_another_subnet(pair):
    text = (SOURCE / "README.md").read_text(encoding="utf-8").split("**Admit another subnet.**")[1].split("\n## ")[0]
    for line in commands.commands(text):
        shell(pair, line)
    sql = "SELECT auth_method FROM pg_hba_file_rules WHERE address = '10.0.1.0' AND type = 'hostssl' AND user_name = '{app}'"
    pair.wait(lambda: all(member.query(sql) == "scram-sha-256" for member in pair.members), 20, "all members have the line")
    pair.members[0].ttorch("config", "undo", "--yes")
