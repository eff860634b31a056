"""All partitions of this broker, kept in step with the metadata image. (ReplicaManager)"""

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from typing import TYPE_CHECKING

from pykbroker import verify
from pykbroker.broker.log.held_files import HeldForNow
from pykbroker.broker.log.log_config import LogConfig
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.metadata.image import TOPIC_RESOURCE
from pykbroker.broker.metadata.local_changes import LocalChanges, local_changes
from pykbroker.broker.metadata.topic_names import SCHEMAS_PARTITION
from pykbroker.broker.metadata.topics import EMPTY_TOPICS, NO_LEADER, TopicsImage
from pykbroker.broker.pending import Pending
from pykbroker.broker.replica.directory_move import ReplicaDirectories
from pykbroker.broker.replica.partition import HighWatermarkListener, OldMinIsr, Partition
from pykbroker.broker.replica.topic_stats import BrokerTopicStats
from pykbroker.broker.replica.transaction.markers import append_marker, committed
from pykbroker.broker.replica.transaction.verifications import check_verified, forget_verification
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.events.journal import note
from pykbroker.ids import DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, TopicIdPartition, TopicPartition, Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.batch import ATTRIBUTES_OFFSET, TRANSACTIONAL_BIT, parse_header

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.shard import Marker
    from pykbroker.broker.log.directory.offset_checkpoints import Shortfall
    from pykbroker.broker.metadata.delta import MetadataDelta
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.publisher import Steps
    from pykbroker.broker.metadata.topics import PartitionImage
    from pykbroker.broker.replica.dormant_topics import DormantTopics
    from pykbroker.broker.replica.fetch.idle.cache import CaughtUpCache
    from pykbroker.broker.replica.replication import Replication, ReplicationSettings
    from pykbroker.broker.replica.schemas_loss import SchemasLoss

logger = get_logger(__name__)
_LAST_ATTRIBUTES_BYTE = ATTRIBUTES_OFFSET + 1


class ReplicaManager:
    """Owns the partitions and implements PartitionWriter. `config_for(topic)` returns a topic's effective config."""

    def __init__(self, *, node_id: int, logs: LogManager, clock: Clock, config_for: Callable[[str], LogConfig]) -> None:
        self.node_id = node_id
        self.logs = logs
        self.clock = clock
        self._config_for = config_for
        # The number of partitions that fetches are waiting for. A partition counts once for each waiting fetch.
        self.waiting_partitions = 0
        self.stats = BrokerTopicStats()
        self._partitions: dict[TopicPartition, Partition] = {}
        # Topic name → partition index → partition, so that the hot path need not build a TopicPartition.
        self._by_name: dict[str, dict[int, Partition]] = {}
        self.caught_up: CaughtUpCache | None = None  # created by the first fetch without a session
        self._offline: set[TopicPartition] = set()
        # Partitions that are offline until another process closes a file of an earlier log with the same name.
        self._blocked: dict[TopicPartition, tuple[TopicIdPartition, PartitionImage]] = {}
        # The logs that this start found shorter than before, until their partitions have a leader.
        self._shortfalls: dict[TopicPartition, Shortfall] = {}
        self._in_lost_directories: set[TopicPartition] = set()  # their checkpoints are gone too
        self._is_loaded = False
        self._topics: TopicsImage = EMPTY_TOPICS
        self._image: MetadataImage
        self._dormant: DormantTopics | None = None
        self.on_wake: list[Callable[[Partition], None]] = []  # each gets the partitions of a topic that was dormant
        # Created when the first partition with other replicas appears. `on_replication` then starts its tasks.
        self.replication: Replication | None = None
        self.replication_settings: Callable[[], ReplicationSettings] | None = None
        self.on_replication: Callable[[Replication], None] = _ignore
        self.old_min_isr: OldMinIsr | None = None
        self._is_shutting_down = False
        self.directories = ReplicaDirectories(self)
        logs.on_directory_failure = self.on_directory_failure

    # Metadata updates

    @cached_property
    def _schemas_loss(self) -> SchemasLoss:
        from pykbroker.broker.replica.schemas_loss import SchemasLoss

        return SchemasLoss(self.node_id, self.logs)

    def apply(self, changes: LocalChanges, image: MetadataImage, *, keeps_logs: bool = False) -> Steps:
        """Creates, updates and deletes the partitions in `changes`, yielding after each one.

        If `keeps_logs`, the logs of deleted partitions are renamed to -stray.
        """
        self._topics, self._image = image.topics, image
        self.logs.on_retry = lambda: self._retry_blocked(image)
        if self.replication is not None:
            self.replication.see(image)
        for deleted in changes.deleted:
            self._delete(deleted, keeps_log=keeps_logs)
            yield None
        changed = self._without_dormant(changes.leaders | changes.followers, image)
        yield from self._forget_earlier(changed)
        for key, partition_image in changed.items():
            self._apply(key, partition_image, image)
            yield None
        if self.replication is not None:
            self.replication.fetchers.close_idle()

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Steps:
        """Applies a metadata update. The first image must be up to date, because load() uses it to find stray logs."""
        if not self._is_loaded:
            yield from self.load(image)
            return
        if self._dormant is not None:
            self._dormant.wake_changed(delta)
        changes = local_changes(delta, delta.base, image, self.node_id)
        yield None
        # A snapshot may come from controllers that have lost metadata. Only a record proves a deletion.
        yield from self.apply(changes, image, keeps_logs=delta.is_replacement)
        for resource_type, name in delta.changed_configs:
            if resource_type == TOPIC_RESOURCE and name in self._by_name:
                self.update_topic_config(name)
                yield None

    def load(self, image: MetadataImage) -> Steps:
        """Opens all of this broker's partitions, and marks logs not in `image` as stray (LogManager.isStrayReplica)."""
        self._is_loaded = True
        self._topics, self._image = image.topics, image
        self.logs.on_retry = lambda: self._retry_blocked(image)
        wanted: dict[TopicIdPartition, PartitionImage] = {
            TopicIdPartition(topic.id, topic.name, index): partition
            for topic in image.topics
            for index, partition in topic.partitions.items()
            if self.node_id in partition.replicas
        }
        ids = {key.topic_partition: key.topic_id for key in wanted}
        self._shortfalls = {
            tp: shortfall
            for directory in self.logs.directories
            for tp, shortfall in directory.shortfalls.items()
            # A log that was moved to another directory is not missing.
            if tp in ids and self.logs.directory_of(tp) is (None if shortfall.end is None else directory)
        }
        if (schemas := SCHEMAS_PARTITION) in ids:
            stored = self.logs.get(schemas)
            is_short = schemas in self._shortfalls or (stored is not None and stored.has_lost_records)
            self._schemas_loss.is_suspected = is_short or self.logs.registered(schemas) is None
        own = {directory.id for directory in self.logs.directories}
        for key, partition in wanted.items() if all(each.is_online for each in self.logs.directories) else ():
            recorded = partition.directory(self.node_id)
            is_gone = recorded not in (*own, DIRECTORY_UNASSIGNED, DIRECTORY_MIGRATING)
            if is_gone and self.logs.get(key.topic_partition) is None:
                self._in_lost_directories.add(key.topic_partition)
        for log in self.logs.all():
            tp = log.topic_partition
            if tp not in ids or log.topic_id not in (None, ids[tp]):
                self._shortfalls.pop(tp, None)
                self.logs.mark_stray(tp)
                yield None
        yield from self._forget_earlier(wanted)
        for key, partition in wanted.items():
            self._apply(key, partition, image)
            yield None

    def leave_dormant(self, dormant: DormantTopics) -> None:
        """Makes the broker create the logs of these future topics only when something uses them."""
        self._wake_all()
        self._dormant = self.logs.dormancy = dormant

    def _without_dormant(
        self, changed: dict[TopicIdPartition, PartitionImage], image: MetadataImage
    ) -> dict[TopicIdPartition, PartitionImage]:
        if not (dormant := self._dormant):
            return changed
        configs: dict[frozenset[tuple[str, str]], LogConfig] = {}  # many topics have the same overrides
        for name in {key.topic for key in changed}:
            if name in dormant and (topic := image.topics.get(name)) is not None:
                if (overrides := frozenset(image.configs.topic(name).items())) not in configs:
                    configs[overrides] = self._config_for(name)
                dormant.hold(self, topic, configs[overrides])
                if self.replication is None and len(topic.partitions[0].replicas) > 1:
                    self._make_replication(image)
        return {key: partition for key, partition in changed.items() if key.topic not in dormant}

    def open_dormant(self, key: TopicIdPartition, image: PartitionImage) -> Partition | None:
        """Opens a partition of a topic that wakes. Returns None if it is offline."""
        self._apply(key, image, self._image)
        return self._partitions.get(key.topic_partition)

    def is_dormant(self, topic: str) -> bool:
        return self._dormant is not None and topic in self._dormant

    def _wake_all(self) -> None:
        if self._dormant is not None:
            self._dormant.wake_all()

    def _forget_earlier(self, wanted: Iterable[TopicIdPartition]) -> Steps:
        """Discards the state of earlier logs that had the same names as the partitions about to be created."""
        fresh = [key.topic_partition for key in wanted if key.topic_partition not in self._partitions]
        if fresh:
            yield from self.logs.forget_earlier(fresh)

    def _apply(self, key: TopicIdPartition, image: PartitionImage, cluster: MetadataImage) -> None:
        """Applies one partition's metadata. Errors are handled here, so that they do not affect other partitions."""
        tp = key.topic_partition
        self._blocked.pop(tp, None)
        try:
            self._become(key, image, cluster)
        except KafkaError as error:
            logger.error("The log of %s cannot be opened: %s", tp, error)
            self._offline.add(tp)
        except OSError as error:
            if isinstance(error, HeldForNow) and tp not in self._partitions:
                self._offline.add(tp)
                self._blocked[tp] = key, image
            else:
                logger.error("%s", self._partitions[tp].log.storage_error(error))
        # Any other exception is a bug in this broker. The partition stays offline until its metadata changes.
        except Exception:
            self._set_offline(tp)
            verify.report_unexpected(logger, "Cannot apply the metadata of %s: %r", tp, image)

    def _retry_blocked(self, cluster: MetadataImage) -> None:
        for key, image in list(self._blocked.values()):
            self._apply(key, image, cluster)

    def _become(self, key: TopicIdPartition, image: PartitionImage, cluster: MetadataImage) -> None:
        """Makes the partition a leader or a follower, opening its log if needed. Raises KafkaError, OSError."""
        tp = key.topic_partition
        partition = self._partitions.get(tp) or self._open(key, image)
        if self.replication is None and len(image.replicas) > 1:
            self._make_replication(cluster)
        self.directories.unconfirmed.add(tp)
        partition.in_sync_since = cluster.topics.in_sync_since.get((key.topic_id, tp.partition), 0)
        if tp == SCHEMAS_PARTITION:
            self._schemas_loss.check(partition, image, cluster, self.clock.wall_ms())
        begins_to_follow = partition.apply(image, self.replication)
        if self.replication is not None:
            self._settle_fetcher(partition, self.replication, begins_to_follow)
        if image.leader != NO_LEADER and (shortfall := self._shortfalls.pop(tp, None)) and partition.is_leader:
            _report_loss(partition, shortfall)  # a follower copies the records again instead
        if tp in self._in_lost_directories and (image.leader != NO_LEADER or len(image.replicas) == 1):
            self._in_lost_directories.remove(tp)
            if partition.is_leader or len(image.replicas) == 1:
                _report_lost_directory(partition)

    def _make_replication(self, cluster: MetadataImage) -> None:
        from pykbroker.broker.replica.replication import Replication, ReplicationSettings

        settings = ReplicationSettings() if self.replication_settings is None else self.replication_settings()
        self.replication = Replication(self.node_id, self.clock, self.logs, settings)
        self.replication.see(cluster)
        self.on_replication(self.replication)

    def _settle_fetcher(self, partition: Partition, replication: Replication, begins_to_follow: bool) -> None:
        """Starts or stops fetching the partition.

        During controlled shutdown, a replica outside the ISR stops fetching so that it does not rejoin
        (applyLocalFollowersDelta).
        """
        image = partition.image
        is_out = self._is_shutting_down and (image.leader < 0 or self.node_id not in image.isr)
        if partition.is_leader or is_out:
            replication.fetchers.remove([partition])
        elif begins_to_follow:
            replication.fetchers.add(partition)

    def _open(self, key: TopicIdPartition, image: PartitionImage) -> Partition:
        """Opens or creates the partition's log and returns the new Partition. Raises KafkaError."""
        tp = key.topic_partition
        sibling = next(iter(self._by_name.get(tp.topic, {}).values()), None)
        config = self._config_for(tp.topic) if sibling is None else sibling.log.config
        log = self.logs.create(tp, key.topic_id, config, image.directory(self.node_id))
        stats = self.stats.of(tp.topic)
        partition = self._partitions[tp] = Partition(tp, key.topic_id, self.node_id, log, image, stats)
        partition.old_min_isr = self.old_min_isr
        directory = self.logs.directory_of(tp)
        if directory is not None and directory.clean_epoch is None and self.logs.files.is_durable:
            partition.recovered_end = log.log_end_offset
        if len(image.replicas) > 1:
            from pykbroker.broker.log.directory import acknowledged_end

            partition.acknowledged_end = acknowledged_end.read(log.files, log.directory, log.log_end_offset)
        self._offline.discard(tp)
        self._by_name.setdefault(tp.topic, {})[tp.partition] = partition
        return partition

    def _delete(self, key: TopicIdPartition, *, keeps_log: bool) -> None:
        tp = key.topic_partition
        self._offline.discard(tp)
        self._blocked.pop(tp, None)
        self._shortfalls.pop(tp, None)
        partition = self._forget(tp)
        is_reassigned = self._topics.by_id(key.topic_id) is not None
        if keeps_log and self.logs.get(tp) is not None:
            self.logs.mark_stray(tp)
        elif not (is_reassigned and self._keep_saved_copies(tp)):
            self.logs.delete(tp)
        if partition is not None:
            partition.retire()

    def _keep_saved_copies(self, tp: TopicPartition) -> bool:
        """Moves a log's saved copies to a -stray directory, without its records. Returns False if it has none."""
        from pykbroker.broker.log.directory.saved_copies import paths_in

        if (log := self.logs.get(tp)) is None:
            return False
        try:
            if not paths_in(log.directory):
                return False
            self.logs.truncate_fully_and_start_at(log, log.log_end_offset)
        except OSError as error:
            logger.error("%s", log.storage_error(error))
        if self.logs.get(tp) is None:
            return False  # the directory has gone offline
        self.logs.mark_stray(tp)
        return True

    def _forget(self, tp: TopicPartition) -> Partition | None:
        partition = self._partitions.pop(tp, None)
        if partition is not None:
            siblings = self._by_name[tp.topic]
            del siblings[tp.partition]
            if not siblings:
                del self._by_name[tp.topic]
                self.stats.forget(tp.topic)
            if self.replication is not None:
                self.replication.fetchers.remove([partition])
        return partition

    def on_directory_failure(self, _: str) -> None:
        """Takes the partitions of a failed log directory offline."""
        for tp in [tp for tp in self._partitions if self.logs.get(tp) is None]:
            self._set_offline(tp)

    def _set_offline(self, tp: TopicPartition) -> None:
        """Stops serving the partition. Clients then get KAFKA_STORAGE_ERROR (markPartitionOffline)."""
        partition = self._forget(tp)
        self._offline.add(tp)
        if partition is not None:
            partition.retire()

    def begin_controlled_shutdown(self) -> None:
        """Notes that controlled shutdown has begun, so that replicas which leave the ISR stop fetching."""
        self._is_shutting_down = True

    def reconfigure_replication(self) -> None:
        """Applies changed broker configs to replication."""
        if self.replication is not None and self.replication_settings is not None:
            self.replication.reconfigure(self.replication_settings())

    def shut_down(self) -> None:
        """Stops serving all partitions and completes their delayed operations (ReplicaManager.shutdown)."""
        if self._dormant is not None:
            self._dormant.release(self.node_id)
        if self.replication is not None:
            self.replication.fetchers.shut_down()
        for tp in list(self._partitions):
            partition = self._forget(tp)
            if partition is not None:
                partition.retire()
                if len(partition.image.replicas) > 1:
                    _store_acknowledged_end(partition)

    def update_topic_config(self, topic: str) -> None:
        """Applies the topic's current config to its logs."""
        config = self._config_for(topic)
        for partition in self._by_name.get(topic, {}).values():
            partition.log.update_config(config)

    def update_all_configs(self) -> Iterator[None]:
        """Applies changed broker defaults to all logs, yielding after each topic."""
        if self._dormant is not None:
            yield from self._dormant.waking()
        for topic in list(self._by_name):
            self.update_topic_config(topic)
            yield

    # Finding partitions

    def find(self, topic: str, index: int) -> Partition | None:
        """Returns the partition if it has an online log on this broker, else None. This is the hot path."""
        partitions = self._by_name.get(topic)
        if partitions is None and self._dormant is not None and self._dormant.wake(topic):
            partitions = self._by_name.get(topic)
        return partitions.get(index) if partitions is not None else None

    def name_of(self, topic_id: Uuid) -> str | None:
        """Returns the name of the topic with this id, or None if the cluster has no such topic."""
        topic = self._topics.by_id(topic_id)
        return None if topic is None else topic.name

    def partition(self, tp: TopicPartition) -> Partition:
        """Returns the local partition.

        Raises KafkaError UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
        """
        partition = self._partitions.get(tp) or self.find(*tp)
        if partition is None:
            raise self.missing(*tp)
        return partition

    def knows(self, topic: str, index: int) -> bool:
        """Returns whether the partition exists anywhere in the cluster."""
        return self._topics.partition(topic, index) is not None

    def missing(self, topic: str, index: int) -> KafkaError:
        """Returns the error for a partition that find() did not find (getPartitionOrException)."""
        if (topic, index) in self._offline:
            return KafkaError(
                ErrorCode.KAFKA_STORAGE_ERROR, f"Partition {topic}-{index} is in an offline log directory"
            )
        if self.knows(topic, index):
            return KafkaError(
                ErrorCode.NOT_LEADER_OR_FOLLOWER, f"Broker {self.node_id} has no replica of partition {topic}-{index}"
            )
        return KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"This server does not host partition {topic}-{index}")

    def leader_of(self, topic: str, index: int) -> tuple[int, int]:
        """Returns (leader id, leader epoch) from this broker's metadata, with -1 for unknown (KIP-951)."""
        image = self._topics.partition(topic, index)
        return (-1, -1) if image is None else (image.leader, image.leader_epoch)

    @property
    def offline_count(self) -> int:
        return len(self._offline)

    def __iter__(self) -> Iterator[Partition]:
        self._wake_all()
        return self.awake()

    def awake(self) -> Iterator[Partition]:
        """Iterates without the dormant topics, for work that has nothing to do in a partition that nothing has used."""
        return iter(list(self._partitions.values()))

    # PartitionWriter

    def append_batch(self, tp: TopicPartition, batch: bytearray, leader_epoch: int, guard: object | None = None) -> int:
        """Appends a coordinator's batch and returns the offset after it. Raises KafkaError."""
        partition = self._partitions.get(tp)
        if partition is None or partition.leader_epoch != leader_epoch or not partition.is_leader:
            partition = self._led(tp, leader_epoch)
        is_transactional = batch[_LAST_ATTRIBUTES_BYTE] & TRANSACTIONAL_BIT
        if is_transactional:
            check_verified(partition, parse_header(batch), guard)
        if len(batch) > partition.log.config.max_message_bytes:
            raise KafkaError(ErrorCode.MESSAGE_TOO_LARGE, f"A batch of {len(batch)} bytes is too large for {tp}")
        end = partition.append_own(batch, self.clock.wall_ms())
        if is_transactional:
            forget_verification(partition, parse_header(batch).producer_id)
        return end

    def append_marker(self, tp: TopicPartition, marker: Marker, leader_epoch: int) -> int:
        """Appends a transaction marker and returns the offset after it. Raises KafkaError."""
        return append_marker(self._led(tp, leader_epoch), marker, self.clock.wall_ms())

    def write_marker(self, tp: TopicPartition, marker: Marker) -> Pending[None] | None:
        """Appends a transaction marker in any leader epoch.

        Returns a Pending for its replication, or None if it is already committed. Raises KafkaError.
        """
        partition = self.partition(tp)
        end = append_marker(partition, marker, self.clock.wall_ms())
        return None if partition.log.high_watermark >= end else committed(partition, end)

    def _led(self, tp: TopicPartition, leader_epoch: int) -> Partition:
        """Returns the partition if this broker leads it in `leader_epoch`. Otherwise raises KafkaError."""
        partition = self.partition(tp)
        if leader_epoch != partition.leader_epoch or not partition.is_leader:
            raise KafkaError(
                ErrorCode.NOT_LEADER_OR_FOLLOWER,
                f"Partition {tp} has leader epoch {partition.leader_epoch}, the writer expected {leader_epoch}",
            )
        return partition

    def read_for_load(self, tp: TopicPartition, offset: int, max_bytes: int) -> bytes:
        """Returns whole batches from `offset` on, at least one, or b"" at the log end. Raises KafkaError."""
        partition = self.partition(tp)
        partition.check_leader()
        if offset == partition.log.log_end_offset:
            return b""
        from pykbroker.broker.log.records.stored import read_sound

        return read_sound(partition.log, offset, max_bytes)

    def leads(self, tp: TopicPartition) -> bool:
        partition = self.find(*tp)
        return partition is not None and partition.is_leader

    def log_bounds(self, tp: TopicPartition) -> tuple[int, int]:
        """Returns (log start offset, high watermark). Raises KafkaError."""
        partition = self.partition(tp)
        partition.check_leader()
        return partition.log.log_start_offset, partition.log.high_watermark

    def delete_records(self, tp: TopicPartition, offset: int) -> None:
        """Deletes the records before `offset`, in internal topics too. Raises KafkaError."""
        self.partition(tp).delete_records_before(offset)

    def add_high_watermark_listener(self, tp: TopicPartition, callback: HighWatermarkListener) -> None:
        """Registers `callback` for each new high watermark. Raises KafkaError if this broker lacks the partition."""
        self.partition(tp).listeners.append(callback)

    def remove_high_watermark_listener(self, tp: TopicPartition, callback: HighWatermarkListener) -> None:
        partition = self._partitions.get(tp)
        if partition is not None and callback in partition.listeners:
            partition.listeners.remove(callback)


def _store_acknowledged_end(partition: Partition) -> None:
    from pykbroker.broker.log.directory import acknowledged_end

    log, end = partition.log, partition.acknowledged_end
    try:
        acknowledged_end.write(log.files, log.directory, end if end > log.high_watermark else None)
    except OSError as error:
        # The directory goes offline, so the next start treats its records as after a crash.
        logger.error("%s", log.storage_error(error))


def _report_loss(partition: Partition, shortfall: Shortfall) -> None:
    """Reports the records that a new leader has lost while its broker was stopped."""
    from pykbroker.events.replicas import RecordsLost

    tp, start = partition.topic_partition, shortfall.end or 0
    # One of several replicas may have truncated uncommitted records just before a crash.
    end = shortfall.reached if len(partition.image.replicas) == 1 else shortfall.committed
    if start < end:
        logger.warning("%s had reached offset %d, but continues at %d: records are lost", tp, end, start)
        note(RecordsLost(tp, partition.topic_id, start, end, is_removed=shortfall.end is None))


def _report_lost_directory(partition: Partition) -> None:
    from pykbroker.events.replicas import RecordsLost

    tp, is_only_replica = partition.topic_partition, len(partition.image.replicas) == 1
    logger.warning(
        "%s starts empty, because %s was in a data directory that is gone. If you still have that "
        "directory, stop %s before anything is written, and start this one with the directory again",
        tp,
        "its only replica" if is_only_replica else "no other replica has records, and this one",
        "the broker" if is_only_replica else "all brokers",
    )
    if is_only_replica:  # other empty replicas may show that the partition has never had a record
        note(RecordsLost(tp, partition.topic_id, 0, None, is_removed=True))


def _ignore(_: object) -> None:
    return
