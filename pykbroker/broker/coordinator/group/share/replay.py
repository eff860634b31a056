"""Rebuilds share groups from their records (GroupMetadataManager.replay, share part)."""

from typing import TYPE_CHECKING, Any

from pykbroker.broker.coordinator.group.modern.replay import (
    GroupReplay,
    current_assignment,
    group_epoch,
    member_metadata,
    target_epoch,
)
from pykbroker.broker.coordinator.group.share.group import ShareGroup
from pykbroker.broker.coordinator.group.share.member import ShareMember
from pykbroker.broker.coordinator.group.share.records import (
    states_of,
    target_of,
    with_current_assignment,
    with_metadata,
)

if TYPE_CHECKING:
    from pykbroker.clock import Clock


def _target_assignment(group: ShareGroup, key: Any, value: Any) -> None:
    group.put_target(key.member_id, None if value is None else target_of(value))


def share_replay(clock: Clock) -> GroupReplay[ShareGroup]:
    """Returns the GroupReplay for share groups.

    The retry interval of a pending initialization counts from the time at which its record is replayed.
    """

    def states(group: ShareGroup, key: Any, value: Any) -> None:
        group.states = None if value is None else states_of(value, clock.wall_ms())

    return GroupReplay(
        "ShareGroup",
        ShareGroup,
        {
            "MemberMetadata": member_metadata(ShareMember, with_metadata),
            "CurrentMemberAssignment": current_assignment(ShareMember, with_current_assignment, assigned={}),
            "TargetAssignmentMember": _target_assignment,
            "TargetAssignmentMetadata": target_epoch,
            "Metadata": group_epoch,
            "StatePartitionMetadata": states,
        },
        replaces_simple_groups=False,
    )
