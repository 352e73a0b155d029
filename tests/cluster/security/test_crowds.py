"""Many connections from one address, or of one user, take nothing from other clients or from the lease."""
import contextlib
import http.client
import os
import pwd
import resource
import selectors
import socket
import stat
import struct

import pytest

import api
from cluster import free_ports
from live_files import find_paths
from routers import Router
from test_https import Secured

CROWD = "127.0.0.9"  # all other clients come from 127.0.0.1


@contextlib.contextmanager
def crowd(port, count, first=b""):
    """Connections of one address, each of which has sent `first`."""
    resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
    with contextlib.ExitStack() as stack:
        held = []
        for _ in range(count):
            held.append(stack.enter_context(socket.create_connection(("127.0.0.1", port), 10, (CROWD, 0))))
            with contextlib.suppress(ConnectionError):
                held[-1].sendall(first)
        yield held


def has_ended(connection):
    connection.setblocking(False)
    try:
        while connection.recv(65536):
            pass
    except BlockingIOError:
        return False
    except ConnectionError:
        pass
    return True


def serve_http(make_cluster):
    port, = free_ports(1)
    return make_cluster(1, http={"listen": "127.0.0.1", "port": port}).bootstrap(), port


def check(port):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=4)) as client:
        client.request("GET", "/primary")
        return client.getresponse().status


def count_answers(held):
    """Reads what has arrived."""
    count = 0
    for connection in held:
        connection.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            count += connection.recv(1 << 20).count(b"HTTP/1.1 200")
    return count


def test_a_check_and_a_command_overtake_waiting_readers(make_cluster):
    """All requests arrive while ttorchd is frozen, and those of the crowd first."""
    cluster, port = serve_http(make_cluster)
    member = cluster.primary()
    with crowd(port, 1000) as held, socket.create_connection(("127.0.0.1", port), 10) as balancer:
        assert check(port) == 200  # so the earlier connections are accepted
        with member.frozen():
            for connection in held:
                connection.sendall(b"GET /v1/status HTTP/1.1\r\n\r\n")
            balancer.sendall(b"GET /primary HTTP/1.1\r\n\r\n")
        assert balancer.recv(4096).startswith(b"HTTP/1.1 200")
        assert api.get_text(member.socket, "/liveness", timeout=10)[0] == 200
        with member.frozen():
            answered = count_answers(held)
        assert answered < 900
        cluster.wait(lambda: all(has_data(connection) for connection in held[-10:]), 30, "the crowd is served, too")


def has_data(connection):
    with selectors.PollSelector() as selector:
        selector.register(connection, selectors.EVENT_READ)
        return bool(selector.select(0))


@pytest.mark.parametrize("path", ["/v1/topology?wait=60s", "/v1/topology/stream"])
def test_watchers_of_one_address_yield_their_places(make_cluster, path):
    cluster, port = serve_http(make_cluster)
    request = f"GET {path} HTTP/1.1\r\n\r\n".encode()
    with socket.create_connection(("127.0.0.1", port), 10) as modest:
        modest.sendall(request)
        with crowd(port, 2200, request) as held:
            assert check(port) == 200
            cluster.wait(lambda: has_ended(held[0]), 10, "the crowd's oldest connection has ended")
            assert not has_ended(modest) and not has_ended(held[-1])
            cluster.primary().stop()


@pytest.mark.parametrize("addresses", [1, 6])
def test_stalled_handshakes_keep_no_check_waiting(make_cluster, addresses):
    secured = Secured(make_cluster(1)).start()
    with contextlib.ExitStack() as stack:
        for number in range(120):
            source = (f"127.0.0.{10 + number % addresses}", 0)
            stack.enter_context(socket.create_connection(("127.0.0.1", secured.port), 10, source)).sendall(b"\x16")
        assert [secured.ask("ca") for _ in range(3)] == 3 * ["200"]


@contextlib.contextmanager
def as_nobody():
    os.seteuid(pwd.getpwnam("nobody").pw_uid)
    try:
        yield
    finally:
        os.seteuid(0)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can be somebody else")
def test_no_local_user_keeps_root_from_the_socket(make_cluster):
    cluster = make_cluster(1, socket={"read_group": "floppy"}).bootstrap()
    member = cluster.primary()
    for directory in cluster.directory, member.directory:
        directory.chmod(0o755)
    resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])
    with contextlib.ExitStack() as stack:
        def connect(path):
            connection = stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK))
            return connection.connect_ex(str(path)) == 0

        with as_nobody():
            assert all(connect(member.socket) for _ in range(500))
            assert not connect(member.socket.with_suffix(".root"))
        assert api.get_text(member.socket, "/primary", timeout=4)[0] == 200
        with member.frozen():
            with as_nobody():
                while connect(member.socket):
                    pass
            assert connect(member.socket.with_suffix(".root")), "the full backlog keeps root out"
        assert "primary" in member.ttorch("status")
    guards = [path for path in find_paths(member.directory, "**/*guard*") if path.is_socket()]
    assert guards and all(stat.S_IMODE(path.stat().st_mode) & 0o077 == 0 for path in guards)


def test_dns_keeps_the_connection_of_another_address(make_cluster):
    port, = free_ports(1)
    cluster = make_cluster(1, dns={"zone": "db.example", "listen": ["127.0.0.1"], "port": port}).bootstrap()
    query = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + b"\2db\7example\0" + struct.pack("!2H", 6, 1)
    with socket.create_connection(("127.0.0.1", port), 10) as resolver, crowd(port, 100) as held:
        cluster.wait(lambda: has_ended(held[30]), 8, "the crowd has lost places")
        resolver.sendall(struct.pack("!H", len(query)) + query)
        assert resolver.recv(4096)[2:4] == query[:2]


def test_silent_clients_of_a_router_yield_their_places(solo):
    with Router(solo, max_connections=20) as router, crowd(router.port, 100):
        assert router.query("SELECT 1") == 1
