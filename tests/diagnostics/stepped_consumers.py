"""Consumers that a test runs step by step, so that it can advance the kit's clock between their requests."""

from uuid import uuid4

from pykbroker.client import Client
from pykbroker.coordinator.group.ended_members import processes_loop
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import fetch, list_offsets, offset_commit, offset_fetch
from pykbroker.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest, TopicPartitions
from pykbroker.protocol.sentinels import EARLIEST
from pykbroker.system.socket_holders import Holder
from tests.support.waiting import eventually


class Processes:
    """Replaces the search for processes. Each client port counts as a process, which a test can declare ended."""

    def __init__(self, monkeypatch):
        self.searched, self.ended = set(), set()
        monkeypatch.setattr(processes_loop, "find_holders", self._find)
        monkeypatch.setattr(processes_loop, "has_ended", lambda holder: holder.pid in self.ended)

    def _find(self, sought, *_):
        ports = {addresses: addresses[3] for addresses in sought}
        self.ended.difference_update(ports.values())  # the system may reuse a port
        self.searched.update(ports.values())
        return {addresses: {Holder(port, "app")} for addresses, port in ports.items()}


class SteppedConsumer:
    """A member with the consumer protocol and auto.offset.reset=earliest."""

    def __init__(self, kafka, group, client_id, *topics, fetches=True, commits=True):
        self.group, self.client_id, self.fetches, self.commits = group, client_id, fetches, commits
        self._kafka, self._topics = kafka, list(topics)
        self._client = Client(kafka.bootstrap_servers.split(","), {"client.id": client_id})
        self._id, self._epoch, self._owned = uuid4().hex, 0, []
        self._positions = {}

    def step(self):
        self._heartbeat()
        if self.fetches and self._owned:
            topics = {topic.topic_id: topic for topic in self._client.metadata(self._topics).topics}
            leaders = {
                (topics[entry.topic_id].name, partition.partition_index): partition.leader_id
                for entry in self._owned
                for partition in topics[entry.topic_id].partitions
                if partition.partition_index in entry.partitions
            }
            self._positions = {key: offset for key, offset in self._positions.items() if key in leaders}
            for key, leader in leaders.items():
                self._read(*key, leader)

    def leave(self):
        self._ask(ConsumerGroupHeartbeatRequest(self.group, self._id, -1))
        self.close()

    def close(self):
        self._client.close()

    def kill(self, processes):
        """Ends the consumer so that its coordinator sees the end of the process."""
        self._heartbeat()
        port = self._client.connection(self._client.coordinator(self.group))._socket.getsockname()[1]
        eventually(lambda: port in processes.searched)
        processes.ended.add(port)
        self.close()

    def _ask(self, request, **options):
        return self._client.send_to_coordinator(request, self.group, **options)

    def _heartbeat(self):
        """Also acknowledges a new assignment."""
        while True:
            request = ConsumerGroupHeartbeatRequest(
                self.group, self._id, self._epoch, None, None, 300_000, self._topics, topic_partitions=self._owned
            )
            response = self._ask(request)
            assert not response.error_code, ErrorCode(response.error_code)
            self._epoch, before = response.member_epoch, self._owned
            if response.assignment is not None:
                entries = response.assignment.topic_partitions
                self._owned = [TopicPartitions(entry.topic_id, sorted(entry.partitions)) for entry in entries]
            if self._owned == before:
                return

    def _read(self, topic, number, leader):
        if (topic, number) not in self._positions:
            self._positions[topic, number] = self._start(topic, number, leader)
        offset = self._positions[topic, number]
        entries = [fetch.FetchPartition(number, fetch_offset=offset, partition_max_bytes=1 << 20)]
        request = fetch.FetchRequest(topics=[fetch.FetchTopic(topic, partitions=entries)])
        [entry] = self._client.send(request, leader, max_version=11).responses[0].partitions
        if not entry.error_code and entry.high_watermark > offset:
            self._positions[topic, number] = entry.high_watermark
            if self.commits:
                self._commit(topic, number, entry.high_watermark)

    def _start(self, topic, number, leader):
        request = offset_fetch.OffsetFetchRequest(self.group, [offset_fetch.OffsetFetchRequestTopic(topic, [number])])
        if (committed := self._ask(request, max_version=7).topics[0].partitions[0].committed_offset) >= 0:
            return committed
        entries = [list_offsets.ListOffsetsPartition(number, timestamp=EARLIEST)]
        request = list_offsets.ListOffsetsRequest(-1, topics=[list_offsets.ListOffsetsTopic(topic, entries)])
        return max(self._client.send(request, leader, max_version=5).topics[0].partitions[0].offset, 0)

    def _commit(self, topic, number, offset):
        def error_of(response):
            return response.topics[0].partitions[0].error_code

        entries = [offset_commit.OffsetCommitRequestPartition(number, offset)]
        topics = [offset_commit.OffsetCommitRequestTopic(name=topic, partitions=entries)]
        request = offset_commit.OffsetCommitRequest(self.group, self._epoch, self._id, topics=topics)
        assert not error_of(self._ask(request, error_code=error_of, max_version=9))
