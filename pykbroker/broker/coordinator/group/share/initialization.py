"""Tracks which partitions of a share group are initialized in the share coordinator (KIP-932, KAFKA-16717).

Kafka: GroupMetadataManager.maybeCreateInitializeShareGroupStateRequest, initializedAssignmentPending,
(un)initializeShareGroupState, maybeCleanupShareGroupState.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.records import states_record
from pykbroker.broker.coordinator.group.share.state import SharePartitionStates, TopicStates, topic_name, topic_states
from pykbroker.broker.coordinator.shard import CoordinatorRecord, Outcome
from pykbroker.ids import Uuid
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.groups import Groups
    from pykbroker.broker.coordinator.group.share.settings import ShareSettings
    from pykbroker.broker.metadata.image import MetadataImage
    from pykbroker.clock import Clock
    from pykbroker.protocol.messages.initialize_share_group_state import InitializeShareGroupStateRequest

logger = get_logger(__name__)

UNINITIALIZED_OFFSET = -1
FIRST_OFFSET = 0


class ShareInitialization:
    """Tracks partition initialization for the share groups of one shard."""

    def __init__(
        self, clock: Clock, groups: Groups, image: Callable[[], MetadataImage], settings: ShareSettings
    ) -> None:
        self._clock = clock
        self._groups = groups
        self._image = image
        self._settings = settings

    def awaits_assignment(self, group: ShareGroup) -> bool:
        """Returns whether a subscribed topic has initialized partitions that are not assigned yet."""
        states = group.states
        if group.is_empty or states is None or not states.initialized:
            return False
        assigned, topics = group.assigned(), self._image().topics
        return any(
            assigned.get(topic_id) != state.partitions
            and group.is_subscribed_to(state.name)
            and topics.by_id(topic_id) is not None  # a deleted topic can never be assigned
            for topic_id, state in states.initialized.items()
        )

    def begin(
        self, group: ShareGroup, epoch: int, names: frozenset[str], out: Outcome[Any]
    ) -> InitializeShareGroupStateRequest | None:
        """Returns a request to initialize the new partitions of subscribed topics, or None if there are none.

        The request's state epoch is the group epoch. Partitions that were added to an initialized topic start at offset
        0, so that none of their records are skipped.
        """
        states, topics = group.states or SharePartitionStates(), self._image().topics
        known = group.settled
        if known is not None and known[0] is states and known[1] is topics and known[2] == names:
            return None
        now_ms, retry_ms = self._clock.wall_ms(), self._settings.initialize_retry_ms
        uninitialized = states.uninitialized(names, topics, now_ms, retry_ms)
        if not uninitialized:
            # Let later heartbeats skip this search, unless a pending initialization may still need a retry.
            if not states.initializing:
                group.settled = states, topics, names
            return None
        out.records.append(self.begin_record(group, uninitialized))
        begun = states.initialized.keys() | states.initializing.keys()
        offsets = {
            key: dict.fromkeys(sorted(entry.partitions), FIRST_OFFSET if key in begun else UNINITIALIZED_OFFSET)
            for key, entry in uninitialized.items()
        }
        return initialize_request(group.group_id, epoch, offsets)

    def begin_record(self, group: ShareGroup, topics: TopicStates) -> CoordinatorRecord:
        return self.record(group, (group.states or SharePartitionStates()).begin(topics))

    def complete(self, group_id: str, partitions: Partitions) -> Outcome[None]:
        """Records that the persister has initialized `partitions`."""
        out: Outcome[None] = Outcome()
        group = self._groups.get(group_id)
        if partitions and isinstance(group, ShareGroup):
            topics = topic_states(partitions, self._image().topics, self._clock.wall_ms())
            out.records.append(self.record(group, (group.states or SharePartitionStates()).complete(topics)))
        return out

    def give_up(self, group_id: str, partitions: Partitions) -> Outcome[None]:
        """Records that the persister failed to initialize `partitions`."""
        out: Outcome[None] = Outcome()
        group = self._groups.get(group_id)
        states = group.states if isinstance(group, ShareGroup) else None
        if partitions and isinstance(group, ShareGroup) and states is not None and states.initializing:
            out.records.append(self.record(group, states.give_up(partitions)))
        return out

    def topics_deleted(self, topic_ids: Iterable[Uuid]) -> list[CoordinatorRecord]:
        """Returns records that remove deleted topics from all groups. The share coordinator cleans up separately."""
        gone = frozenset(topic_ids)
        records = []
        for group in self._groups:
            states = group.states if isinstance(group, ShareGroup) else None
            if isinstance(group, ShareGroup) and states is not None and (left := states.forget(gone)) != states:
                records.append(self.record(group, left))
        return records

    def record(self, group: ShareGroup, states: SharePartitionStates) -> CoordinatorRecord:
        topics = self._image().topics
        return states_record(group.group_id, states, {key: topic_name(key, topics) for key in states.deleting})


def initialize_request(
    group_id: str, epoch: int, offsets: Mapping[Uuid, Mapping[int, int]]
) -> InitializeShareGroupStateRequest:
    """Builds the request from each partition's start offset. For an offset of -1, share.auto.offset.reset applies."""
    from pykbroker.protocol.messages.initialize_share_group_state import (
        InitializeShareGroupStateRequest,
        InitializeStateData,
        PartitionData,
    )

    return InitializeShareGroupStateRequest(
        group_id=group_id,
        topics=[
            InitializeStateData(
                topic_id=topic_id,
                partitions=[
                    PartitionData(partition=partition, state_epoch=epoch, start_offset=offset)
                    for partition, offset in entries.items()
                ],
            )
            for topic_id, entries in offsets.items()
        ],
    )
