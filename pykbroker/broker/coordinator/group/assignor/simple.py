"""The assignor of share groups. Members share partitions if there are more members than partitions (SimpleAssignor).

Balance takes priority over stickiness. If all members subscribe to the same topics, all partitions are distributed
together (SimpleHomogeneousAssignmentBuilder), else topic by topic (SimpleHeterogeneousAssignmentBuilder).
"""

from collections.abc import Callable, Iterable, Mapping
from math import ceil
from typing import Final

from pykbroker.broker.coordinator.group.assignor.java_order import (
    grown_table,
    int_hash,
    java_order,
    partition_hash,
    sized_table,
    uuid_hash,
)
from pykbroker.broker.coordinator.group.assignor.spec import Assignment, GroupSpec
from pykbroker.ids import Uuid

Key = tuple[Uuid, int]

SIMPLE: Final = "simple"


def assign_simple(spec: GroupSpec, assignable: Mapping[Uuid, frozenset[int]], *, alike: bool) -> Assignment:
    """Assigns the `assignable` partitions. `alike` means that all members subscribe to the same topic names.

    `spec.members` and `spec.sizes` must be in the iteration order of Kafka's maps.
    """
    members = list(spec.members.values())
    subscribed = frozenset[Uuid]().union(*(member.topics for member in members))
    if not subscribed:
        return {member_id: {} for member_id in spec.members}
    # With differing subscriptions, partitions of topics without any subscriber are left untouched, as in Kafka.
    kept = [{key: None for key in _held(member.target) if not alike or key[0] in subscribed} for member in members]
    if alike:
        targets = [key for topic_id in spec.sizes for key in _targets(topic_id, spec, assignable)]
        _Spreading(kept, list(range(len(members))), targets, partition_hash).run()
    else:
        shares = [_by_topic_in_order(keys) for keys in kept]
        for topic_id in subscribed:
            subscribers = [index for index, member in enumerate(members) if topic_id in member.topics]
            parts = [share.setdefault(topic_id, {}) for share in shares]
            _Spreading(parts, subscribers, _targets(topic_id, spec, assignable), _index_hash).run()
        kept = [{key: None for part in share.values() for key in part} for share in shares]
    return {member_id: _by_topic(keys) for member_id, keys in zip(spec.members, kept, strict=True)}


def _held(target: Mapping[Uuid, Iterable[int]]) -> list[Key]:
    topics = java_order(target, uuid_hash, grown_table(len(target)))
    return [(topic_id, partition) for topic_id in topics for partition in sorted(target[topic_id])]


def _targets(topic_id: Uuid, spec: GroupSpec, assignable: Mapping[Uuid, frozenset[int]]) -> list[Key]:
    known = assignable.get(topic_id, frozenset())
    return [(topic_id, partition) for partition in range(spec.sizes[topic_id]) if partition in known]


def _by_topic(keys: Iterable[Key]) -> dict[Uuid, set[int]]:
    result: dict[Uuid, set[int]] = {}
    for topic_id, partition in keys:
        result.setdefault(topic_id, set()).add(partition)
    return result


def _by_topic_in_order(keys: Iterable[Key]) -> dict[Uuid, dict[Key, None]]:
    result: dict[Uuid, dict[Key, None]] = {}
    for key in keys:
        result.setdefault(key[0], {})[key] = None
    return result


def _index_hash(key: Key) -> int:
    return int_hash(key[1])


class _Spreading:
    """Rebalances the `targets` partitions among `members`, which are indexes into `kept`. Updates `kept` in place."""

    def __init__(
        self, kept: list[dict[Key, None]], members: list[int], targets: list[Key], hash_of: Callable[[Key], int]
    ) -> None:
        self.kept = kept
        self.targets = targets
        self.hash_of = hash_of
        # `sharing` is the desired number of members per partition. `quotas` holds the number of partitions for each
        # member.
        self.sharing = -(-len(members) // len(targets)) if targets else 0
        each = self.sharing * len(targets) / len(members)
        self.quotas = {member: ceil(each * (n + 1)) - ceil(each * n) for n, member in enumerate(members)}
        self.holders: dict[Key, dict[int, None]] = {}
        for member, keys in enumerate(kept):
            for key in keys:
                self.holders.setdefault(key, {})[member] = None

    def run(self) -> None:
        tables = {key: grown_table(len(members)) for key, members in self.holders.items()}
        self._revoke_overfilled()
        self._revoke_overshared(tables)
        for key in self.targets:
            self.holders.setdefault(key, {})
        self._assign_remaining()

    def _revoke_overfilled(self) -> None:
        for member, keys in enumerate(self.kept):
            surplus = len(keys) - self.quotas.get(member, 0)
            if surplus > 0:
                for key in java_order(keys, self.hash_of, grown_table(len(keys)))[:surplus]:
                    del keys[key]
                    del self.holders[key][member]

    def _revoke_overshared(self, tables: Mapping[Key, int]) -> None:
        for key, members in self.holders.items():
            surplus = len(members) - self.sharing
            if surplus > 0:
                for member in java_order(members, int_hash, tables[key])[:surplus]:
                    del self.kept[member][key]
                    del members[member]

    def _assign_remaining(self) -> None:
        """Assigns partitions round-robin to members below their quota.

        As in Kafka, a partition can get fewer members than desired. That happens if all remaining members already have
        the partition, or if the round-robin wraps around and counts a member twice.
        """
        unfilled = sorted(member for member, quota in self.quotas.items() if len(self.kept[member]) < quota)
        position, has_moved = 0, False
        # `holders` is reversed below to match Kafka's order, because Java's HashMap.computeIfAbsent inserts at the head
        # of a bucket.
        table = sized_table(len(self.holders), len(self.targets))
        for key in java_order(reversed(self.holders), self.hash_of, table):
            members = self.holders[key]
            missing = self.sharing - len(members)
            while unfilled and missing > 0:
                if position == len(unfilled):
                    if not has_moved:
                        break
                    position, has_moved = 0, False
                member = unfilled[position]
                position += 1
                if member in members:
                    continue
                self.kept[member][key] = None
                missing -= 1
                has_moved = True
                if len(self.kept[member]) >= self.quotas[member]:
                    position -= 1
                    del unfilled[position]
