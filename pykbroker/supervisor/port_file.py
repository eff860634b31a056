"""In place of a unix socket: a loopback port, and a file with the port and a secret that only its owner can read.

The console speaks first, a greeting that is in the file too: another program may have got a killed console's port.
"""

import errno
import os
import re
import socket
from typing import NamedTuple

from pykbroker.system.processes import create_private

# Seconds that each side waits for the first word of the other.
HANDSHAKE_TIMEOUT = 10.0
_HOST = "127.0.0.1"


class Handshake(NamedTuple):
    """The console sends `greeting`; the client answers with `secret`, and then its request."""

    greeting: bytes
    secret: bytes


def listen(path: str) -> tuple[socket.socket, Handshake]:
    """Makes the file, which must not exist. Raises OSError."""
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
    """Ready for a request. Raises OSError: FileNotFoundError or ConnectionRefusedError when no console runs."""
    with open(path, "rb") as file:
        found = re.fullmatch(rb"(\d{1,5}) (\w+) (\w+)\n", file.read())
    if found is None:
        raise ConnectionRefusedError(errno.ECONNREFUSED, "no console has written this file", path)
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
            is_console = heard.read(len(greeting)) == greeting
    except TimeoutError:
        is_console = False
    if not is_console:
        raise ConnectionRefusedError(errno.ECONNREFUSED, "the console does not answer on its port")
