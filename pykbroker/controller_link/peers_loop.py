"""Polls the other nodes that are configured as controllers for their reports (raft/voter_report.py)."""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final, NamedTuple

import trio

from pykbroker import __version__
from pykbroker.config.errors import ConfigError
from pykbroker.errors import MalformedFrame, NodeUnreachable
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest, ApiVersionsResponse
from pykbroker.raft.voter_report import TAG, VoterReport, report_in

if TYPE_CHECKING:
    from pykbroker.channel import Connect

Address = tuple[str, int]
POLL_INTERVAL: Final = 0.5
REQUEST_TIMEOUT: Final = 2.0
# The first version of ApiVersions with tagged fields. Every KRaft controller supports it.
_VERSION: Final = 3


class Poll(NamedTuple):
    """The result of one request. `is_foreign` means that the node responded, but not as a pykbroker controller.

    `problem` describes why there is no report. `generation` is the number of calls of refresh() before the request.
    """

    report: VoterReport | None
    problem: str = ""
    is_foreign: bool = False
    generation: int = 0


class Peers:
    """Holds the latest Poll of each address. `on_poll` is called for each new one, before any waiting task sees it."""

    def __init__(
        self, addresses: Iterable[Address], connect: "Connect", client_id: str, on_poll: Callable[[Address, Poll], None]
    ) -> None:
        self._channels = {address: connect(address, client_id) for address in addresses}
        self._on_poll = on_poll
        self._polls: dict[Address, Poll] = {}
        self._generation = 0
        self._refreshed = trio.Event()
        self._polled = trio.Event()

    async def run(self) -> None:
        """Polls each address in its own task, so that a silent node does not delay the others."""
        async with trio.open_nursery() as nursery:
            for address in self._channels:
                nursery.start_soon(self._watch, address, name=f"voter at {address[0]}:{address[1]}")

    async def refresh(self, is_enough: Callable[[list[Poll]], bool] | None = None) -> list[Poll]:
        """Polls all nodes now. Returns the new results once they satisfy `is_enough`, or by default once all are in."""
        wanted = self._generation = self._generation + 1
        self._refreshed.set()
        self._refreshed = trio.Event()
        while True:
            polls = [poll for poll in self._polls.values() if poll.generation >= wanted]
            if is_enough(polls) if is_enough else len(polls) == len(self._channels):
                return polls
            await self._polled.wait()

    @property
    def latest(self) -> list[Poll]:
        return list(self._polls.values())

    async def _watch(self, address: Address) -> None:
        try:
            while True:
                generation, refreshed = self._generation, self._refreshed
                poll = self._polls[address] = (await self._poll(address))._replace(generation=generation)
                self._on_poll(address, poll)
                self._polled.set()
                self._polled = trio.Event()
                with trio.move_on_after(POLL_INTERVAL):
                    await refreshed.wait()
        finally:
            self._channels[address].close()

    async def _poll(self, address: Address) -> Poll:
        request = ApiVersionsRequest("pykbroker", __version__, unknown_tags=[(TAG, b"")])
        try:
            response = await self._channels[address].send(
                ApiKey.API_VERSIONS, _VERSION, request, timeout=REQUEST_TIMEOUT
            )
            report = report_in(response.unknown_tags)
        except (NodeUnreachable, MalformedFrame, ConfigError) as error:
            return Poll(None, str(error))
        assert isinstance(response, ApiVersionsResponse)
        if report is not None:
            return Poll(report)
        where = f"{address[0]}:{address[1]}"
        if any(api.api_key == ApiKey.VOTE for api in response.api_keys):
            return Poll(None, f"{where} is an Apache Kafka controller, or an older pykbroker", is_foreign=True)
        return Poll(None, f"{where} is not a controller listener")
