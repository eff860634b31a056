"""Routes transaction requests to the shard of their transactional id, and handles errors common to all APIs."""

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from pykbroker.broker.coordinator.context import Settings
from pykbroker.broker.coordinator.errors import error_for_client
from pykbroker.broker.coordinator.runtime_loop import CoordinatorRuntime
from pykbroker.broker.coordinator.transaction.marker_loop import KAFKA_DELAY_SECONDS, MarkerLoop
from pykbroker.broker.coordinator.transaction.marker_router import MarkerRouter
from pykbroker.broker.coordinator.transaction.transaction_metadata import (
    EPOCH_BUMP,
    NEVER_MS,
    NO_IDENTITY,
    NoProducerId,
    ProducerIdentity,
    TransactionMetadata,
)
from pykbroker.broker.metadata.topic_names import TRANSACTION_STATE_TOPIC
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.hashes import partition_for_id

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.other_brokers_loop import OtherBrokers
    from pykbroker.broker.coordinator.partition_writer import PartitionWriter
    from pykbroker.broker.coordinator.shard import Outcome
    from pykbroker.broker.coordinator.transaction.marker_writer import MarkerWriter
    from pykbroker.broker.coordinator.transaction.transaction_shard import TransactionShard
    from pykbroker.clock import Clock
    from pykbroker.ids import Uuid


NO_COMPRESSION: Final = 0
COMMIT_TIMEOUT: Final = 5.0
NO_COORDINATOR: Final = -1
# The errors that end a producer, and that an outdated state can cause.
_FATAL: Final = (ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_ID_MAPPING, ErrorCode.INVALID_TXN_STATE)


class ProducerIds(Protocol):
    """Allocates producer ids. Implemented by ProducerIdManager."""

    def take(self) -> int | None:
        """Returns an unused producer id, or None if none is available now."""

    async def reserve(self) -> None:
        """Waits until a producer id is available. Raises the retriable KafkaError COORDINATOR_LOAD_IN_PROGRESS."""


class ClusterAccess(NamedTuple):
    """Gives access to other brokers.

    `leader_of` returns a node id, a negative id if leaderless, or None for an unknown partition.
    """

    node_id: int
    leader_of: Callable[[TopicPartition], int | None]
    others: Callable[[], OtherBrokers]
    is_replicated: Callable[[TopicPartition], bool]


class TransactionCoordinatorService:
    """The transaction coordinator's API. Raises KafkaError, already mapped for clients.

    `partitions` returns the partition count of `__transaction_state`, or None if the topic does not exist. `elsewhere`
    is None if there are no other brokers. `runtime.run()` and `markers.run()` must run in a nursery.
    """

    shard_module = "pykbroker.broker.coordinator.transaction.transaction_shard"

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock,
        writer: PartitionWriter,
        marker_writer: MarkerWriter,
        *,
        producer_ids: Callable[[], ProducerIds],
        partitions: Callable[[], int | None],
        transaction_version: Callable[[], int],
        elsewhere: ClusterAccess | None = None,
        restored_ms: Callable[[], int | None] = lambda: None,
    ) -> None:
        self._config = config
        self._clock = clock
        self._producer_ids = producer_ids
        self._topic_partitions = partitions
        self._partitions: int | None = None
        self.transaction_version = transaction_version
        self.marker_writer = marker_writer
        self._elsewhere = elsewhere
        self._restored_ms = restored_ms
        # Both are set by TransactionRecovery. Clients retry until it has finished, and no marker is written.
        self.is_recovering = False
        self.on_loaded_record: Callable[[TransactionMetadata], None] | None = None
        router = marker_writer if elsewhere is None else _router(marker_writer, elsewhere)
        delay = KAFKA_DELAY_SECONDS if config.has_kafka_timing else 0.0
        self.markers = MarkerLoop(self, router, clock, config.request_timeout_ms / 1000, delay)
        settings = Settings(
            "transaction", NO_COMPRESSION, COMMIT_TIMEOUT, config.transaction_state_log_load_buffer_size
        )
        self.runtime: CoordinatorRuntime[TransactionShard] = CoordinatorRuntime(
            TRANSACTION_STATE_TOPIC, self._new_shard, writer, clock, settings
        )

    def _new_shard(self) -> TransactionShard:
        # Imported lazily, because most brokers never see a transaction.
        from pykbroker.broker.coordinator.transaction.transaction_shard import TransactionShard

        return TransactionShard(self._config, self._clock, self, self.on_loaded_record, self._restored_ms)

    def finish_recovery(self) -> None:
        """Writes the markers that have waited for the recovery, and admits clients."""
        self.is_recovering, self.on_loaded_record = False, None
        self.markers.step()

    def _check_recovered(self) -> None:
        if self.is_recovering:
            raise KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)

    # -- elections, from the metadata image

    def on_elected(self, partition: int, leader_epoch: int) -> None:
        self.runtime.elect(partition, leader_epoch)

    def on_resigned(self, partition: int, leader_epoch: int | None) -> None:
        self.runtime.resign(partition, leader_epoch)

    def on_topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Iterable[None]:
        """Does nothing, because the MarkerLoop skips deleted partitions by itself."""
        return ()

    def partition_for(self, transactional_id: str) -> int:
        """Returns the partition of `__transaction_state` that stores the transactional id.

        The topic's partition count is cached, so that ids do not move if partitions are added.
        """
        if self._partitions is None:
            self._partitions = self._topic_partitions()
        return partition_for_id(transactional_id, self._partitions or self._config.transaction_state_log_num_partitions)

    @property
    def has_coordinators(self) -> bool:
        """Returns whether `__transaction_state` exists. It is created when a client first looks for a coordinator."""
        return self._topic_partitions() is not None

    # -- client requests

    async def init_producer_id(
        self,
        transactional_id: str,
        timeout_ms: int,
        expected: ProducerIdentity | None,
        *,
        enable_2pc: bool = False,
        keep_prepared: bool = False,
    ) -> ProducerIdentity:
        if not transactional_id:
            raise KafkaError(ErrorCode.INVALID_REQUEST)
        if enable_2pc and not self._config.transaction_two_phase_commit_enable:
            raise KafkaError(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
        if keep_prepared:
            raise KafkaError(ErrorCode.UNSUPPORTED_VERSION)
        if not enable_2pc and not 0 < timeout_ms <= self._config.transaction_max_timeout_ms:
            raise KafkaError(ErrorCode.INVALID_TRANSACTION_TIMEOUT)
        timeout = NEVER_MS if enable_2pc else timeout_ms
        identity = await self._write(
            transactional_id, lambda shard: shard.init_producer_id(transactional_id, timeout, expected)
        )
        if identity is None or identity == NO_IDENTITY:
            raise KafkaError(ErrorCode.CONCURRENT_TRANSACTIONS)
        return identity

    async def add_partitions(
        self,
        transactional_id: str,
        producer: ProducerIdentity,
        partitions: Collection[TopicPartition],
        client_version: int,
    ) -> None:
        _require_id(transactional_id)
        await self._write(
            transactional_id,
            lambda shard: shard.add_partitions(transactional_id, producer, partitions, client_version),
        )

    async def missing_partitions(
        self, transactional_id: str, producer: ProducerIdentity, partitions: Collection[TopicPartition]
    ) -> set[TopicPartition]:
        """Returns those `partitions` that are not in the transaction."""
        _require_id(transactional_id)
        self._check_recovered()
        shard = self.runtime.shard(self.partition_for(transactional_id))
        try:
            missing = shard.missing_partitions(transactional_id, producer, partitions)
        except KafkaError as error:
            if error.code in _FATAL:
                await self._confirm_leadership(transactional_id)
            raise
        if missing:
            await self._confirm_leadership(transactional_id)
        return missing

    async def _confirm_leadership(self, transactional_id: str) -> None:
        """Raises a retriable KafkaError unless this coordinator can still commit.

        A deposed coordinator that has not heard of its successor would otherwise reject a correct producer.
        """
        tp = TopicPartition(TRANSACTION_STATE_TOPIC, self.partition_for(transactional_id))
        if self._elsewhere is not None and self._elsewhere.is_replicated(tp):
            await self._write(transactional_id, lambda shard: shard.write_no_op())

    async def admit(
        self,
        transactional_id: str,
        producer: ProducerIdentity,
        partitions: Collection[TopicPartition],
        *,
        adds: bool,
    ) -> Mapping[TopicPartition, int]:
        """Returns an error code for each partition that is not in the transaction. Never raises.

        If `adds` is true, missing partitions are added first. The coordinator may be local or remote.
        """
        coordinator = self._coordinator_of(transactional_id)
        if coordinator is None:
            return await self._admit_locally(transactional_id, producer, partitions, adds)
        if coordinator < 0 or self._elsewhere is None:
            return dict.fromkeys(partitions, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        manager = self._elsewhere.others().admissions
        return await manager.ask(coordinator, transactional_id, producer, partitions, adds=adds).wait()

    async def _admit_locally(
        self, transactional_id: str, producer: ProducerIdentity, partitions: Collection[TopicPartition], adds: bool
    ) -> Mapping[TopicPartition, int]:
        try:
            if adds:
                await self.add_partitions(transactional_id, producer, partitions, EPOCH_BUMP)
                return {}
            missing = await self.missing_partitions(transactional_id, producer, partitions)
        except KafkaError as error:
            return dict.fromkeys(partitions, error.code)
        return dict.fromkeys(missing, ErrorCode.TRANSACTION_ABORTABLE)

    def _coordinator_of(self, transactional_id: str) -> int | None:
        """Returns the coordinator's broker id, None for this broker, or a negative id if there is no coordinator."""
        if not self.has_coordinators:
            return NO_COORDINATOR
        if self._elsewhere is None:
            return None
        tp = TopicPartition(TRANSACTION_STATE_TOPIC, self.partition_for(transactional_id))
        leader = self._elsewhere.leader_of(tp)
        if leader == self._elsewhere.node_id:
            return None
        return NO_COORDINATOR if leader is None else leader

    async def end(
        self, transactional_id: str, producer: ProducerIdentity, *, commit: bool, client_version: int
    ) -> ProducerIdentity:
        """Commits or aborts the transaction. Returns the producer id and epoch for the next one."""
        _require_id(transactional_id)
        identity = await self._write(
            transactional_id,
            lambda shard: shard.end_transaction(
                transactional_id, producer, commit=commit, client_version=client_version
            ),
        )
        if identity is None:
            raise RuntimeError("EndTxn without response")
        return identity

    async def abort(self, transactional_id: str) -> None:
        """Aborts the transaction without its producer, if it is open. Raises KafkaError."""
        await self._write(transactional_id, lambda shard: shard.abort(transactional_id))

    def describe(self, transactional_id: str) -> TransactionMetadata:
        if not transactional_id:
            raise KafkaError(ErrorCode.INVALID_REQUEST)
        shard = self.runtime.shard(self.partition_for(transactional_id))
        metadata = shard.current(transactional_id)
        if metadata is None:
            raise KafkaError(ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
        return metadata

    def all(self) -> list[TransactionMetadata]:
        """Returns the metadata of every transactional id that this broker coordinates."""
        return [metadata for shard in self.runtime.shards() for metadata in shard.committed()]

    async def _write[T](self, transactional_id: str, operation: Callable[[TransactionShard], Outcome[T]]) -> T | None:
        self._check_recovered()
        while True:
            try:
                response = await self.runtime.write(self.partition_for(transactional_id), operation)
            except NoProducerId:
                await self._producer_ids().reserve()
            except KafkaError as error:
                if error.code in _FATAL:
                    await self._confirm_leadership(transactional_id)
                raise error_for_client(error) from error
            else:
                # Write local markers before responding, so that the client's next transaction can start immediately.
                if self.markers:
                    self.markers.step()
                return response

    # -- called by the shards (ShardCallbacks)

    def new_producer_id(self) -> int:
        producer_id = self._producer_ids().take()
        if producer_id is None:
            raise NoProducerId
        return producer_id

    def end_transaction(self, transactional_id: str) -> None:
        self.markers.add(transactional_id)

    # -- called by the MarkerLoop

    def ended(self, transactional_id: str) -> tuple[TransactionMetadata, int, bool] | None:
        partition = self.partition_for(transactional_id)
        if not self.runtime.is_active(partition):
            return None  # The coordinator that loads the partition next will write the markers.
        shard = self.runtime.shard(partition)
        metadata = shard.ended(transactional_id)
        if metadata is None:
            return None
        return metadata, self.runtime.epoch(partition), shard.is_committed(metadata) and not self.is_recovering

    def complete(self, metadata: TransactionMetadata) -> None:
        self.runtime.begin(self.partition_for(metadata.transactional_id), lambda shard: shard.complete(metadata))


def _router(local: MarkerWriter, elsewhere: ClusterAccess) -> MarkerRouter:
    return MarkerRouter(elsewhere.node_id, elsewhere.leader_of, local, lambda: elsewhere.others().markers)


def _require_id(transactional_id: str) -> None:
    if not transactional_id:
        raise KafkaError(ErrorCode.INVALID_REQUEST)
