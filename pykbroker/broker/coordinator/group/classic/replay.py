"""Rebuilds classic groups from their records (GroupMetadataManager.replay, classic part)."""

from typing import TYPE_CHECKING

from pykbroker.broker.coordinator.group.classic.group import EMPTY, STABLE, ClassicGroup
from pykbroker.broker.coordinator.group.classic.member import ClassicMember

if TYPE_CHECKING:
    from pykbroker.protocol.persisted.group.group_metadata import GroupMetadataValue


def loaded_group(group_id: str, value: GroupMetadataValue) -> ClassicGroup:
    """Builds a group from its record. The state is Stable, or Empty if there are no members."""
    group = ClassicGroup(group_id, value.current_state_timestamp, STABLE if value.members else EMPTY)
    group.generation_id = value.generation
    group.protocol_type = value.protocol_type or None
    group.protocol_name = value.protocol
    group.leader_id = value.leader
    for member_entry in value.members:
        member = ClassicMember(
            group_id,
            member_entry.member_id,
            member_entry.group_instance_id,
            member_entry.client_id,
            member_entry.client_host,
            member_entry.session_timeout if member_entry.rebalance_timeout == -1 else member_entry.rebalance_timeout,
            member_entry.session_timeout,
            ((value.protocol or "", bytes(member_entry.subscription)),),
            bytes(member_entry.assignment),
        )
        group.add(member, value.protocol_type)
    group.subscribed_topics = group.compute_subscribed_topics()
    return group
