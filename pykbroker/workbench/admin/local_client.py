"""Sends Kafka requests to a broker in this process, through its normal handlers but without a connection.

The requests bypass faults and ACLs, and do not appear in requests().
"""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.dispatch.session import Session
from pykbroker.broker.network.file_region import read_region
from pykbroker.broker.request import NODE
from pykbroker.errors import KafkaError
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message_classes import response_class

if TYPE_CHECKING:
    from pykbroker.broker.dispatch.dispatcher import Dispatcher
    from pykbroker.protocol.message import Message

CLIENT_ID = "pykbroker.testing"


class LocalClient:
    """The client of one broker. Use it only in the event loop's thread."""

    def __init__(
        self, dispatcher: Dispatcher, address: tuple[str, int], spread: Callable[[], Awaitable[None]]
    ) -> None:
        """`spread` returns when all brokers have the controller's latest metadata."""
        self._spread = spread
        self._waiting: set[trio.CancelScope] = set()
        self._clock = dispatcher.broker.clock
        self._session = Session(dispatcher, "PLAINTEXT", "PLAINTEXT", ("127.0.0.1", 0), address, NODE)

    async def ask(self, request: Message, version: int | None = None) -> Any:
        """Returns the response. The default `version` is the newest one."""
        key = request.API_KEY
        if version is None:
            version = API_TABLE[key].max_version
        frame = bytearray()
        encode_request_header(frame, key, version, 1, CLIENT_ID)
        request.encode_into(frame, version)
        answer: Any = self._session.begin(memoryview(frame), self._clock.monotonic())
        if hasattr(answer, "finish"):
            answer = await self._finish(answer)
        if isinstance(answer, tuple):
            answer = b"".join(map(_read, answer[0]))
        _, position = decode_response_header(answer, key, version, 4)
        response, _ = response_class(key).decode(answer, version, position)
        return response

    async def _finish(self, begun: Any) -> Any:
        answer = None
        with trio.CancelScope() as scope:
            self._waiting.add(scope)
            try:
                answer = await begun.finish()
            finally:
                self._waiting.remove(scope)
        await self._spread()
        if scope.cancelled_caught:
            raise KafkaError(ErrorCode.BROKER_NOT_AVAILABLE, "The broker stopped before it responded")
        return answer

    def close(self) -> None:
        """Fails the pending requests, because a broker that has ended never responds."""
        for scope in self._waiting:
            scope.cancel()


def _read(part: Any) -> bytes:
    return bytes(part) if isinstance(part, (bytes, bytearray, memoryview)) else read_region(part)
