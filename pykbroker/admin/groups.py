"""Describes groups of every type, from whichever brokers coordinate them."""

from pykbroker.admin.cluster import Cluster
from pykbroker.admin.local_broker import LocalBroker
from pykbroker.admin.local_client import LocalClient
from pykbroker.admin.operation import broker_call, operation
from pykbroker.coordinator.group.group_types import SHARE
from pykbroker.pending import in_turns
from pykbroker.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from pykbroker.state.groups import coordinated_groups, find_group
from pykbroker.state.model import Group


@operation
async def committed(cluster: Cluster, group: str, topic: str) -> dict[int, int]:
    """Returns the group's committed offsets by partition. Partitions without a commit are left out."""
    for callback in cluster.on_offsets_read:
        callback(topic)
    described = await describe_group(cluster, group, share_offsets=False)
    return {} if described is None else dict(sorted(described.offsets.get(topic, {}).items()))


async def describe_group(cluster: Cluster, name: str, *, share_offsets: bool = True) -> Group | None:
    """Returns the group, or None if no serving broker has it."""
    return next(filter(None, (await cluster.brokers.call_all(read_group, name, share_offsets)).values()), None)


async def describe_groups(cluster: Cluster) -> dict[str, Group]:
    """Returns all groups, sorted by name. Share groups come without offsets."""
    reported = await cluster.brokers.call_all(read_groups)
    return dict(sorted({group.name: group for groups in reported.values() for group in groups}.items()))


@broker_call
async def read_group(local: LocalBroker, name: str, share_offsets: bool) -> Group | None:
    if (view := find_group(local.broker, name)) is None:
        return None
    group = view.describe()
    return await with_share_offsets(local.client, group) if share_offsets and group.type == SHARE else group


@broker_call
async def read_groups(local: LocalBroker) -> list[Group]:
    return await in_turns(view.describe() for view in coordinated_groups(local.broker))


async def with_share_offsets(client: LocalClient, group: Group) -> Group:
    request = DescribeShareGroupOffsetsRequest([DescribeShareGroupOffsetsRequestGroup(group.name, topics=None)])
    return group.with_share_offsets((await client.ask(request)).groups[0])
