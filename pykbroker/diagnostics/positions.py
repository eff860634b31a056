"""Finds out for which group a connection fetches, and where it began.

A Fetch names no group. A consumer that starts sends OffsetFetch, ListOffsets if nothing is committed, and then fetches
at the offset that it was told. Only a broker that coordinates the group and leads the partition sees that whole chain.
To any other leader the consumer is a stranger, whose group it can ask the coordinators for.
"""

from collections.abc import Iterator
from itertools import islice
from typing import ClassVar, NamedTuple

from pykbroker.diagnostics.recent import Recent
from pykbroker.diagnostics.requests import Answered, Asked, Closed, Peer
from pykbroker.diagnostics.rule import Rule, Said
from pykbroker.diagnostics.starts import Identified, Start
from pykbroker.diagnostics.view import View
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey

LATEST, EARLIEST = -1, -2  # timestamps of ListOffsets
_MOST_ROWS = 64  # partitions of one request that are followed
_MOST_KEPT = 1000
_LONGEST_START = 10.0  # seconds from OffsetFetch to the first Fetch


class Fetched(NamedTuple):
    offset: int
    error: int
    has_records: bool


class _Lookup(NamedTuple):
    """An OffsetFetch. `group` is None where consumers of several groups start at once under one client.id."""

    group: str | None
    committed: int
    peer: Peer
    at: float


class PositionRule(Rule):
    """The base of rules that need to know a group's position in a partition."""

    APIS: ClassVar[tuple[int, ...]] = (ApiKey.OFFSET_FETCH, ApiKey.LIST_OFFSETS, ApiKey.FETCH)
    HAPPENINGS = (Closed, Identified)
    HEARS_STRANGERS: ClassVar[bool] = False  # in started() and fetched()

    def __init__(self) -> None:
        self._lookups: Recent[tuple[str, str, TopicPartition], _Lookup] = Recent(_MOST_KEPT)
        self._listed: Recent[tuple[Peer, TopicPartition], dict[int, int]] = Recent(_MOST_KEPT)
        self._fetching: Recent[tuple[Peer, TopicPartition], Start | None] = Recent(_MOST_KEPT)
        self._connected: Recent[Peer, None] = Recent(_MOST_KEPT)
        self._suspects: Recent[Start, None] = Recent(_MOST_KEPT)

    def started(self, start: Start, view: View) -> None:
        """A consumer of a known group has sent its first Fetch of a partition."""

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Said:
        """A sampled Fetch of such a consumer was answered."""
        return ()

    def ask_for_group(self, stranger: Start, view: View) -> None:
        """If the coordinators know the group, identified() is called in a later sweep."""
        self._suspects[stranger] = None
        view.suspects.append(stranger)

    def identified(self, start: Start, committed: dict[int, int], view: View) -> Said:
        """`start` is the stranger's, now with its group."""
        return ()

    def is_connected(self, peer: Peer) -> bool:
        return peer in self._connected

    def happened(self, happening: object, view: View) -> Said:
        if isinstance(happening, Closed):
            self._connected.pop(happening.peer, None)
        elif isinstance(happening, Identified) and (start := happening.start) in self._suspects:
            del self._suspects[start]
            # Of a group that it coordinates, this broker has seen the whole chain and found that it does not fit.
            if view.group(happening.group) is None and not self._has_namesake(start):
                return self.identified(start._replace(group=happening.group), happening.committed, view)
        return ()

    def _has_namesake(self, start: Start) -> bool:
        """Coordinators know a member by client.id and host, which another reader of the partition may share."""
        own = start.peer
        others = (one for one in self._connected if (one.client, one.host) == (own.client, own.host) and one != own)
        return any((one, start.partition) in self._fetching for one in others)

    def asked(self, asked: Asked, view: View) -> Said:
        if asked.key != ApiKey.FETCH:
            return ()
        peer = asked.peer
        self._connected[peer] = None
        for partition, offset in _fetch_offsets(asked, view):
            if (peer, partition) in self._fetching:
                self._fetching.move_to_end((peer, partition))
                continue
            start = self._fetching[peer, partition] = self._start(peer, partition, offset, view)
            if start is not None:
                self.started(start, view)
        return ()

    def answered(self, answered: Answered, view: View) -> Said:
        if answered.key == ApiKey.OFFSET_FETCH:
            self._note_lookups(answered, view)
        elif answered.key == ApiKey.LIST_OFFSETS:
            self._note_listed(answered)
        elif answered.key == ApiKey.FETCH:
            for start, fetched in self._results(answered, view):
                yield from self.fetched(start, fetched, view)

    def _note_lookups(self, answered: Answered, view: View) -> None:
        peer = answered.asked.peer
        self._connected[peer] = None
        for group, partition, committed in islice(committed_offsets(answered, view), _MOST_ROWS):
            key = peer.client, peer.host, partition
            other = self._lookups.get(key)
            is_unclear = other is not None and other.group != group and self._is_current(other, view)
            self._lookups[key] = _Lookup(None if is_unclear else group, committed, peer, view.now)

    def _is_current(self, lookup: _Lookup, view: View) -> bool:
        is_fresh = max(view.now - _LONGEST_START, view.incomplete_at) < lookup.at
        return is_fresh and self.is_connected(lookup.peer)

    def _note_listed(self, answered: Answered) -> None:
        request, response = answered.asked.request, answered.response
        if request is None or response is None:
            return
        wanted = {(one.name, row.partition_index): row.timestamp for one in request.topics for row in one.partitions}
        for topic, row in islice(((one.name, row) for one in response.topics for row in one.partitions), _MOST_ROWS):
            timestamp = wanted.get((topic, row.partition_index))
            if not row.error_code and timestamp in (LATEST, EARLIEST):
                key = answered.asked.peer, TopicPartition(topic, row.partition_index)
                self._listed[key] = {**self._listed.get(key, {}), timestamp: row.offset}

    def _start(self, peer: Peer, partition: TopicPartition, offset: int, view: View) -> Start | None:
        listed = self._listed.pop((peer, partition), {})
        lookup = self._lookups.get((peer.client, peer.host, partition))
        topic = view.broker.image.topics.get(partition.topic)
        if topic is None:
            return None
        # A program that asks for both ends, or fetches elsewhere, chooses its position itself.
        reset = next(iter(listed)) if list(listed.values()) == [offset] else None
        if lookup is None or lookup.group is None or not self._is_current(lookup, view):
            is_heard = self.HEARS_STRANGERS and len(view.broker.image.brokers) > 1
            return Start("", peer, partition, topic.id, offset, reset) if is_heard else None
        del self._lookups[peer.client, peer.host, partition]
        if offset == lookup.committed:
            return Start(lookup.group, peer, partition, topic.id, offset, None)
        if lookup.committed < 0 and reset is not None:
            return Start(lookup.group, peer, partition, topic.id, offset, reset)
        return None

    def _results(self, answered: Answered, view: View) -> Iterator[tuple[Start, Fetched]]:
        asked = answered.asked
        offsets = dict(_fetch_offsets(asked, view))
        starts = {one: start for one in offsets if (start := self._fetching.get((asked.peer, one)))}
        if not starts or not answered.size:
            return
        if answered.response is None:
            # The answer was too large to keep. Its records are certain only where a single partition had any.
            behind = [one for one, at in offsets.items() if (ends := view.offsets(one)) and ends[0] <= at < ends[1]]
            if len(behind) == 1 and behind[0] in starts:
                yield starts[behind[0]], Fetched(offsets[behind[0]], 0, True)
            return
        for topic in answered.response.responses:
            name = view.topic_name(topic.topic, topic.topic_id) or ""
            for row in topic.partitions:
                if start := starts.get(TopicPartition(name, row.partition_index)):
                    yield start, Fetched(offsets[start.partition], row.error_code, bool(row.records))


def committed_offsets(answered: Answered, view: View) -> Iterator[tuple[str, TopicPartition, int]]:
    """Group, partition and offset from an OffsetFetch as consumers send it: for one group and named partitions."""
    request, response = answered.asked.request, answered.response
    if request is None or response is None:
        return
    if len(request.groups) == len(response.groups) == 1:
        request, response = request.groups[0], response.groups[0]
    if not request.topics or response.error_code:
        return
    for topic in response.topics:
        name = view.topic_name(topic.name, topic.topic_id) if hasattr(topic, "topic_id") else topic.name
        for row in topic.partitions:
            if name and not row.error_code:
                yield request.group_id, TopicPartition(name, row.partition_index), row.committed_offset


def committed_now(start: Start, view: View) -> int:
    """The group's committed offset in the partition, or -1."""
    service = view.broker.groups
    if not service.runtime.is_active(number := service.partition_for(start.group)):
        return -1
    found = service.runtime.shard(number).offsets.offsets.get(start.group, start.partition)
    return -1 if found is None else found.offset


def _fetch_offsets(asked: Asked, view: View) -> Iterator[tuple[TopicPartition, int]]:
    topics = () if asked.request is None else asked.request.topics
    for topic, row in islice(((one, row) for one in topics for row in one.partitions), _MOST_ROWS):
        if name := view.topic_name(topic.topic, topic.topic_id):
            yield TopicPartition(name, row.partition), row.fetch_offset
