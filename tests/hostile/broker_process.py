"""A broker process that is observed from outside: its log, memory, file descriptors and responsiveness."""

import contextlib
import re
import socket
import struct
import sys
from pathlib import Path
from typing import Any

import psutil

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig, CreateTopicsRequest
from tests.support import process_memory
from tests.support.brokers import PykbrokerProcess
from tests.support.raw_client import ConnectionClosed, RawClient

SETTINGS = (
    "offsets.topic.num.partitions=2",  # fewer files; the partition count does not matter here
    "num.partitions=1",
    "offsets.topic.replication.factor=1",
)
TIMEOUT = 30  # seconds after which an unresponsive broker fails the test
MIB = 1024 * 1024
MAX_GROWTH_BYTES = 48 * MIB  # peak memory growth that one hostile request may cause, unless its test allows more
# Log lines that no test request causes: the start's, load reports, group expiry and diagnoses.
LATE = (', build "', "broker: Data in ", " slow: ", "coordinator.group", "why: ", "http: The page is at ")
# The broker logs each problem only once per address. A system with one loopback address needs that limit turned off.
LOOPBACK_ADDRESSES = 250 if sys.platform == "linux" else 1
LOG_EVERY_PROBLEM = """
import runpy, sys
from pykbroker.broker.observability import repeats
repeats.QUIET = 0
del sys.argv[1 : sys.argv.index("pykbroker") + 1]
runpy.run_module("pykbroker", run_name="__main__")
"""


class WatchedBroker:
    def __init__(self, folder: Path, *settings: str) -> None:
        self.process = PykbrokerProcess(folder / "data", *SETTINGS, *settings)
        if LOOPBACK_ADDRESSES == 1:
            self.process.launcher = (sys.executable, "-c", LOG_EVERY_PROBLEM)
        try:
            self.process.start()
        except RuntimeError:
            self.process.kill()
            raise
        self._read = self._connections = 0
        self._peers: set[str] = set()
        self._earlier_peers: set[str] = set()
        self.begin_test()

    @property
    def pid(self) -> int:
        assert self.process.process is not None
        return self.process.process.pid

    @property
    def bootstrap(self) -> str:
        return self.process.bootstrap

    def begin_test(self) -> None:
        self.allowance = MAX_GROWTH_BYTES
        self._earlier_peers |= self._peers
        self._peers = set()
        self.log()

    def log(self) -> list[str]:
        """Returns the lines since the last call, without late ones, such as those on an earlier test's connections."""
        text = self.process.errors.read_text()
        text = text[: text.rfind("\n") + 1]  # the broker may be in the middle of a line
        lines, self._read = text[self._read :].splitlines(), len(text)
        return [line for line in lines if not self._is_late(line)]

    def _is_late(self, line: str) -> bool:
        peers = set(re.findall(r"connection from ([\d.]+:\d+)", line))
        return any(sign in line for sign in LATE) or bool(peers & self._earlier_peers - self._peers)

    def has_logged(self, text: str) -> bool:
        return text in self.process.errors.read_text()

    def memory(self) -> int:
        """Returns the resident memory in bytes."""
        return process_memory.resident(self.pid)

    def peak(self) -> int:
        return process_memory.peak(self.pid)

    def forget_peak(self) -> int:
        """Resets the peak memory measurement and returns the current memory."""
        return process_memory.forget_peak(self.pid)

    def descriptors(self) -> int:
        return psutil.Process(self.pid).num_fds()

    def connect(self) -> socket.socket:
        """Connects from the next loopback address."""
        self._connections += 1
        own = (f"127.0.0.{self._connections % LOOPBACK_ADDRESSES + 1}", 0)
        connection = socket.create_connection(("127.0.0.1", self.process.port), TIMEOUT, source_address=own)
        self._peers.add("{}:{}".format(*connection.getsockname()))
        return connection

    def client(self) -> RawClient:
        return RawClient(self.bootstrap)

    def ask(self, request: Message, version: int) -> Any:
        with self.client() as client:
            return client.ask(request, version)

    def is_serving(self) -> bool:
        return bool(self.ask(ApiVersionsRequest(client_software_name="x", client_software_version="1"), 3).api_keys)

    def create(self, name: str, **configs: str) -> None:
        """Accepts an existing topic: a module's fixture runs again if its worker returns to that module."""
        settings = [CreatableTopicConfig(name=key.replace("_", "."), value=value) for key, value in configs.items()]
        topic = CreatableTopic(name=name, num_partitions=1, replication_factor=1, configs=settings)
        (row,) = self.ask(CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7).topics
        assert row.error_code in (0, ErrorCode.TOPIC_ALREADY_EXISTS), row

    def is_closed_by(self, data: bytes) -> bool:
        """Sends `data` and returns whether the broker closes the connection without responding."""
        with self.connect() as connection:
            # The broker may close the connection while we are still sending.
            with contextlib.suppress(ConnectionError):
                connection.sendall(data)
            try:
                return connection.recv(1) == b""
            except ConnectionError:
                return True

    def refuses(self, request: Message, version: int) -> bool:
        """Returns whether `request` makes the broker close the connection."""
        with self.client() as client:
            client.send(request, version)
            try:
                client.receive(request.API_KEY, version)
            except ConnectionClosed:
                return True
            return False


def framed(body: bytes) -> bytes:
    return struct.pack(">i", len(body)) + body


def header(key: int, version: int, client_id: bytes = b"\0\3raw", tags: bytes = b"") -> bytes:
    return struct.pack(">hhi", key, version, 7) + client_id + tags
