"""Replaces a Unix socket with a loopback port. The port and a secret are in a file that only its owner can read.

The supervisor first sends a greeting from that file, because another program may reuse a killed supervisor's port.
"""

import errno
import os
import re
import socket
from typing import NamedTuple

from pykbroker.system.processes import create_private

# Seconds that each side waits for the other's first message.
HANDSHAKE_TIMEOUT = 10.0
_HOST = "127.0.0.1"


class Handshake(NamedTuple):
    """The supervisor sends `greeting`. The client responds with `secret`, followed by its request."""

    greeting: bytes
    secret: bytes


def listen(path: str) -> tuple[socket.socket, Handshake]:
    """Listens on a free port and creates the port file, which must not exist yet. Raises OSError."""
    handshake = Handshake(os.urandom(16).hex().encode(), os.urandom(16).hex().encode())
    made = socket.create_server((_HOST, 0))
    try:
        with open(create_private(path), "wb") as file:
            file.write(b"%d %s %s\n" % (made.getsockname()[1], handshake.greeting, handshake.secret))
    except OSError:
        made.close()
        raise
    return made, handshake


def connect(path: str) -> socket.socket:
    """Connects to the supervisor and completes the handshake.

    Raises OSError: FileNotFoundError or ConnectionRefusedError if no supervisor is running.
    """
    with open(path, "rb") as file:
        found = re.fullmatch(rb"(\d{1,5}) (\w+) (\w+)\n", file.read())
    if found is None:
        raise ConnectionRefusedError(errno.ECONNREFUSED, "this is not a supervisor's port file", path)
    port, greeting, secret = found.groups()
    made = socket.create_connection((_HOST, int(port)), HANDSHAKE_TIMEOUT)
    try:
        _expect(made, greeting)
        made.sendall(secret)
    except OSError:
        made.close()
        raise
    made.settimeout(None)
    return made


def _expect(connection: socket.socket, greeting: bytes) -> None:
    try:
        with connection.makefile("rb") as heard:
            is_supervisor = heard.read(len(greeting)) == greeting
    except TimeoutError:
        is_supervisor = False
    if not is_supervisor:
        raise ConnectionRefusedError(errno.ECONNREFUSED, "the supervisor does not respond on its port")
