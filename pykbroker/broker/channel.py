"""The interface for requests to another node, for code that must not import network/."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Protocol, TypeAlias

if TYPE_CHECKING:
    from pykbroker.broker.request import NodeClientId
    from pykbroker.ids import Endpoint
    from pykbroker.protocol.message import Message


class NodeChannel(Protocol):
    """A connection to another node, opened on first use and again after a failure (see network/node_channel.py).

    Any number of tasks may call it. Requests are sent one at a time, in call order. `timeout` is in seconds, includes
    connecting and excludes the wait for earlier requests. An exception or a cancellation drops the connection, so that
    the next request cannot receive a stale response.
    """

    async def send(self, api_key: int, version: int, request: Message, *, timeout: float) -> Message:
        """Sends a request and returns the decoded response. Raises NodeUnreachable, MalformedFrame."""

    async def send_frame(self, api_key: int, version: int, body: bytes, *, timeout: float) -> memoryview:
        """Sends an encoded request and returns the undecoded response body. Used for Fetch and Envelope.

        The returned memoryview is valid only until the next request on this channel. Another task may send that request
        as soon as the caller awaits. Raises NodeUnreachable, MalformedFrame.
        """

    async def api_versions(self, *, timeout: float) -> Mapping[int, tuple[int, int]]:
        """Returns the node's (min, max) version of each API, cached per connection.

        Raises NodeUnreachable, MalformedFrame.
        """

    def postpone(self, seconds: float) -> None:
        """Extends the timeout of the request in progress, if there is one."""

    def close(self) -> None:
        """Drops the connection. The request in flight raises NodeUnreachable, and the next request reconnects."""


# The type of a function that takes (address, client id) and returns a channel that is not connected yet.
Connect: TypeAlias = "Callable[[Endpoint | tuple[str, int], NodeClientId], NodeChannel]"
