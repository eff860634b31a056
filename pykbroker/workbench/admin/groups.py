"""Describes groups of every type, from whichever brokers coordinate them."""

from pykbroker.broker.coordinator.group.group_types import SHARE
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.pending import in_turns
from pykbroker.broker.services import Services
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_share_group_offsets import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker
from pykbroker.workbench.admin.local_client import LocalClient
from pykbroker.workbench.admin.notices.lookups import note_lookup
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.records.group_progress import with_unread
from pykbroker.workbench.admin.rpc.other_nodes import OtherNodes
from pykbroker.workbench.admin.shaken_waits import after_election
from pykbroker.workbench.admin.timing.markers import require_markers
from pykbroker.workbench.state.groups import coordinated_groups, find_group, is_coordinator
from pykbroker.workbench.state.model import READ_UNCOMMITTED, SHARE_ISOLATION, Group

_OFFSET_FETCH_VERSION = 7  # the last version for a single group


@operation
async def committed(cluster: Cluster, group: str, topic: str) -> dict[int, int]:
    """Returns the group's committed offsets by partition. Partitions without a commit are left out.

    It fails if the group's coordinator is not running."""
    for callback in cluster.on_offsets_read:
        callback(topic)
    await require_markers(cluster, [GROUP_METADATA_TOPIC])
    if (coordinator := await other_coordinator(cluster, group)) is not None:
        return await cluster.brokers.call_any(remote_commits, coordinator, group, topic)

    async def find() -> dict[int, int] | None:
        for offsets in (await cluster.brokers.call_all(own_commits, group, topic)).values():
            if offsets is not None:
                return offsets
        # Before any client has used a group, the offsets topic does not exist, and there is no coordinator.
        return {} if set((await cluster.brokers.call_all(coordinator_of, group)).values()) == {None} else None

    if (offsets := await after_election(cluster, find)) is None:
        raise BrokerUnavailable(f"group {group!r} has no coordinator: start its broker first")
    note_lookup(cluster, "committed", group=group, topic=topic)
    return offsets


@broker_call
async def own_commits(local: LocalBroker, group: str, topic: str) -> dict[int, int] | None:
    """Returns None unless this broker is the group's coordinator."""
    if not is_coordinator(local.broker, group):
        return None
    commits = {} if (view := find_group(local.broker, group)) is None else view.committed
    return {number: offset for (name, number), offset in sorted(commits.items()) if name == topic}


@broker_call
async def remote_commits(local: LocalBroker, coordinator: int, group: str, topic: str) -> dict[int, int]:
    from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest

    request = OffsetFetchRequest(group_id=group, topics=None)
    try:
        response = await local.part(OtherNodes).ask(coordinator, request, _OFFSET_FETCH_VERSION)
    except BrokerUnavailable as error:  # call_any() would replace the message
        raise LookupError(f"the offsets of group {group!r} cannot be read: {error}") from error
    rows = [row for entry in response.topics if entry.name == topic for row in entry.partitions]
    if code := next(filter(None, (part.error_code for part in (response, *rows))), None):
        raise KafkaError(ErrorCode(code), f"broker {coordinator} did not return the offsets of group {group!r}")
    return dict(sorted((row.partition_index, row.committed_offset) for row in rows if row.committed_offset >= 0))


async def other_coordinator(cluster: Cluster, group: str) -> int | None:
    """Returns the id of the group's coordinator, if that broker was started separately."""
    number = await cluster.brokers.call_any(coordinator_of, group) if cluster.other_brokers else None
    return number if number in cluster.other_brokers else None


@broker_call
async def coordinator_of(local: LocalBroker, group: str) -> int | None:
    partition = local.broker.image.topics.partition(GROUP_METADATA_TOPIC, local.broker.groups.partition_for(group))
    return None if partition is None else partition.leader


async def coordinator_hint(cluster: Cluster, group: str) -> str:
    """Returns where to ask about the group, or "" if its coordinator is not a separate node."""
    if (number := await other_coordinator(cluster, group)) is None:
        return ""
    return f"Broker {number} coordinates the group {group!r}, and was started separately: use its own HTTP port."


async def no_such_group(cluster: Cluster, group: str) -> LookupError:
    return LookupError(await coordinator_hint(cluster, group) or f"There is no group {group!r} on the running brokers.")


async def blocking_transactions(cluster: Cluster, group: str) -> dict[str, list[str]]:
    """Returns the partitions for which an open transaction has offsets of the group, by transactional id."""
    pending = [row for rows in (await cluster.brokers.call_all(pending_offsets, group)).values() for row in rows]
    blocked: dict[str, list[str]] = {}
    if pending:
        reported = await cluster.brokers.call_all(transactional_ids, [producer for producer, _ in pending])
        names = {producer: name for own in reported.values() for producer, name in own.items()}
        for producer, partition in sorted(pending):
            blocked.setdefault(names.get(producer, f"with producer id {producer}"), []).append(partition)
    return blocked


@broker_call
async def pending_offsets(local: LocalBroker, group: str) -> list[tuple[int, str]]:
    """Returns the producer id and the partition of each offset that the group has in an open transaction."""
    if (view := find_group(local.broker, group)) is None:
        return []
    table = view.shard.offsets
    return [(producer, str(tp)) for tp in table.known_partitions(group) for producer in table.producers(group, tp)]


@broker_call
async def transactional_ids(local: LocalBroker, producers: list[int]) -> dict[int, str]:
    transactions = (each for each in local.broker.transactions.all() if each.producer_id in producers)
    return {each.producer_id: words.name(each.transactional_id) for each in transactions}


async def describe_group(cluster: Cluster, name: str, *, share_offsets: bool = True) -> Group | None:
    """Returns the group, or None if no serving broker has it."""
    group = next(filter(None, (await cluster.brokers.call_all(read_group, name, share_offsets)).values()), None)
    return group and await with_unread(cluster, group)


@operation(public=False)
async def groups_with_members(cluster: Cluster) -> list[str]:
    """Returns the names of the groups that have members."""
    return [name for name, group in (await describe_groups(cluster)).items() if group.members]


async def describe_groups(cluster: Cluster) -> dict[str, Group]:
    """Returns all groups, sorted by name. Share groups come without offsets."""
    reported = await cluster.brokers.call_all(read_groups)
    return dict(sorted({group.name: group for groups in reported.values() for group in groups}.items()))


@broker_call
async def read_group(local: LocalBroker, name: str, share_offsets: bool) -> Group | None:
    if (view := find_group(local.broker, name)) is None:
        return None
    group = view.describe()
    if share_offsets and group.type == SHARE:
        return await with_share_offsets(local.broker, local.client, group)
    return group


@broker_call
async def read_groups(local: LocalBroker) -> list[Group]:
    return await in_turns(view.describe() for view in coordinated_groups(local.broker))


async def with_share_offsets(broker: Services, client: LocalClient, group: Group) -> Group:
    group = group._replace(isolation=broker.image.configs.group(group.name).get(SHARE_ISOLATION, READ_UNCOMMITTED))
    request = DescribeShareGroupOffsetsRequest([DescribeShareGroupOffsetsRequestGroup(group.name, topics=None)])
    return group.with_share_offsets((await client.ask(request)).groups[0])
