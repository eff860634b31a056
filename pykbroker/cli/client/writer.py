"""Writes records to a topic, in order and with bounded memory."""

import time
from argparse import Namespace
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from kafka import KafkaProducer, errors
from kafka.partitioner import StickyPartitioner

from pykbroker.cli.client import kafka_python_patches, topic_facts, topics
from pykbroker.cli.client.connection import Kafka, check, told
from pykbroker.cli.client.screen import Failure, remark, result
from pykbroker.record.compression import CODEC_NAMES
from pykbroker.serde.batches import batch_of, fitting_batch, size_of
from pykbroker.serde.partitioners import MURMUR2
from pykbroker.serde.record import NewRecord
from pykbroker.serde.text import MAX_PIECE
from pykbroker.state.model import Topic
from pykbroker.text import words

# kafka-python's producer buffers without a limit, so the writer waits for it after this many bytes.
_WINDOW_BYTES = 8 << 20
_BYTES_PER_RECORD = 1000  # the producer's memory overhead per record
_BATCH_BYTES = 128 << 10
_LAST_FLUSH_SECONDS = 2
_DEFAULT_MAX_MESSAGE_BYTES = 1_048_588  # Kafka's default, assumed if ACLs hide the topic's configs
_TOO_LARGE = (errors.MessageSizeTooLargeError, errors.RecordListTooLargeError)
_CAUSED_BY_RECORD = (*_TOO_LARGE, errors.InvalidRecordError, errors.InvalidTimestampError)


@contextmanager
def before_writing() -> Iterator[None]:
    """Reports that no record was written if the block is interrupted."""
    try:
        yield
    except KeyboardInterrupt:
        remark("Stopped; 0 records written.")
        raise


class Writer:
    """A producer for one topic, which the broker auto-creates if it is missing. Raises Failure.

    With `may_compress` and no `compression`, only a record that exceeds max.message.bytes is compressed.
    """

    def __init__(self, kafka: Kafka, name: str, compression: str | None = None, *, may_compress: bool = False) -> None:
        self._kafka = kafka
        self._compression = compression
        self._compresses_if_needed = may_compress and compression is None
        self._began = time.monotonic()
        self._written = self._waiting_bytes = 0
        self._error: Exception | None = None
        self.topic = topic_facts.find(kafka, [name]).get(name) or _auto_created(kafka, name)
        self.configs = topic_facts.configs(kafka, name, with_defaults=True)
        self._max_bytes = int(self.configs.get("max.message.bytes", _DEFAULT_MAX_MESSAGE_BYTES))
        self._producer = KafkaProducer(
            **kafka.arguments,
            compression_type=compression,
            partitioner=StickyPartitioner(),
            batch_size=min(_BATCH_BYTES, self._max_bytes),
            linger_ms=50,
            max_request_size=MAX_PIECE,
            max_in_flight_requests_per_connection=1,
            max_block_ms=kafka.patience * 1000,
            request_timeout_ms=int(kafka.patience * 500),
            delivery_timeout_ms=int(kafka.patience * 1000),
            metrics_enabled=False,
        )

    def write(self, records: Iterable[NewRecord]) -> None:
        """Writes the records and waits until all are acknowledged. Raises Failure with the number written."""
        try:
            for record in records:
                self._send(record)
            self._flush()
        except (Failure, ValueError, errors.KafkaError) as error:
            # Wait for the pending sends, because the errors of a rejected batch arrive one by one.
            outcome = self._settle()
            cause = self._error if isinstance(self._error, Failure) else error
            raise Failure(f"{self._cause(cause)}; {outcome}") from None
        except KeyboardInterrupt:
            remark(f"Stopped; {self._settle()}.")
            raise

    def _send(self, record: NewRecord) -> None:
        value, key, headers, partition, timestamp, line = record
        size = size_of(record)
        is_large = size > self._max_bytes
        if self._error or is_large or self._waiting_bytes > _WINDOW_BYTES:
            self._flush()
        if key is None and "compact" in self.configs.get("cleanup.policy", ""):
            raise Failure(record.explain(f"{self.topic.name} is compacted, so each record needs a key"))
        try:
            if kafka_python_patches.is_refused(record) or (is_large and self._compresses_if_needed):
                self._send_alone(record)
                return
            self._producer.send(self.topic.name, value, key, headers, partition, timestamp).add_both(self._note, line)
        except _CAUSED_BY_RECORD as error:
            raise self._rejection(error, line) from None
        self._waiting_bytes += _BYTES_PER_RECORD + size
        if is_large:
            self._flush()  # wait for the result, so that no later record is written if this one is rejected

    def _send_alone(self, record: NewRecord) -> None:
        self._flush()
        name, partitions = self.topic.name, self.topic.partitions
        number, now = record.partition, time.time_ns() // 1_000_000
        if number is None:
            number = MURMUR2.partition(record.key or b"", len(partitions))
        if self._compresses_if_needed:
            batch = fitting_batch([record], now, self._max_bytes)
        else:
            batch = batch_of([record], now, CODEC_NAMES[self._compression or "none"])
        kafka_python_patches.produce_batch(self._kafka.admin, name, number, partitions[number].leader, batch)
        self._written += 1

    def _note(self, line: int | None, outcome: Any) -> None:
        """Records the result of one send. Runs in the producer's thread."""
        if not isinstance(outcome, Exception):
            self._written += 1
        elif isinstance(outcome, _CAUSED_BY_RECORD) and not isinstance(self._error, Failure):
            # Report this record's error instead of the general error that the valid records of the same batch get.
            self._error = self._rejection(outcome, line)
        else:
            self._error = self._error or outcome

    def _rejection(self, error: Exception, line: int | None) -> Failure:
        problem = told(error)
        if isinstance(error, _TOO_LARGE):
            limit = "max.message.bytes" if isinstance(error, errors.MessageSizeTooLargeError) else "segment.bytes"
            problem = f"{'a' if line is None else 'the'} record is larger than {limit} of {self.topic.name} allows"
        return Failure(problem if line is None else f"line {line}: {problem}")

    def _flush(self) -> None:
        kafka_python_patches.flush(self._producer, self._kafka.patience + _LAST_FLUSH_SECONDS)
        self._waiting_bytes = 0
        if self._error:
            raise self._error

    def _cause(self, error: Exception) -> str:
        if isinstance(error, errors.KafkaTimeoutError):
            return f"no broker has acknowledged records for {words.duration(self._kafka.patience)}"
        return told(error)

    def _settle(self) -> str:
        try:
            kafka_python_patches.flush(self._producer, _LAST_FLUSH_SECONDS)
        except errors.KafkaTimeoutError:
            return f"at least {words.count(self._written, 'record')} written"
        return f"{words.count(self._written, 'record')} written"

    def report(self, options: Namespace) -> None:
        name, seconds = self.topic.name, time.monotonic() - self._began
        text = f"{words.count(self._written, 'record')} to {name} in {seconds:.1f} s"
        result(options, text, topic=name, records=self._written, seconds=round(seconds, 3))

    def close(self) -> None:
        with suppress(errors.KafkaTimeoutError):  # write() has already reported the unsent records
            self._producer.close(_LAST_FLUSH_SECONDS)


def _auto_created(kafka: Kafka, name: str) -> Topic:
    """Makes the broker auto-create the topic. Raises Failure if it does not.

    The Metadata response does not show whether the topic is being created. So this checks auto.create.topics.enable,
    and then waits for the topic.
    """
    advice = f"`pykbroker topics create {name}` creates it"
    refusal = Failure(f"there is no topic {name}, and the broker does not auto-create topics: {advice}")
    if topic_facts.broker_config(kafka, "auto.create.topics.enable") == "false":
        raise refusal
    check(name, kafka_python_patches.auto_create(kafka.admin, name))
    try:
        topic = topics.when_ready(kafka, name)
    except errors.LeaderNotAvailableError:
        raise refusal from None
    remark(f"Created {name} with {words.count(len(topic.partitions), 'partition')}.")
    return topic
