"""Sends encoded requests through the controller's dispatcher, without a socket."""

from typing import Any

from pykbroker.broker.controller.apis import ControllerDispatcher
from pykbroker.broker.dispatch.metered_request import MeteredRequest
from pykbroker.broker.dispatch.responses import Suspended
from pykbroker.broker.dispatch.session import Session
from pykbroker.protocol.headers import decode_response_header, encode_request_header
from pykbroker.protocol.message import Message
from pykbroker.protocol.message_classes import response_class
from tests.support.controller_nodes import ControllerNode

LISTENER = "CONTROLLER"
CORRELATION_ID = 7


class Wire:
    """One connection to the controller of a started node."""

    def __init__(self, node: ControllerNode) -> None:
        self.node = node
        self.controller = node.controller
        self.dispatcher = ControllerDispatcher(node.controller)
        for api in self.dispatcher.apis.values():
            api.load()
        self.controller.open_forwarded = self.dispatcher.open_forwarded
        self.session = self.open()

    def open(self) -> Session:
        return self.dispatcher.open_session(LISTENER, "PLAINTEXT", ("client", 1), ("controller", 9093))

    def begin(self, request: Message, version: int) -> Any | Suspended:
        """Sends a request. Returns the response, or Suspended if the request has to wait."""
        answer = self.session.begin(memoryview(frame(request, version)), self.node.clock.monotonic())
        return answer if isinstance(answer, Suspended | MeteredRequest) else response(request.API_KEY, version, answer)

    def ask(self, request: Message, version: int) -> Any:
        """Sends a request that must not wait, and returns the response."""
        answer = self.begin(request, version)
        if isinstance(answer, Suspended | MeteredRequest):
            try:
                answer.finish().send(None)
            except StopIteration as stop:
                return response(request.API_KEY, version, stop.value)
            raise AssertionError("it waits")
        return answer

    async def finish(self, suspended: Suspended, api_key: int, version: int) -> Any:
        return response(api_key, version, await suspended.finish())


def frame(request: Message, version: int) -> bytearray:
    """Encodes a request with its header, but without the length prefix."""
    out = bytearray()
    encode_request_header(out, request.API_KEY, version, CORRELATION_ID, "client")
    request.encode_into(out, version)
    return out


def response(api_key: int, version: int, answer: Any) -> Any:
    """Decodes a response frame that includes the length prefix."""
    raw = bytes(answer)[4:]
    correlation_id, position = decode_response_header(raw, api_key, version)
    assert correlation_id == CORRELATION_ID
    return response_class(api_key).decode(raw, version, position)[0]
