"""A share group (KIP-932). Each record is delivered until it is accepted, rejected or at its limit, and not after."""

from collections import Counter
from dataclasses import dataclass
from math import inf
from typing import Any

import trio

from pykbroker.broker.metadata.features import SHARE_VERSION
from pykbroker.broker.share.acknowledge import AcknowledgeType
from pykbroker.errors import NodeUnreachable
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import RETRIABLE, ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages import incremental_alter_configs as configs
from pykbroker.protocol.messages import share_acknowledge, share_fetch
from pykbroker.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records
from tests.simulation.client import NEWEST, Client
from tests.simulation.ledger import Log
from tests.simulation.workloads.membership import JOIN_EPOCH, LEAVE_EPOCH, Group, Member
from tests.simulation.world import World

_GROUP_RESOURCE = 32
_LOCK_SECONDS = 15  # the least that a broker allows by default
_POLL_SECONDS = 0.3
_OPEN_SESSION, _CLOSE_SESSION = 0, -1
_ACCEPT, _RELEASE, _REJECT = AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT
# Kafka reports a timeout of the share coordinator as UNKNOWN_SERVER_ERROR, after which its clients continue.
_FETCH_ERRORS = {ErrorCode.NONE, ErrorCode.UNKNOWN_SERVER_ERROR, *RETRIABLE}
# A member loses its records when its lock expires or the leader changes.
_ACKNOWLEDGEMENT_ERRORS = {*_FETCH_ERRORS, ErrorCode.INVALID_RECORD_STATE, ErrorCode.INVALID_REQUEST}


@dataclass
class Deliveries:
    """The deliveries of one record, as the members have seen them."""

    count: int = 0  # the highest delivery count
    may_be_finished: bool = False  # a member has sent its acceptance or rejection
    finished: float = inf  # when a broker acknowledged that


class _ShareMember(Member):
    group: ShareGroup

    def __init__(self, group: Group, name: str) -> None:
        super().__init__(group, name)
        self._version = self.random.choice((1, NEWEST))
        self._sessions: dict[int, tuple[int, TopicPartition]] = {}  # the next epoch and the partition, by broker
        self._locked_until = 0.0

    def restart(self) -> None:
        super().restart()
        self._sessions = {}

    async def heartbeat(self) -> None:
        request = ShareGroupHeartbeatRequest(self.group.id, self.id, self.epoch, None, [self.group.id])
        response = await self.to_coordinator(request)
        assigned = self.partitions_in(response.assignment.topic_partitions)
        if (response.member_epoch, assigned) != (self.epoch, self.assigned):
            self.client.note(f"has the partitions {[tp.partition for tp in assigned]} in epoch {response.member_epoch}")
        self.epoch, self.assigned = response.member_epoch, assigned
        self.next_heartbeat = trio.current_time() + response.heartbeat_interval_ms / 1000

    async def leave(self) -> None:
        for broker in list(self._sessions):
            await self._send(broker, share_acknowledge.ShareAcknowledgeRequest(self.group.id, self.id, _CLOSE_SESSION))
        await self.to_coordinator(ShareGroupHeartbeatRequest(self.group.id, self.id, LEAVE_EPOCH))

    async def consume(self, tp: TopicPartition) -> None:
        if tp not in self.client.leaders:
            await self.client.refresh(tp.topic)
        if (broker := self.client.leaders.get(tp, (-1, -1))[0]) < 0:
            self.client.leaders.pop(tp, None)
            return
        counts = await self._fetch(broker, tp, {})
        while counts:
            if self.random.random() < 0.2:
                with trio.move_on_at(self.next_heartbeat):
                    await self.group.pause()
            choices = [_ACCEPT] if self.group.simulation.is_ending else [_ACCEPT] * 4 + [_RELEASE] * 2 + [_REJECT]
            common = self.random.choice((None, self.random.choice(choices)))
            types = {offset: common or self.random.choice(choices) for offset in counts}
            if self.random.random() < 0.7:
                await self._acknowledge(broker, tp, types)
                return
            counts = await self._fetch(broker, tp, types)

    async def _fetch(self, broker: int, tp: TopicPartition, types: dict[int, int]) -> dict[int, int]:
        """Acknowledges the offsets in `types`, and returns the delivery count of each offset that it has acquired."""
        topic_id, (epoch, previous) = self.client.topic_ids[tp.topic], self._sessions.get(broker, (_OPEN_SESSION, tp))
        entry = share_fetch.FetchPartition(tp.partition, self._batches(share_fetch, tp, types))
        limit = self.random.choice((1, 3, 500))
        request = share_fetch.ShareFetchRequest(self.group.id, self.id, epoch, 300, 1, 1 << 20, limit, limit)
        request.topics = [share_fetch.FetchTopic(topic_id, [entry])]
        request.share_acquire_mode = 0 if self._version == 1 else self.random.randint(0, 1)
        if previous != tp:
            request.forgotten_topics_data = [share_fetch.ForgottenTopic(topic_id, [previous.partition])]
        sent, late = trio.current_time(), self.client.late[type(request)]
        try:
            result = await self._send(broker, request, tp)
        finally:
            self.group.lost_fetches[tp] += self.client.late[type(request)] - late
        if result is None:
            return {}
        self._conclude(tp, types, result.acknowledge_error_code)
        self._check_error(tp, result.error_code, _FETCH_ERRORS)
        self._locked_until = sent + _LOCK_SECONDS
        return self.group.deliver(self, tp, result, sent)

    async def _acknowledge(self, broker: int, tp: TopicPartition, types: dict[int, int]) -> None:
        entry = share_acknowledge.AcknowledgePartition(tp.partition, self._batches(share_acknowledge, tp, types))
        topics = [share_acknowledge.AcknowledgeTopic(self.client.topic_ids[tp.topic], [entry])]
        epoch, _ = self._sessions[broker]
        request = share_acknowledge.ShareAcknowledgeRequest(self.group.id, self.id, epoch, topics=topics)
        if (result := await self._send(broker, request, tp)) is not None:
            self._conclude(tp, types, result.error_code)

    def _batches(self, messages: Any, tp: TopicPartition, types: dict[int, int]) -> list[Any]:
        batches: list[Any] = []
        for offset, kind in sorted(types.items()):
            self.group.deliveries[tp, offset].may_be_finished |= kind != _RELEASE
            if not batches or batches[-1].last_offset != offset - 1:
                batches.append(messages.AcknowledgementBatch(offset, offset, []))
            batches[-1].last_offset = offset
            batches[-1].acknowledge_types.append(int(kind))
        for batch in batches:
            if len(set(batch.acknowledge_types)) == 1:
                del batch.acknowledge_types[1:]
        return batches

    async def _send(self, broker: int, request: Message, tp: TopicPartition | None = None) -> Any:
        """Sends a request of the session once. Returns the entry of `tp` in the response, or None."""
        self._sessions.pop(broker, None)
        try:
            response = await self.client.send(broker, request, self._version)
        except NodeUnreachable as error:
            self.client.note(f"loses its session at node {broker}: {error}")
            self.client.leaders.pop(tp, None)
            return None
        self._check_error(tp, response.error_code, _FETCH_ERRORS)
        if response.error_code or tp is None:
            return None
        self._sessions[broker] = request.share_session_epoch + 1, tp
        entries = (entry for topic in response.responses for entry in topic.partitions)
        return next((entry for entry in entries if entry.partition_index == tp.partition), None)

    def _check_error(self, tp: TopicPartition | None, code: int, expected: set[ErrorCode]) -> None:
        if code not in expected:
            self.group.simulation.report(f"fatal error: {self.name} gets {ErrorCode(code).name} for {tp}")
        if code:
            self.client.note(f"gets {ErrorCode(code).name} for {tp}")
            self.client.leaders.pop(tp, None)

    def _conclude(self, tp: TopicPartition, types: dict[int, int], code: int) -> None:
        self._check_error(tp, code, _ACKNOWLEDGEMENT_ERRORS)
        if types and not code:
            self.client.note(
                f"has acknowledged in {tp}: {', '.join(f'{at} {kind.name}' for at, kind in types.items())}"
            )
            for offset, kind in types.items():
                record = self.group.deliveries[tp, offset]
                if kind != _RELEASE and not self._has_expired_at_limit(record):
                    record.finished = min(record.finished, trio.current_time())
                    self.group.simulation.counts["finished records of share groups"] += 1

    def _has_expired_at_limit(self, record: Deliveries) -> bool:
        """A broker archives such a record without waiting for the write, and ignores later acknowledgements."""
        return record.count >= self.group.limit and trio.current_time() > self._locked_until


class ShareGroup(Group):
    id, new_member = "share", _ShareMember

    @classmethod
    def fits(cls, world: World) -> bool:
        return world.levels.get(SHARE_VERSION, 0) >= 1

    async def prepare(self) -> None:
        """Sets the group's configs first, so that each broker that knows the topic also knows them."""
        self.limit = self.random.choice((3, 5, 10))
        self.deliveries: dict[tuple[TopicPartition, int], Deliveries] = {}
        self.lost_fetches: Counter[TopicPartition] = Counter()  # each may have acquired records
        values = {
            "share.auto.offset.reset": "earliest",
            "share.delivery.count.limit": self.limit,
            "share.record.lock.duration.ms": _LOCK_SECONDS * 1000,
        }
        entries = [configs.AlterableConfig(name, 0, str(value)) for name, value in values.items()]
        request = configs.IncrementalAlterConfigsRequest(
            [configs.AlterConfigsResource(_GROUP_RESOURCE, self.id, entries)]
        )
        await Client(self.simulation, "share-operator").to_any(request, lambda r: r.responses[0].error_code)
        await super().prepare()
        if self.random.random() < 0.7:  # a fault can delay the initialization of the partitions by 30 s
            await self._initialize(self.members[0])

    async def _initialize(self, member: Member) -> None:
        member.restart()
        while not member.assigned:
            await member.heartbeat()
            await trio.sleep(_POLL_SECONDS)
        await member.leave()

    def deliver(self, member: Member, tp: TopicPartition, result: Any, sent: float) -> dict[int, int]:
        """Checks the records of a response to a ShareFetch request. Returns their delivery counts by offset."""
        data, counts = bytes(result.records or b""), {}
        records = (record for _, at in iterate_batches(data) for record in iterate_records(data, at))
        values = {record.offset: bytes(record.value) for record in records}
        for acquired in result.acquired_records:
            offsets = range(acquired.first_offset, acquired.last_offset + 1)
            log = Log(offsets.start, offsets.stop, {offset: values[offset] for offset in offsets if offset in values})
            self.simulation.report(*self.ledger.read(tp, log))
            counts |= dict.fromkeys(offsets, acquired.delivery_count)
        if counts:
            member.client.note(f"has acquired in {tp}, with the delivery counts: {counts}")
        for offset, count in counts.items():
            record = self.deliveries.setdefault((tp, offset), Deliveries())
            record.count = max(record.count, count)
            if not 1 <= count <= self.limit:
                self.simulation.report(
                    f"delivery count: offset {offset} of {tp} has {count}, its limit is {self.limit}"
                )
            if record.finished < sent and member.client.has_reached_leader(tp):
                self.simulation.report(f"delivered again: offset {offset} of {tp} was accepted or rejected")
        return counts

    def why_unfinished(self) -> str | None:
        if absent := [member.name for member in self.members if member.epoch == JOIN_EPOCH]:
            return f"{absent[0]} is no member"
        for tp, end in self.ends.items():
            records = [self.deliveries.get((tp, offset), Deliveries()) for offset in range(end)]
            for offset, record in enumerate(records):
                if not record.may_be_finished and record.count + self.lost_fetches[tp] < self.limit:
                    return f"offset {offset} of {tp} was delivered {record.count} times, and is not finished"
            if records[-1].finished == inf:
                return f"the last record of {tp} is not finished"
        return None
