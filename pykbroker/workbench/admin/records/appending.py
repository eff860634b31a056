"""Appends many records to a topic in order, and creates a missing topic."""

from collections.abc import Callable, Iterator
from itertools import count

import trio

from pykbroker.broker.controller_link.auto_topic_creation import topic_defaults
from pykbroker.broker.pending import Turn
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records.sending import Batch, RecordRejected, Target, send, target_of
from pykbroker.workbench.admin.records.types import rules_of
from pykbroker.workbench.admin.topics import BROKER_DEFAULT, PartitionChoices, ensure_topic, no_such_topic
from pykbroker.workbench.loading.destination import NewTopic, new_topic
from pykbroker.workbench.serde.record import NewRecord


class RoundRobin:
    """The next partition of each topic for a record without a key."""

    def __init__(self, _: Cluster) -> None:
        self._counters: dict[str, Iterator[int]] = {}

    def of(self, topic: str) -> Iterator[int]:
        return self._counters.setdefault(topic, count())

    async def clear(self) -> None:
        self._counters.clear()


async def send_all(
    cluster: Cluster,
    target: Target,
    records: list[NewRecord],
    batches: list[Batch],
    progress: Callable[[int], object],
    earlier: int = 0,
) -> int:
    """Sends the batches of the records, and reports the number written so far. Raises KafkaError or LookupError.

    All numbers include the `earlier` records, which the caller has sent already.
    """
    turn = Turn(trio.current_time)
    sent: list[tuple[Batch, int]] = []  # the batches of this round, with their offsets
    written = end = earlier
    for batch in batches:
        progress(written)
        try:
            sent.append((batch, (await send(cluster, target, batch)).offset))
        except RecordRejected as error:
            line = records[error.index].line
            place = f"record {earlier + error.index + 1}" if line is None else f"line {line}"
            problem = f"{place}: {error.message or 'the record is invalid'}"
            raise KafkaError(error.code, f"{problem}; {words.count(written, 'record')} written") from None
        written, end = written + len(batch.indexes), max(end, earlier + batch.indexes[-1] + 1)
        if isinstance(cluster, LocalCluster):
            if written < end:
                continue  # a reader should see whole rounds
            _note_order(cluster, target.topic, sent)
            sent.clear()
        if turn.is_over:
            await turn.pass_on()
    return written


def _note_order(cluster: LocalCluster, topic: str, sent: list[tuple[Batch, int]]) -> None:
    """Lets the records of a round count as if they had arrived one by one."""
    if len(sent) > 1 and (image := cluster.nodes.any().broker.image.topics.get(topic)):
        arrivals = cluster.nodes.arrivals
        shift = arrivals.reserve(sum(len(batch.indexes) for batch, _ in sent)) - sent[0][0].indexes[0]
        for batch, offset in sent:
            arrivals.split(image.id, batch.partition, offset, [index + shift for index in batch.indexes])


@broker_call
async def auto_creation(local: LocalBroker) -> tuple[int, int] | None:
    """Returns the partitions and replicas to request for a missing topic, or None if auto-creation is disabled."""
    config = local.broker.config
    defaults = topic_defaults(config, shares_settings=local.broker.starts_with_all_brokers)
    return defaults if config.auto_create_topics_enable else None


async def auto_created_counts(cluster: Cluster, topic: str) -> tuple[int, int]:
    """Works like auto_creation(), but raises KafkaError if it is disabled."""
    if (defaults := await cluster.brokers.call_any(auto_creation)) is None:
        raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, await no_such_topic(cluster, topic))
    return defaults


async def create(cluster: Cluster, topic: str, new: NewTopic) -> bool:
    """Returns false if the topic exists already. Raises KafkaError."""
    if new.is_automatic:
        partitions, replicas = await auto_created_counts(cluster, topic)
        partitions = await cluster.part(PartitionChoices).count_for(topic, partitions)
    else:
        partitions, replicas = (count or BROKER_DEFAULT for count in (new.partitions, new.replicas))
    return await ensure_topic(cluster, topic, partitions, replicas, new.configs)


async def current_target(cluster: Cluster, topic: str) -> Target | None:
    if choose := cluster.part(PartitionChoices).choose:
        await choose(topic)  # it may add partitions to a topic that is still empty
    return await cluster.brokers.call_any(target_of, topic)


async def target_or_create(cluster: Cluster, topic: str) -> Target:
    """Creates a missing topic as declared, or else as the broker would. Raises KafkaError, ValueError."""
    target = await current_target(cluster, topic)
    while target is None:
        await create(cluster, topic, new_topic(topic, rules_of(cluster, topic)))
        target = await cluster.brokers.call_any(target_of, topic)
    return target
