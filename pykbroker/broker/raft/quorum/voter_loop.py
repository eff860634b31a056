"""A voter's network I/O: sends its requests concurrently, and polls it after every event (KafkaRaftClientDriver)."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.raft.quorum.observer import RaftRequest
from pykbroker.broker.raft.quorum.observer_loop import FATAL, send
from pykbroker.broker.raft.quorum.voter import Voter
from pykbroker.broker.raft.quorum.voter_set import Address
from pykbroker.broker.request import NodeClient
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.protocol.apis import ApiKey

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect, NodeChannel
    from pykbroker.clock import Clock


class VoterLoop:
    """Drives a Voter, and calls `on_polled` after each poll. `versions` are those of the controller contacted last."""

    def __init__(self, voter: Voter, connect: Connect, clock: Clock, on_polled: Callable[[], None]) -> None:
        self.versions: Mapping[int, tuple[int, int]] | None = None
        self._voter = voter
        self._connect = connect
        self._clock = clock
        self._on_polled = on_polled
        # A waiting fetch must not delay a vote, so each node gets a second channel for fetches.
        self._channels: dict[tuple[Address, bool], NodeChannel] = {}
        self._sending: dict[trio.CancelScope, RaftRequest] = {}
        self._woken = trio.Event()
        self._failure: Exception | None = None

    def wake(self) -> None:
        self._woken.set()

    async def run(self) -> None:
        """Runs until cancelled. Raises one of the errors in FATAL."""
        try:
            async with trio.open_nursery() as nursery:
                while self._failure is None:
                    self._woken = trio.Event()
                    try:
                        self._poll(nursery)
                    except FATAL as error:
                        self._fail(error)
                    with trio.move_on_after(max(self._voter.next_deadline() - self._clock.monotonic(), 0)):
                        await self._woken.wait()
                nursery.cancel_scope.cancel()
        finally:
            for channel in self._channels.values():
                channel.close()
        raise self._failure  # outside the nursery, so that it is not wrapped in an ExceptionGroup

    def _fail(self, error: Exception) -> None:
        self._failure = self._failure or error
        self.wake()

    def _poll(self, nursery: trio.Nursery) -> None:
        requests = self._voter.poll(self._clock.monotonic())
        for scope, request in self._sending.items():
            if not self._voter.expects(request):
                scope.cancel()
        for request in requests:
            scope = trio.CancelScope()
            self._sending[scope] = request
            nursery.start_soon(self._exchange, request, scope, name=f"raft request to {request.where}")
        self._on_polled()

    async def _exchange(self, request: RaftRequest, scope: trio.CancelScope) -> None:
        with scope:
            try:
                await self._send(request)
            except FATAL as error:
                self._fail(error)
        del self._sending[scope]
        self.wake()

    async def _send(self, request: RaftRequest) -> None:
        key = request.where, request.api_key in (ApiKey.FETCH, ApiKey.FETCH_SNAPSHOT)
        try:
            if (channel := self._channels.get(key)) is None:
                channel = self._channels[key] = self._connect(request.where, NodeClient.RAFT.id(self._voter.local.id))
            self.versions = await channel.api_versions(timeout=request.timeout)
            response = await send(channel, request, self.versions)
        except (NodeUnreachable, MalformedFrame, ConfigError) as error:
            self._voter.on_failure(request, str(error), self._clock.monotonic())
        else:
            self._voter.on_response(request, response, self._clock.monotonic())
