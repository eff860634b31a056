"""Sends one request at a time to Apache Kafka."""

import socket
import time
from collections.abc import Callable

from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.message import Message
from tools.bench.wire import frame
from tools.oracle.cluster import HOST
from tools.oracle.jars import OracleError

TIMEOUT_SECONDS = 120
BODY = 4  # the position after a response header without tagged fields


def exchange(port: int, request: bytes) -> bytes:
    """Sends a frame, and returns the response without its length prefix. Raises OracleError."""
    try:
        with socket.create_connection((HOST, port), TIMEOUT_SECONDS) as connection, connection.makefile("rb") as stream:
            connection.sendall(request)
            size = int.from_bytes(stream.read(4))
            response = stream.read(size)
    except OSError as error:
        raise OracleError(f"a request to Kafka failed: {error}") from error
    if not response or len(response) < size:
        raise OracleError("Kafka closed the connection without a complete response")
    return response


def call[Response: Message](
    port: int, api: ApiKey, version: int, request: Message, response: type[Response]
) -> Response:
    """Returns the decoded response, whose header must have no tagged fields in this version."""
    return response.decode(exchange(port, frame(api, version, request)), version, BODY)[0]


def wait_for(subject: str, is_ready: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_ready():
        if time.monotonic() > deadline:
            raise OracleError(f"{subject} was not ready after {TIMEOUT_SECONDS} s")
        time.sleep(0.1)
