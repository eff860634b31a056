"""Finds the ends of one broker's logs of leaderless partitions, with requests that Kafka's brokers also serve.

ListOffsets from a debugging replica returns any replica's end offset, but with the partition's current epoch, and only
leaders serve OffsetForLeaderEpoch. The log's last epoch is therefore found by bisection. A Fetch beyond the log's end
gets a diverging epoch if the log has reached the request's last fetched epoch, and OFFSET_OUT_OF_RANGE otherwise.
"""

from collections.abc import Iterable, Mapping
from itertools import groupby
from typing import NamedTuple

from pykbroker.broker.controller.election.longest_log.election import LogEnd
from pykbroker.ids import TopicIdPartition, TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pykbroker.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)
from pykbroker.protocol.sentinels import LATEST, NO_LEADER_EPOCH

DEBUGGING_REPLICA = -2
LIST_OFFSETS_VERSION = 4  # the first with the current leader epoch
FETCH_VERSION = 12  # the first with the last fetched epoch


class _Range(NamedTuple):
    """The lowest and the highest epoch that a log's last record may have, and the log's end offset."""

    low: int
    high: int
    offset: int

    @property
    def middle(self) -> int:
        return (self.low + self.high + 1) // 2


class Survey[Key: (TopicPartition, TopicIdPartition)]:
    """The caller sends the request of begin(), and then each request that the response's method returns.

    `epochs` has the current leader epoch of each partition, or NO_LEADER_EPOCH to accept any. In `ends`, a partition
    has None if access is denied, and is omitted after any other error.
    """

    def __init__(self, epochs: Mapping[Key, int]) -> None:
        self._epochs: Mapping[Key, int] = epochs
        self._ranges: dict[Key, _Range] = {}
        self.ends: dict[Key, LogEnd | None] = {}

    def begin(self) -> ListOffsetsRequest:
        request = ListOffsetsRequest(replica_id=DEBUGGING_REPLICA)
        for name, keys in _by_topic(self._epochs):
            partitions = [
                ListOffsetsPartition(
                    partition_index=key.partition, current_leader_epoch=self._epochs[key], timestamp=LATEST
                )
                for key in keys
            ]
            request.topics.append(ListOffsetsTopic(name=name, partitions=partitions))
        return request

    def on_offsets(self, response: Message) -> FetchRequest | None:
        assert isinstance(response, ListOffsetsResponse)
        entries = {(topic.name, each.partition_index): each for topic in response.topics for each in topic.partitions}
        for key, epoch in self._epochs.items():
            if (entry := entries.get((key.topic, key.partition))) is None:
                continue
            if entry.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                self.ends[key] = None
            elif not entry.error_code:
                high = max(epoch, entry.leader_epoch) if entry.offset else NO_LEADER_EPOCH
                self._narrow(key, _Range(NO_LEADER_EPOCH, high, entry.offset))
        return self._probe()

    def on_fetch(self, response: Message) -> FetchRequest | None:
        assert isinstance(response, FetchResponse)
        entries = {
            (topic.topic, each.partition_index): each for topic in response.responses for each in topic.partitions
        }
        probed, self._ranges = self._ranges, {}
        for key, epochs in probed.items():
            if (entry := entries.get((key.topic, key.partition))) is None:
                continue
            if entry.error_code == ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                self.ends[key] = None
            elif entry.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                self._narrow(key, epochs._replace(high=epochs.middle - 1))
            elif entry.diverging_epoch.epoch >= 0 and not entry.error_code:
                self._narrow(key, epochs._replace(low=epochs.middle))
        return self._probe()

    def _narrow(self, key: Key, epochs: _Range) -> None:
        if epochs.low == epochs.high:
            self.ends[key] = LogEnd(epochs.low, epochs.offset)
        else:
            self._ranges[key] = epochs

    def _probe(self) -> FetchRequest | None:
        """Returns the request that halves each open range, or None if all are closed."""
        request = FetchRequest(replica_id=DEBUGGING_REPLICA, max_wait_ms=0, min_bytes=0)
        for name, keys in _by_topic(self._ranges):
            partitions = [
                FetchPartition(
                    partition=key.partition,
                    current_leader_epoch=self._epochs[key],
                    last_fetched_epoch=self._ranges[key].middle,
                    fetch_offset=self._ranges[key].offset + 1,
                )
                for key in keys
            ]
            request.topics.append(FetchTopic(topic=name, partitions=partitions))
        return request if request.topics else None


def _by_topic[Key: (TopicPartition, TopicIdPartition)](keys: Iterable[Key]) -> Iterable[tuple[str, Iterable[Key]]]:
    return groupby(sorted(keys, key=lambda key: key.topic), lambda key: key.topic)
