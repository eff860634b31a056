"""Handles share group requests by combining the group coordinator's shards with the persister (KIP-932).

Kafka: the share parts of GroupCoordinatorService.
"""

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Protocol

from pykbroker.broker.coordinator.errors import client_error, error_for_client
from pykbroker.broker.coordinator.group.share.checks import check_share_heartbeat
from pykbroker.broker.coordinator.group.share.errors import message_for
from pykbroker.broker.pending import SLICE, compute, in_turns, pause_after, up_to_many
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.ids import ZERO_UUID, TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.group_shard import GroupShard
    from pykbroker.broker.coordinator.group.modern.member import Partitions
    from pykbroker.broker.coordinator.group.service import GroupCoordinatorService
    from pykbroker.broker.coordinator.group.share.offsets import Alteration, Deletion
    from pykbroker.broker.coordinator.shard import Outcome
    from pykbroker.broker.coordinator.share.persister import Persister
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.pending import Pending
    from pykbroker.broker.request import RequestContext
    from pykbroker.protocol.messages.alter_share_group_offsets import (
        AlterShareGroupOffsetsRequest,
        AlterShareGroupOffsetsResponseTopic,
    )
    from pykbroker.protocol.messages.delete_groups import DeletableGroupResult
    from pykbroker.protocol.messages.delete_share_group_offsets import (
        DeleteShareGroupOffsetsRequest,
        DeleteShareGroupOffsetsResponseTopic,
    )
    from pykbroker.protocol.messages.describe_share_group_offsets import (
        DescribeShareGroupOffsetsRequestTopic,
        DescribeShareGroupOffsetsResponsePartition,
        DescribeShareGroupOffsetsResponseTopic,
    )
    from pykbroker.protocol.messages.initialize_share_group_state import InitializeShareGroupStateRequest
    from pykbroker.protocol.messages.read_share_group_state_summary import PartitionResult, ReadStateSummaryResult
    from pykbroker.protocol.messages.share_group_describe import DescribedGroup
    from pykbroker.protocol.messages.share_group_heartbeat import (
        ShareGroupHeartbeatRequest,
        ShareGroupHeartbeatResponse,
    )


logger = get_logger(__name__)

UNKNOWN_OFFSET = -1


class _Topic(Protocol):
    """A topic entry of any request or response."""

    @property
    def partitions(self) -> Sequence[Any]: ...


class ShareGroupService:
    """The API for share groups. `soon` runs a job in the background.

    `end_offset` returns a partition's high watermark or a Pending for it, and raises KafkaError.
    """

    def __init__(
        self,
        groups: GroupCoordinatorService,
        persister: Persister,
        image: Callable[[], MetadataImage],
        end_offset: Callable[[TopicPartition], int | Pending[int]],
        soon: Callable[[Callable[[], Awaitable[None]]], None],
    ) -> None:
        self._groups = groups
        self._persister = persister
        self._image = image
        self._end_offset = end_offset
        self._soon = soon

    async def _write[T](self, group_id: str, operation: Callable[[GroupShard], Outcome[T]]) -> T:
        """Runs an operation on the group's shard. Raises KafkaError, mapped for clients."""
        return await _await_write(self._groups.runtime.write(self._groups.partition_for(group_id), operation))

    async def _change[T](
        self, group_ids: Sequence[str], operation: Callable[[GroupShard], Outcome[T]], entry_count: int
    ) -> T | None:
        """Runs an operation that rewrites the groups' partition state, in a thread if that state is large.

        The groups must be in the same shard. `entry_count` is the size of the change. Raises KafkaError, which the
        caller must map to an error for clients.
        """
        runtime, partition = self._groups.runtime, self._groups.partition_for(group_ids[0])
        if entry_count + runtime.shard(partition).shares.offsets.topic_count(group_ids) <= SLICE:
            return await runtime.write(partition, operation)
        return await runtime.write_large(partition, operation, lambda shard: shard.shares.offsets.basis(group_ids))

    # -- membership

    async def heartbeat(
        self, ctx: RequestContext, request: ShareGroupHeartbeatRequest
    ) -> ShareGroupHeartbeatResponse:
        """Handles ShareGroupHeartbeat. Raises KafkaError."""
        check_share_heartbeat(request)
        names = request.subscribed_topic_names or ()
        topics = await self._groups.learn(request.group_id, lambda shard: shard.shares.hasher, names)
        response = await self._write(request.group_id, lambda shard: shard.shares.heartbeat(ctx, request, topics))
        self._groups.on_heard(ctx, request.group_id, request.member_id)
        if response.initialize is not None:
            self._soon(partial(self._initialize_quietly, response.initialize))
        return response.response

    async def describe(self, group_ids: Iterable[str]) -> list[DescribedGroup]:
        """Describes share groups, in request order."""
        from pykbroker.protocol.messages.share_group_describe import DescribedGroup

        def message(error: KafkaError) -> str | None:
            return error.message or message_for(client_error(error.code))

        return await self._groups.describe_each(
            group_ids, lambda shard: shard.describe_share_group, DescribedGroup, message
        )

    # -- initialization of partitions

    async def _initialize_quietly(self, request: InitializeShareGroupStateRequest) -> None:
        try:
            await self.initialize(request)
        except KafkaError as error:
            # A heartbeat retries the initialization after group.share.initialize.retry.interval.ms.
            logger.warning("Partitions of share group %s can't be initialized now: %s", request.group_id, error)

    async def initialize(self, request: InitializeShareGroupStateRequest) -> None:
        """Initializes partitions in the persister. Raises KafkaError if the result cannot be recorded."""
        group_id = request.group_id
        failed = await self._request_initialization(request)
        if not failed:
            await self._complete(request)
            return
        logger.error("The persister can't initialize partitions of share group %s: %s", group_id, failed)
        await self._change(
            [group_id],
            lambda shard: shard.shares.initialization.give_up(group_id, _partitions(request)),
            len(request.topics),
        )

    async def _complete(self, request: InitializeShareGroupStateRequest) -> None:
        """Records that the persister has initialized the request's partitions."""
        group_id = request.group_id
        await self._change(
            [group_id],
            lambda shard: shard.shares.initialization.complete(group_id, _partitions(request)),
            _count(request.topics),
        )

    async def _request_initialization(
        self, request: InitializeShareGroupStateRequest
    ) -> dict[tuple[Any, int], tuple[int, str | None]]:
        """Sends the request to the persister. Returns (topic id, partition) → (code, message) for failures."""
        response = await self._persister.initialize_state(request)
        return {
            (result.topic_id, partition.partition): (partition.error_code, partition.error_message)
            for result in response.results
            for partition in result.partitions
            if partition.error_code
        }

    # -- offsets

    async def alter_offsets(
        self, request: AlterShareGroupOffsetsRequest
    ) -> list[AlterShareGroupOffsetsResponseTopic]:
        """Handles AlterShareGroupOffsets. Raises KafkaError for top-level errors."""
        group_id = request.group_id
        if not group_id:
            raise KafkaError(ErrorCode.INVALID_GROUP_ID)
        alteration: Alteration = await _await_write(
            self._change(
                [group_id],
                lambda shard: shard.shares.offsets.alter(group_id, request.topics),
                _count(request.topics),
            )
        )
        if not alteration.request.topics:
            return alteration.rows
        failed = await self._request_initialization(alteration.request)
        if failed:
            await compute(partial(_set_partition_errors, alteration.rows, failed), _count(alteration.rows))
        else:
            await self._complete(alteration.request)
        return alteration.rows

    async def delete_offsets(
        self, request: DeleteShareGroupOffsetsRequest
    ) -> list[DeleteShareGroupOffsetsResponseTopic]:
        """Handles DeleteShareGroupOffsets. Raises KafkaError for top-level errors."""
        group_id = request.group_id
        if not group_id.strip():
            raise KafkaError(ErrorCode.INVALID_GROUP_ID)
        names = [topic.topic_name for topic in request.topics]
        deletion: Deletion = await _await_write(
            self._change([group_id], lambda shard: shard.shares.offsets.begin_delete(group_id, names), len(names))
        )
        if not deletion.partitions:
            return deletion.refused
        errors = await self._delete_state(group_id, deletion.partitions)
        deleted = [topic_id for topic_id in deletion.partitions if topic_id not in errors]
        entries = await in_turns(self._deletion_entry(topic_id, code) for topic_id, code in errors.items())
        if not deleted:
            return [*deletion.refused, *entries]
        plan = await _await_write(
            self._change(
                [group_id], lambda shard: shard.shares.offsets.complete_delete(group_id, deleted), len(deleted)
            )
        )
        done = await in_turns(self._deletion_entry(topic_id, ErrorCode.NONE) for topic_id in deleted if plan)
        return [*done, *deletion.refused, *entries]

    def _deletion_entry(self, topic_id: Any, code: int) -> DeleteShareGroupOffsetsResponseTopic:
        from pykbroker.protocol.messages.delete_share_group_offsets import DeleteShareGroupOffsetsResponseTopic

        topic = self._image().topics.by_id(topic_id)
        return DeleteShareGroupOffsetsResponseTopic(
            topic_id=topic_id,
            topic_name="" if topic is None else topic.name,
            error_code=code,
            error_message=message_for(code),
        )

    async def _delete_state(self, group_id: str, partitions: Partitions) -> dict[Any, int]:
        """Deletes the partitions' state in the persister. Returns an error code for each topic with a failure."""
        from pykbroker.protocol.messages.delete_share_group_state import (
            DeleteShareGroupStateRequest,
            DeleteStateData,
            PartitionData,
        )

        topics = await in_turns(
            DeleteStateData(topic_id=topic_id, partitions=[PartitionData(partition=index) for index in sorted(entries)])
            for topic_id, entries in partitions.items()
        )
        response = await self._persister.delete_state(DeleteShareGroupStateRequest(group_id=group_id, topics=topics))
        return {
            result.topic_id: partition.error_code
            for result in response.results
            for partition in result.partitions
            if partition.error_code
        }

    async def describe_offsets(
        self, group_id: str, topics: Iterable[DescribeShareGroupOffsetsRequestTopic] | None
    ) -> list[DescribeShareGroupOffsetsResponseTopic]:
        """Describes the offsets of `topics`, or of all initialized topics if `topics` is None.

        Raises KafkaError for an error that applies to the whole group.
        """
        wanted: dict[Any, list[int]] = {}
        unknown: list[DescribeShareGroupOffsetsResponseTopic] = []
        if topics is None:
            shard = self._groups.runtime.shard(self._groups.partition_for(group_id))
            partitions = shard.shares.offsets.initialized(group_id)
            wanted = {key: sorted(entries) for key, entries in partitions.items() if self._image().topics.by_id(key)}
        for count, topic in enumerate(topics or (), 1):
            await pause_after(count)
            image = self._image().topics.get(topic.topic_name)
            if image is None:
                unknown.append(_unknown_topic(topic.topic_name, topic.partitions))
            else:
                wanted[image.id] = topic.partitions
        return [*await self._read_summary(group_id, wanted), *unknown] if wanted else unknown

    async def _read_summary(
        self, group_id: str, wanted: dict[Any, list[int]]
    ) -> list[DescribeShareGroupOffsetsResponseTopic]:
        from pykbroker.protocol.messages.describe_share_group_offsets import DescribeShareGroupOffsetsResponseTopic
        from pykbroker.protocol.messages.read_share_group_state_summary import (
            PartitionData,
            ReadShareGroupStateSummaryRequest,
            ReadStateSummaryData,
        )

        names = {topic_id: self._image().topics.ids[topic_id].name for topic_id in wanted}
        topics = await in_turns(
            ReadStateSummaryData(topic_id=topic_id, partitions=[PartitionData(partition=index) for index in entries])
            for topic_id, entries in wanted.items()
        )
        response = await self._persister.read_summary(
            ReadShareGroupStateSummaryRequest(group_id=group_id, topics=topics)
        )
        ends = await self._end_offsets(names, response.results)
        described = []
        count = 0
        for result in response.results:
            topic_id = result.topic_id
            topic = DescribeShareGroupOffsetsResponseTopic(topic_id=topic_id, topic_name=names[topic_id])
            described.append(topic)
            for partition in result.partitions:
                topic.partitions.append(await _partition_entry(partition, ends.get((topic_id, partition.partition))))
                count += 1
                await pause_after(count)
        return described

    async def _end_offsets(
        self, names: Mapping[Any, str], results: Iterable[ReadStateSummaryResult]
    ) -> dict[tuple[Any, int], int | Pending[int] | KafkaError]:
        """Starts concurrent end offset lookups for the partitions whose lag can be computed."""
        end_offsets: dict[tuple[Any, int], int | Pending[int] | KafkaError] = {}
        count = 0
        for result in results:
            for partition in result.partitions:
                count += 1
                await pause_after(count)
                if partition.error_code or UNKNOWN_OFFSET in (
                    partition.start_offset,
                    partition.delivery_complete_count,
                ):
                    continue
                try:
                    end: int | Pending[int] | KafkaError = self._end_offset(
                        TopicPartition(names[result.topic_id], partition.partition)
                    )
                except KafkaError as error:
                    drop_traceback(error)
                    end = error
                end_offsets[result.topic_id, partition.partition] = end
        return end_offsets

    # -- deleting groups

    async def delete_groups(self, ctx: RequestContext, group_ids: Iterable[str]) -> list[DeletableGroupResult]:
        """Deletes groups of any type, after deleting any share state. `group_ids` must be distinct."""
        from pykbroker.protocol.messages.delete_groups import DeletableGroupResult

        by_partition: dict[int, list[str]] = {}
        for count, group_id in enumerate(group_ids, 1):
            by_partition.setdefault(self._groups.partition_for(group_id), []).append(group_id)
            await pause_after(count)
        entries: list[DeletableGroupResult] = []
        for ids in _in_slices(by_partition.values()):
            errors = await self._delete_states_of(ids)
            entries.extend(
                DeletableGroupResult(group_id=group_id, error_code=code) for group_id, code in errors.items()
            )
            left = [group_id for group_id in ids if group_id not in errors]
            if left:
                entries.extend(await self._groups.delete_groups(ctx, left))
            await pause_after(len(ids))
        return entries

    async def _delete_states_of(self, group_ids: list[str]) -> dict[str, int]:
        """Deletes the share state of groups in one shard. Returns an error code for each group that must be kept."""
        try:
            results = await _await_write(
                self._change(
                    group_ids, lambda shard: shard.shares.offsets.begin_delete_groups(group_ids), len(group_ids)
                )
            )
        except KafkaError as error:
            return dict.fromkeys(group_ids, error.code)
        errors: dict[str, int] = {}
        for group_id, outcome in results.items():
            if isinstance(outcome, int):
                errors[group_id] = outcome
                continue
            failed = await self._delete_state(group_id, outcome)
            if failed:
                logger.error("The persister can't delete the state of share group %s: %s", group_id, failed)
                errors[group_id] = next(iter(failed.values()))
        return errors


async def _await_write[T](writing: Awaitable[T | None]) -> T:
    """Awaits a write and returns its response. Raises KafkaError, mapped for clients."""
    try:
        response = await writing
    except KafkaError as error:
        raise error_for_client(error) from error
    if response is None:
        raise RuntimeError("an operation of the group coordinator gave no response")
    return response


def _in_slices(lists: Iterable[list[str]]) -> Iterator[list[str]]:
    for ids in lists:
        for start in range(0, len(ids), SLICE):
            yield ids[start : start + SLICE]


def _count(topics: Iterable[_Topic]) -> int:
    """Counts topics and partitions. Stops counting once the number is large enough to need a thread."""
    return up_to_many(len(topic.partitions) + 1 for topic in topics)


def _set_partition_errors(
    topics: Iterable[AlterShareGroupOffsetsResponseTopic], failed: dict[tuple[Any, int], tuple[int, str | None]]
) -> None:
    for topic in topics:
        for partition in topic.partitions:
            if not partition.error_code and (topic.topic_id, partition.partition_index) in failed:
                partition.error_code, partition.error_message = failed[topic.topic_id, partition.partition_index]


def _partitions(request: InitializeShareGroupStateRequest) -> Partitions:
    return {
        topic.topic_id: frozenset(partition.partition for partition in topic.partitions) for topic in request.topics
    }


async def _partition_entry(
    entry: PartitionResult, end: int | Pending[int] | KafkaError | None
) -> DescribeShareGroupOffsetsResponsePartition:
    """Builds a partition's response entry. A persister error becomes an unknown offset, as in OffsetFetch."""
    from pykbroker.protocol.messages.describe_share_group_offsets import DescribeShareGroupOffsetsResponsePartition

    partition_result = DescribeShareGroupOffsetsResponsePartition(
        partition_index=entry.partition, start_offset=UNKNOWN_OFFSET
    )
    if entry.error_code:
        return partition_result
    partition_result.start_offset, partition_result.leader_epoch = entry.start_offset, entry.leader_epoch
    if end is None:
        return partition_result
    try:
        if isinstance(end, KafkaError):
            raise end
        offset = end if isinstance(end, int) else await end.wait()
    except KafkaError as error:
        return DescribeShareGroupOffsetsResponsePartition(
            partition_index=entry.partition, error_code=error.code, error_message=message_for(error.code)
        )
    partition_result.lag = offset - entry.start_offset - entry.delivery_complete_count
    return partition_result


def _unknown_topic(name: str, partitions: Iterable[int]) -> DescribeShareGroupOffsetsResponseTopic:
    from pykbroker.protocol.messages.describe_share_group_offsets import (
        DescribeShareGroupOffsetsResponsePartition,
        DescribeShareGroupOffsetsResponseTopic,
    )

    entries = [
        DescribeShareGroupOffsetsResponsePartition(partition_index=index, start_offset=UNKNOWN_OFFSET)
        for index in partitions
    ]
    return DescribeShareGroupOffsetsResponseTopic(topic_name=name, topic_id=ZERO_UUID, partitions=entries)
