"""Commits, deletes and expires offsets (the write side of OffsetMetadataManager). KIP-211, 496, 848."""

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from pykbroker.broker.coordinator.group.classic.group import (
    COMPLETING_REBALANCE,
    EMPTY,
    PREPARING_REBALANCE,
    STABLE,
    ClassicGroup,
)
from pykbroker.broker.coordinator.group.classic.records import new_classic_group_record
from pykbroker.broker.coordinator.group.consumer.checks import check_commit
from pykbroker.broker.coordinator.group.consumer.group import ConsumerGroup
from pykbroker.broker.coordinator.group.group_types import SHARE, STREAMS
from pykbroker.broker.coordinator.group.groups import Groups
from pykbroker.broker.coordinator.group.offset.offset_and_metadata import NO_EXPIRATION, OffsetAndMetadata
from pykbroker.broker.coordinator.group.offset.offsets import GroupOffsetTable
from pykbroker.broker.coordinator.group.offset.plain_commit import PartitionCommit, PlainCommit
from pykbroker.broker.coordinator.group.offset.records import offset_record, offset_tombstone
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome, Producer
from pykbroker.errors import KafkaError
from pykbroker.events.journal import note
from pykbroker.events.offsets import MAX_PARTITIONS, OffsetsExpired
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_offset_commit import Committer
from pykbroker.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from pykbroker.protocol.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteRequestTopic,
    OffsetDeleteResponse,
    OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
)
from pykbroker.protocol.messages.txn_offset_commit import (
    TxnOffsetCommitRequest,
    TxnOffsetCommitRequestPartition,
    TxnOffsetCommitRequestTopic,
    TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic,
)

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.classic.rebalance import Rebalancer
    from pykbroker.broker.coordinator.group.groups import Group
    from pykbroker.broker.coordinator.group.share.group import ShareGroup
    from pykbroker.broker.coordinator.group.streams.group import StreamsGroup
    from pykbroker.clock import Clock

Written: TypeAlias = Iterator[tuple[str, Uuid, int]]  # (topic name, topic id, partition)
AnyCommit: TypeAlias = OffsetCommitRequest | TxnOffsetCommitRequest

# From these versions on, clients understand the error codes of KIP-848.
FIRST_VERSION_WITH_GROUP_NOT_FOUND: Final = 9
FIRST_TRANSACTIONAL_VERSION_WITH_EPOCHS: Final = 6
DEFAULT_RETENTION: Final = -1


class OffsetWriter:
    """Validates offset operations and builds their records. Stateless."""

    __slots__ = (
        "_clock",
        "_groups",
        "_is_before_kafka_4",
        "_max_metadata",
        "_rebalancer",
        "_restored_ms",
        "_retention_ms",
        "_table",
        "_value_version",
    )

    def __init__(
        self,
        clock: Clock,
        groups: Groups,
        table: GroupOffsetTable,
        rebalancer: Rebalancer,
        *,
        is_before_kafka_4: bool,
        value_version: int,
        max_metadata: int,
        retention_ms: int,
        restored_ms: Callable[[], int | None],
    ) -> None:
        self._clock = clock
        self._groups = groups
        self._table = table
        self._rebalancer = rebalancer
        self._is_before_kafka_4 = is_before_kafka_4
        self._value_version = value_version
        self._max_metadata = max_metadata
        self._retention_ms = retention_ms
        self._restored_ms = restored_ms

    # -- OffsetCommit

    def commit(self, api_version: int, request: OffsetCommitRequest) -> Outcome[OffsetCommitResponse]:
        """Handles OffsetCommit. Each topic must exist and have both its name and its id set.

        Raises KafkaError for an error that applies to the whole group.
        """
        self._validate(api_version, request, self._written(request))
        out = self._offset_records(request)
        if not out.records:
            self._create_group(request.group_id, out)
        return out

    def records_of(self, request: AnyCommit) -> list[CoordinatorRecord]:
        """Returns the offset records that a commit would write. Changes nothing, and does not check the member."""
        if isinstance(request, TxnOffsetCommitRequest):
            return self._transactional_records(request).records
        return self._offset_records(request).records

    def _offset_records(self, request: OffsetCommitRequest) -> Outcome[OffsetCommitResponse]:
        now_ms = self._clock.wall_ms()
        expires = NO_EXPIRATION
        if request.retention_time_ms != DEFAULT_RETENTION:
            expires = _int64(now_ms + request.retention_time_ms)
        out: Outcome[OffsetCommitResponse] = Outcome()
        out.response = OffsetCommitResponse(
            topics=[self._commit_topic(request.group_id, topic, now_ms, expires, out) for topic in request.topics]
        )
        return out

    def _create_group(self, group_id: str, out: Outcome[Any]) -> None:
        """Creates a missing group for a valid commit that stores no offset, as Kafka does."""
        if group_id not in self._groups:
            out.records.append(new_classic_group_record(ClassicGroup(group_id, self._clock.wall_ms())))

    def _commit_topic(
        self, group_id: str, topic: OffsetCommitRequestTopic, now_ms: int, expires: int, out: Outcome[Any]
    ) -> OffsetCommitResponseTopic:
        entries = []
        for partition in topic.partitions:
            code = 0
            if partition.committed_metadata and self._is_too_large(partition):
                code = ErrorCode.OFFSET_METADATA_TOO_LARGE
            else:
                record = offset_record(
                    group_id,
                    topic.name,
                    partition.partition_index,
                    offset=partition.committed_offset,
                    leader_epoch=partition.committed_leader_epoch,
                    metadata=partition.committed_metadata or "",
                    committed_at=now_ms if partition.commit_timestamp == -1 else partition.commit_timestamp,
                    expires_at=expires,
                    topic_id=topic.topic_id,
                    version=self._value_version,
                )
                out.records.append(record)
            entries.append(OffsetCommitResponsePartition(partition.partition_index, code))
        return OffsetCommitResponseTopic(topic.name, topic.topic_id, entries)

    def _is_too_large(self, partition: OffsetCommitRequestPartition | TxnOffsetCommitRequestPartition) -> bool:
        """Returns whether the offset metadata exceeds the limit, counted in UTF-16 units as in Kafka."""
        metadata = partition.committed_metadata
        if not metadata or len(metadata) * 2 <= self._max_metadata:
            return False
        return len(metadata.encode("utf-16-le", "surrogatepass")) // 2 > self._max_metadata

    def commit_plain(self, api_version: int, committer: Committer, entries: list[PartitionCommit]) -> Outcome[None]:
        """Commits offsets that have no metadata string (fast path).

        The caller builds the response. Raises KafkaError.
        """
        self._validate(api_version, committer, ((topic.name, topic.id, index) for topic, index, _, _ in entries))
        out: Outcome[None] = Outcome()
        out.encoded = PlainCommit(committer.group_id, entries, self._clock.wall_ms(), self._value_version)
        return out

    def _written(self, request: AnyCommit) -> Written:
        """Yields the request's partitions, except those whose metadata is too large."""
        return (
            (topic.name, topic.topic_id, partition.partition_index)
            for topic in request.topics
            for partition in topic.partitions
            if not self._is_too_large(partition)
        )

    def _validate(self, api_version: int, request: Committer | OffsetCommitRequest, written: Written) -> None:
        group = self._groups.get(request.group_id)
        if group is None:
            if request.generation_id_or_member_epoch < 0:
                return  # The group does not exist yet. Replaying this commit creates it, without members.
            if api_version >= FIRST_VERSION_WITH_GROUP_NOT_FOUND and not self._is_before_kafka_4:
                raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {request.group_id} not found.")
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        if isinstance(group, ClassicGroup):
            self._validate_classic(group, request)
        elif isinstance(group, ConsumerGroup):
            check_commit(
                group,
                request.member_id,
                request.group_instance_id,
                request.generation_id_or_member_epoch,
                written,
                transactional=False,
                version=api_version,
            )
        elif group.group_type == STREAMS:
            self._validate_streams(group, request, written, transactional=False, version=api_version)
        else:
            raise _not_a_consumer_group(group)

    def _validate_classic(self, group: ClassicGroup, request: Committer | OffsetCommitRequest) -> None:
        generation, member_id = request.generation_id_or_member_epoch, request.member_id
        if generation < 0 and group.state == EMPTY:
            return
        if generation < 0 and not member_id and request.group_instance_id is None:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)  # only members may commit to a non-empty group
        member = group.validate_member(member_id, request.group_instance_id)
        if generation != group.generation_id:
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION)
        if group.state == COMPLETING_REBALANCE:
            # The member has not received its new assignment yet, so its partitions may have moved.
            raise KafkaError(ErrorCode.REBALANCE_IN_PROGRESS)
        if group.state in (STABLE, PREPARING_REBALANCE):
            self._rebalancer.restart_session(member)

    # -- TxnOffsetCommit

    def commit_transactional(
        self, api_version: int, request: TxnOffsetCommitRequest, guard: object | None
    ) -> Outcome[TxnOffsetCommitResponse]:
        """Writes offsets that become visible when the producer's transaction commits. Raises KafkaError.

        Topics must exist and have name and id set.
        """
        self._validate_transactional(api_version, request)
        out = self._transactional_records(request)
        if out.records:
            out.producer = Producer(request.producer_id, request.producer_epoch, guard)
        else:
            self._create_group(request.group_id, out)
        return out

    def _transactional_records(self, request: TxnOffsetCommitRequest) -> Outcome[TxnOffsetCommitResponse]:
        out: Outcome[TxnOffsetCommitResponse] = Outcome()
        out.response = TxnOffsetCommitResponse(
            topics=[
                TxnOffsetCommitResponseTopic(
                    name=topic.name,
                    topic_id=topic.topic_id,
                    partitions=[
                        self._commit_partition(request.group_id, topic, partition, out)
                        for partition in topic.partitions
                    ],
                )
                for topic in request.topics
            ]
        )
        return out

    def _commit_partition(
        self,
        group_id: str,
        topic: TxnOffsetCommitRequestTopic,
        entry: TxnOffsetCommitRequestPartition,
        out: Outcome[Any],
    ) -> TxnOffsetCommitResponsePartition:
        code = ErrorCode.NONE
        if self._is_too_large(entry):
            code = ErrorCode.OFFSET_METADATA_TOO_LARGE
        else:
            record = offset_record(
                group_id,
                topic.name,
                entry.partition_index,
                offset=entry.committed_offset,
                leader_epoch=entry.committed_leader_epoch,
                metadata=entry.committed_metadata or "",
                committed_at=self._clock.wall_ms(),
                topic_id=topic.topic_id,
                version=self._value_version,
            )
            out.records.append(record)
        return TxnOffsetCommitResponsePartition(partition_index=entry.partition_index, error_code=code)

    def _validate_transactional(self, api_version: int, request: TxnOffsetCommitRequest) -> None:
        """Checks that the committer is a member of the current generation (KIP-447). Old clients send no member id."""
        knows_epochs = api_version >= FIRST_TRANSACTIONAL_VERSION_WITH_EPOCHS
        group = self._groups.get(request.group_id)
        if group is None:
            if request.generation_id_or_member_epoch >= 0:
                if self._is_before_kafka_4:
                    raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
                raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND if knows_epochs else ErrorCode.ILLEGAL_GENERATION)
            return
        try:
            self._validate_owner(group, request)
        except KafkaError as error:
            if error.code != ErrorCode.STALE_MEMBER_EPOCH or knows_epochs:
                raise
            raise KafkaError(ErrorCode.ILLEGAL_GENERATION) from error

    def _validate_owner(self, group: Group, request: TxnOffsetCommitRequest) -> None:
        epoch = request.generation_id_or_member_epoch
        if isinstance(group, ConsumerGroup):
            self._validate_consumer(group, request)
        elif group.group_type == SHARE:
            raise _not_a_consumer_group(group)
        elif group.group_type == STREAMS:
            self._validate_streams(group, request, self._written(request), transactional=True, version=0)
        elif epoch >= 0 or request.member_id or request.group_instance_id is not None:
            if epoch < 0 and group.state == EMPTY:
                return
            group.validate_member(request.member_id, request.group_instance_id)
            if epoch != group.generation_id:
                raise KafkaError(ErrorCode.ILLEGAL_GENERATION)

    def _validate_consumer(self, group: ConsumerGroup, request: TxnOffsetCommitRequest) -> None:
        check_commit(
            group,
            request.member_id,
            request.group_instance_id,
            request.generation_id_or_member_epoch,
            self._written(request),
            transactional=True,
            version=0,
        )

    def _validate_streams(
        self,
        group: StreamsGroup,
        request: Committer | OffsetCommitRequest | TxnOffsetCommitRequest,
        written: Written,
        *,
        transactional: bool,
        version: int,
    ) -> None:
        from pykbroker.broker.coordinator.group.streams.checks import check_commit as check_streams_commit

        check_streams_commit(
            group,
            request.member_id,
            request.group_instance_id,
            request.generation_id_or_member_epoch,
            ((topic, partition) for topic, _, partition in written),
            transactional=transactional,
            version=version,
        )

    # -- OffsetDelete

    def delete(self, request: OffsetDeleteRequest) -> Outcome[OffsetDeleteResponse]:
        """Handles OffsetDelete. Raises KafkaError GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP."""
        group = self._groups.require(request.group_id)
        if isinstance(group, ClassicGroup) and not group.is_empty and not group.uses_consumer_protocol:
            raise KafkaError(ErrorCode.NON_EMPTY_GROUP)
        if group.group_type == SHARE:
            raise _not_a_consumer_group(group)
        out: Outcome[OffsetDeleteResponse] = Outcome()
        out.response = OffsetDeleteResponse(topics=[self._delete_topic(group, topic, out) for topic in request.topics])
        return out

    def _delete_topic(
        self, group: Group, topic: OffsetDeleteRequestTopic, out: Outcome[Any]
    ) -> OffsetDeleteResponseTopic:
        subscribed = is_subscribed(group, topic.name)
        code = ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC if subscribed else ErrorCode.NONE
        entries = []
        for partition in topic.partitions:
            index = partition.partition_index
            entries.append(OffsetDeleteResponsePartition(partition_index=index, error_code=code))
            if not subscribed and self._has_offset(group.group_id, TopicPartition(topic.name, index)):
                out.records.append(offset_tombstone(group.group_id, topic.name, index))
        return OffsetDeleteResponseTopic(name=topic.name, partitions=entries)

    def _has_offset(self, group_id: str, tp: TopicPartition) -> bool:
        return self._table.offsets.get(group_id, tp) is not None or self._table.is_pending(group_id, tp)

    def delete_all(self, group_id: str) -> list[CoordinatorRecord]:
        """Returns tombstones for all offsets of a group, including those in open transactions."""
        return [offset_tombstone(group_id, tp.topic, tp.partition) for tp in self._table.known_partitions(group_id)]

    def topics_deleted(self, topics: Iterable[tuple[str, Uuid]]) -> Iterator[list[CoordinatorRecord]]:
        """Yields tombstones for the offsets of deleted `topics` (name, id), in parts."""
        for part in self._table.of_topics(topics):
            yield [offset_tombstone(group_id, tp.topic, tp.partition) for group_id, tp in part]

    # -- expiration

    def expire(self, group: Group, records: list[CoordinatorRecord]) -> bool:
        """Adds tombstones for the group's expired offsets to `records`. Returns whether no offsets remain."""
        group_id = group.group_id
        offsets = self._table.offsets.of_group(group_id)
        if offsets is None:
            return not self._table.has_open_transactions(group_id)
        now_ms = self._clock.wall_ms()
        nothing_left = not self._table.has_open_transactions(group_id)
        expired = []
        for tp, offset in offsets.items():
            if self._is_expired(group, tp, offset, now_ms):
                records.append(offset_tombstone(group_id, tp.topic, tp.partition))
                if offset.expire_timestamp == NO_EXPIRATION:
                    expired.append(tp)
            else:
                nothing_left = False
        if expired:
            note(OffsetsExpired(group_id, frozenset(expired[:MAX_PARTITIONS]), self._retention_ms))
        return nothing_left

    def _is_expired(self, group: Group, tp: TopicPartition, offset: OffsetAndMetadata, now_ms: int) -> bool:
        base = expiration_base(group, offset)
        if base is None or is_subscribed(group, tp.topic) or self._table.is_pending(group.group_id, tp):
            return False
        retention_ms = self._retention_ms
        if offset.expire_timestamp != NO_EXPIRATION:
            base, retention_ms = offset.commit_timestamp, offset.expire_timestamp - offset.commit_timestamp
        if (restored_ms := self._restored_ms()) is not None:  # the age of a snapshot does not count
            base = max(base, restored_ms)
        return now_ms - base >= retention_ms


def expiration_base(group: Group, offset: OffsetAndMetadata) -> int | None:
    """Returns the timestamp from which the offset's retention time counts (OffsetExpirationCondition).

    Returns None if the offset cannot expire in the group's current state.
    """
    if not isinstance(group, ClassicGroup):
        return offset.commit_timestamp
    if group.protocol_type is None:
        return offset.commit_timestamp
    if group.state == EMPTY:
        return group.state_timestamp if group.state_timestamp >= 0 else offset.commit_timestamp
    if group.uses_consumer_protocol and group.subscribed_topics is not None and group.state == STABLE:
        return offset.commit_timestamp
    return None


def _int64(value: int) -> int:
    """Wraps `value` to a signed 64-bit integer, so that huge retention times overflow as in Java."""
    return (value + 2**63) % 2**64 - 2**63


def is_subscribed(group: Group, topic: str) -> bool:
    return group.is_subscribed_to(topic)


def _not_a_consumer_group(group: ShareGroup) -> KafkaError:
    return KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group.group_id} is not a consumer group.")
