"""Topics whose logs are created only when something uses them, so that a test does not pay for a large project.

A topic is dormant only while nothing can have happened to it since its creation. ReplicaManager and LogManager wake it
before they hand out one of its partitions or logs, and before they apply a change to it. It wakes on all brokers
together, which therefore must run on one event loop.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextvars import Context, copy_context
from math import inf
from typing import TYPE_CHECKING, NamedTuple, Protocol

from pykbroker.broker.log.log_config import LogConfig, max_segment_ms
from pykbroker.broker.metadata.image import TOPIC_RESOURCE
from pykbroker.broker.replica.partition import Partition
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicIdPartition
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.log.log_manager import LogManager
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.topics import PartitionImage, TopicImage
    from pykbroker.clock import Clock

logger = get_logger(__name__)


class Replicas(Protocol):
    """The part of a broker's ReplicaManager that a waking topic uses."""

    node_id: int
    logs: LogManager
    clock: Clock
    on_wake: list[Callable[[Partition], None]]

    def open_dormant(self, key: TopicIdPartition, image: PartitionImage) -> Partition | None: ...


class Written(NamedTuple):
    """A batch of a topic's first records. `position` is its place among all of them, and `end` the offset after it."""

    position: int
    end: int
    size: int


class FirstRecords(NamedTuple):
    """`batches` returns the partition and the bytes of each batch, which the topic must accept at `written_at_ms`.

    Retention and compaction leave the records alone before `due_ms`. `on_written` is called for each leader.
    """

    batches: Callable[[], Iterable[tuple[int, bytes]]]
    written_at_ms: int
    due_ms: float
    on_written: Callable[[Partition, Sequence[Written]], None]


class _Holder(NamedTuple):
    """A broker that has replicas of a dormant topic, with the state in which the topic was created."""

    replicas: Replicas
    context: Context
    topic: TopicImage
    config: LogConfig


class DormantTopics:
    """The dormant topics of a cluster. Create it before the topics, and give it to each broker's ReplicaManager."""

    def __init__(self, names: Iterable[str]) -> None:
        self._holders: dict[str, dict[int, _Holder]] = {name: {} for name in names}
        self._records: dict[str, FirstRecords] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._holders

    def __len__(self) -> int:
        return len(self._holders)

    def config_of(self, name: str) -> LogConfig | None:
        """Returns the config of a topic that has been created and is dormant, or None."""
        return next((holder.config for holder in self._holders.get(name, {}).values()), None)

    def set_records(self, name: str, records: FirstRecords) -> None:
        assert name in self._holders
        self._records[name] = records

    # Metadata updates

    def wake_changed(self, delta: MetadataDelta) -> None:
        """Wakes the topics that the delta is about to change."""
        before = delta.base.topics
        if not self._holders:
            return
        if delta.is_replacement:
            names = list(self._holders)
        else:
            names = [topic.name for topic in delta.deleted_topics.values()]
            names += [topic.name for id_ in delta.changed_topics if (topic := before.by_id(id_)) is not None]
            names += [name for kind, name in delta.changed_configs if kind == TOPIC_RESOURCE]
        for name in names:
            if before.get(name) is not None:
                self.wake(name)

    def hold(self, replicas: Replicas, topic: TopicImage, config: LogConfig) -> None:
        """Notes that a broker has left out its replicas of a new topic."""
        self._holders[topic.name][replicas.node_id] = _Holder(replicas, copy_context(), topic, config)

    def release(self, node_id: int) -> None:
        """Forgets a broker that has closed its logs."""
        for holders in self._holders.values():
            holders.pop(node_id, None)

    # Waking

    def wake(self, name: str) -> bool:
        """Creates the topic's logs with their first records. Returns False if it is not dormant."""
        if not self._holders.get(name):
            return False
        holders, records = self._holders.pop(name), self._records.pop(name, None)
        batches: dict[int, list[tuple[int, bytes]]] = {}
        for position, (index, data) in enumerate(records.batches() if records else ()):
            batches.setdefault(index, []).append((position, data))
        for holder in holders.values():
            holder.context.run(_open_replicas, holder, batches, records)
        return True

    def wake_all(self) -> None:
        for name in list(self._holders):
            self.wake(name)

    def waking(self, due_at_ms: int | None = None) -> Iterator[None]:
        """Wakes all topics, or those that retention or compaction may change at that time. Yields after each."""
        if due_at_ms is None:
            names = list(self._holders)
        else:
            names = [name for name, records in self._records.items() if records.due_ms <= due_at_ms]
        for name in names:
            if self.wake(name):
                yield


def due_ms(config: LogConfig, oldest_ms: float, newest_ms: float, size: int, *, is_one_batch: bool) -> float:
    """Returns the earliest time at which retention or compaction may change records of at most `size` bytes."""
    due = inf
    if "delete" in config.cleanup_policy:
        if 0 <= config.retention_bytes <= size:
            return -inf
        if config.retention_ms >= 0:
            due = oldest_ms + config.retention_ms
    if "compact" in config.cleanup_policy:
        # The cleaner skips the active segment, until max.compaction.lag.ms closes it.
        rolls_by_time = newest_ms - oldest_ms >= max_segment_ms(config) - config.segment_jitter_ms
        if not is_one_batch and (rolls_by_time or size >= min(config.segment_bytes, config.segment_index_bytes)):
            return -inf
        due = min(due, oldest_ms + config.max_compaction_lag_ms)
    return due


def _open_replicas(
    holder: _Holder, batches: Mapping[int, list[tuple[int, bytes]]], records: FirstRecords | None
) -> None:
    """Leaves each replica as if the records had been produced and replicated when the topic was created."""
    replicas, _, topic, config = holder
    for index, image in topic.partitions.items():
        if replicas.node_id not in image.replicas:
            continue
        key, written = TopicIdPartition(topic.id, topic.name, index), []
        try:
            log = replicas.logs.create(key.topic_partition, topic.id, config, image.directory(replicas.node_id))
            if records is not None and index in batches:
                written = _write(log, batches[index], image.leader_epoch, records.written_at_ms)
        except KafkaError as error:  # the directory is offline, so opening the partition fails too
            logger.error("The first records of %s cannot be written: %s", key.topic_partition, error)
        if (partition := replicas.open_dormant(key, image)) is not None:
            _account_for(partition, image, written, replicas.clock.monotonic())
            if records is not None and partition.is_leader:
                records.on_written(partition, written)
            for callback in replicas.on_wake:
                callback(partition)


def _write(log: UnifiedLog, batches: list[tuple[int, bytes]], leader_epoch: int, now_ms: int) -> list[Written]:
    """Raises KafkaError."""
    written = []
    for position, data in batches:
        checked = log.check(bytearray(data), now_ms)
        info = log.append_as_leader(checked.records, leader_epoch, now_ms, checked=checked)
        written.append(Written(position, info.last_offset + 1, info.num_bytes))
    log.update_high_watermark(log.log_end_offset)
    try:
        for segment in log.segments:
            # `why` compares this time with the timestamps, to find records that had expired when they arrived.
            log.files.set_modified(segment.path(".log"), now_ms * 1_000_000)
    except OSError as error:
        raise log.storage_error(error) from error
    return written


def _account_for(partition: Partition, image: PartitionImage, written: list[Written], now: float) -> None:
    """Counts the first records, and notes that all followers have them."""
    stats, end, size = partition.stats, partition.log.log_end_offset, sum(batch.size for batch in written)
    if not partition.is_leader:
        stats.replication_bytes_in += size
        return
    partition.epoch_start_offset = 0
    stats.produces += len(written)
    stats.records_in += end
    stats.bytes_in += size
    stats.replication_bytes_out += size * (len(image.replicas) - 1)
    for follower in partition.in_sync.followers.values() if partition.in_sync else ():
        follower.was_at_end(end, now)
