"""The first rebalance of a classic group if group.initial.rebalance.delay.ms is not set. Kafka has no counterpart.

Kafka's fixed delay of 3 s has two effects. This module achieves both, and waits only as long as each needs:

- Members that start together get into one generation. Otherwise the first member forms a generation alone, and the
  others wait for its next heartbeat.
- The leader has the metadata of its topics before it assigns them. Otherwise it assigns nothing and rejoins when the
  metadata arrives. If a poll() times out during that rejoin, kafka-python 3.0 never applies the new assignment.
  A delay only makes that less likely, because it does not show whether the leader has received the metadata.
  So the coordinator holds back a first assignment that omits one of the leader's own topics, until the topic exists and
  the leader has had time to refresh its metadata. It then responds with REBALANCE_IN_PROGRESS, and the members rejoin.
  That costs time, so it is limited to what Kafka's delay would have prevented. The assignment is
  accepted if the topic stays missing, or if only other members subscribe to it.

The clients that a further rebalance harms get one wait of 3 s instead (clients.py).
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Final

from pykbroker.broker.coordinator.group.classic.subscription import parse_assignment, subscribed_topics
from pykbroker.errors import KafkaError, MalformedFrame

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.classic.group import ClassicGroup
    from pykbroker.broker.coordinator.group.classic.lookups import Lookups
    from pykbroker.broker.coordinator.shard import Outcome
    from pykbroker.broker.metadata.image import MetadataImage

LONE_MEMBER_MS: Final = 50  # wait for a second member
NEXT_MEMBER_MS: Final = 120  # wait after each further member's FindCoordinator or JoinGroup
KAFKAS_DELAY_MS: Final = 3000  # Kafka's default, and the limit of all waits
TOPIC_CHECK_MS: Final = 20  # time between two checks for a missing topic
METADATA_REFRESH_MS: Final = 100  # the default retry.backoff.ms, the least time between a client's Metadata requests
MAX_REASSIGNMENTS: Final = 3  # limited, because a custom assignor may leave out a topic on purpose


class AdaptiveDelay:
    """Decides how long one group's first rebalance waits. `now` and `started` are monotonic seconds."""

    __slots__ = ("_group", "_image", "_limit_ms", "_reassignments", "_started", "_unassigned_topics", "store_held")

    def __init__(self, group: ClassicGroup, image: Callable[[], MetadataImage], started: float) -> None:
        self._group = group
        self._image = image
        self._started = started
        self._limit_ms = min(KAFKAS_DELAY_MS, group.rebalance_timeout_ms)
        self._reassignments = 0
        self._unassigned_topics: set[str] = set()  # the topics that the leader's last assignment has left out
        self.store_held: Callable[[Outcome[Any]], None]  # stores the assignment that is held back

    def after_arrival_ms(self, now: float) -> int:
        """Returns how long to wait for further members, after a new member has sent JoinGroup."""
        is_alone = len(self._group.members) + len(self._group.pending_join) == 1
        return self._within(LONE_MEMBER_MS if is_alone else NEXT_MEMBER_MS, now)

    def for_lookups_ms(self, lookups: Lookups, now: float) -> int:
        """Returns how much longer to wait for clients that have found the coordinator, or 0 to end the join phase."""
        age_ms = (now - lookups.latest_of_others(self._group.group_id, self._started)) * 1000
        return self._within(round(max(NEXT_MEMBER_MS - age_ms, 0)), now)

    def holds_back(self, assignments: Iterable[bytes], now: float) -> bool:
        """Returns whether the leader may have to assign again, because it has left out one of its own topics."""
        group = self._group
        if self._reassignments == MAX_REASSIGNMENTS or not group.subscribed_topics:
            return False
        subscription = group.members[group.leader_id or ""].metadata(group.protocol_name)
        self._unassigned_topics = _unassigned_topics(subscribed_topics([subscription]) or (), assignments)
        if not self.omits_existing_topic() and not self.for_topics_ms(now):
            return False
        self._reassignments += 1
        return True

    def omits_existing_topic(self) -> bool:
        topics = self._image().topics
        return any(name in topics for name in self._unassigned_topics)

    def for_topics_ms(self, now: float) -> int:
        """Returns when to check again for an omitted topic that is missing, or 0 if there is nothing to wait for."""
        topics = self._image().topics
        if all(name in topics for name in self._unassigned_topics):
            return 0
        return self._within(TOPIC_CHECK_MS, now)

    def _within(self, delay_ms: int, now: float) -> int:
        """Returns `delay_ms`, shortened so that it ends no later than Kafka's delay would."""
        return max(min(delay_ms, self._limit_ms - round((now - self._started) * 1000)), 0)


def _unassigned_topics(subscribed: Iterable[str], assignments: Iterable[bytes]) -> set[str]:
    """Returns the subscribed topics of which no partition is assigned."""
    omitted = set(subscribed)
    for assignment in assignments:
        if not omitted:
            break
        try:
            entries = parse_assignment(assignment).assigned_partitions
        except (MalformedFrame, KafkaError):
            return set()  # Kafka accepts any bytes as an assignment
        omitted.difference_update(entry.topic for entry in entries if entry.partitions)
    return omitted
