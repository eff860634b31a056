"""What members of consumer groups and of share groups have in common (ModernGroupMember, MemberState)."""

from collections.abc import Collection, Iterable, Mapping
from enum import IntEnum
from typing import Final

from pykbroker.ids import Uuid

# Member epochs that a heartbeat sends to leave the group.
LEAVE: Final = -1
LEAVE_STATIC: Final = -2

# If a subscription has more topics than this, members with equal subscriptions use the same set object.
MANY_TOPICS: Final = 100

# topic id → partitions
Partitions = Mapping[Uuid, frozenset[int]]


class MemberState(IntEnum):
    """A member's reconciliation state, numbered as in ConsumerGroupCurrentMemberAssignmentValue."""

    STABLE = 0
    UNREVOKED_PARTITIONS = 1  # must revoke partitions before it can advance
    UNRELEASED_PARTITIONS = 2  # waits for other members to revoke partitions
    UNKNOWN = 127  # written by a newer version


class ManyTopics(frozenset[str]):
    """A large subscription, with its hash and its sorted names (`in_order`) precomputed in a thread."""

    __slots__ = ("in_order",)
    in_order: list[str]


def prepared(names: Collection[str]) -> ManyTopics:
    topics = ManyTopics(names)
    topics.in_order = sorted(names if len(names) == len(topics) else topics)
    hash(topics)  # The frozenset caches its hash, so computing it here saves that work on the event loop.
    return topics


def in_order(topics: frozenset[str]) -> list[str]:
    """Returns the topics sorted, as records store them."""
    return topics.in_order if isinstance(topics, ManyTopics) else sorted(topics)


def shared(topics: frozenset[str], others: Iterable[frozenset[str]]) -> frozenset[str]:
    """Returns the set in `others` that equals `topics`, or else `topics`. Identical objects are cheap to compare."""
    return next((other for other in others if other == topics), topics)
