"""Rebuilds classic groups from their records (GroupMetadataManager.replay, classic part)."""

from typing import TYPE_CHECKING

from pykbroker.coordinator.group.classic.group import EMPTY, STABLE, ClassicGroup
from pykbroker.coordinator.group.classic.member import ClassicMember

if TYPE_CHECKING:
    from pykbroker.protocol.persisted.group.group_metadata import GroupMetadataValue


def loaded_group(group_id: str, value: "GroupMetadataValue") -> ClassicGroup:
    """Builds a group from its record. The state is Stable, or Empty if there are no members."""
    group = ClassicGroup(group_id, value.current_state_timestamp, STABLE if value.members else EMPTY)
    group.generation_id = value.generation
    group.protocol_type = value.protocol_type or None
    group.protocol_name = value.protocol
    group.leader_id = value.leader
    for row in value.members:
        member = ClassicMember(
            group_id,
            row.member_id,
            row.group_instance_id,
            row.client_id,
            row.client_host,
            row.session_timeout if row.rebalance_timeout == -1 else row.rebalance_timeout,
            row.session_timeout,
            ((value.protocol or "", bytes(row.subscription)),),
            bytes(row.assignment),
        )
        group.add(member, value.protocol_type)
    group.subscribed_topics = group.compute_subscribed_topics()
    return group
