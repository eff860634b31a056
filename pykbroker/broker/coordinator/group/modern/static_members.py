"""Static members, known by their instance ids, in consumer groups and streams groups (throwIf…InstanceId…)."""

from typing import Protocol

from pykbroker.broker.coordinator.group.modern.member import LEAVE_STATIC
from pykbroker.errors import KafkaError
from pykbroker.events.group_members import InstanceFenced
from pykbroker.events.journal import note
from pykbroker.protocol.error_codes import ErrorCode


class StaticMember(Protocol):
    @property
    def member_id(self) -> str: ...
    @property
    def epoch(self) -> int: ...


class HasStaticMembers[M: StaticMember](Protocol):
    @property
    def group_id(self) -> str: ...
    def static_member(self, instance_id: str | None) -> M | None: ...


def known_static_member[M: StaticMember](group: HasStaticMembers[M], instance_id: str, member_id: str) -> M:
    """Returns the static member with these ids. Raises KafkaError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID."""
    member = group.static_member(instance_id)
    if member is None:
        raise KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, f"Instance id {instance_id} is unknown.")
    if member.member_id != member_id:
        note(InstanceFenced(group.group_id, instance_id))
        raise KafkaError(
            ErrorCode.FENCED_INSTANCE_ID,
            f"Static member {member_id} with instance id {instance_id} was fenced by member {member.member_id}.",
        )
    return member


def check_released(member: StaticMember, member_id: str, instance_id: str) -> None:
    """Raises KafkaError UNRELEASED_INSTANCE_ID if the instance id's previous `member` has not left."""
    if member.epoch != LEAVE_STATIC:
        raise KafkaError(
            ErrorCode.UNRELEASED_INSTANCE_ID,
            f"Static member {member_id} with instance id {instance_id} cannot join the group because the instance id "
            f"is owned by {member.member_id} member.",
        )
