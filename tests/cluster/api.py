"""ttorchd's HTTP API over its unix socket."""
import contextlib
import http.client
import json
import socket


class _UnixConnection(http.client.HTTPConnection):
    def __init__(self, path, timeout):
        super().__init__("localhost", timeout=timeout)
        self.path = path

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.path)


def get_text(socket_path, resource, timeout=2, method="GET", body=None, catch_up=False):
    """The answer as (HTTP status, text); OSError or HTTPException when nobody answers."""
    connection = _UnixConnection(str(socket_path), timeout)
    try:
        connection.request(method, resource, body, {"Ttorch-Catch-Up": "1"} if catch_up else {})
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()


@contextlib.contextmanager
def open_stream(socket_path, resource, timeout):
    """The answer as a file that has more lines as long as the daemon runs."""
    connection = _UnixConnection(str(socket_path), timeout)
    try:
        connection.request("GET", resource)
        yield connection.getresponse()
    finally:
        connection.close()


def get(socket_path, resource, timeout=2, catch_up=False):
    """The same as (HTTP status, JSON)."""
    status, text = get_text(socket_path, resource, timeout, catch_up=catch_up)
    return status, json.loads(text)


def post(socket_path, resource, body, timeout=10):
    """Sends JSON; returns the HTTP status."""
    return get_text(socket_path, resource, timeout, "POST", json.dumps(body))[0]
