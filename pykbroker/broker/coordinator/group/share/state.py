"""The states of a share group's partitions in the share coordinator: unknown → initializing → initialized → deleting.

The values are immutable and are stored as `ShareGroupStatePartitionMetadata`.
Kafka: ShareGroupStatePartitionMetadataInfo and InitMapValue in GroupMetadataManager.
"""

from collections.abc import Mapping, Set
from types import MappingProxyType
from typing import TYPE_CHECKING, Final, NamedTuple

from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.clock import age_ms
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.metadata.topics import TopicsImage

UNKNOWN_NAME: Final = "<UNKNOWN>"


class TopicState(NamedTuple):
    """Some partitions of a topic. `since` is when their record was written or loaded, in wall-clock milliseconds."""

    name: str
    partitions: frozenset[int]
    since: int


TopicStates = Mapping[Uuid, TopicState]
_NOTHING: Final[frozenset[int]] = frozenset()
_NONE: Final[TopicStates] = MappingProxyType({})


class SharePartitionStates(NamedTuple):
    """A group's partitions by state and topic id.

    Only `initialized` partitions are assigned to members. A deletion always applies to a whole topic.
    """

    initializing: TopicStates = _NONE
    initialized: TopicStates = _NONE
    deleting: frozenset[Uuid] = frozenset()

    def begin(self, topics: TopicStates) -> SharePartitionStates:
        """Returns the states with `topics` marked as initializing, which cancels their pending deletion."""
        initializing = merge(self.initializing, topics)
        return SharePartitionStates(initializing, self.initialized, self.deleting - initializing.keys())

    def complete(self, topics: TopicStates) -> SharePartitionStates:
        """Returns the states with `topics` moved from initializing to initialized."""
        done = {topic_id: state.partitions for topic_id, state in topics.items()}
        return SharePartitionStates(without(self.initializing, done), merge(self.initialized, topics), self.deleting)

    def give_up(self, topics: Partitions) -> SharePartitionStates:
        """Returns the states with `topics` no longer initializing, so that the next heartbeat retries them."""
        return self._replace(initializing=without(self.initializing, topics))

    def forget(self, topic_ids: Set[Uuid]) -> SharePartitionStates:
        """Returns the states without the deleted topics."""
        return SharePartitionStates(
            {key: state for key, state in self.initializing.items() if key not in topic_ids},
            {key: state for key, state in self.initialized.items() if key not in topic_ids},
            self.deleting - topic_ids,
        )

    def uninitialized(
        self, names: frozenset[str], topics: TopicsImage, now_ms: int, retry_ms: int
    ) -> dict[Uuid, TopicState]:
        """Returns the partitions to initialize, including those whose last attempt is older than `retry_ms`."""
        recent = {key: state for key, state in self.initializing.items() if age_ms(state.since, now_ms) < retry_ms}
        states: dict[Uuid, TopicState] = {}
        for name in topics.existing(names):
            topic = topics.by_name[name]
            done, begun = self.initialized.get(topic.id), recent.get(topic.id)
            known = _NOTHING if done is None else done.partitions
            if begun is not None:
                known |= begun.partitions
            if len(known) < len(topic.partitions):
                states[topic.id] = TopicState(name, frozenset(topic.partitions) - known, now_ms)
        return states


def merge(old: TopicStates, new: TopicStates) -> dict[Uuid, TopicState]:
    """Returns the union of the partitions, with the names and timestamps of `new`."""
    merged = dict(old)
    for topic_id, state in new.items():
        known = old[topic_id].partitions if topic_id in old else frozenset()
        merged[topic_id] = state._replace(partitions=known | state.partitions)
    return merged


def without(states: TopicStates, gone: Partitions) -> dict[Uuid, TopicState]:
    """Removes the partitions in `gone`, and each topic that thereby becomes empty.

    As in Kafka, other topics are kept even if they have no partitions.
    """
    left: dict[Uuid, TopicState] = {}
    for topic_id, state in states.items():
        if topic_id not in gone:
            left[topic_id] = state
        elif partitions := state.partitions - gone[topic_id]:
            left[topic_id] = state._replace(partitions=partitions)
    return left


def topic_states(partitions: Partitions, topics: TopicsImage, now_ms: int) -> dict[Uuid, TopicState]:
    return {key: TopicState(topic_name(key, topics), frozenset(entries), now_ms) for key, entries in partitions.items()}


def topic_name(topic_id: Uuid, topics: TopicsImage) -> str:
    topic = topics.by_id(topic_id)
    return topic.name if topic is not None else UNKNOWN_NAME
