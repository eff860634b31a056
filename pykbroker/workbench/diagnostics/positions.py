"""Follows the offset at which a consumer started, and its later fetches. clients/identity.py finds its group.

A Fetch request has no group id. A new consumer sends OffsetFetch, then ListOffsets if nothing is committed, and then
fetches from the returned offset. Only a broker that is both the group's coordinator and the partition's leader sees
all three requests. Any other leader must query the coordinators for the group; such a consumer is called a stranger.
Its fetches are kept until remote/strangers.py has found the group, and are then passed to the rule with their times.
"""

from collections.abc import Iterator
from itertools import islice
from math import inf
from typing import ClassVar, NamedTuple

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.events.history import ConnectionHistory
from pykbroker.events.topics import LeadersChanged
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.workbench.diagnostics.clients.identity import MAX_START_SECONDS
from pykbroker.workbench.diagnostics.fetch_outcomes import outcomes
from pykbroker.workbench.diagnostics.fetch_positions import MAX_PARTITIONS, group_of, positions, requested_offsets
from pykbroker.workbench.diagnostics.recent import Recent, RecentByClient
from pykbroker.workbench.diagnostics.remote.facts import Committed, Result
from pykbroker.workbench.diagnostics.remote.strangers import MAX_STRANGERS
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest, SampledResponse
from pykbroker.workbench.diagnostics.rule import Findings, Rule
from pykbroker.workbench.diagnostics.starts import Identified, Start
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import is_coordinator

LATEST, EARLIEST = -1, -2  # special timestamps in a ListOffsets request
_MAX_ENTRIES = 1000
_MAX_FETCHED = 5000  # partitions of all connections
_MAX_CLOSED = 20
_MAX_DELAYED = 16  # fetch results that are kept for a stranger


class Fetched(NamedTuple):
    offset: int
    error: int
    has_records: bool


class _Lookup(NamedTuple):
    """An OffsetFetch result."""

    committed: int
    peer: Peer
    at: float


_Step = tuple[float, Start, Fetched | None]  # the time of a consumer's start (None), or of a fetch result


class PositionRule(Rule):
    """The base of rules that need to know a group's position in a partition."""

    APIS: ClassVar[tuple[int, ...]] = (ApiKey.OFFSET_FETCH, ApiKey.LIST_OFFSETS, ApiKey.FETCH)
    EVENTS: ClassVar[tuple[type, ...]] = (Closed, Identified, LeadersChanged)

    def __init__(self) -> None:
        self.positions = Positions()  # Diagnosis gives all its rules the same one

    def started(self, start: Start, view: View) -> None:
        """Handles a consumer's first Fetch of a partition. Subclasses override it."""

    def fetched(self, start: Start, fetched: Fetched, view: View) -> Findings:
        """Handles a sampled Fetch response to a consumer that was passed to started(). Subclasses override it.

        A result without records and errors is left out if the offset has not moved.
        """
        return ()

    def is_connected(self, peer: Peer, at: float) -> bool:
        return self.positions.is_connected(peer, at)

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        return self._take(sampled, view)

    def on_response(self, sampled: SampledResponse, view: View) -> Findings:
        return self._take(sampled, view)

    def on_event(self, event: object, view: View) -> Findings:
        return self._take(event, view)

    def _take(self, event: object, view: View) -> Findings:
        now, steps = view.now, self.positions.steps(event, view)
        try:
            for view.now, start, fetched in steps:
                if fetched is not None:
                    yield from self.fetched(start, fetched, view)
                elif not start.has_reconnected:
                    self.started(start, view)
        finally:
            view.now = now


class Positions:
    """Follows the consumers of one broker, for all of its PositionRules."""

    def __init__(self) -> None:
        self._latest: tuple[object, list[_Step]] = None, []
        self._lookups: Recent[tuple[str, str, TopicPartition], _Lookup] = Recent(_MAX_ENTRIES)  # client id, group
        # With the same keys, the connection to the coordinator of each consumer that has started.
        self._running: Recent[tuple[str, str, TopicPartition], Peer] = Recent(_MAX_ENTRIES)
        # The offset and the time of each listed end, by client id and host, because a client may fetch on another
        # connection.
        self._listed: Recent[tuple[str, str, TopicPartition], dict[int, tuple[int, float]]] = Recent(_MAX_ENTRIES)
        self._fetching: RecentByClient[Peer, TopicPartition, Start | None] = RecentByClient(_MAX_FETCHED)
        self._requested: RecentByClient[Peer, TopicPartition, int] = RecentByClient(_MAX_FETCHED)  # latest offsets
        self._connected: Recent[Peer, ConnectionHistory | None] = Recent(_MAX_ENTRIES)
        self._closed_at: Recent[Peer, float] = Recent(_MAX_ENTRIES)
        self._closed: Recent[Peer, ConnectionHistory | None] = Recent(_MAX_CLOSED)  # for a stranger that has left
        # For each stranger, the times of its start (None) and of its fetch results.
        self._delayed: Recent[Start, list[tuple[float, Fetched | None]]] = Recent(MAX_STRANGERS)

    def steps(self, event: object, view: View) -> list[_Step]:
        """Returns what an event shows. Each rule asks in turn, and the first one does the work."""
        if event is not self._latest[0]:
            self._latest = event, list(self._follow(event, view))
        return self._latest[1]

    def is_connected(self, peer: Peer, at: float) -> bool:
        """Returns whether the connection had not yet closed at a time. A stranger's fetches are handled late."""
        # A client that hangs up during a Fetch has left, but Closed comes only when that Fetch ends.
        if (history := self._connected.get(peer)) is not None and history.closed_at is not None:
            return history.closed_at > at
        return peer in self._connected or self._closed_at.get(peer, -inf) > at

    def listed_end(self, start: Start, since: float) -> int | None:
        """Returns the end that the consumer's client id has last listed, unless that was before `since`."""
        listed = self._listed.get((start.peer.client, start.peer.host, start.partition), {})
        offset, at = listed.get(LATEST, (None, -inf))
        return offset if at >= since else None

    def has_been_sent(self, start: Start, first: int, end: int) -> bool:
        """Returns whether the consumer's connection may have been sent offsets from `first` to before `end`."""
        history = self._connected.get(start.peer) or self._closed.get(start.peer)
        if history is None or history.has_gaps:
            return True
        if (read := history.reads.get(start.partition)) is None:
            return False
        ranges = [*(read.earlier or {}).items(), *([(read.first, read.latest)] if read.latest else [])]
        return any(offset < end and readable_end > first for offset, (_, _, readable_end) in ranges)

    def _follow(self, event: object, view: View) -> Iterator[_Step]:
        if isinstance(event, SampledRequest) and event.key == ApiKey.FETCH:
            yield from self._on_fetch(event, view)
        elif isinstance(event, SampledResponse):
            yield from self._on_response(event, view)
        elif isinstance(event, Closed) and event.peer in self._connected:
            history = self._closed[event.peer] = self._connected.pop(event.peer)
            self._closed_at[event.peer] = (history.closed_at if history else None) or view.now
        elif isinstance(event, Identified) and event.stranger in self._delayed:
            yield from self._catch_up(event, view)
        elif isinstance(event, LeadersChanged):  # the consumer may have started at the earlier leader
            for key in [key for key in self._lookups if key[2].topic in event.names]:
                del self._lookups[key]

    def _catch_up(self, identified: Identified, view: View) -> list[_Step]:
        stranger, start = identified
        delayed = self._delayed.pop(stranger)
        # Skip a group that this broker coordinates. The broker has seen all of the consumer's requests, and they did
        # not match that group.
        if start is not None and is_coordinator(view.broker, start.group):
            start = None
        self._fetching.update(stranger.peer, [(stranger.partition, start)])
        return [] if start is None else [(at, start, fetched) for at, fetched in delayed]

    def _add_strangers(self, peer: Peer, strangers: list[Start], view: View) -> None:
        others = (other for other in self._connected if other.client == peer.client and other.host == peer.host)
        namesakes = [
            self._fetching.of(other) for other in others if other != peer and self.is_connected(other, view.now)
        ]
        for start in strangers:
            self._delayed[start] = [(view.now, None)]
            view.strangers.add(start, view.now, has_namesake=any(start.partition in each for each in namesakes))

    def _on_fetch(self, sampled: SampledRequest, view: View) -> list[_Step]:
        peer = sampled.peer
        self._connected[peer] = sampled.history
        known, (_, moved) = self._fetching.of(peer), requested_offsets(sampled, view)
        starts = {tp: self._start(peer, tp, offset, view) for tp, offset in moved.items() if tp not in known}
        self._fetching.update(peer, starts.items())
        self._requested.update(peer, moved.items())
        if strangers := [start for start in starts.values() if start and not start.group]:
            self._add_strangers(peer, strangers, view)
        return [(view.now, start, None) for start in starts.values() if start and start.group]

    def _on_response(self, sampled: SampledResponse, view: View) -> Iterator[_Step]:
        if sampled.key == ApiKey.OFFSET_FETCH:
            self._note_lookups(sampled, view)
        elif sampled.key == ApiKey.LIST_OFFSETS:
            self._note_listed(sampled, view)
        elif sampled.key == ApiKey.FETCH:
            for start, fetched in self._results(sampled, view):
                if start.group:
                    yield view.now, start, fetched
                elif (delayed := self._delayed.get(start)) and len(delayed) <= _MAX_DELAYED:
                    delayed.append((view.now, fetched))

    def _note_lookups(self, sampled: SampledResponse, view: View) -> None:
        peer = sampled.sampled_request.peer
        self._connected[peer] = sampled.sampled_request.history
        for group, partition, committed in islice(committed_offsets(sampled, view), MAX_PARTITIONS):
            self._lookups[peer.client, group, partition] = _Lookup(committed, peer, view.now)

    def _is_current(self, lookup: _Lookup, view: View) -> bool:
        is_fresh = max(view.now - MAX_START_SECONDS, view.incomplete_at) < lookup.at
        return is_fresh and self.is_connected(lookup.peer, view.now)

    def _note_listed(self, sampled: SampledResponse, view: View) -> None:
        peer = sampled.sampled_request.peer
        request, response = sampled.sampled_request.request, sampled.response
        if request is None or response is None:
            return
        wanted = {
            (topic_entry.name, entry.partition_index): entry.timestamp
            for topic_entry in request.topics
            for entry in topic_entry.partitions
        }
        for topic, entry in islice(
            ((topic_entry.name, entry) for topic_entry in response.topics for entry in topic_entry.partitions),
            MAX_PARTITIONS,
        ):
            timestamp = wanted.get((topic, entry.partition_index))
            if not entry.error_code and timestamp in (LATEST, EARLIEST):
                key = peer.client, peer.host, TopicPartition(topic, entry.partition_index)
                self._listed[key] = {**self._listed.get(key, {}), timestamp: (entry.offset, view.now)}

    def _resets(self, peer: Peer, partition: TopicPartition, offset: int, view: View) -> list[int]:
        """Returns the ends of the log that the client has just listed and now fetches from."""
        listed = self._listed.get((peer.client, peer.host, partition), {})
        fitting = [end for end, (found, at) in listed.items() if found == offset and view.now - at < MAX_START_SECONDS]
        for end in fitting:
            del listed[end]
        return fitting

    def _start(self, peer: Peer, partition: TopicPartition, offset: int, view: View) -> Start | None:
        topic = view.broker.image.topics.get(partition.topic)
        if topic is None:
            return None
        # Some clients always list both ends. In an empty partition, their start counts as EARLIEST.
        reset = min(resets := self._resets(peer, partition, offset, view), default=None)
        log_start, _ = view.offsets(partition) or (0, 0)
        group = group_of(peer, partition, view) or ""
        start = Start(group, peer, partition, topic.id, offset, None, log_start=log_start, is_ambiguous=len(resets) > 1)
        if (replica := view.broker.replicas.find(*partition)) is not None:
            start = start._replace(is_at_first_leader=replica.leader_epoch == 0)
        lookup = self._lookups.pop(key := (peer.client, group, partition), None)
        if lookup is not None and self._is_current(lookup, view):
            # Some clients compare their offset with both ends, and so never get OFFSET_OUT_OF_RANGE.
            if (moved := start._replace(reset=reset, committed=lookup.committed)).leaves_deleted(lookup.committed):
                self._running[key] = lookup.peer
                return moved
            if offset != lookup.committed and (lookup.committed >= 0 or reset is None):
                self._running.pop(key, None)
                return None  # the application has chosen the offset
            self._running[key] = lookup.peer
            return start._replace(reset=reset if lookup.committed < 0 else None)
        if key in self._running and self.is_connected(self._running[key], view.now):
            return start._replace(committed=committed_now(start, view), has_reconnected=True)
        is_stranger = view.is_cluster and GROUP_METADATA_TOPIC in view.broker.image.topics
        return start._replace(group="", reset=reset) if is_stranger else None

    def _results(self, sampled: SampledResponse, view: View) -> Iterator[tuple[Start, Fetched]]:
        offsets, moved = requested_offsets(sampled.sampled_request, view)
        starts = self._fetching.of(sampled.sampled_request.peer)
        if not sampled.size or not any(starts.values()):
            return
        if (read := outcomes(sampled)) is None:
            # The response was too large to copy. The partition of its records is known only if exactly one partition
            # had unread data.
            behind = [tp for tp, at in offsets.items() if (ends := view.offsets(tp)) and ends[0] <= at < ends[1]]
            if len(behind) == 1 and (start := starts.get(behind[0])):
                yield start, Fetched(offsets[behind[0]], 0, True)
            return
        results = {} if read.error_code else dict.fromkeys(moved, (0, 0))
        for topic, topic_id, entries in read.topics:
            name = view.topic_name(topic, topic_id) or ""
            results.update({TopicPartition(name, index): (error, size) for index, error, size in entries})
        for partition, (error, size) in results.items():
            offset = offsets.get(partition)
            if offset is None and size:
                offset = self._omitted_offset(sampled.sampled_request, partition, view)
            if offset is not None and (start := starts.get(partition)):
                yield start, Fetched(offset, error, size > 0)

    def _omitted_offset(self, sampled: SampledRequest, partition: TopicPartition, view: View) -> int | None:
        """Returns the unchanged offset that a request in a fetch session leaves out, or None if it is uncertain.

        The latest sample may be older than the request, and the session newer, so both must agree.
        """
        offset = self._requested.of(sampled.peer).get(partition)
        return offset if offset == (positions(sampled, view) or {}).get(partition) else None


def committed_offsets(sampled: SampledResponse, view: View) -> Iterator[tuple[str, TopicPartition, int]]:
    """Yields group, partition and offset from a consumer's OffsetFetch (one group, with explicit partitions)."""
    request, response = sampled.sampled_request.request, sampled.response
    if request is None or response is None:
        return
    if len(request.groups) == len(response.groups) == 1:
        request, response = request.groups[0], response.groups[0]
    if not request.topics or response.error_code:
        return
    for topic in response.topics:
        name = view.topic_name(topic.name, topic.topic_id) if hasattr(topic, "topic_id") else topic.name
        for partition in topic.partitions:
            if name and not partition.error_code:
                yield request.group_id, TopicPartition(name, partition.partition_index), partition.committed_offset


def committed_now(start: Start, view: View) -> int:
    """Returns the group's committed offset in the partition, or -1. Another coordinator's offset is not known."""
    service = view.broker.groups
    if not service.runtime.is_active(number := service.partition_for(start.group)):
        return -1
    committed = service.runtime.shard(number).offsets.offsets.get(start.group, start.partition)
    return -1 if committed is None else committed.offset


def group_offsets(group: str, since: float, view: View) -> Result[dict[TopicPartition, int]] | None:
    """Returns a group's offsets at some time from `since` on, or None until its coordinator has responded."""
    if not is_coordinator(view.broker, group):
        return view.facts.get(Committed(group), since)
    own = view.group(group)
    return Result(view.now, {} if own is None else own.committed)
