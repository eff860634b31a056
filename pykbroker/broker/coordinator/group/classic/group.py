"""The in-memory state of a classic group: state machine, members and protocol selection (ClassicGroup)."""

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Final, Literal

from pykbroker.broker.coordinator.group.classic.member import ClassicMember, Protocols
from pykbroker.broker.coordinator.group.classic.subscription import CONSUMER, subscribed_topics
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import InstanceFenced
from pykbroker.events.journal import note
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.verify import check

if TYPE_CHECKING:
    from pykbroker.broker.coordinator.group.classic.adaptive_delay import AdaptiveDelay

EMPTY: Final = "Empty"
PREPARING_REBALANCE: Final = "PreparingRebalance"
COMPLETING_REBALANCE: Final = "CompletingRebalance"
STABLE: Final = "Stable"
DEAD: Final = "Dead"

# state → allowed next states
TRANSITIONS: Final[dict[str, frozenset[str]]] = {
    EMPTY: frozenset({PREPARING_REBALANCE, DEAD}),
    PREPARING_REBALANCE: frozenset({COMPLETING_REBALANCE, EMPTY, DEAD}),
    COMPLETING_REBALANCE: frozenset({STABLE, PREPARING_REBALANCE, DEAD}),
    STABLE: frozenset({PREPARING_REBALANCE, DEAD}),
    DEAD: frozenset({DEAD}),
}
NO_TIMESTAMP: Final = -1


class ClassicGroup:
    """A classic group. `protocol_type` and `protocol_name` are None if unset. `state_timestamp` is wall-clock ms."""

    __slots__ = (
        "adaptive_delay",
        "adaptive_start",
        "early_rebalance_at",
        "generation_id",
        "group_id",
        "initial_delay_ms",
        "initial_remaining_ms",
        "leader_id",
        "members",
        "new_member_added",
        "pending_join",
        "pending_sync",
        "previous_state",
        "protocol_name",
        "protocol_type",
        "state",
        "state_timestamp",
        "static_members",
        "subscribed_topics",
        "supported",
        "waiting",
    )
    group_type: Literal["classic"] = "classic"

    def __init__(self, group_id: str, state_timestamp: int, state: str = EMPTY) -> None:
        self.group_id = group_id
        self.state = state
        self.previous_state = DEAD
        self.state_timestamp = state_timestamp
        self.protocol_type: str | None = None
        self.protocol_name: str | None = None
        self.generation_id = 0
        self.leader_id: str | None = None
        self.members: dict[str, ClassicMember] = {}
        self.static_members: dict[str, str] = {}  # instance id → member id
        self.pending_join: dict[str, None] = {}  # ids given to members that have not rejoined yet (KIP-394)
        self.pending_sync: dict[str, None] = {}
        self.supported: dict[str, int] = {}  # protocol → how many members support it
        self.waiting = 0  # number of members waiting for a JoinGroup response
        self.subscribed_topics: frozenset[str] | None = None  # None: unknown
        self.new_member_added = False
        self.initial_delay_ms = 0
        self.initial_remaining_ms = 0
        self.adaptive_delay: AdaptiveDelay | None = None  # set from the first join until the first assignment
        # These monotonic times serve only `pykbroker why`.
        self.adaptive_start = float("-inf")  # when the latest adaptive delay began
        self.early_rebalance_at = float("-inf")  # when a member missed that delay, but would have met Kafka's

    # -- queries

    @property
    def is_empty(self) -> bool:
        return self.state == EMPTY

    @property
    def can_rebalance(self) -> bool:
        return PREPARING_REBALANCE in TRANSITIONS[self.state]

    @property
    def is_in_initial_delay(self) -> bool:
        return self.state == PREPARING_REBALANCE and self.previous_state == EMPTY

    @property
    def uses_consumer_protocol(self) -> bool:
        return self.protocol_type == CONSUMER

    @property
    def rebalance_timeout_ms(self) -> int:
        """Returns the longest rebalance timeout of any member, at least 0."""
        return max((0, *(member.rebalance_timeout_ms for member in self.members.values())))

    @property
    def all_joined(self) -> bool:
        return len(self.members) == self.waiting and not self.pending_join

    def is_subscribed_to(self, topic: str) -> bool:
        if self.subscribed_topics is None:
            return self.uses_consumer_protocol
        return topic in self.subscribed_topics

    def supports(self, protocol_type: str, names: Collection[str]) -> bool:
        """Returns whether a member with these protocols may join."""
        if self.state == EMPTY:
            return bool(protocol_type and names)
        return self.protocol_type == protocol_type and any(
            self.supported.get(name, 0) == len(self.members) for name in names
        )

    def awaits(self, member: ClassicMember) -> bool:
        """Returns whether the member is expected to rejoin after it stops.

        That applies to static members and Kafka Streams members, which stop without sending LeaveGroup.
        """
        return member.is_static or self.protocol_name == "stream"

    def static_member_id(self, instance_id: str | None) -> str | None:
        return self.static_members.get(instance_id) if instance_id is not None else None

    def validate_member(self, member_id: str, instance_id: str | None) -> ClassicMember:
        """Returns the member. Raises KafkaError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID."""
        if instance_id is not None:
            existing = self.static_members.get(instance_id)
            if existing is None:
                raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
            if existing != member_id:
                note(InstanceFenced(self.group_id, instance_id))
                raise KafkaError(ErrorCode.FENCED_INSTANCE_ID)
        member = self.members.get(member_id)
        if member is None:
            raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID)
        return member

    # -- members

    def add(self, member: ClassicMember, protocol_type: str) -> None:
        check(member.instance_id is None or member.instance_id not in self.static_members, "one member per instance id")
        if member.instance_id is not None:
            self.static_members[member.instance_id] = member.member_id
        if not self.members:
            self.protocol_type = protocol_type
        check(self.protocol_type == protocol_type, "a group has one protocol type")
        if self.leader_id is None:
            self.leader_id = member.member_id
        self.members[member.member_id] = member
        self._count(member.protocols, 1)
        if member.awaiting_join is not None:
            self.waiting += 1
        self.pending_join.pop(member.member_id, None)

    def remove(self, member_id: str) -> None:
        """Removes a member or pending member. If it was the leader, the first remaining member takes over."""
        member = self.members.pop(member_id, None)
        if member is not None:
            self._count(member.protocols, -1)
            if member.awaiting_join is not None:
                self.waiting -= 1
            if member.instance_id is not None:
                self.static_members.pop(member.instance_id, None)
        if self.leader_id == member_id:
            self.leader_id = next(iter(self.members), None)
        self.pending_join.pop(member_id, None)
        self.pending_sync.pop(member_id, None)

    def set_protocols(self, member: ClassicMember, protocols: Protocols) -> None:
        self._count(member.protocols, -1)
        member.protocols = protocols
        self._count(protocols, 1)

    def replace_static(self, instance_id: str, old: ClassicMember, new_id: str) -> ClassicMember:
        """Gives the static member `old` a new id. If it was the group leader, it stays the leader.

        `old` must have no waiting requests.
        """
        check(old.awaiting_join is None and old.awaiting_sync is None, "a replaced member waits for nothing")
        del self.members[old.member_id]
        self.pending_sync.pop(old.member_id, None)
        new = ClassicMember(
            self.group_id,
            new_id,
            instance_id,
            old.client_id,
            old.client_host,
            old.rebalance_timeout_ms,
            old.session_timeout_ms,
            old.protocols,
            old.assignment,
        )
        self.members[new_id] = new
        if self.leader_id == old.member_id:
            self.leader_id = new_id
        self.static_members[instance_id] = new_id
        return new

    def elect_joined_leader(self) -> bool:
        """Ensures that the leader is a member that has rejoined, electing a new leader if needed.

        Returns False if no member has rejoined.
        """
        if self.leader_id is None:
            return False
        if self.members[self.leader_id].awaiting_join is not None:
            return True
        joined = next((member for member in self.members.values() if member.awaiting_join is not None), None)
        if joined is None:
            return False
        self.leader_id = joined.member_id
        return True

    def _count(self, protocols: Protocols, change: int) -> None:
        for name, _ in protocols:
            count = self.supported.get(name, 0) + change
            if count:
                self.supported[name] = count
            else:
                self.supported.pop(name, None)

    # -- states

    def transition(self, state: str, now_ms: int) -> None:
        if state not in TRANSITIONS[self.state]:
            raise RuntimeError(f"group {self.group_id} can't go from {self.state} to {state}")
        self.previous_state = self.state
        self.state = state
        self.state_timestamp = now_ms

    def select_protocol(self) -> str:
        """Returns the protocol with the most votes among those that all members support.

        As in Kafka, a protocol is not a candidate if a member lists it twice, unless there is no other candidate.
        """
        common = set.intersection(*({name for name, _ in member.protocols} for member in self.members.values()))
        candidates = {name for name in common if self.supported[name] == len(self.members)} or common
        choices = {member.member_id: member.vote(candidates) for member in self.members.values()}
        votes: dict[str, int] = {}
        for choice in choices.values():
            votes[choice] = votes.get(choice, 0) + 1
        max_votes = max(votes.values())
        leading = [name for name, count in votes.items() if count == max_votes]
        return leading[0] if len(leading) == 1 else _first_in_java(choices, leading)

    def next_generation(self, now_ms: int) -> None:
        """Starts the next generation: moves to CompletingRebalance, or to Empty if there are no members."""
        self.generation_id += 1
        self.protocol_name = self.select_protocol() if self.members else None
        self.subscribed_topics = self.compute_subscribed_topics()
        self.transition(COMPLETING_REBALANCE if self.members else EMPTY, now_ms)
        self.pending_sync.clear()

    def compute_subscribed_topics(self) -> frozenset[str] | None:
        """Returns the topics that the members subscribe to, or None if they cannot be determined."""
        if self.protocol_type != CONSUMER:
            return None
        if not self.members:
            return frozenset()
        if self.protocol_name is None:
            return None
        return subscribed_topics([member.metadata(self.protocol_name) for member in self.members.values()])

    def __repr__(self) -> str:
        size = len(self.members)
        return f"<ClassicGroup {self.group_id} {self.state} generation {self.generation_id}, {size} members>"


def _first_in_java(choices: Mapping[str, str], leading: Collection[str]) -> str:
    """Picks one of the protocols that are tied for the most votes, by Java's HashMap order as Kafka does.

    `choices` maps each member id to the protocol that the member voted for.
    """
    from pykbroker.broker.coordinator.group.assignor.java_order import grown_table, java_order, string_hash

    voters = java_order(choices, string_hash, grown_table(len(choices)))
    names = dict.fromkeys(choices[member_id] for member_id in voters)
    return next(name for name in java_order(names, string_hash, grown_table(len(names))) if name in leading)
