"""Sends one fetcher's requests to its leader and owns the connection. (ReplicaFetcherThread.doWork)"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

import trio

from pykbroker.broker.replica.fetcher.fetcher import Fetcher, LeaderRequest
from pykbroker.broker.request import NodeClient, NodeClientId
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.ids import Endpoint
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.message_classes import response_class

if TYPE_CHECKING:
    from pykbroker.protocol.message import Message

logger = get_logger(__name__)


class Channel(Protocol):
    """The part of NodeChannel that this loop uses."""

    async def send_frame(self, api_key: int, version: int, body: bytes, *, timeout: float) -> memoryview:
        """Sends an encoded request and returns the encoded response. Raises NodeUnreachable, MalformedFrame."""

    def close(self) -> None: ...


class FetcherLoop:
    """Drives one Fetcher. `where` returns a broker's current endpoint, or None if it has none."""

    def __init__(
        self,
        fetcher: Fetcher,
        where: Callable[[int], Endpoint | None],
        connect: Callable[[Endpoint, NodeClientId], Channel],
        node_id: int,
    ) -> None:
        self._fetcher = fetcher
        self._where = where
        self._connect = connect
        self._client_id = NodeClient.FETCHER.id(node_id, fetcher.fetcher_id)
        self._endpoint: Endpoint | None = None
        self._channel: Channel | None = None
        self._wake = trio.Event()

    async def run(self) -> None:
        """Runs until the fetcher is closed or the task is cancelled."""
        self._fetcher.on_work = self._on_work
        try:
            while not self._fetcher.is_closed:
                await self._step()
        finally:
            self._close()

    def _on_work(self) -> None:
        self._wake.set()
        if self._fetcher.is_closed:
            self._close()  # Closing the connection aborts any request in flight.

    async def _step(self) -> None:
        fetcher = self._fetcher
        self._wake = trio.Event()
        leader_request = fetcher.next_request(trio.current_time())
        if leader_request is None:
            with trio.move_on_at(fetcher.next_time(trio.current_time())):
                await self._wake.wait()
            return
        try:
            response = await self._send_request(leader_request)
        except (NodeUnreachable, MalformedFrame) as error:
            fetcher.on_failure(error, trio.current_time())
        else:
            if fetcher.before_append is not None:
                await fetcher.before_append(response)
            fetcher.on_response(response, trio.current_time())
        await trio.lowlevel.checkpoint()  # Yield, so that a busy fetcher does not starve other tasks.

    async def _send_request(self, leader_request: LeaderRequest) -> Message:
        """Sends a request to the leader and returns its response. Raises NodeUnreachable, MalformedFrame."""
        body = bytes(leader_request.request.encode(leader_request.version))
        response = await self._leader_channel().send_frame(
            leader_request.api_key, leader_request.version, body, timeout=leader_request.timeout
        )
        # The records are views into the channel's buffer. That is safe, as they are appended before the next request.
        return response_class(leader_request.api_key).decode(response, leader_request.version)[0]

    def _leader_channel(self) -> Channel:
        """Returns a channel to the leader, reconnecting if its endpoint has changed. Raises NodeUnreachable."""
        endpoint = self._where(self._fetcher.leader_id)
        if endpoint is None:
            raise NodeUnreachable(f"broker {self._fetcher.leader_id} has no registered inter-broker listener")
        if self._channel is None or endpoint != self._endpoint:
            self._close()
            logger.info("%s fetches from broker %d at %s:%d", self._client_id, self._fetcher.leader_id, *endpoint[-2:])
            self._endpoint = endpoint
            self._channel = self._connect(endpoint, self._client_id)
        return self._channel

    def _close(self) -> None:
        if self._channel is not None:
            self._channel.close()
            self._channel = None
