"""A session with a real ZooKeeper, with the few requests that real_zookeeper.py needs."""

import socket
import struct
from contextlib import suppress
from typing import NamedTuple

from pykbroker.image.zookeeper.link import TIMEOUT_SECONDS, Address, Link

_SESSION_TIMEOUT_MS = 6000  # ZooKeeper raises it to two of its ticks
_MAX_FRAME_BYTES = 1 << 20
_CREATE, _EXISTS, _SET_DATA, _GET_CHILDREN, _CLOSE_SESSION = 1, 3, 5, 8, -11
_NO_NODE, _NODE_EXISTS = -101, -110
_PERSISTENT, _EPHEMERAL_SEQUENTIAL = 0, 3
_ALL_PERMISSIONS, _ANY_VERSION = 31, -1
_NO_WATCH = b"\0"


class Rejected(OSError):
    """ZooKeeper has responded with an error code, for example because of an ACL."""


class Stat(NamedTuple):
    """The ids of the transactions that have created and last written a node. Later transactions have higher ids."""

    created: int
    written: int


class RealSession:
    """All methods raise OSError. The session expires if it sends no request for a few seconds."""

    def __init__(self, address: Address) -> None:
        self._link = Link(socket.create_connection(address, TIMEOUT_SECONDS))
        self._request_id = 0
        try:
            # The protocol's version, the last seen transaction, the timeout, no session id and an empty password.
            self._exchange(struct.pack(">iqiq", 0, 0, _SESSION_TIMEOUT_MS, 0) + _sized(bytes(16)))
        except OSError:
            self._link.close()
            raise

    def close(self) -> None:
        """Ends the session, which deletes its ephemeral nodes."""
        with self._link, suppress(OSError):  # the session then expires
            self._request(_CLOSE_SESSION, b"")

    def create_ephemeral(self, prefix: str) -> str:
        """Creates a node whose path is `prefix` and a number, and the missing parents. Returns the path."""
        if (response := self._create(prefix, _EPHEMERAL_SEQUENTIAL)) is None:
            for end in (index for index, character in enumerate(prefix) if index and character == "/"):
                self._create(prefix[:end], _PERSISTENT)
            response = self._create(prefix, _EPHEMERAL_SEQUENTIAL)
        if response is None:
            raise Rejected(f"the parent of {prefix} was deleted")
        return response[4:].decode(errors="replace")

    def touch(self, path: str) -> None:
        self._request(_SET_DATA, _sized(path.encode()) + _sized(b"") + struct.pack(">i", _ANY_VERSION))

    def stat(self, path: str) -> Stat | None:
        response = self._request(_EXISTS, _sized(path.encode()) + _NO_WATCH)
        return None if response is None else Stat(_number(response[:8]), _number(response[8:16]))

    def children(self, path: str) -> list[str]:
        response = self._request(_GET_CHILDREN, _sized(path.encode()) + _NO_WATCH) or b""
        names, end = [], 4  # after the count
        while end < len(response):
            start = end + 4
            end = start + _number(response[end:start])
            names.append(response[start:end].decode(errors="replace"))
        return names

    def _create(self, path: str, mode: int) -> bytes | None:
        acls = struct.pack(">ii", 1, _ALL_PERMISSIONS) + _sized(b"world") + _sized(b"anyone")
        return self._request(_CREATE, _sized(path.encode()) + _sized(b"") + acls + struct.pack(">i", mode))

    def _request(self, operation: int, body: bytes) -> bytes | None:
        """Returns the response's body, or None if the node is missing or, for a new one, exists already."""
        self._request_id += 1
        response = self._exchange(struct.pack(">ii", self._request_id, operation) + body)
        error = int.from_bytes(response[12:16], signed=True)  # after the request's id and the last transaction's
        if error not in (0, _NO_NODE, _NODE_EXISTS):
            raise Rejected(f"it responds with the error code {error}")
        return None if error else response[16:]

    def _exchange(self, request: bytes) -> bytes:
        self._link.socket.sendall(_sized(request))
        if (size := _number(self._link.read(4))) > _MAX_FRAME_BYTES:
            raise Rejected("its response is too large")
        return self._link.read(size)


def _sized(data: bytes) -> bytes:
    return len(data).to_bytes(4) + data


def _number(data: bytes) -> int:
    return int.from_bytes(data)
