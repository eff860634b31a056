"""A mock of a real ZooKeeper on loopback. It has nodes and sessions, and a session ends only when a test says so."""

import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from io import BufferedReader
from posixpath import dirname
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Lock, Thread
from typing import NamedTuple

_CREATE, _EXISTS, _SET_DATA, _GET_CHILDREN, _CLOSE_SESSION = 1, 3, 5, 8, -11
_NO_NODE, _NO_AUTH, _NODE_EXISTS = -101, -102, -110


class Node(NamedTuple):
    created: int
    written: int
    session: socket.socket | None = None


class MockZooKeeper(ThreadingTCPServer):
    """`starting` is the number of srvr commands for which it does not serve yet."""

    daemon_threads = allow_reuse_address = True

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", port), _Connection)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.nodes = {"/": Node(0, 0)}
        self.starting = 0
        self.is_read_only = False
        self.has_ended = False
        self.lock = Lock()
        self._transaction = 0

    def expire(self, session: socket.socket | None) -> None:
        self.nodes = {path: node for path, node in self.nodes.items() if node.session is not session}

    def status(self) -> bytes:
        if self.starting:
            self.starting -= 1
            return b"This ZooKeeper instance is not currently serving requests\n"
        return b"Zookeeper version: 3.8.4\nMode: standalone\n"

    def apply(self, session: socket.socket, operation: int, body: bytes) -> bytes | int:
        """Returns the response's body, or an error code."""
        self._transaction += 1
        path = body[4 : 4 + int.from_bytes(body[:4])].decode()
        if operation == _CLOSE_SESSION:
            self.expire(session)
            return b""
        if operation == _CREATE:
            return self._create(path, session if body[-1] else None)
        if (node := self.nodes.get(path)) is None:
            return _NO_NODE
        if operation == _GET_CHILDREN:
            names = [each.rpartition("/")[2] for each in self.nodes if each != "/" and dirname(each) == path]
            return len(names).to_bytes(4) + b"".join(_sized(name.encode()) for name in names)
        if operation == _SET_DATA:
            node = self.nodes[path] = node._replace(written=self._transaction)
        assert operation in (_EXISTS, _SET_DATA)
        return struct.pack(">qq52x", node.created, node.written)

    def _create(self, path: str, session: socket.socket | None) -> bytes | int:
        path += f"{self._transaction:010}" if session else ""
        if self.is_read_only:
            return _NO_AUTH
        if path in self.nodes or dirname(path) not in self.nodes:
            return _NODE_EXISTS if path in self.nodes else _NO_NODE
        self.nodes[path] = Node(self._transaction, self._transaction, session)
        return _sized(path.encode())


class _Connection(StreamRequestHandler):
    server: MockZooKeeper
    rfile: BufferedReader

    def handle(self) -> None:
        with suppress(ConnectionError):  # a test has killed the broker
            if (start := self.rfile.read(4)) == b"srvr":
                self.wfile.write(self.server.status())
            elif start and not start.isalpha() and not self.server.starting:
                self.rfile.read(int.from_bytes(start))
                self.wfile.write(_sized(struct.pack(">iiq", 0, 6000, 1) + _sized(bytes(16))))
                self._serve_session()

    def _serve_session(self) -> None:
        while (request := self.rfile.read(int.from_bytes(self.rfile.read(4)))) and not self.server.has_ended:
            number, operation = struct.unpack(">ii", request[:8])
            with self.server.lock:
                result = self.server.apply(self.connection, operation, request[8:])
            error, body = (result, b"") if isinstance(result, int) else (0, result)
            self.wfile.write(_sized(struct.pack(">iqi", number, 0, error) + body))


def _sized(data: bytes) -> bytes:
    return len(data).to_bytes(4) + data


@contextmanager
def mock_zookeeper(port: int = 0) -> Iterator[MockZooKeeper]:
    with MockZooKeeper(port) as server:
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.has_ended = True
            server.shutdown()
