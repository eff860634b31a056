"""Sends the requests for the queries of the rules, as a client of the cluster's brokers would."""

import logging
from collections import defaultdict
from collections.abc import Callable, Iterable
from itertools import islice
from typing import TYPE_CHECKING, Any

from pykbroker.broker.channel import NodeChannel
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.metadata.topics import NO_LEADER
from pykbroker.broker.pending import Turn
from pykbroker.broker.replica.list_offsets import DEBUGGING_REPLICA
from pykbroker.broker.request import NodeClient
from pykbroker.errors import KafkaError, MalformedFrame, NodeUnreachable
from pykbroker.ids import Endpoint, TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message_classes import error_of
from pykbroker.protocol.messages.consumer_group_describe import ConsumerGroupDescribeRequest
from pykbroker.protocol.messages.describe_groups import DescribeGroupsRequest
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_groups import ListGroupsRequest
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest
from pykbroker.protocol.sentinels import LATEST
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records
from pykbroker.workbench.diagnostics.remote import facts
from pykbroker.workbench.diagnostics.remote.facts import Facts, Query, RemoteGroup, Result
from pykbroker.workbench.diagnostics.remote.group_log import GroupLog
from pykbroker.workbench.state.groups import member_of, parse_classic
from pykbroker.workbench.state.model import Member

if TYPE_CHECKING:
    from pykbroker.broker.channel import Connect
    from pykbroker.broker.services import Services

LOG = logging.getLogger("pykbroker.why")
_TIMEOUT = 15.0  # seconds
_MAX_GROUPS = 200  # non-empty groups per coordinator
_GROUPS_PER_REQUEST = 10  # groups per describe request; the response is decoded on the broker's event loop
_MAX_LOG_BYTES = 512 * 1024  # bytes of __consumer_offsets per coordinator and query
_MAX_KEYS = 500  # records whose keys are read
_MAX_KEYS_BYTES = 64 * 1024  # bytes that are fetched for them
_MAX_DECOMPRESSED_BYTES = 1024 * 1024
_ACTIVE_STATES = ["Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling"]


class Querier:
    """Runs queries, and keeps its connections until close(). `where` returns the endpoint of a live broker."""

    def __init__(self, broker: Services, where: Callable[[int], Endpoint | None], connect: Connect) -> None:
        self._broker, self._where, self._connect = broker, where, connect
        self._channels: dict[Endpoint, NodeChannel] = {}
        self._unreachable: set[int] = set()

    def close(self) -> None:
        while self._channels:
            self._channels.popitem()[1].close()

    async def run(self, known: Facts) -> None:
        """Runs the queries that are due, and stores their results."""
        self._unreachable.clear()
        for query in list(known.queries):
            at = self._broker.clock.monotonic()
            try:
                result = Result(at, await self._value(query))
            except (NodeUnreachable, MalformedFrame, KafkaError) as error:
                LOG.debug("The query %s has failed: %s", query, error)
                result = Result(at, None, str(error))
            except Exception as error:  # a bug in diagnostics must not stop the broker
                LOG.exception("The query %s has a bug", query)
                result = Result(at, None, repr(error))
            known.store(query, result)

    async def _value(self, query: Query[Any]) -> object:
        if isinstance(query, facts.Committed):
            return await self._committed(query.group)
        if isinstance(query, facts.Described):
            return await self._described(query.group)
        if isinstance(query, facts.History):
            return await self._history(query.since, query.group)
        if isinstance(query, facts.Ends):
            return await self._offsets(query.topic, LATEST)
        if isinstance(query, facts.ReplicaEnds):
            return await self._replica_ends(query.broker, query.partitions)
        if isinstance(query, facts.HasNewRecords):
            return max((await self._offsets(query.topic, self._wall_ms(query.since))).values()) >= 0
        if isinstance(query, facts.Keys):
            return await self._keys(query.partition, query.since)
        assert isinstance(query, facts.ActiveGroups)
        return [group for node in self._leaders(GROUP_METADATA_TOPIC) for group in await self._active_groups(node)]

    # Brokers

    async def _send(self, node: int, request: Any, version: int, *, oldest: int | None = None) -> Any:
        """Sends `version`, or a version down to `oldest` if the broker emulates an older release."""
        if node in self._unreachable or (endpoint := self._where(node)) is None:
            raise NodeUnreachable(f"broker {node} is not available")
        if endpoint not in self._channels:
            self._channels[endpoint] = self._connect(endpoint, NodeClient.WHY.id(self._broker.node_id))
        channel = self._channels[endpoint]
        try:
            newest = (await channel.api_versions(timeout=_TIMEOUT)).get(request.API_KEY, (0, -1))[1]
            if newest < (version if oldest is None else oldest):
                raise KafkaError(ErrorCode.UNSUPPORTED_VERSION, f"broker {node} lacks {type(request).__name__}")
            return _checked(await channel.send(request.API_KEY, min(version, newest), request, timeout=_TIMEOUT))
        except NodeUnreachable:
            self._unreachable.add(node)  # Otherwise each further query would wait for the timeout again.
            raise

    def _leaders(self, name: str) -> dict[int, list[int]]:
        """Returns the partitions that each broker leads."""
        topic, by_leader = self._broker.image.topics.get(name), defaultdict(list)
        for number, partition in topic.partitions.items() if topic else ():
            if partition.leader != NO_LEADER:
                by_leader[partition.leader].append(number)
        return by_leader

    def _coordinator(self, group: str) -> int:
        topic = self._broker.image.topics.get(GROUP_METADATA_TOPIC)
        return NO_LEADER if topic is None else topic.partitions[self._broker.groups.partition_for(group)].leader

    def _wall_ms(self, at: float) -> int:
        clock = self._broker.clock
        return max(0, clock.wall_ms() - round((clock.monotonic() - at) * 1000))

    # Offsets and keys

    async def _offsets(self, topic: str, timestamp: int) -> dict[int, int]:
        offsets: dict[int, int] = {}
        for node, numbers in self._leaders(topic).items():
            offsets |= await self._list_offsets(node, topic, numbers, timestamp)
        if not offsets:
            raise KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, f"no partition of {topic} has a leader")
        return offsets

    async def _list_offsets(self, node: int, topic: str, numbers: Iterable[int], timestamp: int) -> dict[int, int]:
        entries = [ListOffsetsPartition(number, timestamp=timestamp) for number in numbers]
        response = await self._send(node, ListOffsetsRequest(-1, topics=[ListOffsetsTopic(topic, entries)]), 5)
        return {entry.partition_index: _checked(entry).offset for each in response.topics for entry in each.partitions}

    async def _replica_ends(self, node: int, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int] | None:
        entries = defaultdict(list)
        for topic, number in partitions:
            entries[topic].append(ListOffsetsPartition(number, timestamp=LATEST))
        topics = [ListOffsetsTopic(topic, own) for topic, own in entries.items()]
        try:
            response = await self._send(node, ListOffsetsRequest(DEBUGGING_REPLICA, topics=topics), 5)
        except NodeUnreachable:  # no failed check, because `why` itself reports a broker that does not respond
            return None
        return {
            TopicPartition(each.name, entry.partition_index): entry.offset
            for each in response.topics
            for entry in each.partitions
            if entry.error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED
        }

    async def _fetch(self, node: int, topic: str, offsets: dict[int, int], max_bytes: int) -> list[Any]:
        """Returns the response's entry for each partition."""
        entries = [
            FetchPartition(number, fetch_offset=at, partition_max_bytes=max_bytes) for number, at in offsets.items()
        ]
        request = FetchRequest(max_bytes=max_bytes, topics=[FetchTopic(topic, partitions=entries)])
        return [
            _checked(entry) for each in (await self._send(node, request, 11)).responses for entry in each.partitions
        ]

    async def _keys(self, partition: TopicPartition, since: float) -> frozenset[bytes]:
        topic, number = partition
        node = next((node for node, numbers in self._leaders(topic).items() if number in numbers), NO_LEADER)
        offsets = await self._list_offsets(node, topic, [number], self._wall_ms(since))
        if offsets.get(number, -1) < 0:
            return frozenset()
        data = b"".join(entry.records or b"" for entry in await self._fetch(node, topic, offsets, _MAX_KEYS_BYTES))
        records = (
            record
            for header, position in iterate_batches(data)
            if not header.is_control
            for record in iterate_records(data, position, max_decompressed=_MAX_DECOMPRESSED_BYTES)
        )
        keys = set()
        turn = Turn(self._broker.clock.monotonic)
        for record in islice(records, _MAX_KEYS):
            if record.key and len(record.key) <= facts.MAX_KEY_BYTES:
                keys.add(record.key)
            if turn.is_over:
                await turn.pass_on()
        return frozenset(keys)

    async def _committed(self, group: str) -> dict[TopicPartition, int]:
        response = await self._send(self._coordinator(group), OffsetFetchRequest(group_id=group, topics=None), 7)
        return {
            TopicPartition(topic.name, entry.partition_index): entry.committed_offset
            for topic in response.topics
            for entry in topic.partitions
            if _checked(entry).committed_offset >= 0
        }

    # Members

    async def _described(self, group: str) -> RemoteGroup:
        node = self._coordinator(group)
        for described in (await self._send(node, DescribeGroupsRequest(groups=[group]), 5)).groups:
            if _checked(described).group_state != "Dead":  # the state of any group that is not classic
                return _group_of(described)
        for described in (await self._send(node, ConsumerGroupDescribeRequest(group_ids=[group]), 0)).groups:
            if described.error_code != ErrorCode.GROUP_ID_NOT_FOUND:
                return _group_of(_checked(described))
        return RemoteGroup(group, False, [])

    async def _active_groups(self, node: int) -> list[RemoteGroup]:
        listed = (await self._send(node, ListGroupsRequest(states_filter=_ACTIVE_STATES), 5, oldest=4)).groups
        if len(listed) > _MAX_GROUPS:
            raise KafkaError(ErrorCode.POLICY_VIOLATION, f"too many groups to search: {len(listed)}")
        groups = []
        for at in range(0, len(listed), _GROUPS_PER_REQUEST):
            some = [group for group in listed[at : at + _GROUPS_PER_REQUEST] if group.protocol_type == "consumer"]
            if names := [group.group_id for group in some if group.group_type.lower() in ("classic", "")]:
                groups += (await self._send(node, DescribeGroupsRequest(groups=names), 5)).groups
            if names := [group.group_id for group in some if group.group_type.lower() == "consumer"]:
                groups += (await self._send(node, ConsumerGroupDescribeRequest(group_ids=names), 0)).groups
        return list(map(_group_of, groups))

    # The log of the groups

    async def _history(self, since: float, group: str | None) -> GroupLog:
        log, since_ms = GroupLog(self._broker.image.topics, group), self._wall_ms(since)
        leaders = self._leaders(GROUP_METADATA_TOPIC)
        if group is not None:
            leaders = {self._coordinator(group): [self._broker.groups.partition_for(group)]}
        turn = Turn(self._broker.clock.monotonic)
        for node, numbers in leaders.items():
            starts = await self._list_offsets(node, GROUP_METADATA_TOPIC, numbers, since_ms)
            for data in await self._read_log(node, {number: at for number, at in starts.items() if at >= 0}):
                for header, position in iterate_batches(data):
                    for record in () if header.is_control else iterate_records(data, position):
                        if record.key:
                            log.take(record.key, record.value, since + (record.timestamp - since_ms) / 1000)
                    if turn.is_over:
                        await turn.pass_on()
        await self._add_clients(log)
        return log

    async def _read_log(self, node: int, offsets: dict[int, int]) -> list[bytes]:
        """Returns the batches from `offsets` to the ends of their partitions. Raises KafkaError above the limit."""
        room, parts = _MAX_LOG_BYTES, []
        while offsets:
            before, offsets = offsets, {}
            for entry in await self._fetch(node, GROUP_METADATA_TOPIC, before, room):
                parts.append(data := bytes(entry.records or b""))
                room -= len(data)
                ends = (header.next_offset for header, _ in iterate_batches(data))
                if (end := max(ends, default=before[entry.partition_index])) < entry.high_watermark:
                    offsets[entry.partition_index] = end
            if room < 0 or (offsets and (not room or offsets == before)):
                raise KafkaError(ErrorCode.POLICY_VIOLATION, f"too many records in {GROUP_METADATA_TOPIC} to search")
        return parts

    async def _add_clients(self, log: GroupLog) -> None:
        """Fills in the client id and host of the members that joined before the first record that was read."""
        lacking = [assignment for assignment in log.assignments if not assignment.member.host]
        groups = [await self._described(group) for group in {assignment.group for assignment in lacking}]
        members = {member.id: member for group in groups for member in group.members}
        for assignment in lacking:
            if (member := members.get(assignment.member.id)) is not None:
                assignment.member = assignment.member._replace(client=member.client, host=member.host)


def _checked(response: Any) -> Any:
    """Returns a response or one of its entries. Raises KafkaError if it has an error code."""
    if code := getattr(response, "error_code", 0):
        raise KafkaError(error_of(code))
    return response


def _group_of(described: Any) -> RemoteGroup:
    return RemoteGroup(described.group_id, described.group_state == "Stable", list(map(_member_of, described.members)))


def _member_of(member: Any) -> Member:
    if hasattr(member, "member_assignment"):
        return member_of(member, *parse_classic(member.member_metadata, member.member_assignment))
    entries = member.assignment.topic_partitions
    partitions = (TopicPartition(entry.topic_name, number) for entry in entries for number in entry.partitions)
    return member_of(member, member.subscribed_topic_names, partitions)
