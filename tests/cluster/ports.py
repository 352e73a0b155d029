"""Ports for the servers of tests. Several test processes run at once, so each claims its ports until it ends.

A claim is a lock on the byte of /dev/null at the port's number: every user can open that file, and the kernel releases
the locks of a process that has died. tests/unit/port.c claims ports in the same way.
"""
import fcntl
import os
import random
import socket
import struct

# Below the ephemeral range, so that no outgoing connection takes a port while its server is down.
PORTS = range(15000, 32000)
DRILL_PORT_OFFSET = 200  # as in config/marks.h

_claims = os.open(os.devnull, os.O_WRONLY)
_given: set[int] = set()


def _claim(port: int) -> bool:
    try:
        # A lock of the open file: a POSIX lock would end when any other descriptor of /dev/null is closed.
        fcntl.fcntl(_claims, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, port, 1, 0))
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


def free_ports(count: int, among: range = PORTS) -> list[int]:
    """Ports on which nobody listens, and which no other test has got."""
    ports: list[int] = []
    for port in random.sample(among, len(among)):
        is_for_drills = among is PORTS and port // DRILL_PORT_OFFSET % 2 == 1
        if len(ports) < count and not is_for_drills and port not in _given and _claim(port):
            ports.append(port)
    if len(ports) < count:
        raise OSError(f"only {len(ports)} of {count} ports are free in {among}")
    _given.update(ports)
    return ports
