"""The topic that the kit and the page write a file to, inside the brokers."""

import math
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import TYPE_CHECKING

import trio

from pykbroker.broker.config.stored_min_isr import MIN_ISR
from pykbroker.broker.pending import in_thread
from pykbroker.errors import KafkaError
from pykbroker.isolation.kit import get_logger
from pykbroker.system.threads import SHORT_TURNS
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.records import saved_schemas
from pykbroker.workbench.admin.records.appending import (
    RoundRobin,
    auto_created_counts,
    create,
    current_target,
    send_all,
)
from pykbroker.workbench.admin.records.loading import limits_of, retention_settings
from pykbroker.workbench.admin.records.read import TopicReader
from pykbroker.workbench.admin.records.sending import Batch, Target, encode_batches, target_of
from pykbroker.workbench.admin.records.types import cluster_id, rules_of
from pykbroker.workbench.admin.topics import (
    BROKER_DEFAULT,
    alter_configs,
    describe_topics,
    mark_lowered,
    topic_id,
    validate_creation,
)
from pykbroker.workbench.loading.content import Content
from pykbroker.workbench.loading.destination import MAX_SEARCHED_RECORDS, NewTopic
from pykbroker.workbench.loading.limits import RETENTION, Limits, RecordRejected
from pykbroker.workbench.loading.procedure import write_file
from pykbroker.workbench.serde.partitioners import chosen
from pykbroker.workbench.serde.record import NewRecord

if TYPE_CHECKING:
    from pykbroker.workbench.loading.target_keys import TargetKeys
    from pykbroker.workbench.registry.transfer.calls import Call

LOG = get_logger("pykbroker.testing")


def about_topic(topic: str, warning: str) -> str:
    name = words.name(topic)
    return f"Topic {warning}" if warning.startswith(f"{name} ") else f"Topic {name}: {warning}"


def log_warning(topic: str, warning: str) -> None:
    LOG.warning("%s", about_topic(topic, warning))


async def in_waiting_thread[T](function: Callable[[], T]) -> T:
    """Runs a function that calls back into the event loop. It takes none of the threads that those calls may need."""
    with SHORT_TURNS:
        return await trio.to_thread.run_sync(function, limiter=trio.CapacityLimiter(math.inf))


class LiftedRetentions:
    """The topics that a load has given retention.ms=-1. They need it only until clear() removes the loaded records."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._former: dict[str, tuple[object, str | None]] = {}  # each topic's id and own retention.ms

    async def add(self, topic: str, former: str | None) -> None:
        self._former[topic] = await self._cluster.brokers.call_any(topic_id, topic), former

    async def clear(self) -> None:
        brokers = self._cluster.brokers
        for topic, (lifted_id, former) in list(self._former.items()):
            own, _ = await brokers.call_any(retention_settings, topic, RETENTION)
            if own == "-1" and await brokers.call_any(topic_id, topic) == lifted_id:
                await alter_configs(self._cluster, topic, {RETENTION: former})
            del self._former[topic]


class OwnTopic:
    """A Destination, whose methods run in the thread of fill(). They raise KafkaError or LookupError.

    With `may_compress`, a record that exceeds max.message.bytes is compressed. `partitioner` hashes the keys of rows.
    """

    def __init__(
        self, cluster: Cluster, name: str, *, may_compress: bool = False, partitioner: str | None = None
    ) -> None:
        self._cluster, self.name, self._may_compress = cluster, name, may_compress
        self._rules = rules_of(cluster, name)
        self._hashing = chosen(partitioner, self._rules)
        self._round_robin: Iterator[int] = cluster.part(RoundRobin).of(name)
        self._target: Target | None = None
        self._limits: tuple[Limits, int] | None = None

    async def fill(self, content: Content, warn: Callable[[str], object]) -> int:
        """Writes the content by the procedure. Raises KafkaError for a record that the topic would reject."""
        await self._look()
        try:
            return await in_waiting_thread(partial(write_file, self, content, warn))
        except RecordRejected as error:
            raise self._rejection(error) from None

    def _rejection(self, error: RecordRejected) -> Exception:
        return KafkaError(error.code, f"{error}; 0 records written")

    async def _look(self) -> None:
        self._target = await current_target(self._cluster, self.name)
        self._limits = self._target and await limits_of(self._cluster, self.name)

    def _run[T](self, function: Callable[..., Awaitable[T]], *arguments: object) -> T:
        return trio.from_thread.run(function, self._cluster, self.name, *arguments)

    def partitions(self) -> int | None:
        return self._target and len(self._target.leaders)

    def auto_created_partitions(self) -> int | None:
        count = self._run(auto_created_counts)[0]
        return trio.from_thread.run(self._cluster.brokers.call_any, default_partitions) if count < 0 else count

    def limits(self, new: NewTopic | None) -> tuple[Limits, int]:
        return self._limits or trio.from_thread.run(self._planned_limits, new)

    async def _planned_limits(self, new: NewTopic | None) -> tuple[Limits, int]:
        if new and not new.is_automatic:  # schemas are registered before the creation, so it must not fail
            counts = (count or BROKER_DEFAULT for count in (new.partitions, new.replicas))
            await validate_creation(self._cluster, self.name, next(counts), next(counts), new.configs)
        return await limits_of(self._cluster, self.name, new and new.configs)

    def may_lift_retention(self) -> bool:
        return not self._cluster.has_persistent_data and self._run(_has_default_retention)

    def read_keys(self, keys: TargetKeys) -> None:
        try:
            if self._target:
                self._run(_read_keys, keys)
        except (KafkaError, LookupError, OSError) as error:
            keys.problem = str(error)

    def with_registry[T](self, function: Callable[[Call], T]) -> T:
        return trio.from_thread.run(saved_schemas.with_registry, self._cluster, function)

    def holds(self, topic: str, record: NewRecord) -> bool:
        return trio.from_thread.run(_holds, self._cluster, topic, record)

    def cluster_id(self) -> str:
        return trio.from_thread.run(self._cluster.brokers.call_any, cluster_id)

    def create(self, new: NewTopic, lifted: Mapping[str, str]) -> bool:
        return trio.from_thread.run(self._create, new, lifted)

    async def _create(self, new: NewTopic, lifted: Mapping[str, str]) -> bool:
        cluster, name, configs = self._cluster, self.name, {**new.configs, **lifted}
        if not await create(cluster, name, new._replace(configs=configs)):
            await self._look()
            return False
        if MIN_ISR in configs and not (self._rules.shape and MIN_ISR in self._rules.shape.config):
            await mark_lowered(cluster, [name])
        if RETENTION in lifted:
            await cluster.part(LiftedRetentions).add(name, new.configs.get(RETENTION))
        self._target = None
        return True

    def alter(self, configs: Mapping[str, str | None]) -> None:
        self._run(alter_configs, dict(configs))
        if RETENTION in configs:
            trio.from_thread.run(self._cluster.part(LiftedRetentions).add, self.name, None)

    def write(self, records: Iterable[NewRecord]) -> int:
        listed = list(records)
        target = trio.from_thread.run(self._cluster.brokers.call_any, target_of, self.name)
        if target is None:
            raise LookupError(f"the topic {self.name} was deleted before all its records were written")
        in_rounds = isinstance(self._cluster, LocalCluster)  # only in-process brokers record the order of arrival
        batches = encode_batches(
            target, listed, self._round_robin, self._hashing, in_rounds=in_rounds, may_compress=self._may_compress
        )
        return trio.from_thread.run(self._send, target, listed, batches)

    async def _send(self, target: Target, records: list[NewRecord], batches: list[Batch]) -> int:
        return await send_all(self._cluster, target, records, batches, lambda _: None)


@broker_call
async def default_partitions(local: LocalBroker) -> int:
    return local.broker.config.num_partitions


async def _has_default_retention(cluster: Cluster, topic: str) -> bool:
    own, is_set_on_broker = await cluster.brokers.call_any(retention_settings, topic, RETENTION)
    return own is None and not is_set_on_broker


async def _read_keys(cluster: Cluster, topic: str, keys: TargetKeys) -> None:
    if (described := (await describe_topics(cluster, [topic], read_committed=True)).get(topic)) is None:
        raise LookupError("it was deleted")
    ranges = {number: (offsets.start, offsets.records_end) for number, offsets in described.offsets.items()}
    for starts, ends in keys.windows(ranges):
        reader = TopicReader(cluster, topic, offsets=starts)
        await reader.read_all(dict.fromkeys(described.partitions, 0) | ends)
        await in_thread(partial(keys.add, await reader.merged()))
    if unread := described.partitions.keys() - ranges.keys():
        raise LookupError(f"partition {min(unread)} has no leader")


async def _holds(cluster: Cluster, topic: str, record: NewRecord) -> bool:
    number, timestamp = record.partition, record.timestamp
    if number is None or timestamp is None or timestamp < 0:
        return False
    offsets = (await cluster.brokers.call_all(offset_for_time, topic, number, timestamp)).values()
    if (start := next((offset for offset in offsets if offset is not None), None)) is None:
        return False
    reader = TopicReader(cluster, topic, partition=number, offsets={number: start})
    wanted = timestamp, record.key, record.value
    for count in MAX_SEARCHED_RECORDS // 100, MAX_SEARCHED_RECORDS:
        await reader.catch_up({number: start + count})
        if any((own.timestamp, own.key, own.value) == wanted for own in await reader.merged()):
            return True
    return False


@broker_call
async def offset_for_time(local: LocalBroker, topic: str, partition: int, timestamp: int) -> int | None:
    """Returns the first offset at or after the timestamp, if this broker leads the partition."""
    replica = local.broker.replicas.find(topic, partition)
    first = replica.log.offset_for_timestamp(timestamp) if replica and replica.is_leader else None
    return None if first is None else first.offset
