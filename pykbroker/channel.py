"""How a node speaks to another one: what network/node_channel.py offers to those who may not know sockets."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Protocol, TypeAlias

if TYPE_CHECKING:
    from pykbroker.ids import Endpoint
    from pykbroker.protocol.message import Message


class NodeChannel(Protocol):
    """One connection to another node, opened when first used and again after a failure.

    Implemented by network/node_channel.py. Any number of tasks may call; one request is under way at a time, in the
    order of the calls. `timeout` is in seconds and begins with the request's turn; it includes connecting. A call that
    ends with an exception, cancelled too, drops the connection: what is asked next does not meet an old answer.
    """

    async def send(self, api_key: int, version: int, request: "Message", *, timeout: float) -> "Message":
        """The decoded response. Raises NodeUnreachable, MalformedFrame."""

    async def send_frame(self, api_key: int, version: int, body: bytes, *, timeout: float) -> memoryview:
        """The response's body, for Fetch and Envelope. The view is valid until the next request is sent on this
        channel: with several callers, up to one's own next checkpoint. Raises NodeUnreachable, MalformedFrame."""

    async def api_versions(self, *, timeout: float) -> Mapping[int, tuple[int, int]]:
        """(lowest, highest) version of each API of the node; asked once per connection. Raises NodeUnreachable,
        MalformedFrame."""

    def postpone(self, seconds: float) -> None:
        """Extends the timeout of the request in progress, if there is one."""

    def close(self) -> None:
        """Drops the connection; who waits gets NodeUnreachable. A later request opens a new one."""


# (where, client id) → channel; nothing is connected yet.
Connect: TypeAlias = "Callable[[Endpoint | tuple[str, int], str], NodeChannel]"
