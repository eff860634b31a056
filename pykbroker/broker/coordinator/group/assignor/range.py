"""The range assignor: each subscriber gets a contiguous range of each topic's partitions (RangeAssignor of 4.x).

Topics with the same partition count and subscribers are co-partitioned, as joins require.
"""

from pykbroker.broker.coordinator.group.assignor.spec import Assignment, GroupSpec, SpecMember
from pykbroker.ids import Uuid


def assign_range(spec: GroupSpec) -> Assignment:
    members = sorted(spec.members.items(), key=_order)
    subscribers: dict[Uuid, list[str]] = {}
    for member_id, member in members:
        for topic_id in member.topics:
            subscribers.setdefault(topic_id, []).append(member_id)
    result: Assignment = {member_id: {} for member_id, _ in members}
    for topic_id, member_ids in subscribers.items():
        quota, extra = divmod(spec.sizes[topic_id], len(member_ids))
        start = 0
        for index, member_id in enumerate(member_ids):
            end = start + quota + (index < extra)
            if start < end:
                result[member_id][topic_id] = set(range(start, end))
            start = end
    return result


def _order(entry: tuple[str, SpecMember]) -> tuple[bool, str]:
    """Returns a sort key that puts static members first, ordered by instance id, which survives restarts."""
    member_id, member = entry
    return member.instance_id is None, member.instance_id or member_id
