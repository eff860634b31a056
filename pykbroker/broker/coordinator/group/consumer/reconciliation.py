"""Moves a member one step towards its target assignment (CurrentAssignmentBuilder, KIP-848).

The member first revokes partitions, and stays in its epoch until it acknowledges that. Then it moves to the target
epoch and receives the partitions that other members have released.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from pykbroker.broker.coordinator.group.consumer.member import ConsumerMember, OwnedPartitions
from pykbroker.broker.coordinator.group.modern.member import MemberState, Partitions
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.error_codes import ErrorCode

Owned = dict[Uuid, dict[int, int]]
NONE: Final[frozenset[int]] = frozenset()


class Step(NamedTuple):
    """The input of one reconciliation step.

    `reported` holds the partitions that the heartbeat lists as owned, or None if omitted. `partition_epochs` holds the
    partitions owned by any member. `changed` is true if this heartbeat changed the subscription.
    """

    target_epoch: int
    target: Partitions
    subscribed: frozenset[Uuid]
    partition_epochs: Mapping[tuple[Uuid, int], int]
    reported: Partitions | None
    changed: bool


def reconcile(member: ConsumerMember, step: Step) -> ConsumerMember:
    """Returns the member after one step, unchanged if it cannot advance. Raises KafkaError FENCED_MEMBER_EPOCH."""
    if not step.changed and member.is_reconciled_to(step.target_epoch):
        return member
    if member.state == MemberState.STABLE and member.epoch == step.target_epoch:
        return _without_unsubscribed(member, step)
    if member.state == MemberState.UNREVOKED_PARTITIONS and _still_owns(member.revoking, step):
        return _without_unsubscribed(member, step) if step.changed else member
    if member.state == MemberState.UNKNOWN and (step.reported is None or step.reported):
        raise KafkaError(
            ErrorCode.FENCED_MEMBER_EPOCH,
            "The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.",
        )
    return _advanced(member, step)


def _still_owns(revoking: OwnedPartitions, step: Step) -> bool:
    """Returns whether the member still owns any partition in `revoking`. True if its heartbeat omits its partitions."""
    if step.reported is None:
        return True
    return any(not entries.isdisjoint(revoking.get(topic_id, {})) for topic_id, entries in step.reported.items())


def _without_unsubscribed(member: ConsumerMember, step: Step) -> ConsumerMember:
    """Revokes the partitions of unsubscribed topics, without waiting for a new target assignment."""
    gone = [topic_id for topic_id in member.owned if topic_id not in step.subscribed]
    if not gone:
        return member
    owned = {topic_id: entries for topic_id, entries in member.owned.items() if topic_id in step.subscribed}
    revoking: Owned = {topic_id: dict(entries) for topic_id, entries in member.revoking.items()}
    for topic_id in gone:
        revoking.setdefault(topic_id, {}).update(member.owned[topic_id])
    moved = member.moved_to(member.epoch)._replace(owned=owned)
    if _still_owns(revoking, step):
        return moved._replace(state=MemberState.UNREVOKED_PARTITIONS, revoking=revoking)
    return moved


def _advanced(member: ConsumerMember, step: Step) -> ConsumerMember:
    owned: dict[Uuid, Mapping[int, int]] = {}
    revoking: Owned = {}
    pending: Owned = {}
    waits = False
    all_members, own = step.partition_epochs, member.revoking
    for topic_id in {**dict.fromkeys(step.target), **dict.fromkeys(member.owned)}:
        target = step.target.get(topic_id, NONE) if topic_id in step.subscribed else NONE
        has = member.owned.get(topic_id)
        missing = target
        if has:  # Skip topics in which the member has no partition, which is most of a large subscription.
            if has.keys() == target:
                owned[topic_id] = has
                continue
            _put(owned, topic_id, {partition: epoch for partition, epoch in has.items() if partition in target})
            _put(revoking, topic_id, {partition: epoch for partition, epoch in has.items() if partition not in target})
            missing = target.difference(has)
        if missing:
            free = {  # The partitions that no member owns, or that are being revoked from this same member.
                partition: step.target_epoch
                for partition in sorted(missing)
                if (topic_id, partition) not in all_members or (own and partition in own.get(topic_id, NONE))
            }
            waits = waits or len(free) < len(missing)
            if free:
                pending[topic_id] = free
    if revoking and _still_owns(revoking, step):
        epoch = step.target_epoch if member.state == MemberState.UNKNOWN else member.epoch
        return member.moved_to(epoch)._replace(state=MemberState.UNREVOKED_PARTITIONS, owned=owned, revoking=revoking)
    for topic_id, partitions in pending.items():
        kept = owned.get(topic_id)
        owned[topic_id] = {**kept, **partitions} if kept else partitions
    state = MemberState.UNRELEASED_PARTITIONS if waits else MemberState.STABLE
    return member.moved_to(step.target_epoch)._replace(state=state, owned=owned, revoking={})


def _put(owned: dict[Uuid, Mapping[int, int]] | Owned, topic_id: Uuid, entries: dict[int, int]) -> None:
    if entries:
        owned[topic_id] = entries
