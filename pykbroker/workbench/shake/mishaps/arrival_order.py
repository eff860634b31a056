"""Delivers the partitions of a topic in the order in which their batches were written.

Kafka may do that by chance. A test that expects its own records in order then still passes with several partitions.
"""

from math import inf
from typing import Any

import trio

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.local.cluster import LocalCluster
from pykbroker.workbench.shake.observation.recorder import batch_ends, fetched, topic_name

_EMPTY_RESPONSE_SECONDS = 0.02  # keeps a consumer from fetching in a busy loop
_MAX_HOLD_SECONDS = 2.0  # No consumer may ever fetch the partition whose turn it is.
_MAX_RESPONSES = 100  # Later responses are complete, so that a test with many records stays short.


def log_ends(kit: LocalCluster, topic: str) -> dict[int, int]:
    """Returns the high watermark of each partition that has a leader."""
    return {
        number: replica.log.high_watermark
        for node in kit.nodes.serving()
        if (image := node.broker.image.topics.get(topic))
        for number in image.partitions
        if (replica := node.broker.replicas.find(topic, number)) and replica.is_leader
    }


class ArrivalOrder:
    """For `seconds`, the first response waits until it can have all partitions, so that one poll returns several."""

    def __init__(self, kit: LocalCluster, topic: str, seconds: float) -> None:
        self._kit, self._topic, self._seconds = kit, topic, seconds
        self._delivered: dict[int, int] = {}  # the end of what was delivered, by partition
        self._fetch_offsets: dict[int, int] = {}  # the highest of each partition
        self._held_since = inf
        self._responses = 0

    def on_fetch(self, exchange: LoggedExchange, request: Any) -> None:
        """Records the fetch offsets, which show the batches that the consumer has received."""
        for topic in request.topics:
            for row in topic.partitions if topic_name(exchange, topic) == self._topic else ():
                self._fetch_offsets[row.partition] = max(row.fetch_offset, self._fetch_offsets.get(row.partition, 0))

    def _first_outstanding(self, exchange: LoggedExchange, number: int) -> int:
        """Returns the first offset of a partition that this broker's response could overtake.

        The response of another leader uses another connection, so it counts only once the consumer has received it.
        """
        delivered = self._delivered.get(number, 0)
        replica = exchange.broker.replicas.find(self._topic, number)
        return delivered if replica and replica.is_leader else min(delivered, self._fetch_offsets.get(number, 0))

    async def arrange(self, exchange: LoggedExchange, request: Any, response: Any) -> None:
        """Removes the batches whose turn has not come, and sorts the partitions of the response."""
        image = exchange.broker.image.topics.get(self._topic)
        rows = {
            partition.partition: row
            for partition, _, row in fetched(exchange, request, response)
            if partition.topic == self._topic and row.records and batch_ends(row.records)
        }
        held = MACHINE.monotonic() - self._held_since
        if image is None or not rows or held > self._seconds + _MAX_HOLD_SECONDS or self._responses >= _MAX_RESPONSES:
            return
        number_of = self._kit.nodes.arrivals.number
        elsewhere = [
            number_of(image.id, number, start)
            for number, end in log_ends(self._kit, self._topic).items()
            if number not in rows and (start := self._first_outstanding(exchange, number)) < end
        ]
        limit = -inf if elsewhere and not self._delivered and held < self._seconds else min(elsewhere, default=inf)
        batches = sorted(
            (number_of(image.id, number, end - 1), number, size, end)
            for number, row in rows.items()
            for size, end in batch_ends(row.records)
        )
        sizes: dict[int, int] = {}
        for arrival, number, size, end in batches:
            # A response has each partition once, so it ends where an earlier partition would come again.
            if arrival > limit or (number in sizes and number != next(reversed(sizes))):
                break
            sizes[number], self._delivered[number] = size, max(end, self._delivered.get(number, 0))
        for number, row in rows.items():
            row.records = bytes(row.records[: sizes.get(number, 0)])
        places = {number: place for place, number in enumerate(sizes)}
        for topic in response.responses:
            if topic_name(exchange, topic) == self._topic:
                topic.partitions.sort(key=lambda row: places.get(row.partition_index, len(places)))
        if sizes:
            self._held_since, self._responses = inf, self._responses + 1
        else:
            self._held_since = min(self._held_since, MACHINE.monotonic())
            await trio.sleep(min(_EMPTY_RESPONSE_SECONDS, request.max_wait_ms / 1000))
