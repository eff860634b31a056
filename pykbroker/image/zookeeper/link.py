"""The protocol between the stand-in and this image's brokers and tools, on ZooKeeper's client port.

The client sends the four-letter command `pykb`, which a real ZooKeeper rejects. Then both sides send lines of JSON. The
stand-in's first line has its mode. The client's first line has a chroot path and one of these actions:

join        admits a broker to the cluster. The broker is a member until the connection closes
announce    lists a broker that runs alone, until the connection closes
controller  turns the connection into a connection to the controller
describe    returns the cluster id and the brokers
"""

import json
import re
import socket
from contextlib import suppress
from threading import Thread
from typing import Any, Self

from pykbroker.ids import STAND_IN_ID

Address = tuple[str, int]
Message = dict[str, Any]

CLIENT_PORT = 2181
COMMAND = b"pykb"
CONTROLLER_ID = STAND_IN_ID
# Brokers use this name so that the controller's authorizer can tell them from anonymous clients, whose requests they
# forward. It is not a secret: the stand-in admits every broker, like a ZooKeeper without authentication.
BROKER_USER = "pykbroker-zookeeper-broker"
BROKER_LOGIN = (
    "org.apache.kafka.common.security.plain.PlainLoginModule required "
    f'username="{BROKER_USER}" password="{BROKER_USER}" user_{BROKER_USER}="{BROKER_USER}";'
)
TIMEOUT_SECONDS = 5.0
RETRY_SECONDS = 0.2
_MAX_LINE_BYTES = 1 << 20
_CHUNK_BYTES = 1 << 16


class NotOurs(OSError):
    """The server is a real ZooKeeper, or another program."""


class Link:
    """One connection. All methods raise OSError."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self.is_follower = False
        self._reader = connection.makefile("rb")
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Keepalive ends the connection if the peer's container has vanished. Not every platform has each option.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name in ("TCP_KEEPIDLE", "TCP_KEEPINTVL", "TCP_KEEPCNT"):
            if hasattr(socket, name):
                connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), 3)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._reader.close()
        self.socket.close()

    def send(self, **message: object) -> None:
        self.socket.sendall(json.dumps(message).encode() + b"\n")

    def receive(self) -> Message:
        line = self._reader.readline(_MAX_LINE_BYTES)
        if not line:
            raise ConnectionError("the connection was closed")
        with suppress(ValueError):
            if isinstance(message := json.loads(line), dict):
                return message
        raise OSError("the message is not from pykbroker")

    def read(self, size: int) -> bytes:
        """Returns exactly `size` bytes."""
        data = self._reader.read(size)
        if len(data) < size:
            raise ConnectionError("the connection was closed")
        return data

    def has_closed(self) -> bool:
        """Returns whether the peer has closed the connection, without waiting."""
        timeout = self.socket.gettimeout()
        self.socket.settimeout(0)
        try:
            return not self.socket.recv(1, socket.MSG_PEEK)
        except OSError as error:
            return not isinstance(error, BlockingIOError)
        finally:
            self.socket.settimeout(timeout)

    def splice(self, other: Link) -> None:
        """Copies bytes in both directions until either connection ends."""
        self.socket.settimeout(None)
        other.socket.settimeout(None)
        back = Thread(target=Link._copy_to, args=(other, self), name="zookeeper relay", daemon=True)
        back.start()
        self._copy_to(other)
        back.join()

    def _copy_to(self, other: Link) -> None:
        with suppress(OSError):  # both peers see the failure as a closed connection
            while data := self._reader.read1(_CHUNK_BYTES):
                other.socket.sendall(data)
        for link in (self, other):
            with suppress(OSError):  # it may be closed already
                link.socket.shutdown(socket.SHUT_RDWR)


def parse_connect(text: str) -> tuple[list[Address], str]:
    """Returns the addresses and the chroot path of a zookeeper.connect value. Raises ValueError."""
    hosts, _, path = re.sub(r"\w+://", "", text.strip().strip("\"'")).partition("/")
    addresses = []
    for entry in filter(None, map(str.strip, hosts.split(","))):
        match = re.fullmatch(r"(\[[^]]+\]|[\w-]{1,63}(?:\.[\w-]{1,63})*\.?)(?::(\d{1,5}))?", entry, re.ASCII)
        if match is None or int(match[2] or 0) > 65535:
            raise ValueError(f"{entry} is not HOST:PORT")
        addresses.append((match[1].strip("[]"), int(match[2] or CLIENT_PORT)))
    if not addresses:
        raise ValueError("it names no host")
    return addresses, "/" + path.strip("/")


def four_letter_command(address: Address, command: bytes) -> str:
    """Returns the response of the stand-in or of a real ZooKeeper. Raises OSError."""
    with socket.create_connection(address, TIMEOUT_SECONDS) as connection, connection.makefile("rb") as reader:
        connection.sendall(command)
        return reader.read(_CHUNK_BYTES).decode(errors="replace")


def connect(addresses: list[Address]) -> Link:
    """Connects to a stand-in, if possible to the one that runs the controller. Raises NotOurs or another OSError."""
    failures: list[OSError] = []
    followers = []
    for address in addresses:
        try:
            link = connect_to(address)
        except OSError as error:
            failures.append(error)
            continue
        if not link.is_follower:
            return link
        link.close()
        followers.append(address)
    if followers:
        return connect_to(followers[0])
    raise next((error for error in failures if isinstance(error, NotOurs)), failures[0])


def connect_to(address: Address) -> Link:
    """Connects to one stand-in. Raises NotOurs or another OSError, with the address in the message."""
    where = f"{address[0]}:{address[1]}"
    try:
        link = Link(socket.create_connection(address, TIMEOUT_SECONDS))
    except OSError as error:
        raise OSError(f"{where}: {error.strerror or error}") from error
    try:
        link.socket.sendall(COMMAND)
        link.is_follower = link.receive().get("mode") == "follower"
    except OSError as error:
        link.close()
        if _is_another_program(address):
            raise NotOurs(f"{where} is a real ZooKeeper, or another program") from error
        raise OSError(f"{where}: {error.strerror or error}") from error
    return link


def _is_another_program(address: Address) -> bool:
    """Tells a real ZooKeeper from a published port whose container is still starting. Both close the connection."""
    try:
        status = four_letter_command(address, b"srvr")
    except OSError:
        return False
    return bool(status) and "pykbroker" not in status
