"""Consumers that read every record of the topic `t` and commit it. They act only when a test polls them."""

from contextlib import suppress

from confluent_kafka import Consumer

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages import consumer_group_heartbeat as heartbeat
from pykbroker.protocol.messages import offset_commit
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchTopic
from pykbroker.protocol.messages.list_offsets import ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic
from pykbroker.protocol.messages.offset_fetch import OffsetFetchRequest, OffsetFetchRequestTopic
from tests.support.raw_client import ConnectionClosed, RawClient

LATEST, EARLIEST = -1, -2


class Unavailable(Exception):
    """A request has failed, and the next poll repeats it."""


class SimulatedConsumer:
    """A member that sends single requests. With `lists_ends`, it asks for the end before each fetch, as for a metric.

    `read` collects the partition and offset of everything that it has fetched.
    """

    def __init__(self, kafka, group, name, read, *, reset=EARLIEST, lists_ends=False):
        self._kafka, self._group, self._name, self._read = kafka, group, name, read
        self._client_id, self._reset, self._lists_ends = f"{group}-app", reset, lists_ends
        self._connections, self._epoch, self._assigned, self._positions = {}, 0, [], {}

    def poll(self):
        """Returns whether the consumer has read and committed all records of its partitions."""
        try:
            self._heartbeat()
        except Unavailable:
            return False
        owned = [number for topic in self._assigned for number in topic.partitions]
        self._positions = {number: at for number, at in self._positions.items() if number in owned}
        done = 0
        for number in owned:
            with suppress(Unavailable):
                done += self._consume(number)
        return done == len(owned)

    def close(self):
        """Disconnects without leaving the group, as a killed process does."""
        for connection in self._connections.values():
            connection.close()

    def _ask(self, broker, purpose, request, version):
        if broker is None:
            raise Unavailable
        try:
            if (key := (broker, purpose)) not in self._connections:
                self._connections[key] = RawClient(
                    self._kafka.bootstrap_servers.split(",")[broker - 1], self._client_id
                )
            return self._connections[key].ask(request, version)
        except (ConnectionClosed, ConnectionError) as error:
            if connection := self._connections.pop(key, None):
                connection.close()
            raise Unavailable from error

    def _ask_coordinator(self, request, version):
        return self._ask(self._kafka.coordinator(self._group), "group", request, version)

    def _heartbeat(self):
        owned = [heartbeat.TopicPartitions(topic.topic_id, topic.partitions) for topic in self._assigned]
        fields = {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": ["t"], "topic_partitions": owned}
        request = heartbeat.ConsumerGroupHeartbeatRequest(self._group, self._name, self._epoch, **fields)
        response = self._ask_coordinator(request, 1)
        if response.error_code in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH):
            self._epoch, self._assigned, self._positions = 0, [], {}
        self._epoch = _checked(response).member_epoch
        if response.assignment is not None:
            self._assigned = response.assignment.topic_partitions

    def _list(self, leader, number, timestamp):
        request = ListOffsetsRequest(
            -1, 0, [ListOffsetsTopic("t", [ListOffsetsPartition(number, timestamp=timestamp)])]
        )
        return _checked(self._ask(leader, "data", request, 5).topics[0].partitions[0]).offset

    def _consume(self, number):
        leader = self._kafka.leader("t", number)
        if number not in self._positions:
            request = OffsetFetchRequest(self._group, [OffsetFetchRequestTopic("t", [number])])
            stored = _checked(_checked(self._ask_coordinator(request, 5)).topics[0].partitions[0]).committed_offset
            self._positions[number] = stored if stored >= 0 else self._list(leader, number, self._reset)
        if self._lists_ends:
            self._list(leader, number, LATEST)
        start = self._positions[number]
        topics = [FetchTopic("t", partitions=[FetchPartition(number, fetch_offset=start, partition_max_bytes=1 << 20)])]
        fetched = _checked(self._ask(leader, "data", FetchRequest(topics=topics), 12).responses[0].partitions[0])
        end = self._positions[number] = max(start, fetched.high_watermark)
        self._read.update((number, offset) for offset in range(start, end))
        offsets = [offset_commit.OffsetCommitRequestPartition(number, end)]
        commit = offset_commit.OffsetCommitRequest(
            self._group,
            generation_id_or_member_epoch=self._epoch,
            member_id=self._name,
            topics=[offset_commit.OffsetCommitRequestTopic("t", partitions=offsets)],
        )
        _checked(self._ask_coordinator(commit, 9).topics[0].partitions[0])
        return start == end


def _checked(response):
    if response.error_code:
        raise Unavailable
    return response


class RealConsumer:
    """The same with confluent-kafka, which keeps fetching and sending heartbeats between the polls."""

    def __init__(self, kafka, group, name, read, *, reset=EARLIEST, lists_ends=False):
        settings = {"group.id": group, "client.id": f"{group}-app", "log_level": 0, "auto.commit.interval.ms": 100}
        settings |= {"auto.offset.reset": "earliest" if reset == EARLIEST else "latest"}
        settings |= {"topic.metadata.refresh.interval.ms": 500, "reconnect.backoff.max.ms": 200}
        self._consumer, self._read = Consumer(kafka.client_config() | settings), read
        self._consumer.subscribe(["t"])

    def poll(self):
        messages = self._consumer.consume(100, 0.1)
        self._read.update((each.partition(), each.offset()) for each in messages if not each.error())
        return not messages

    def close(self):
        self._consumer.close()
