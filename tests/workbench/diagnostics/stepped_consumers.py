"""Consumers that a test runs step by step, so that it can advance the kit's clock between their requests."""

from contextlib import suppress
from functools import partial
from itertools import count
from uuid import uuid4

from confluent_kafka import Consumer

from pykbroker.broker.coordinator.group.ended_members import processes_loop
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import fetch, list_offsets, offset_commit, offset_fetch
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest, TopicPartitions
from pykbroker.protocol.messages.find_coordinator import FindCoordinatorRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from pykbroker.protocol.sentinels import EARLIEST, LATEST
from pykbroker.system.socket_holders import Holder
from tests.support.raw_client import ConnectionClosed, RawClient
from tests.support.waiting import eventually

_PIDS = count(2**22 + 1)  # above any real one
_OTHER_PID = next(_PIDS)
_pid_by_port = {}


class Processes:
    """Replaces the search for processes. Each SteppedConsumer counts as a process, which a test can declare ended."""

    def __init__(self, monkeypatch):
        self.searched, self.ended = set(), set()
        _pid_by_port.clear()
        monkeypatch.setattr(processes_loop, "find_holders", self._find)
        monkeypatch.setattr(processes_loop, "has_ended", lambda holder: holder.pid in self.ended)

    def _find(self, sought, *_):
        pids = {addresses: _pid_by_port.get(addresses[3], _OTHER_PID) for addresses in sought}
        self.searched.update((pid, addresses[3]) for addresses, pid in pids.items())
        return {addresses: {Holder(pid, "app")} for addresses, pid in pids.items()}


class Unavailable(Exception):
    """A request has failed, and the next step repeats it."""


def _checked(response):
    if response.error_code:
        raise Unavailable
    return response


class SteppedConsumer:
    """A member with the consumer protocol. With `lists_ends`, it asks for the end before each fetch, as for a metric.

    `read` has the partition and offset of everything that it has fetched. `retries` has the offset to which it
    seeks back after each commit, by partition.
    """

    def __init__(self, kafka, group, client_id, topic, *, reset=EARLIEST, fetches=True, commits=True, lists_ends=False):
        self.group, self.client_id, self.fetches, self.commits = group, client_id, fetches, commits
        self.read, self.owned, self.expulsions = set(), [], 0
        self._topic, self._reset, self._lists_ends = topic, reset, lists_ends
        self._addresses, self._connections = kafka.bootstrap_servers.split(","), {}
        self._id, self._epoch, self._assigned = uuid4().hex, 0, []
        self._coordinator, self._leaders, self._leader_epochs = None, {}, {}
        self._positions, self._committed = {}, {}
        self._pid, self.retries = next(_PIDS), {}

    @property
    def fetched(self):
        return list(self._positions)

    def step(self):
        """Sends a heartbeat, fetches and commits. Returns whether all requests have succeeded."""
        if not self._stay_in_group():
            return False
        if not self.fetches:
            return True
        leaders, failed = {number: self._leaders.get(number) for number in self.owned}, False
        for leader in set(leaders.values()):
            try:
                self._read(leader, [number for number in leaders if leaders[number] == leader])
            except Unavailable:
                self._leaders, failed = {}, True
        return not failed

    def _stay_in_group(self):
        for _ in range(2):  # the coordinator may have moved, or may not exist before the first request
            try:
                self._heartbeat()
                if self.fetches and not (self._leaders and self._leaders.keys() >= set(self.owned)):
                    self._find_leaders()
            except Unavailable:
                self._coordinator = None
            else:
                return True
        return False

    def leave(self):
        self._ask_coordinator(ConsumerGroupHeartbeatRequest(self.group, self._id, -1), 1)
        self.close()

    def close(self):
        """Disconnects without leaving the group. A further step connects again."""
        while self._connections:
            self._connections.popitem()[1].close()

    def give_up_session(self):
        """Begins as a new member, as a classic consumer does if its coordinator is away for a whole session."""
        self._id, self._epoch, self.read = uuid4().hex, 0, set()
        self._assign([])

    def kill(self, processes):
        """Ends the consumer so that its coordinator sees the end of the process."""
        eventually(self._stay_in_group)
        port = self._connections[self._coordinator, "group"].socket.getsockname()[1]
        eventually(lambda: (self._pid, port) in processes.searched)
        processes.ended.add(self._pid)
        self.close()

    def _ask(self, broker, request, version, purpose="data"):
        if broker is None or broker < 0:
            raise Unavailable
        try:
            if (key := (broker, purpose)) not in self._connections:
                self._connections[key] = RawClient(self._addresses[broker - 1], self.client_id)
                _pid_by_port[self._connections[key].socket.getsockname()[1]] = self._pid
            return self._connections[key].ask(request, version)
        except (ConnectionClosed, ConnectionError) as error:
            if connection := self._connections.pop(key, None):
                connection.close()
            raise Unavailable from error

    def _ask_coordinator(self, request, version):
        return self._ask(self._coordinator, request, version, "group")

    def _ask_any(self, request, version):
        for broker in range(1, len(self._addresses) + 1):
            with suppress(Unavailable):  # the next broker may be running
                return self._ask(broker, request, version)
        raise Unavailable

    def _find_leaders(self):
        request = MetadataRequest([MetadataRequestTopic(name=self._topic)], allow_auto_topic_creation=False)
        partitions = self._ask_any(request, 9).topics[0].partitions
        self._leaders = {each.partition_index: each.leader_id for each in partitions}
        # Without the epoch, a former leader would keep answering fetches as a follower.
        self._leader_epochs = {each.partition_index: each.leader_epoch for each in partitions}

    def _heartbeat(self):
        """Also acknowledges a new assignment."""
        if self._coordinator is None:
            self._coordinator = _checked(self._ask_any(FindCoordinatorRequest(self.group), 3)).node_id
        while True:
            fields = {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": [self._topic]}
            request = ConsumerGroupHeartbeatRequest(
                self.group, self._id, self._epoch, topic_partitions=self._assigned, **fields
            )
            response = self._ask_coordinator(request, 1)
            if response.error_code in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH):
                self._epoch, self.expulsions = 0, self.expulsions + 1
                self._assign([])
            self._epoch, before = _checked(response).member_epoch, self._assigned
            if response.assignment is not None:
                self._assign(response.assignment.topic_partitions)
            if self._assigned == before:
                return

    def _assign(self, entries):
        self._assigned = [TopicPartitions(entry.topic_id, sorted(entry.partitions)) for entry in entries]
        self.owned = [number for entry in self._assigned for number in entry.partitions]
        self._positions = {number: at for number, at in self._positions.items() if number in self.owned}

    def _read(self, leader, numbers):
        if leader is None:
            raise Unavailable
        if new := [number for number in numbers if number not in self._positions]:
            self._start(leader, new)
        if self._lists_ends:
            self._list(leader, numbers, LATEST)
        entries = [
            fetch.FetchPartition(
                number, self._leader_epochs[number], self._positions[number], partition_max_bytes=1 << 20
            )
            for number in numbers
        ]
        request = fetch.FetchRequest(topics=[fetch.FetchTopic(self._topic, partitions=entries)])
        for entry in map(_checked, self._ask(leader, request, 12).responses[0].partitions):
            if entry.records:
                number, end = entry.partition_index, entry.high_watermark
                self.read.update((number, offset) for offset in range(self._positions[number], end))
                self._positions[number] = end
        moved = [number for number in numbers if self._positions[number] != self._committed[number]]
        if moved and self.commits:
            self._commit({number: self._positions[number] for number in moved})
        self._positions |= {number: offset for number, offset in self.retries.items() if number in numbers}

    def _start(self, leader, numbers):
        request = offset_fetch.OffsetFetchRequest(
            self.group, [offset_fetch.OffsetFetchRequestTopic(self._topic, numbers)]
        )
        entries = map(_checked, _checked(self._ask_coordinator(request, 5)).topics[0].partitions)
        starts = {entry.partition_index: entry.committed_offset for entry in entries}
        if missing := [number for number in numbers if starts[number] < 0]:
            starts |= self._list(leader, missing, self._reset)
        self._positions |= starts
        self._committed |= starts

    def _list(self, leader, numbers, timestamp):
        entries = [list_offsets.ListOffsetsPartition(number, timestamp=timestamp) for number in numbers]
        request = list_offsets.ListOffsetsRequest(-1, topics=[list_offsets.ListOffsetsTopic(self._topic, entries)])
        listed = map(_checked, self._ask(leader, request, 5).topics[0].partitions)
        return {entry.partition_index: entry.offset for entry in listed}

    def _commit(self, offsets):
        entries = [offset_commit.OffsetCommitRequestPartition(*entry) for entry in offsets.items()]
        topics = [offset_commit.OffsetCommitRequestTopic(name=self._topic, partitions=entries)]
        request = offset_commit.OffsetCommitRequest(self.group, self._epoch, self._id, topics=topics)
        for entry in self._ask_coordinator(request, 9).topics[0].partitions:
            _checked(entry)
        self._committed |= offsets


class RealConsumer:
    """The same with confluent-kafka, which keeps fetching and sending heartbeats between the steps."""

    def __init__(self, kafka, group, client_id, topic, *, reset=EARLIEST, lists_ends=False):
        settings = {"group.id": group, "client.id": client_id, "log_level": 0, "auto.commit.interval.ms": 100}
        settings |= {"auto.offset.reset": "earliest" if reset == EARLIEST else "latest", "heartbeat.interval.ms": 200}
        settings |= {"topic.metadata.refresh.interval.ms": 500, "reconnect.backoff.max.ms": 200}
        self.read, self._consumer = set(), Consumer(kafka.client_config() | settings)
        self._consumer.subscribe([topic])

    @property
    def owned(self):
        return [each.partition for each in self._consumer.assignment()]

    @property
    def fetched(self):
        """The partitions for which it has had a Fetch response, which is what sets the cached high watermark."""
        ends = partial(self._consumer.get_watermark_offsets, cached=True)
        return [each.partition for each in self._consumer.assignment() if ends(each)[1] >= 0]

    def step(self):
        messages = self._consumer.consume(100, 0.05)
        self.read.update((each.partition(), each.offset()) for each in messages if not each.error())
        return not messages

    def close(self):
        self._consumer.close()

    leave = close
