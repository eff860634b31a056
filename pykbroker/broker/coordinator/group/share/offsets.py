"""The group coordinator's part of AlterShareGroupOffsets, DeleteShareGroupOffsets and DeleteGroups.

The share coordinator stores the offsets, so each request takes two steps here. The first step returns what to request
from the share coordinator, and the second step records the result.
Kafka: GroupMetadataManager.alterShareGroupOffsets, sharePartitionsEligibleForOffsetDeletion,
completeDeleteShareGroupOffsets, shareGroupBuildPartitionDeleteRequest.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, NamedTuple

from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.group.share.errors import message_for
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.initialization import ShareInitialization, initialize_request
from pykbroker.broker.coordinator.group.share.state import SharePartitionStates, TopicState, merge
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome
from pykbroker.broker.coordinator.timeline import Timeline
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_share_group_offsets import (
    AlterShareGroupOffsetsRequestTopic,
    AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
)
from pykbroker.protocol.messages.delete_share_group_offsets import DeleteShareGroupOffsetsResponseTopic

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.broker.metadata.topics import TopicImage
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.initialize_share_group_state import InitializeShareGroupStateRequest

logger = get_logger(__name__)

NOTHING_TO_DELETE = "There is no offset information to delete."


class Alteration(NamedTuple):
    """The first step's result for AlterShareGroupOffsets: the response's topics and the request for the persister."""

    rows: list[AlterShareGroupOffsetsResponseTopic]
    request: InitializeShareGroupStateRequest


class Deletion(NamedTuple):
    """The response entries of rejected topics, and the partitions that the persister must delete."""

    refused: list[DeleteShareGroupOffsetsResponseTopic]
    partitions: Partitions


class ShareOffsets:
    """Alters and deletes offsets of the share groups of one shard."""

    def __init__(
        self,
        clock: Clock,
        groups: Groups,
        image: Callable[[], MetadataImage],
        initialization: ShareInitialization,
    ) -> None:
        self._clock = clock
        self._groups = groups
        self._image = image
        self._initialization = initialization

    def basis(self, group_ids: Iterable[str]) -> object:
        """Returns the state that the offset and initialization operations read.

        `CoordinatorRuntime.write_large` retries an operation if this state changes while the operation runs in a
        thread.
        """
        groups = [self._groups.get(group_id) for group_id in group_ids]
        shares = [
            (group.is_empty, group.epochs.group, group.states) for group in groups if isinstance(group, ShareGroup)
        ]
        return self._image().topics, groups, shares

    def topic_count(self, group_ids: Iterable[str]) -> int:
        """Returns how many topics the groups' partition state records contain."""
        states = (group.states for group in map(self._groups.get, group_ids) if isinstance(group, ShareGroup))
        return sum(sum(map(len, known)) for known in states if known is not None)

    # -- AlterShareGroupOffsets

    def alter(self, group_id: str, topics: Iterable[AlterShareGroupOffsetsRequestTopic]) -> Outcome[Alteration]:
        """Starts altering offsets, and creates the group if needed.

        Raises KafkaError NON_EMPTY_GROUP, or GROUP_ID_NOT_FOUND for another group type.
        """
        group = self._groups.get(group_id)
        if group is None:
            group = ShareGroup(group_id, Timeline())
        group = _empty_share_group(group)
        entries: list[AlterShareGroupOffsetsResponseTopic] = []
        offsets: dict[Uuid, dict[int, int]] = {}
        begun: dict[Uuid, TopicState] = {}
        for topic in topics:
            image = self._image().topics.get(topic.topic_name)
            entries.append(_alter_entry(topic, image))
            if image is None:
                continue
            known = {
                partition.partition_index: partition.start_offset
                for partition in topic.partitions
                if _is_known(image, partition)
            }
            begun[image.id] = TopicState(topic.topic_name, frozenset(known), self._clock.wall_ms())
            if known:
                offsets[image.id] = known
        out = Outcome(Alteration(entries, initialize_request(group_id, group.epochs.group, offsets)))
        if begun:
            out.records.append(self._initialization.begin_record(group, begun))
        return out

    # -- DeleteShareGroupOffsets

    def begin_delete(self, group_id: str, names: Iterable[str]) -> Outcome[Deletion]:
        """Marks the named topics as being deleted. Raises KafkaError GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP."""
        group = _empty_share_group(self._groups.require(group_id))
        states = group.states
        deletion = Deletion([], {})
        out = Outcome(deletion)
        if states is None:
            return out
        partitions: dict[Uuid, frozenset[int]] = {}
        for name in names:
            topic = self._image().topics.get(name)
            deletable = _deletable(states, topic)
            if topic is None:
                deletion.refused.append(_error_entry(name, message_for(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)))
            elif deletable is None:
                deletion.refused.append(_error_entry(name, NOTHING_TO_DELETE))
            else:
                partitions[topic.id] = deletable
        left = SharePartitionStates(
            states.initializing,
            {key: state for key, state in states.initialized.items() if key not in partitions},
            states.deleting | partitions.keys(),
        )
        out.response = Deletion(deletion.refused, partitions)
        out.records.append(self._initialization.record(group, left))
        return out

    def complete_delete(self, group_id: str, topic_ids: Iterable[Uuid]) -> Outcome[bool]:
        """Records that the persister has deleted the topics' state. The response is False if the group is gone."""
        group = self._groups.get(group_id)
        states = group.states if isinstance(group, ShareGroup) else None
        if not isinstance(group, ShareGroup) or states is None:
            return Outcome(False)
        left = states._replace(deleting=states.deleting - frozenset(topic_ids))
        return Outcome(True, [self._initialization.record(group, left)])

    # -- DeleteGroups

    def begin_delete_groups(self, group_ids: Iterable[str]) -> Outcome[dict[str, Partitions | int]]:
        """Returns, for each share group, the partitions that the persister must delete first, or an error code."""
        results: dict[str, Partitions | int] = {}
        out = Outcome(results)
        for group_id in group_ids:
            group = self._groups.get(group_id)
            if not isinstance(group, ShareGroup):
                continue  # other group types have no state in the persister
            if not group.is_empty:
                results[group_id] = ErrorCode.NON_EMPTY_GROUP
            elif group.states is not None:
                partitions, record = self._delete_everything(group, group.states)
                out.records.append(record)
                if partitions:
                    results[group_id] = partitions
        return out

    def _delete_everything(
        self, group: ShareGroup, states: SharePartitionStates
    ) -> tuple[Partitions, CoordinatorRecord]:
        """Returns all partitions to delete, including unfinished deletions, and the record marking them as deleting."""
        to_delete = merge(states.initialized, states.initializing)
        halfway: dict[Uuid, TopicState] = {}
        for topic_id in states.deleting:
            topic = self._image().topics.by_id(topic_id)
            if topic is None:
                logger.warning("Share group %s: cannot delete the state of unknown topic %s", group.group_id, topic_id)
            else:
                halfway[topic_id] = TopicState(topic.name, frozenset(topic.partitions), -1)
        to_delete = merge(to_delete, halfway)
        left = SharePartitionStates(deleting=frozenset(to_delete))
        return {key: state.partitions for key, state in to_delete.items()}, self._initialization.record(group, left)

    # -- DescribeShareGroupOffsets

    def initialized(self, group_id: str) -> Partitions:
        """Returns the group's initialized partitions. The result is empty for an unknown or non-share group."""
        group = self._groups.get(group_id)
        states = group.states if isinstance(group, ShareGroup) else None
        return {} if states is None else {key: state.partitions for key, state in states.initialized.items()}


def _empty_share_group(group: object) -> ShareGroup:
    if not isinstance(group, ShareGroup):
        group_id: Any = getattr(group, "group_id", "")
        raise KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a share group.")
    if not group.is_empty:
        raise KafkaError(ErrorCode.NON_EMPTY_GROUP)
    return group


def _is_known(topic: TopicImage, entry: Any) -> bool:
    return entry.partition_index in topic.partitions


def _alter_entry(
    topic: AlterShareGroupOffsetsRequestTopic, image: TopicImage | None
) -> AlterShareGroupOffsetsResponseTopic:
    entries = []
    for partition in topic.partitions:
        partition_result = AlterShareGroupOffsetsResponsePartition(partition_index=partition.partition_index)
        if image is None or not _is_known(image, partition):
            partition_result.error_code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            partition_result.error_message = message_for(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        entries.append(partition_result)
    response = AlterShareGroupOffsetsResponseTopic(topic_name=topic.topic_name, partitions=entries)
    if image is not None:
        response.topic_id = image.id
    return response


def _deletable(states: SharePartitionStates, topic: TopicImage | None) -> frozenset[int] | None:
    """Returns the topic's partitions to delete, or None if there are none.

    If an earlier deletion of the topic's state is unfinished, returns all of the topic's partitions.
    """
    if topic is None:
        return None
    if topic.id in states.initialized:
        return states.initialized[topic.id].partitions
    return frozenset(topic.partitions) if topic.id in states.deleting else None


def _error_entry(name: str, message: str | None) -> DeleteShareGroupOffsetsResponseTopic:
    return DeleteShareGroupOffsetsResponseTopic(
        topic_name=name, error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, error_message=message
    )
