"""Finds the group of a consumer by sending admin requests to the cluster's group coordinators.

starts_at_end and missed_records need this in a cluster. The leader asks about a second after the fetch, and searches up
to 200 active groups of each broker. It finds only a consumer that is still a member and has not committed its new
position.
"""

import logging
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, closing
from typing import Any

import trio

from pykbroker.channel import NodeChannel
from pykbroker.diagnostics.starts import Identified, Start
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest
from pykbroker.state.groups import parse_classic

LOG = logging.getLogger("pykbroker.why")
_TIMEOUT = 15.0  # seconds
_MAX_GROUPS = 200  # non-empty groups per coordinator
_GROUPS_PER_REQUEST = 10  # groups per describe request; the response is decoded on the broker's event loop
_Holding = tuple[str, str, TopicPartition]  # client id, host, partition


async def identify(starts: list[Start], channels: Iterable[NodeChannel], note: Callable[[Identified], None]) -> None:
    """Calls `note` for each start that matches exactly one group. Closes `channels`, one to each live broker."""
    with ExitStack() as stack:
        try:
            await _identify(starts, [stack.enter_context(closing(coordinator)) for coordinator in channels], note)
        except (NodeUnreachable, MalformedFrame, KafkaError) as error:
            LOG.debug("Could not look up the group of a consumer: %s", error)


async def _identify(starts: list[Start], channels: list[NodeChannel], note: Callable[[Identified], None]) -> None:
    clients = {position.peer.client for position in starts}
    holders: dict[_Holding, dict[str, NodeChannel]] = defaultdict(dict)
    for channel in channels:
        for group in await _described_groups(channel):
            for holding in _holdings(group, clients):
                holders[holding][group.group_id] = channel
            await trio.lowlevel.checkpoint()
    for start in starts:
        if len(candidates := holders[start.peer.client, start.peer.host, start.partition]) == 1:
            [(name, channel)] = candidates.items()
            note(Identified(start, name, await _committed(channel, name, start.partition.topic)))


async def _send_request(channel: NodeChannel, key: ApiKey, version: int, request: Any) -> Any:
    response = await channel.send(key, version, request, timeout=_TIMEOUT)
    if code := getattr(response, "error_code", 0):
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"{key.name} returned error {code}")
    return response


async def _described_groups(channel: NodeChannel) -> list[Any]:
    states = ["Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"]
    listed = (await _send_request(channel, ApiKey.LIST_GROUPS, 5, ListGroupsRequest(states_filter=states))).groups
    if len(listed) > _MAX_GROUPS:
        raise KafkaError(ErrorCode.POLICY_VIOLATION, f"too many groups to search: {len(listed)}")
    groups = []
    for at in range(0, len(listed), _GROUPS_PER_REQUEST):
        some = [group for group in listed[at : at + _GROUPS_PER_REQUEST] if group.protocol_type == "consumer"]
        if names := [group.group_id for group in some if group.group_type.lower() == "classic"]:
            groups += (
                await _send_request(channel, ApiKey.DESCRIBE_GROUPS, 5, DescribeGroupsRequest(groups=names))
            ).groups
        if names := [group.group_id for group in some if group.group_type.lower() == "consumer"]:
            request = ConsumerGroupDescribeRequest(group_ids=names)
            groups += (await _send_request(channel, ApiKey.CONSUMER_GROUP_DESCRIBE, 0, request)).groups
    return groups


def _holdings(group: Any, clients: set[str]) -> Iterator[_Holding]:
    for member in group.members:
        if member.client_id not in clients:
            continue
        if hasattr(member, "member_assignment"):
            _, partitions = parse_classic(member.member_metadata, member.member_assignment)
        else:
            entries = member.assignment.topic_partitions
            partitions = [TopicPartition(entry.topic_name, number) for entry in entries for number in entry.partitions]
        yield from ((member.client_id, member.client_host.lstrip("/"), partition) for partition in partitions)


async def _committed(channel: NodeChannel, group: str, topic: str) -> dict[int, int]:
    response = await _send_request(channel, ApiKey.OFFSET_FETCH, 7, OffsetFetchRequest(group_id=group, topics=None))
    entries = (
        entry for topic_entry in response.topics if topic_entry.name == topic for entry in topic_entry.partitions
    )
    return {entry.partition_index: entry.committed_offset for entry in entries if entry.committed_offset >= 0}
