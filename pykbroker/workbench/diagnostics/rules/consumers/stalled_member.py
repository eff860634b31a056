"""A member sends heartbeats, but makes no progress on an assigned partition that has lag.

The partition's leader checks this at the member's heartbeats. If another broker coordinates the group, the leader
queries that broker instead, but only while records are waiting.

A member that has never fetched may be paused on purpose, so it gets a note. Only its coordinator knows of it.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import repeat
from math import inf
from typing import NamedTuple

from pykbroker.broker.config.validation.validate_node import RACK_AWARE
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.text import words
from pykbroker.workbench.capture.exchange import short_client_id
from pykbroker.workbench.diagnostics.fetch_positions import MAX_PARTITIONS, positions
from pykbroker.workbench.diagnostics.recent import Recent, RecentByClient
from pykbroker.workbench.diagnostics.remote.facts import CheckResults, Committed, Described
from pykbroker.workbench.diagnostics.requests import Closed, Peer, SampledRequest
from pykbroker.workbench.diagnostics.rule import Finding, Findings, Over, Rule
from pykbroker.workbench.diagnostics.starts import Identified
from pykbroker.workbench.diagnostics.view import View
from pykbroker.workbench.state.groups import GroupView, is_coordinator
from pykbroker.workbench.state.lag import partition_lag
from pykbroker.workbench.state.model import Member
from pykbroker.workbench.state.topics import offsets_of

CERTAIN_AFTER = 30.0
CHECK_INTERVAL = 5.0
MAX_STEP_SECONDS = 10.0  # seconds that one check can add at most, so that a clock jump causes no report
MIN_COMMITS = 3  # commits needed to know a member's usual commit pattern


@dataclass(slots=True)
class _Fetch:
    """A fetch and its repetitions. `until` is the deadline of the latest."""

    offsets: Mapping[TopicPartition, int]
    until: float


class _Progress:
    """A member's progress in one partition.

    `uncommitted` and `unfetched` are the seconds for which records have waited for a commit and for a fetch.
    """

    def __init__(self, committed: int) -> None:
        self.committed = committed
        self.end = -1  # the partition's end at the last check
        self.uncommitted = self.unfetched = 0.0
        self.overdue = 0.0  # seconds with far more records waiting than one commit usually covers
        self.commits = self.largest_commit = 0
        self.longest_pause = 0.0

    def note_commit(self, offset: int) -> None:
        if offset != self.committed:
            if self.committed >= 0:
                self.largest_commit = max(self.largest_commit, offset - self.committed)
            self.longest_pause = max(self.longest_pause, self.uncommitted)
            self.committed = offset
            self.uncommitted = self.unfetched = self.overdue = 0.0
            self.commits += 1

    @property
    def stall_seconds(self) -> float:
        return CERTAIN_AFTER + 3 * self.longest_pause


class _Group(NamedTuple):
    name: str
    is_stable: bool
    committed: Mapping[TopicPartition, int]


@dataclass(slots=True)
class _Stranger:
    """A member of a group that another broker coordinates, and what that broker last reported."""

    peer: Peer
    due_at: float
    latest: tuple[_Group, Member] | None = None


class StalledMember(Rule):
    APIS = (ApiKey.FETCH, ApiKey.HEARTBEAT, ApiKey.CONSUMER_GROUP_HEARTBEAT)
    EVENTS = (Identified, Closed, CheckResults)
    CAUSED_BY = ("dead_member", "stuck_record", "missing_permission")

    def __init__(self) -> None:
        # By client id and partition: the latest fetch, and its offset.
        self._fetched: RecentByClient[str, TopicPartition, tuple[_Fetch, int]] = RecentByClient(10 * MAX_PARTITIONS)
        self._latest: Recent[str, _Fetch] = Recent(100)  # by client id
        self._unreadable_at: Recent[str, float] = Recent()
        self._members: Recent[tuple[str, str], tuple[float, dict[TopicPartition, _Progress]]] = Recent()
        self._strangers: Recent[tuple[str, str], _Stranger] = Recent()  # by group and member id
        # By group and member id: the time of the latest check, the seconds for which it has not begun to fetch, and
        # the sum of its committed offsets.
        self._unstarted: Recent[tuple[str, str], tuple[float, float, int]] = Recent()
        self._closed: Recent[Peer, None] = Recent(2000)

    def on_request(self, sampled: SampledRequest, view: View) -> Findings:
        if sampled.key == ApiKey.FETCH:
            self._note_fetch(sampled, view)
        # With a rack-aware selector the member may fetch from a follower, which this broker cannot see.
        elif sampled.request is not None and view.broker.config.replica_selector_class != RACK_AWARE:
            key = sampled.request.group_id, sampled.request.member_id
            is_due = key not in self._members or view.now - self._members[key][0] >= CHECK_INTERVAL
            if is_due and (group := view.groups.get(key[0])) is not None:
                own = _Group(group.name, group.is_stable, group.committed)
                for member in group.members:
                    if member.id == key[1]:
                        result = self._check(own, member, view)
                        return [self._check_start(group, member, view) or result]
        return ()

    def on_event(self, event: object, view: View) -> Findings:
        if isinstance(event, Closed):
            self._closed[event.peer] = None
        elif isinstance(event, Identified):
            if (start := event.start) and view.broker.config.replica_selector_class != RACK_AWARE:
                self._strangers[start.group, start.member] = _Stranger(start.peer, view.now)
        else:
            for key, stranger in list(self._strangers.items()):
                if view.now >= stranger.due_at:
                    yield from self._check_stranger(key, stranger, view)

    def _check_stranger(self, key: tuple[str, str], stranger: _Stranger, view: View) -> Findings:
        name, member_id = key
        if stranger.peer in self._closed or is_coordinator(view.broker, name):
            del self._strangers[key]
            yield Over(key)
            return
        if stranger.latest is None or self._has_waiting_records(key, *stranger.latest, view):
            since = max(stranger.due_at, view.now - CHECK_INTERVAL)
            described, offsets = view.facts.get(Described(name), since), view.facts.get(Committed(name), since)
            if described is None or offsets is None:
                return
            if described.value is None or offsets.value is None:
                stranger.due_at = view.now + CHECK_INTERVAL
                self._members.pop(key, None)
                return
            member = next((member for member in described.value.members if member.id == member_id), None)
            if member is None:
                del self._strangers[key]
                yield Over(key)
                return
            stranger.latest = _Group(name, described.value.is_stable, offsets.value), member
        stranger.due_at = view.now + CHECK_INTERVAL
        yield self._check(*stranger.latest, view)

    def _has_waiting_records(self, key: tuple[str, str], group: _Group, member: Member, view: View) -> bool:
        """Returns whether a check could count time against the member, or would miss one of its commits."""
        fetched, (_, held) = self._fetched.of(member.client), self._members.get(key, (0.0, {}))
        for partition in member.partitions:
            replica = view.broker.replicas.find(*partition)
            if replica is not None and replica.is_leader and partition in fetched:
                end, committed = replica.log.last_stable_offset, group.committed.get(partition, -1)
                is_new = partition not in held or held[partition].end != end
                if is_new or end > max(committed, fetched[partition][1]) or 0 <= committed < end - 1:
                    return True
        return not group.is_stable

    def _note_fetch(self, sampled: SampledRequest, view: View) -> None:
        client, offsets = sampled.peer.client, positions(sampled, view)
        if offsets is None or sampled.query is None:
            self._unreadable_at[client] = view.now
            return
        until = view.now + max(sampled.query.max_wait_ms, 0) / 1000
        latest = self._latest.get(client)
        if latest is not None and latest.offsets is offsets and self._fetched.of(client):
            latest.until = until
        else:
            latest = self._latest[client] = _Fetch(offsets, until)
            self._fetched.update(client, zip(offsets, zip(repeat(latest), offsets.values()), strict=True))

    def _check_start(self, group: GroupView, member: Member, view: View) -> Finding | None:
        """Returns a note if the member has fetched none of its partitions here, although records wait in them."""
        key, client = (group.name, member.id), short_client_id(member.client)
        committed = sum(group.committed.get(partition, 0) for partition in member.partitions)
        checked_at, waited, before = self._unstarted.pop(key, (view.now, 0.0, committed))
        if committed != before:  # it works on records that it has fetched before the broker's start
            waited = -inf
        is_incomplete = max(view.incomplete_at, self._unreadable_at.get(client, -inf)) >= checked_at
        if is_incomplete or not group.is_stable or len(member.partitions) > MAX_PARTITIONS:
            return None
        if any(map(self._fetched.of(client).__contains__, member.partitions)):
            return None
        lags = {
            partition: partition_lag(group.committed.get(partition, 0), offsets_of(replica.log)) or 0
            for partition in member.partitions
            if (replica := view.broker.replicas.find(*partition)) and replica.is_leader
        }
        # Kafka Streams does not fetch its input while it restores its stores.
        if not any(lags.values()) or group.is_streams:
            return None
        waited += min(view.now - checked_at, MAX_STEP_SECONDS)
        self._unstarted[key] = view.now, waited, committed
        if waited < CERTAIN_AFTER:
            return None
        topic, number = max(sorted(lags), key=lags.__getitem__)
        scope = "" if len(lags) == len(member.partitions) else f" on broker {view.broker.node_id}"
        text = (
            f"{words.client(member.client, member.host)} sends heartbeats in group {words.name(group.name)}, but has "
            f"fetched none of its partitions{scope} for {words.whole_seconds(waited)}, although the group has "
            f"not committed all records of {words.name(topic)}-{number}. Unless it is paused on purpose, check that "
            "its loop polls, and look in its log for an error."
        )
        return Finding(key, text, "info", group.name, topic, member.client, lasts=CERTAIN_AFTER)

    def _check(self, group: _Group, member: Member, view: View) -> Finding | Over:
        key = group.name, member.id
        checked_at, before = self._members.get(key, (view.now, {}))
        held: dict[TopicPartition, _Progress] = {}
        self._members[key] = view.now, held
        is_incomplete = max(view.incomplete_at, self._unreadable_at.get(member.client, -inf)) >= checked_at
        if is_incomplete or not group.is_stable or len(member.partitions) > MAX_PARTITIONS:
            return Over(key)
        step = min(view.now - checked_at, MAX_STEP_SECONDS)
        stalled = []
        for partition in member.partitions:
            replica, fetched = view.broker.replicas.find(*partition), self._fetched.of(member.client).get(partition)
            if replica is None or not replica.is_leader or fetched is None:
                continue
            committed, end = group.committed.get(partition, -1), replica.log.last_stable_offset
            own = held[partition] = before.get(partition) or _Progress(committed)
            own.end = end
            unread = end - max(committed, fetched[1], replica.log.log_start_offset)
            own.unfetched = own.unfetched + step if unread > 0 and fetched[0].until < checked_at else 0.0
            # One uncommitted offset is ignored, because the last offset may be a transaction marker.
            own.uncommitted = own.uncommitted + step if end > committed + 1 else 0.0
            own.overdue = own.overdue + step if end - committed > 2 * own.largest_commit else 0.0
            own.note_commit(committed)
            if own.unfetched >= own.stall_seconds:
                sign = f"fetched nothing from it for {words.duration(own.unfetched)}"
            # Commits are checked too, because librdkafka keeps prefetching while the application hangs.
            elif own.commits >= MIN_COMMITS and own.overdue >= own.stall_seconds:
                sign = f"committed no progress for {words.duration(own.uncommitted)}"
            else:
                continue
            # Without a commit, the member's fetch position shows where it is.
            if lag := partition_lag(committed if committed >= 0 else fetched[1], offsets_of(replica.log)):
                stalled.append((lag, partition, sign, max(committed, replica.log.log_start_offset)))
        if not stalled:
            return Over(key, is_cured=True)
        lag, (topic, number), sign, offset = max(stalled)
        text = (
            f"{words.client(member.client, member.host)} holds {words.name(topic)}-{number} in group "
            f"{words.name(group.name)} but has {sign}, with {words.count(lag, 'record')} waiting. "
            "If it is still working through the records of one poll, it is only slow, and a lower max.poll.records "
            "lets it commit sooner. If its log has a deserialization error, it has stopped at a record that it cannot "
            f"read, at offset {offset} or later. A restart meets that record again, so correct the deserializer, or "
            "catch the error and seek past the offset that it names. "
            "Otherwise, if it handles no records, it is paused or its loop hangs: resume or restart it."
        )
        return Finding(key, text, group=group.name, topic=topic, client=member.client, lasts=CERTAIN_AFTER)
