"""Members reach each other's PostgreSQL over TLS, and who has not got their password cannot sit in between."""
import contextlib
import select
import socket
import ssl
import subprocess
import threading

import psycopg2
import pytest

from cluster import as_user, postgres_programs

SSL_REQUEST = bytes.fromhex("0000000804d2162f")


def senders(member):
    """Of the standbys that this primary sends WAL to: names, and whether that goes over TLS."""
    return member.query("SELECT json_object_agg(application_name, ssl) FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) "
                        "WHERE state <> 'startup'")


def identify(conninfo):
    """What a server tells a standby first."""
    return subprocess.run(as_user([postgres_programs() / "psql", "-XAtq", "--no-password", "-d", f"{conninfo} replication=true",
                                   "-c", "IDENTIFY_SYSTEM"]), capture_output=True, text=True, check=False)


def test_standbys_stream_over_tls(trio):
    told = senders(trio.primary())
    assert len(told) == 2 and all(told.values()), told


def iterations(cluster):
    """Of the SCRAM verifier with which the standbys have logged in."""
    return cluster.primary().query(r"SELECT substring(rolpassword, '\$(\d+):')::int FROM pg_authid WHERE rolname = 'ttorch'")


def test_a_derived_password_is_hashed_once(trio):
    assert iterations(trio) == 1
    conninfo = trio.standbys()[0].query("SHOW primary_conninfo")
    assert "password authentication failed" in identify(f"{conninfo} password=wrong").stderr


def test_their_login_is_refused_without_tls(trio):
    primary, standby = trio.primary(), trio.standbys()[0]
    conninfo = standby.query("SHOW primary_conninfo")
    plain = conninfo.replace("sslmode=require channel_binding=require", "sslmode=disable")
    assert identify(conninfo).returncode == 0
    assert "pg_hba.conf rejects replication connection" in identify(plain).stderr
    with pytest.raises(psycopg2.OperationalError, match="pg_hba.conf rejects connection"):
        psycopg2.connect(f"host=127.0.0.1 port={primary.port} dbname=postgres user=ttorch sslmode=disable")


# ---- somebody in the middle ----

def carry(*ends):
    """Whatever one end says, to the other."""
    while True:
        for end in [end for end in ends if end.pending()] or select.select(ends, [], [])[0]:
            if not (data := end.recv(65536)):
                return
            ends[end is ends[0]].sendall(data)


def sit_between(victim, port, certificate):
    """Speaks TLS with both, as a server to the one and a client to the other. TLS 1.2 says nothing unasked, on which `carry`
    would wait."""
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    server.load_cert_chain(certificate)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    server.maximum_version = client.maximum_version = ssl.TLSVersion.TLSv1_2
    with victim, socket.create_connection(("127.0.0.1", port)) as upstream, contextlib.suppress(OSError):
        assert victim.recv(8) == SSL_REQUEST
        victim.sendall(b"S")
        upstream.sendall(SSL_REQUEST)
        assert upstream.recv(1) == b"S"
        with server.wrap_socket(victim, server_side=True) as one, client.wrap_socket(upstream) as other:
            carry(one, other)


@contextlib.contextmanager
def man_in_the_middle(port, certificate):
    """Yields the port on which he listens."""
    def listen():
        with contextlib.suppress(OSError):  # closed
            while True:
                threading.Thread(target=sit_between, args=(listener.accept()[0], port, certificate), daemon=True).start()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=listen, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


def test_a_man_in_the_middle_gets_nothing(trio):
    """Even with the certificate of another member. A standby that did not insist would be his."""
    primary, standby = trio.primary(), trio.standbys()[0]
    with man_in_the_middle(primary.port, standby.directory / "ttorch" / "postgresql.pem") as port:
        led_astray = standby.query("SHOW primary_conninfo").replace(f"port='{primary.port}'", f"port='{port}'")
        careless = identify(led_astray.replace("channel_binding=require", "channel_binding=disable"))
        careful = identify(led_astray)
    assert careless.returncode == 0, careless.stderr
    assert careful.returncode != 0 and "channel binding check failed" in careful.stderr


# ---- a cluster that had none ----

def insist(cluster):
    """All standbys stream over TLS, and would not do otherwise."""
    return (found := senders(cluster.primary())) and all(found.values()) and all(
        "channel_binding=require" in standby.query("SHOW primary_conninfo") for standby in cluster.standbys())


@pytest.mark.limit(300)
def test_tls_comes_to_one_member_after_the_other(make_cluster):
    """While a client writes: by a restart of each daemon, as when a release without TLS is replaced, the primary's first.
    And it goes again, by a reload."""
    cluster = make_cluster(3, replication={"tls": False}).bootstrap()
    ledger, epoch = cluster.ledger(), cluster.epoch()
    assert not any(senders(cluster.primary()).values())
    for member in [cluster.primary(), *cluster.standbys()]:
        member.write_config(replication={"tls": True})
        member.kill_daemon()
        cluster.wait_redundant(30)
    cluster.wait(lambda: insist(cluster), 20, "all standbys insist on TLS")
    for member in [cluster.primary(), *cluster.standbys()]:
        member.write_config(replication={"tls": False})
        member.signal(1)
        cluster.wait(lambda: member.query("SHOW ssl") == "off", 10, f"{member} has none")
        cluster.wait_redundant(30)
    # Who came just before the primary gave it up keeps it until he connects again.
    cluster.primary().query("SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication")
    cluster.wait(lambda: (found := senders(cluster.primary())) and not any(found.values()), 10, "all standbys stream without")
    assert cluster.epoch() == epoch, "nobody was replaced"
    cluster.check_ledger(ledger)
