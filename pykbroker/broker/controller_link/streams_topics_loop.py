"""Creates the internal topics of streams groups in the background and caches the errors.

Kafka: DefaultAutoTopicCreationManager.createStreamsInternalTopics, ExpiringErrorCache. KIP-1071.
"""

from collections.abc import Iterable, Mapping
from math import inf
from typing import TYPE_CHECKING, Final, NamedTuple, cast

import trio

from pykbroker.broker.controller_link.auto_topic_creation import create_topics_context
from pykbroker.broker.request import RequestContext
from pykbroker.broker.services import ControllerLink
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.streams.configured_topology import ConfiguredInternalTopic
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.create_topics import CreatableTopic, CreateTopicsResponse

LOG = get_logger(__name__)

_MAX_ERRORS: Final = 1000
_BROKER_DEFAULT: Final = -1


class _QueuedCreation(NamedTuple):
    ctx: RequestContext
    topics: list[CreatableTopic]
    remember_ms: int


class StreamsTopicCreation:
    """Implements request.StreamsTopics. Creations are queued until `run()` is started in a nursery."""

    def __init__(self, link: ControllerLink, clock: Clock, timeout_ms: int) -> None:
        self._link = link
        self._clock = clock
        self._timeout_ms = timeout_ms
        self._in_flight: set[str] = set()
        self._errors: dict[str, tuple[float, str]] = {}  # topic → (expiry time, error message)
        # The channel needs no size limit, because a topic that is already in flight is not queued again.
        self._send, self._creations = trio.open_memory_channel[_QueuedCreation](inf)

    def create(self, ctx: RequestContext, topics: Mapping[str, ConfiguredInternalTopic], remember_ms: int) -> None:
        """Queues the topics for creation. Skips those in flight and those that failed in the last `remember_ms`."""
        failed = self.errors(topics)
        names = [name for name in topics if name not in self._in_flight and name not in failed]
        if names:
            self._in_flight.update(names)
            self._send.send_nowait(_QueuedCreation(ctx, [_creatable(topics[name]) for name in names], remember_ms))

    def errors(self, names: Iterable[str]) -> dict[str, str]:
        """Returns the recent creation error of each of `names` that has one."""
        now = self._clock.monotonic()
        known = ((name, self._errors.get(name)) for name in names)
        return {name: entry[1] for name, entry in known if entry is not None and entry[0] > now}

    async def run(self) -> None:
        """Sends one CreateTopics request per queued entry, concurrently."""
        async with trio.open_nursery() as nursery:
            async for creation in self._creations:
                nursery.start_soon(self._create, creation, name="internal topics of a streams group")

    async def _create(self, creation: _QueuedCreation) -> None:
        from pykbroker.protocol.messages.create_topics import CreateTopicsRequest

        names = [topic.name for topic in creation.topics]
        request = CreateTopicsRequest(topics=creation.topics, timeout_ms=self._timeout_ms)
        try:
            response = await self._link.forward(create_topics_context(creation.ctx), request)
        except KafkaError as error:
            LOG.warning("Internal topics not created: %s: %s", ", ".join(names), error)
            self._remember(dict.fromkeys(names, error.message or str(error)), creation.remember_ms)
        else:
            self._remember(_errors_by_topic(cast("CreateTopicsResponse", response)), creation.remember_ms)
        finally:
            self._in_flight.difference_update(names)

    def _remember(self, errors: Mapping[str, str], remember_ms: int) -> None:
        now = self._clock.monotonic()
        self._errors = {name: entry for name, entry in self._errors.items() if entry[0] > now}
        self._errors.update((name, (now + remember_ms / 1000, message)) for name, message in errors.items())
        while len(self._errors) > _MAX_ERRORS:
            del self._errors[min(self._errors, key=self._errors.__getitem__)]


def _errors_by_topic(response: CreateTopicsResponse) -> dict[str, str]:
    rejected = [entry for entry in response.topics if entry.error_code]
    for entry in rejected:
        LOG.info("Internal topic not created: %s: %s", entry.name, entry.error_message)
    return {entry.name: entry.error_message or ErrorCode(entry.error_code).name for entry in rejected}


def _creatable(topic: ConfiguredInternalTopic) -> CreatableTopic:
    from pykbroker.protocol.messages.create_topics import CreatableTopic, CreatableTopicConfig

    return CreatableTopic(
        name=topic.name,
        num_partitions=topic.partitions,
        replication_factor=topic.replication_factor or _BROKER_DEFAULT,
        configs=[CreatableTopicConfig(name=key, value=value) for key, value in topic.configs],
    )
