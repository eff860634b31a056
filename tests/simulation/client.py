"""Sends requests to leaders and coordinators, and repeats them after the errors that Kafka's clients retry."""

from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING, Any

import trio

from pykbroker.broker.network.node_channel import ConnectTimeout, SocketChannel
from pykbroker.errors import NodeUnreachable
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.simulation.cluster import CLIENT_PORT, host_of

if TYPE_CHECKING:
    from tests.simulation.simulation import Simulation

GROUP, TRANSACTION = 0, 1  # the types of coordinators
NEWEST = 99
TIMEOUT_MS = 2000  # for a broker's waits. The client's own timeout is longer
_MAX_BACKOFF = 1.0
ErrorOf = Callable[[Any], int]


class Rejected(Exception):
    """A broker has responded with an error that a client does not retry. A workload catches those that it expects."""

    def __init__(self, client: str, request: Message, code: int) -> None:
        super().__init__(f"{type(request).__name__} of {client} failed with {ErrorCode(code).name}")
        self.code = code


def top_level(response: Any) -> int:
    return response.error_code


class Client:
    """The connections of one client, which sends one request at a time to each broker.

    The methods that take `error_of` repeat the request until it succeeds. They raise Rejected for other errors.
    `version` is the highest that may be used.
    """

    def __init__(self, simulation: Simulation, name: str) -> None:
        self.name = name
        self.random = Random(f"{simulation.seed} client {name}")
        self.timeout = self.random.choice((3, 3, 10))
        self.unanswered = 0  # counts the requests that may still arrive, because they got no response
        self.topic_ids: dict[str, Uuid] = {}
        self.pinned_topic_ids: dict[str, Uuid] = {}  # metadata with another id for these topics is stale
        self.leaders: dict[TopicPartition, tuple[int, int]] = {}  # the broker and its leader epoch
        self._simulation = simulation
        self._channels: dict[int, SocketChannel] = {}
        self._coordinators: dict[tuple[int, str], int] = {}

    def note(self, text: str) -> None:
        self._simulation.note(f"{self.name}: {text}")

    def close(self) -> None:
        for channel in self._channels.values():
            channel.close()

    async def send(self, broker: int, request: Message, version: int = NEWEST, *, waits: float = 0) -> Any:
        """Sends a request once, for which the broker may need `waits` more seconds. Raises NodeUnreachable."""
        if broker not in self._channels:
            timeouts = ConnectTimeout(self.timeout, self.timeout)
            self._channels[broker] = SocketChannel((host_of(broker), CLIENT_PORT), self.name, connect_timeout=timeouts)
        channel, key = self._channels[broker], request.API_KEY
        version = min(version, API_TABLE[key].max_version, (await channel.api_versions(timeout=self.timeout))[key][1])
        self.unanswered += 1
        response = await channel.send(key, version, request, timeout=self.timeout + waits)
        self.unanswered -= 1
        self._simulation.trace(self.name, broker, request, response)
        return response

    def any_broker(self) -> int:
        return self.random.choice(self._simulation.world.brokers)

    async def back_off(self, attempt: int) -> None:
        await trio.sleep(min(0.05 * 2 ** min(attempt, 10), _MAX_BACKOFF) * self.random.uniform(0.5, 1))

    async def refresh(self, topic: str) -> Any:
        """Returns a topic's metadata from any broker, or None. As Java's client does, ignores older leader epochs."""
        request = MetadataRequest([MetadataRequestTopic(name=topic)], allow_auto_topic_creation=False)
        unanswered = self.unanswered
        try:
            [entry] = (await self.send(self.any_broker(), request, 12)).topics
        except NodeUnreachable:
            self.unanswered = unanswered  # a late Metadata request changes nothing
            return None
        if entry.error_code or self.pinned_topic_ids.get(topic, entry.topic_id) != entry.topic_id:
            return None
        is_same_topic, self.topic_ids[topic] = self.topic_ids.get(topic) == entry.topic_id, entry.topic_id
        for partition in entry.partitions:
            tp = TopicPartition(topic, partition.partition_index)
            if not is_same_topic or partition.leader_epoch >= self.leaders.get(tp, (-1, -1))[1]:
                self.leaders[tp] = partition.leader_id, partition.leader_epoch
        return entry

    async def to_any(self, request: Message, error_of: ErrorOf = top_level, version: int = NEWEST) -> Any:
        async def find(_: bool) -> int:
            return self.any_broker()

        return await self._repeat(find, lambda: request, error_of, version)

    async def to_leader(
        self, tp: TopicPartition, make_request: Callable[[], Message], error_of: ErrorOf, version: int = NEWEST
    ) -> Any:
        """Calls `make_request` for each attempt, because the topic id and the leader epoch can change."""

        async def find(is_stale: bool) -> int:
            if is_stale or tp not in self.leaders:
                await self.refresh(tp.topic)
            return self.leaders.get(tp, (-1, -1))[0]

        return await self._repeat(find, make_request, error_of, version)

    async def coordinator(self, kind: int, key: str, is_stale: bool = False) -> int:
        if is_stale or (kind, key) not in self._coordinators:
            response = await self.to_any(FindCoordinatorRequest(key=key, key_type=kind), version=3)
            self._coordinators[kind, key] = response.node_id
        return self._coordinators[kind, key]

    async def to_coordinator(
        self,
        kind: int,
        key: str,
        request: Message,
        error_of: ErrorOf = top_level,
        version: int = NEWEST,
        *,
        waits: float = 0,
    ) -> Any:
        async def find(is_stale: bool) -> int:
            return await self.coordinator(kind, key, is_stale)

        return await self._repeat(find, lambda: request, error_of, version, waits)

    async def _repeat(
        self, find: Callable, make_request: Callable[[], Message], error_of: ErrorOf, version: int, waits: float = 0
    ) -> Any:
        attempt, problem = 0, None
        while True:
            broker = await find(attempt > 0 and problem != ErrorCode.CONCURRENT_TRANSACTIONS.name)
            previous = problem
            if broker >= 0:
                request = make_request()
                try:
                    response = await self.send(broker, request, version, waits=waits)
                except NodeUnreachable as error:
                    problem = str(error)
                else:
                    if not (code := error_of(response)):
                        return response
                    if code not in RETRIABLE:
                        raise Rejected(self.name, request, code)
                    problem = ErrorCode(code).name
                if problem != previous:
                    self.note(f"retries {type(request).__name__} after {problem} from node {broker}")
            await self.back_off(attempt)
            attempt += 1
