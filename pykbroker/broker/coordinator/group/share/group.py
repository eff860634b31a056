"""The state of a share group: members, target assignment, epochs and initialized partitions (KIP-932).

Only replay changes it (`replay.py`), from the records that `heartbeat.py` builds. Kafka: ShareGroup.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Literal

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.coordinator.group.modern.group import EMPTY, STABLE, ModernGroup
from pykbroker.broker.coordinator.group.modern.member import Partitions
from pykbroker.broker.coordinator.group.share.member import ShareMember
from pykbroker.broker.coordinator.group.share.state import SharePartitionStates
from pykbroker.broker.coordinator.timeline import Timeline, TimelineDict
from pykbroker.broker.metadata.topics import TopicsImage
from pykbroker.ids import Uuid


class ShareGroup(ModernGroup[ShareMember]):
    """A share group. Its lookup tables, such as `subscribers`, include uncommitted changes.

    `settled` holds the (partition states, topics image, subscribed topics) of the last search for uninitialized
    partitions that found none. The search is skipped while these three values are unchanged.
    """

    __slots__ = ("_assigned", "_states", "settled", "subscribers")
    group_type: Literal["share"] = SHARE
    protocol_type = SHARE

    def __init__(self, group_id: str, timeline: Timeline) -> None:
        super().__init__(group_id, timeline)
        self._states: TimelineDict[str, SharePartitionStates] = TimelineDict(timeline)
        self.subscribers: Counter[str] = Counter()  # topic → how many members subscribe to it
        self.settled: tuple[SharePartitionStates, TopicsImage, frozenset[str]] | None = None
        self._assigned: dict[Uuid, frozenset[int]] | None = None  # cache for assigned(); None if stale

    # -- queries

    @property
    def states(self) -> SharePartitionStates | None:
        """Returns the initialization state of the group's partitions, or None if it has no such record."""
        return self._states.get("")

    @states.setter
    def states(self, states: SharePartitionStates | None) -> None:
        if states is None:
            self._states.pop("")
        else:
            self._states[""] = states

    @property
    def state(self) -> str:
        return STABLE if len(self.members) else EMPTY

    @property
    def committed_state(self) -> str:
        return STABLE if self.committed_members() else EMPTY

    def is_subscribed_to(self, topic: str) -> bool:
        return topic in self.subscribers

    def topics_with(self, updated: ShareMember) -> frozenset[str]:
        """Returns the topics that any member subscribes to, using `updated` in place of that member's old version."""
        old = self.members.get(updated.member_id)
        if old is not None and old.topics == updated.topics:
            return frozenset(self.subscribers)
        return self.topics_without(updated.member_id) | updated.topics

    def topics_without(self, member_id: str) -> frozenset[str]:
        old = self.members.get(member_id)
        gone = old.topics if old is not None else frozenset()
        subscribers = self.subscribers
        return frozenset(subscribers).difference([topic for topic in gone if subscribers[topic] == 1])

    def assigned(self) -> Mapping[Uuid, frozenset[int]]:
        """Returns the union of all members' target assignments."""
        if self._assigned is None:
            self._assigned = _union(target for _, target in self.targets.items())
        return self._assigned

    # -- replay

    def put_member(self, member: ShareMember) -> None:
        old = self.members.get(member.member_id)
        self.members[member.member_id] = member
        if old is None or old.topics != member.topics:
            self.subscribers.update(member.topics)
            if old is not None:
                self._forget(old.topics)

    def remove_member(self, member_id: str) -> None:
        member = self.members.pop(member_id)
        if member is not None:
            self._forget(member.topics)

    def put_target(self, member_id: str, target: Partitions | None) -> None:
        self._assigned = None
        if target is None:
            self.targets.pop(member_id)
        else:
            self.targets[member_id] = target

    def _forget(self, topics: Iterable[str]) -> None:
        subscribers = self.subscribers
        for topic in topics:
            if subscribers[topic] > 1:
                subscribers[topic] -= 1
            else:
                del subscribers[topic]

    def __repr__(self) -> str:
        return f"<ShareGroup {self.group_id} {self.state} {self.epochs}, {len(self.members)} members>"


def _union(targets: Iterable[Partitions]) -> dict[Uuid, frozenset[int]]:
    assigned: dict[Uuid, set[int]] = {}
    for target in targets:
        for topic_id, partitions in target.items():
            assigned.setdefault(topic_id, set()).update(partitions)
    return {topic_id: frozenset(partitions) for topic_id, partitions in assigned.items()}
