"""Reads the records, types and schemas that a query's child process requests."""

from typing import Any, NamedTuple

from pykbroker.errors import KafkaError
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.read import TopicReader
from pykbroker.workbench.admin.records.remote_partitions import led_by, log_at
from pykbroker.workbench.admin.records.types import topic_types
from pykbroker.workbench.admin.schemas import has_registry, latest_schema, registry_with, schema_texts
from pykbroker.workbench.admin.shaken_waits import after_election
from pykbroker.workbench.admin.timing.markers import require_markers
from pykbroker.workbench.admin.topics import topic_names
from pykbroker.workbench.serde.data_types import TopicTypes
from pykbroker.workbench.serde.framing import SchemaKey
from pykbroker.workbench.serde.position import Position
from pykbroker.workbench.serde.schema_cache import SchemaTexts
from pykbroker.workbench.state.topics import led_logs

_START = Position("start")


class Span(NamedTuple):
    """The offsets of a partition."""

    start: int
    last_stable: int
    high_watermark: int


class Topics:
    """The topics of one query, from `start`, which is no time, to their last stable offsets."""

    def __init__(self, cluster: Cluster, start: Position = _START) -> None:
        self.cluster = cluster
        self._start = start
        self._readers: dict[str, tuple[TopicReader, dict[int, int]]] = {}  # each with its ends
        self._hidden: dict[str, int] = {}

    async def names(self) -> list[str]:
        return await self.cluster.brokers.call_any(topic_names)

    async def begin(self, topics: list[str]) -> None:
        """Fixes the offsets that take() reads. Raises LookupError if a partition has no leader."""
        await require_markers(self.cluster, topics)
        for topic, spans in (await self._spans(topics)).items():
            starts = {number: self._start.within(span.start, span.last_stable) for number, span in spans.items()}
            ends = {number: span.last_stable for number, span in spans.items()}
            self._readers[topic] = TopicReader(self.cluster, topic, offsets=starts), ends
            self._hidden[topic] = sum(max(0, end - max(first, stable)) for first, stable, end in spans.values())

    async def _spans(self, topics: list[str]) -> dict[str, dict[int, Span]]:
        spans: dict[str, dict[int, Span]] = {topic: {} for topic in topics}
        brokers, gap = self.cluster.brokers, ""

        async def find() -> bool | None:
            nonlocal gap
            reports = [*(await brokers.call_all(led_spans, topics)).values()]
            for leader in self.cluster.other_brokers:
                reports.append(await brokers.call_any(remote_spans, leader, topics))
            for topic, number, span in (row for report in reports for row in report):
                spans[topic].setdefault(number, span)
            counts = await brokers.call_any(partition_counts, topics)
            absent = ((topic, n) for topic, count in counts.items() for n in range(count) if n not in spans[topic])
            gap = next((f"partition {n} of {topic} has no leader: start its broker first" for topic, n in absent), "")
            return not gap or None

        if not await after_election(self.cluster, find):
            raise BrokerUnavailable(gap)
        return spans

    async def take(self, topic: str) -> list[tuple[Any, ...]] | None:
        """Returns the next records, or None at the end. They are plain tuples, which are faster to pickle."""
        reader, ends = self._readers[topic]
        if not (records := await reader.take(ends)):
            return None
        return list(map(tuple, records))

    async def hidden(self, topic: str) -> int:
        return self._hidden.get(topic, 0)

    async def types(self, topic: str) -> TopicTypes:
        return await topic_types(self.cluster, topic)

    async def schema_texts(self, subject: str, key: SchemaKey) -> SchemaTexts:
        return await schema_texts(self.cluster, subject.rpartition("-")[0], [key]) or SchemaTexts()

    async def version(self, subject: str, number: int) -> int:
        registry = await registry_with(self.cluster, subject)
        versions = await registry.read(lambda state: state.versions(subject, deleted=True))
        return max((each.version for each in versions if each.id == number), default=0)

    async def latest_texts(self, subject: str) -> SchemaTexts | None:
        """Returns the subject's latest version, followed by its references."""
        if not await has_registry(self.cluster):
            return None
        registry = await registry_with(self.cluster, subject)
        if not await registry.read(lambda state: any(map(state.latest, state.in_any_context(subject)))):
            return None
        return (await latest_schema(self.cluster, subject)).texts


@broker_call
async def partition_counts(local: LocalBroker, topics: list[str]) -> dict[str, int]:
    """Leaves out the topics that do not exist."""
    return {name: len(topic.partitions) for name in topics if (topic := local.broker.image.topics.get(name))}


@broker_call
async def led_spans(local: LocalBroker, topics: list[str]) -> list[tuple[str, int, Span]]:
    return [
        (topic, number, Span(log.log_start_offset, log.last_stable_offset, log.high_watermark))
        for topic in topics
        for number, log in led_logs(local.broker, topic)
    ]


@broker_call(timeout=60.0)
async def remote_spans(local: LocalBroker, leader: int, topics: list[str]) -> list[tuple[str, int, Span]]:
    """Works like led_spans(), for a leader that was started separately. Raises LookupError with the cause."""
    rows = []
    for topic in topics:
        for number in led_by(local, leader, topic):
            log = log_at(local, leader, topic, number, committed=False)
            try:
                stable, end = await log_at(local, leader, topic, number, committed=True).end(), await log.end()
                start = await log.start()
            except (BrokerUnavailable, KafkaError) as error:
                raise LookupError(f"partition {number} of {topic} cannot be read: {error}") from error
            rows.append((topic, number, Span(start, stable, end)))
    return rows
