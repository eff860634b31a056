"""The base class of the mishaps that hold records back from Fetch responses.

A partition without records is a normal response, for example when other partitions have used up fetch.max.bytes.
"""

from collections.abc import Iterator
from typing import Any, ClassVar

import trio

from pykbroker.broker.node.advanceable_clock import MACHINE
from pykbroker.ids import TopicPartition
from pykbroker.protocol.apis import ApiKey
from pykbroker.record.batch import BatchHeader, iterate_batches, iterate_frames
from pykbroker.record.builder import build_batch
from pykbroker.record.legacy import codec_at, is_message_set
from pykbroker.record.reader import BatchRecord, iterate_records
from pykbroker.workbench.admin.faults.exchange import LoggedExchange
from pykbroker.workbench.admin.faults.rules import Serve
from pykbroker.workbench.shake.mishaps.mishap import Mishap, are_consumers_declared
from pykbroker.workbench.shake.mishaps.spec import Spec
from pykbroker.workbench.shake.observation.history import History
from pykbroker.workbench.shake.observation.recorder import fetched
from pykbroker.workbench.shake.runs.inference import is_consumer_of, roles_of

_CHECK_SECONDS = 0.02  # how often a held response checks whether its records may be delivered


class DeliveryMishap(Mishap):
    """A subclass defines allowed(), which decides what each partition of the topic delivers."""

    KEYS: ClassVar[tuple[int, ...]] = (ApiKey.FETCH,)
    OPTIONS: ClassVar[tuple[str, ...]] = ("topic", "seconds")
    MISSED = "no consumer fetched more than one record of the topic"
    topic: str | None = None  # set when the mishap begins
    unit = "record"  # what first_part() has returned

    @classmethod
    def plan(cls, history: History) -> Iterator[dict[str, Any]]:
        topics = [topic for topic in roles_of(history).inputs if history.delivered_offsets(topic) > 1]
        yield from ({"topic": topic} for topic in topics)

    @classmethod
    def obstacle(cls, history: History, spec: Spec) -> str | None:
        if spec.topic in roles_of(history).inputs and are_consumers_declared(history, spec.topic) == {False}:
            return f"the consumers of {spec.topic} could not be told apart. Give each of them its own client.id"
        return None

    def is_consumer(self, exchange: LoggedExchange, partition: TopicPartition) -> bool:
        """Returns whether records may be held back from the consumer with this Fetch request."""
        service, groups = self.history.declared, self.recorder.groups_of(exchange, partition)
        return service is None or is_consumer_of(service, self.history, partition.topic, groups)

    @property
    def is_over(self) -> bool:
        raise NotImplementedError

    def allowed(self, partition: TopicPartition, offset: int, records: bytes) -> bytes:
        """Returns the part of `records` that is delivered now. It is called repeatedly while it returns nothing."""
        raise NotImplementedError

    def first_part(self, records: bytes, offset: int) -> bytes:
        """Returns the first batch, because Kafka delivers batches whole, or else the first record.

        The kit's own batches may be cut, because the test has not chosen them. A client's batch is cut only if the
        topic has no other, and a failure is then not blamed on the mishap.
        """
        is_by_test = self.topic in self.history.written_by_test
        writes = self.history.accepted_writes(self.topic or "")
        if is_message_set(records) and not codec_at(records, 0):  # Such messages do not show where their batch ends.
            self.is_batch_cut |= any(write.record_count > 1 for write in writes)
        elif len(writes) > (0 if is_by_test else 1):
            self.unit = "batch"
            return first_batch(records, offset)
        part = first_record(records, offset)
        self.is_batch_cut |= not is_by_test and not records.startswith(part)
        return part

    def on_held(self, exchange: LoggedExchange) -> None:
        """Called when a response has lost records."""

    def is_target(self, exchange: LoggedExchange, request: Any) -> bool:
        return not self.is_over

    def is_topic(self, name: str) -> bool:
        if self.topic is None and self.is_addressed("topic", name):
            self.topic = name
        return name == self.topic

    async def act(self, exchange: LoggedExchange, request: Any, serve: Serve) -> Any:
        response = await serve(request)
        rows = [
            (partition, offset, row) for partition, offset, row in fetched(exchange, request, response) if row.records
        ]
        mine = [
            (partition, offset, row, bytes(row.records))
            for partition, offset, row in rows
            if self.is_consumer(exchange, partition) and self.is_topic(partition.topic)
        ]
        while mine and not self.is_over:
            for partition, offset, row, records in mine:
                row.records = self.allowed(partition, offset, records)
            if any(row.records != records for _, _, row, records in mine) and self.description not in exchange.faults:
                self.on_held(exchange)
            if any(row.records for _, _, row in rows) or not await wait_while_empty(exchange, request):
                break
        return response

    @property
    def remedy(self) -> str:
        if not self.is_batch_cut:
            return self.REMEDY
        return (
            f"{self.REMEDY} A batch was cut, as if its records had been sent separately. Kafka delivers a batch whole, "
            "so this is no bug if the producer builds its batches itself."
        )


async def wait_while_empty(exchange: LoggedExchange, request: Any) -> bool:
    """Waits briefly, or returns False after fetch.max.wait.ms. A response without records is held that long."""
    if (left := exchange.began + request.max_wait_ms / 1000 - MACHINE.monotonic()) <= 0:
        return False
    await trio.sleep(min(left, _CHECK_SECONDS))
    return True


def first_batch(records: bytes, offset: int) -> bytes:
    """Returns the start of `records` up to the end of the first data batch that reaches `offset`."""
    if is_message_set(records):
        return next((records[:size] for _, size in iterate_frames(records)), records)
    for header, position in iterate_batches(records):
        if not header.is_control and header.next_offset > offset:
            return records[: position + header.size_in_bytes]
    return records


def first_record(records: bytes, offset: int) -> bytes:
    """Returns the start of `records` up to the first record at or after `offset`.

    A batch with further records is cut after that record. The consumer then sees what it would see if the producer had
    sent the record in a batch of its own, which depends only on timing.
    """
    if is_message_set(records):
        return first_batch(records, offset)
    for header, position in iterate_batches(records):
        end = position + header.size_in_bytes
        if header.is_control:
            continue
        record = next((each for each in iterate_records(records[position:end]) if each.offset >= offset), None)
        if record is None:
            continue
        if header.record_count == 1:
            return records[:end]
        return records[:position] + batch_of(record, header)
    return records


def batch_of(record: BatchRecord, header: BatchHeader) -> bytearray:
    """Returns an uncompressed batch with one record of the batch that has this header."""
    return build_batch(
        [(record.key, record.value, record.headers, record.timestamp)],
        base_offset=record.offset,
        leader_epoch=header.partition_leader_epoch,
        producer_id=header.producer_id,
        producer_epoch=header.producer_epoch,
        base_sequence=record.sequence,
        is_transactional=header.is_transactional,
        log_append_time=header.max_timestamp if header.is_log_append_time else None,
    )
