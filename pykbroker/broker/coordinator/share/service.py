"""Routes share state requests to the shards of `__share_group_state` on this broker (ShareCoordinatorService).

Each share partition in a request is handled separately and has its own error code.
"""

import logging
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any, Final, Protocol

from pykbroker.broker.coordinator.context import Settings
from pykbroker.broker.coordinator.errors import client_error
from pykbroker.broker.coordinator.runtime_loop import CoordinatorRuntime
from pykbroker.broker.coordinator.share.errors import ShareStateRejected
from pykbroker.broker.coordinator.share.share_partition_key import SharePartitionKey
from pykbroker.broker.metadata.topic_names import SHARE_GROUP_STATE_TOPIC
from pykbroker.broker.pending import Pending, pause_after
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.hashes import partition_for_id

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.coordinator.partition_writer import PartitionWriter
    from pykbroker.broker.coordinator.shard import Outcome
    from pykbroker.broker.coordinator.share.share_group_offset import ShareGroupOffset
    from pykbroker.broker.coordinator.share.share_shard import ShareCoordinatorShard
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.clock import Clock
    from pykbroker.ids import Uuid
    from pykbroker.protocol.messages.delete_share_group_state import (
        DeleteShareGroupStateRequest,
        DeleteShareGroupStateResponse,
    )
    from pykbroker.protocol.messages.initialize_share_group_state import (
        InitializeShareGroupStateRequest,
        InitializeShareGroupStateResponse,
    )
    from pykbroker.protocol.messages.read_share_group_state import (
        ReadShareGroupStateRequest,
        ReadShareGroupStateResponse,
    )
    from pykbroker.protocol.messages.read_share_group_state_summary import (
        ReadShareGroupStateSummaryRequest,
        ReadShareGroupStateSummaryResponse,
    )
    from pykbroker.protocol.messages.write_share_group_state import (
        WriteShareGroupStateRequest,
        WriteShareGroupStateResponse,
    )

logger = get_logger(__name__)


_ELSEWHERE: Final = frozenset((ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.NOT_COORDINATOR))
_MESSAGES: Final[dict[int, str]] = {
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: "This server does not host this topic-partition.",
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS: "The coordinator is loading and hence can't process requests.",
    ErrorCode.NOT_LEADER_OR_FOLLOWER: (
        "For requests intended only for the leader, this error indicates that the broker is not the current leader. "
        "For requests intended for any replica, this error indicates that the broker is not a replica of the topic "
        "partition."
    ),
    ErrorCode.REQUEST_TIMED_OUT: "The request timed out.",
    ErrorCode.NOT_COORDINATOR: "This is not the correct coordinator.",
    ErrorCode.FENCED_LEADER_EPOCH: "The leader epoch in the request is older than the epoch on the broker.",
    ErrorCode.FENCED_STATE_EPOCH: ("The coordinator rejected the request because the state epoch did not match."),
}


class PartitionEntry(Protocol):
    """The PartitionData of any share state request."""

    partition: int


class TopicEntry[P: "PartitionEntry"](Protocol):
    """A topic and its partitions in any share state request."""

    topic_id: Uuid
    partitions: list[P]


class ShareCoordinatorService:
    """Implements Persister for the shards on this broker. `runtime.run()` must run in a nursery.

    `partitions` returns the partition count of `__share_group_state`, or None if the topic does not exist.
    """

    shard_module = "pykbroker.broker.coordinator.share.share_shard"

    def __init__(
        self,
        config: BrokerConfig,
        clock: Clock,
        writer: PartitionWriter,
        *,
        partitions: Callable[[], int | None],
        image: Callable[[], MetadataImage],
    ) -> None:
        self._config = config
        self._clock = clock
        self._topic_partitions = partitions
        self._partitions: int | None = None
        self._image = image
        self._writer = writer
        self._pruned: dict[int, int] = {}  # partition → offset up to which its log was pruned
        settings = Settings(
            "share",
            config.share_coordinator_state_topic_compression_codec,
            config.share_coordinator_write_timeout_ms / 1000,
            config.share_coordinator_load_buffer_size,
            linger=config.share_coordinator_append_linger_ms / 1000,
        )
        self.runtime: CoordinatorRuntime[ShareCoordinatorShard] = CoordinatorRuntime(
            SHARE_GROUP_STATE_TOPIC, self._new_shard, writer, clock, settings
        )

    def _new_shard(self) -> ShareCoordinatorShard:
        # Imported lazily, because most brokers never see a share group.
        from pykbroker.broker.coordinator.share.share_shard import ShareCoordinatorShard

        return ShareCoordinatorShard(self._config, self._clock, self._partition_count)

    def _partition_count(self, topic_id: Uuid) -> int | None:
        topic = self._image().topics.by_id(topic_id)
        return None if topic is None else len(topic.partitions)

    # -- elections, from the metadata image

    def on_elected(self, partition: int, leader_epoch: int) -> None:
        self.runtime.elect(partition, leader_epoch)

    def on_resigned(self, partition: int, leader_epoch: int | None) -> None:
        self._pruned.pop(partition, None)
        self.runtime.resign(partition, leader_epoch)

    def on_topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Iterable[None]:
        topic_ids = frozenset(topic_id for _, topic_id in topics)
        self.runtime.write_all(lambda shard: shard.delete_state_of_topics(topic_ids))
        return ()

    def partition_for(self, key: SharePartitionKey) -> int:
        """Returns the partition of `__share_group_state` that stores `key`.

        The topic's partition count is cached, so that keys do not move if partitions are added.
        """
        if self._partitions is None:
            self._partitions = self._topic_partitions()
        return partition_for_id(str(key), self._partitions or self._config.share_coordinator_state_topic_num_partitions)

    # -- log maintenance

    def snapshot_cold_partitions(self) -> None:
        self.runtime.write_all(lambda shard: shard.snapshot_cold_partitions())

    async def prune(self) -> None:
        """Deletes the records before the oldest snapshot that is still needed, in every loaded partition."""
        for partition in self.runtime.partitions():
            try:
                await self._prune(partition)
            except KafkaError as error:
                level = logging.DEBUG if error.code in _ELSEWHERE else logging.ERROR
                logger.log(level, "%s-%d can't be pruned: %s", SHARE_GROUP_STATE_TOPIC, partition, error)

    async def _prune(self, partition: int) -> None:
        offset = await self.runtime.write(partition, lambda shard: shard.last_redundant_offset())
        if offset is None or self._pruned.get(partition) == offset:
            return
        self._writer.delete_records(TopicPartition(SHARE_GROUP_STATE_TOPIC, partition), offset)
        self._pruned[partition] = offset

    # -- Persister

    async def initialize_state(
        self, request: InitializeShareGroupStateRequest
    ) -> InitializeShareGroupStateResponse:
        from pykbroker.protocol.messages import initialize_share_group_state as api

        results = await self._each(
            "initialize share group state",
            request.group_id,
            request.topics,
            lambda shard, key, entry: shard.initialize_state(key, entry),
            lambda entry, _: api.PartitionResult(entry.partition),
            api.PartitionResult,
        )
        return api.InitializeShareGroupStateResponse(
            results=[api.InitializeStateResult(topic_id, entries) for topic_id, entries in results]
        )

    async def read_state(self, request: ReadShareGroupStateRequest) -> ReadShareGroupStateResponse:
        from pykbroker.protocol.messages import read_share_group_state as api

        def partition_result(entry: api.PartitionData, offset: ShareGroupOffset | None) -> api.PartitionResult:
            if offset is None:
                raise RuntimeError("ReadShareGroupState without state")
            batches = [api.StateBatch(first, last, state, count) for first, last, count, state in offset.batches]
            return api.PartitionResult(
                entry.partition,
                state_epoch=offset.state_epoch,
                start_offset=offset.start_offset,
                state_batches=batches,
            )

        results = await self._each(
            "read share group state",
            request.group_id,
            _complete(request.topics),
            lambda shard, key, entry: shard.read_state(key, entry),
            partition_result,
            api.PartitionResult,
        )
        return api.ReadShareGroupStateResponse(
            results=[api.ReadStateResult(topic_id, entries) for topic_id, entries in results]
        )

    async def write_state(self, request: WriteShareGroupStateRequest) -> WriteShareGroupStateResponse:
        from pykbroker.protocol.messages import write_share_group_state as api

        results = await self._each(
            "write share group state",
            request.group_id,
            _complete(request.topics),
            lambda shard, key, entry: shard.write_state(key, entry),
            lambda entry, _: api.PartitionResult(entry.partition),
            api.PartitionResult,
        )
        return api.WriteShareGroupStateResponse(
            results=[api.WriteStateResult(topic_id, entries) for topic_id, entries in results]
        )

    async def delete_state(self, request: DeleteShareGroupStateRequest) -> DeleteShareGroupStateResponse:
        from pykbroker.protocol.messages import delete_share_group_state as api

        results = await self._each(
            "delete share group state",
            request.group_id,
            _complete(request.topics),
            lambda shard, key, _: shard.delete_state(key),
            lambda entry, _: api.PartitionResult(entry.partition),
            api.PartitionResult,
        )
        return api.DeleteShareGroupStateResponse(
            results=[api.DeleteStateResult(topic_id, entries) for topic_id, entries in results]
        )

    async def read_summary(self, request: ReadShareGroupStateSummaryRequest) -> ReadShareGroupStateSummaryResponse:
        from pykbroker.protocol.messages import read_share_group_state_summary as api

        def partition_result(entry: api.PartitionData, offset: ShareGroupOffset | None) -> api.PartitionResult:
            if offset is None:
                return api.PartitionResult(entry.partition, start_offset=-1)
            return api.PartitionResult(
                entry.partition,
                state_epoch=offset.state_epoch,
                leader_epoch=offset.leader_epoch,
                start_offset=offset.start_offset,
                delivery_complete_count=offset.delivery_complete_count,
            )

        results = await self._each(
            "read share group state summary",
            request.group_id,
            _complete(request.topics),
            lambda shard, key, _: shard.read_summary(key),
            partition_result,
            api.PartitionResult,
        )
        return api.ReadShareGroupStateSummaryResponse(
            results=[api.ReadStateSummaryResult(topic_id, entries) for topic_id, entries in results]
        )

    # -- one request, many share partitions

    async def _each[P: "PartitionEntry", T, R](
        self,
        action: str,
        group_id: str,
        topics: Sequence[TopicEntry[P]],
        operation: Callable[[ShareCoordinatorShard, SharePartitionKey, P], Outcome[T]],
        build_result: Callable[[P, T | None], R],
        error_result: Callable[[int, int, str], R],
    ) -> Iterable[tuple[Uuid, list[R]]]:
        """Starts `operation` for every partition, then waits for all results.

        A partition that is listed twice gets the result of its last entry.
        """
        if not group_id:
            return []
        begun: dict[Uuid, dict[int, Callable[[], Awaitable[R]]]] = {}
        count = 0
        for topic in topics:
            for partition_entry in topic.partitions:
                count += 1
                await pause_after(8 * count)  # yield more often, because each partition may need its own append
                key = SharePartitionKey(group_id, topic.topic_id, partition_entry.partition)
                finish = self._begin(action, key, partition_entry, operation, build_result, error_result)
                begun.setdefault(topic.topic_id, {})[partition_entry.partition] = finish
        results: list[tuple[Uuid, list[R]]] = []
        for topic_id, entries in begun.items():
            outcomes = []
            for partition in list(entries):
                # Pop each entry, so that the memory of a huge request is freed gradually.
                outcomes.append(await entries.pop(partition)())
                count += 1
                await pause_after(count)
            results.append((topic_id, outcomes))
        return results

    def _begin[P: "PartitionEntry", T, R](
        self,
        action: str,
        key: SharePartitionKey,
        entry: P,
        operation: Callable[[ShareCoordinatorShard, SharePartitionKey, P], Outcome[T]],
        build_result: Callable[[P, T | None], R],
        error_result: Callable[[int, int, str], R],
    ) -> Callable[[], Awaitable[R]]:
        error: KafkaError | None = None
        waiter: Pending[None] | None = None
        response: T | None = None
        try:
            outcome, waiter = self.runtime.begin(self.partition_for(key), lambda shard: operation(shard, key, entry))
            response = outcome.response
        except KafkaError as caught:
            error = caught.with_traceback(None)  # avoids a reference cycle through this frame

        async def finish() -> R:
            problem = error
            if waiter is not None:
                try:
                    await waiter.wait()
                except KafkaError as caught:
                    problem = caught.with_traceback(None)
            if problem is None:
                return build_result(entry, response)
            return error_result(entry.partition, *_client_code_and_message(action, problem))

        return finish


def _complete(topics: list[Any]) -> list[Any]:
    """Returns `topics`, or an empty list if any topic has no partitions."""
    return topics if all(topic.partitions for topic in topics) else []


def _client_code_and_message(action: str, error: KafkaError) -> tuple[int, str]:
    """Returns the error code and message to send to the client."""
    message = error.message or _MESSAGES.get(error.code, str(error))
    if isinstance(error, ShareStateRejected):
        return error.code, message
    return client_error(error.code), f"Unable to {action}: {message}"
