"""State of share groups ↔ their records (GroupCoordinatorRecordHelpers, ShareGroupMember.Builder.updateWith)."""

from collections.abc import Iterable, Mapping

from pykbroker.broker.coordinator.group.modern.member import MemberState, Partitions, in_order
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.member import ShareMember
from pykbroker.broker.coordinator.group.share.state import SharePartitionStates, TopicState, TopicStates
from pykbroker.broker.coordinator.shard import CoordinatorRecord
from pykbroker.ids import Uuid
from pykbroker.protocol.message import Message
from pykbroker.protocol.persisted.group import share_group_current_member_assignment as current_record
from pykbroker.protocol.persisted.group import share_group_member_metadata as member_record
from pykbroker.protocol.persisted.group import share_group_state_partition_metadata as state_record
from pykbroker.protocol.persisted.group import share_group_target_assignment_member as target_record
from pykbroker.protocol.persisted.group.share_group_metadata import ShareGroupMetadataKey, ShareGroupMetadataValue
from pykbroker.protocol.persisted.group.share_group_target_assignment_metadata import (
    ShareGroupTargetAssignmentMetadataKey,
    ShareGroupTargetAssignmentMetadataValue,
)

Records = list[CoordinatorRecord]


def member_metadata_record(group_id: str, member: ShareMember) -> CoordinatorRecord:
    value = member_record.ShareGroupMemberMetadataValue(
        rack_id=member.rack_id,
        client_id=member.client_id,
        client_host=member.client_host,
        subscribed_topic_names=in_order(member.topics),
    )
    return CoordinatorRecord(
        member_record.ShareGroupMemberMetadataKey(group_id=group_id, member_id=member.member_id), value
    )


def with_metadata(member: ShareMember, value: member_record.ShareGroupMemberMetadataValue) -> ShareMember:
    return member._replace(
        rack_id=value.rack_id,
        client_id=value.client_id,
        client_host=value.client_host,
        topics=frozenset(value.subscribed_topic_names),
    )


def current_assignment_record(group_id: str, member: ShareMember) -> CoordinatorRecord:
    value = current_record.ShareGroupCurrentMemberAssignmentValue(
        member_epoch=member.epoch,
        previous_member_epoch=member.previous_epoch,
        state=member.state,
        assigned_partitions=[
            current_record.TopicPartitions(topic_id=topic_id, partitions=sorted(entries))
            for topic_id, entries in member.assigned.items()
        ],
    )
    key = current_record.ShareGroupCurrentMemberAssignmentKey(group_id=group_id, member_id=member.member_id)
    return CoordinatorRecord(key, value)


def with_current_assignment(
    member: ShareMember, value: current_record.ShareGroupCurrentMemberAssignmentValue
) -> ShareMember:
    known = value.state in MemberState.__members__.values()
    return member._replace(
        epoch=value.member_epoch,
        previous_epoch=value.previous_member_epoch,
        state=MemberState(value.state) if known else MemberState.UNKNOWN,
        assigned={entry.topic_id: frozenset(entry.partitions) for entry in value.assigned_partitions},
    )


def target_assignment_record(group_id: str, member_id: str, target: Partitions) -> CoordinatorRecord:
    entries = [
        target_record.TopicPartition(topic_id=topic_id, partitions=sorted(partitions))
        for topic_id, partitions in target.items()
    ]
    key = target_record.ShareGroupTargetAssignmentMemberKey(group_id=group_id, member_id=member_id)
    return CoordinatorRecord(key, target_record.ShareGroupTargetAssignmentMemberValue(topic_partitions=entries))


def target_of(value: target_record.ShareGroupTargetAssignmentMemberValue) -> Partitions:
    return {entry.topic_id: frozenset(entry.partitions) for entry in value.topic_partitions}


def target_epoch_record(group_id: str, epoch: int, timestamp: int) -> CoordinatorRecord:
    value = ShareGroupTargetAssignmentMetadataValue(assignment_epoch=epoch, assignment_timestamp=timestamp)
    return CoordinatorRecord(ShareGroupTargetAssignmentMetadataKey(group_id=group_id), value)


def group_epoch_record(group_id: str, epoch: int, metadata_hash: int) -> CoordinatorRecord:
    value = ShareGroupMetadataValue(epoch=epoch, metadata_hash=metadata_hash)
    return CoordinatorRecord(ShareGroupMetadataKey(group_id=group_id), value)


def states_record(group_id: str, states: SharePartitionStates, deleting: Mapping[Uuid, str]) -> CoordinatorRecord:
    """Builds the ShareGroupStatePartitionMetadata record. `deleting` has the names of the topics being deleted."""
    value = state_record.ShareGroupStatePartitionMetadataValue(
        initializing_topics=_infos(states.initializing),
        initialized_topics=_infos(states.initialized),
        deleting_topics=[
            state_record.TopicInfo(topic_id=topic_id, topic_name=name) for topic_id, name in deleting.items()
        ],
    )
    return CoordinatorRecord(state_record.ShareGroupStatePartitionMetadataKey(group_id=group_id), value)


def _infos(states: TopicStates) -> list[state_record.TopicPartitionsInfo]:
    return [
        state_record.TopicPartitionsInfo(topic_id=key, topic_name=state.name, partitions=sorted(state.partitions))
        for key, state in states.items()
    ]


def states_of(value: state_record.ShareGroupStatePartitionMetadataValue, now_ms: int) -> SharePartitionStates:
    return SharePartitionStates(
        _states(value.initializing_topics, now_ms),
        _states(value.initialized_topics, now_ms),
        frozenset(entry.topic_id for entry in value.deleting_topics),
    )


def _states(entries: Iterable[state_record.TopicPartitionsInfo], now_ms: int) -> dict[Uuid, TopicState]:
    return {entry.topic_id: TopicState(entry.topic_name, frozenset(entry.partitions), now_ms) for entry in entries}


def member_tombstones(group_id: str, member_id: str) -> Records:
    """Returns the tombstones of a member. The metadata tombstone must be last, because it removes the member."""
    return [
        _tombstone(current_record.ShareGroupCurrentMemberAssignmentKey(group_id=group_id, member_id=member_id)),
        _tombstone(target_record.ShareGroupTargetAssignmentMemberKey(group_id=group_id, member_id=member_id)),
        _tombstone(member_record.ShareGroupMemberMetadataKey(group_id=group_id, member_id=member_id)),
    ]


def group_tombstones(group: ShareGroup) -> Records:
    """Returns all tombstones of an empty group."""
    group_id = group.group_id
    return [
        _tombstone(ShareGroupTargetAssignmentMetadataKey(group_id=group_id)),
        _tombstone(state_record.ShareGroupStatePartitionMetadataKey(group_id=group_id)),
        _tombstone(ShareGroupMetadataKey(group_id=group_id)),
    ]


def _tombstone(key: Message) -> CoordinatorRecord:
    return CoordinatorRecord(key, None)
