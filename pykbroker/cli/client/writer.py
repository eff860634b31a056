"""Writes records to a topic, in order and with bounded memory.

The producer is idempotent. It retries until a partition has made no progress for 30 s or --timeout, whichever is
longer. Records without a key go to partitions whose leader is reachable, including added ones. If the topic is deleted,
writing continues in a new topic of that name, and report() then fails. The error for a rejected record names its line.
"""

import time
from argparse import Namespace
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TypeAlias

from pykbroker.cli.client.connection import Kafka, describe, is_denial, milliseconds
from pykbroker.cli.client.screen import Failure, remark, result, warn
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.text import words
from pykbroker.workbench.client.errors import ClientError, DeliveryFailed
from pykbroker.workbench.client.producer import Producer
from pykbroker.workbench.client.sender import TOO_LARGE
from pykbroker.workbench.client.topic_watch import Change, Layout
from pykbroker.workbench.loading.limits import Limits
from pykbroker.workbench.serde.batches import fitting_batch, size_of
from pykbroker.workbench.serde.partitioners import MURMUR2, Partitioner
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.state.model import Topic

ValueRun: TypeAlias = tuple[Sequence[int | None], Sequence[bytes]]  # the line of each record, and its value

_BATCH_BYTES = 128 << 10
_LINGER_MS = 50
_LAST_FLUSH_SECONDS = 2
# Kafka's defaults, which are assumed if the broker does not show a topic's configs.
ASSUMED_CONFIGS = {"max.message.bytes": "1048588"}


class Writer:
    """A producer for one topic. Raises Failure.

    With `may_compress` and no `compression`, only a record that exceeds max.message.bytes is compressed.
    `configs` has the topic's configs, as far as they are known.
    """

    def __init__(
        self,
        kafka: Kafka,
        topic: Topic,
        compression: str | None = None,
        *,
        may_compress: bool = False,
        configs: dict[str, str] | None = None,
        partitioner: Partitioner = MURMUR2,
    ) -> None:
        self._compresses_if_needed = may_compress and compression is None
        self.was_deleted = False  # if so, the records that were written before that are lost
        self._has_lost_records, self._kafka = False, kafka
        self._began = time.monotonic()
        self._stall_timeout = kafka.stall_timeout
        self.topic, self.limits = topic, Limits(ASSUMED_CONFIGS | (configs or {}))
        with kafka.clone(kafka.stall_timeout / 2) as client:
            client.settings = {
                "compression.type": compression or "none",
                "batch.size": str(min(_BATCH_BYTES, self.limits.max_batch_bytes)),
                "linger.ms": str(_LINGER_MS),
                "delivery.timeout.ms": milliseconds(kafka.stall_timeout),
            }
            self._producer = Producer(client, topic.name, on_change=self._report_change, partitioner=partitioner)

    def write(self, records: Iterable[NewRecord], *, is_ready: bool = False) -> None:
        """Writes the records and waits until all are acknowledged. Raises Failure with the number written.

        `is_ready` says that `records` never waits for input. Many are then taken at a time, which is faster.
        """
        with self._flushing():
            self._send(records, _BATCH_BYTES if is_ready else 0)

    def write_values(self, runs: Iterable[ValueRun]) -> None:
        """Works like write() for records that are only values, but is faster."""
        max_length = self.limits.max_batch_bytes - size_of(NewRecord())
        with self._flushing():
            for lines, values in runs:
                if self.limits.needs_key or max(map(len, values)) > max_length:
                    self._send((NewRecord(value, line=line) for line, value in zip(lines, values, strict=True)), 0)
                else:
                    self._producer.send_values(lines, values)

    @contextmanager
    def _flushing(self) -> Iterator[None]:
        """Flushes after the block. Reports the number of written records if it fails or is interrupted."""
        try:
            yield
            self._producer.flush()
        except (Failure, ValueError, ClientError) as error:
            raise Failure(f"{self._cause(error)}; {self._settle()}") from None
        except KeyboardInterrupt:
            remark(f"Stopped; {self._settle()}.")
            raise

    def _send(self, records: Iterable[NewRecord], run_bytes: int) -> None:
        for run, large in self._runs(records, run_bytes):
            self._producer.send_all(run)
            if large:
                self._send_large(large)

    def _runs(self, records: Iterable[NewRecord], run_bytes: int) -> Iterator[tuple[list[NewRecord], NewRecord | None]]:
        """Yields about `run_bytes` of records at a time, and the next record if it is too large for a batch."""
        run: list[NewRecord] = []
        room, limits = run_bytes, self.limits
        try:
            for record in records:
                if limits.needs_key and record.key is None:
                    raise Failure(record.explain(f"{self.topic.name} is compacted, so each record needs a key"))
                if (size := size_of(record)) > limits.max_batch_bytes:
                    yield run, record
                    run, room = [], run_bytes
                    continue
                run.append(record)
                if (room := room - size) < 0:
                    yield run, None
                    run, room = [], run_bytes
        except (Failure, ValueError):
            yield run, None  # the records before an invalid one are written
            raise
        yield run, None

    def _send_large(self, record: NewRecord) -> None:
        """Sends the record alone, so that all earlier and no later records are written if it is rejected."""
        self._producer.flush()
        if self._compresses_if_needed:
            batch = fitting_batch([record], time.time_ns() // 1_000_000, self.limits.max_batch_bytes)
            self._producer.send_encoded(record, batch)
        else:
            self._producer.send(record)
        self._producer.flush()

    def _report_change(self, topic: str, change: Change, layout: Layout) -> None:
        """Runs in the producer's thread."""
        self.was_deleted |= change is not Change.GROWN
        self._has_lost_records |= change is not Change.GROWN and self._producer.written > 0
        notices = {
            Change.GROWN: f"{topic} now has {layout.partitions} partitions, so keys may change partitions.",
            Change.DELETED: f"Warning: {topic} was deleted, with the records written so far.",
            Change.RECREATED: f"Warning: {topic} was deleted and created again. The records written before are lost.",
        }
        remark(notices[change], flushes_output=False)

    def _cause(self, error: Exception) -> str:
        if isinstance(error, ClientError) and is_denial(error):
            # A user who may write to no topic gets no producer id, and that error names the cluster.
            is_about_id = error.code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
            older = " (before Kafka 2.8, also IdempotentWrite on the cluster)" * is_about_id
            return f"{describe(error)}. Give this user Write on the topic {self.topic.name}{older}"
        if not isinstance(error, DeliveryFailed):
            return describe(error)
        problem = (
            f"{self.topic.name} was deleted" if self.was_deleted and error.cause.is_retriable else describe(error.cause)
        )
        if error.code in (ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND):
            problem += ". Start the brokers that are down, wait for replicas that lag, or lower min.insync.replicas"
        if error.cause.is_retriable:
            return f"no broker has acknowledged records for {words.duration(self._stall_timeout)}: {problem}"
        if error.code in TOO_LARGE:
            limit = "max.message.bytes" if error.code == ErrorCode.MESSAGE_TOO_LARGE else "segment.bytes"
            problem = (
                f"{'a' if error.line is None else 'the'} record is larger than {limit} of {self.topic.name} allows"
            )
        return problem if error.line is None else f"line {error.line}: {problem}"

    def _settle(self) -> str:
        is_exact = self._producer.settle(_LAST_FLUSH_SECONDS) and not self._producer.has_timed_out
        return f"{'' if is_exact else 'at least '}{words.count(self._producer.written, 'record')} written"

    def _was_replaced(self) -> bool:
        """Returns whether the topic has been created again since the producer last fetched its metadata."""
        with suppress(ClientError):  # all records are acknowledged, so a broker that has stopped since is no failure
            [entry] = self._kafka.fetch_metadata({self.topic.name}, auto_create=False).topics
            ids = {entry.topic_id, self._producer.topic_id}
            return len(ids) > 1 and ZERO_UUID not in ids
        return False

    def report(self, options: Namespace, facts: dict[str, int] | None = None) -> None:
        """Prints the result, with `facts`. Raises Failure if the topic has lost records that were acknowledged."""
        if self._has_lost_records or (self._producer.written and self._was_replaced()):
            raise Failure(
                f"{self.topic.name} lacks the first records, because it was deleted or its broker lost its data "
                "meanwhile: empty the topic, and write all records again"
            )
        if self._producer.may_have_duplicates:
            warn("some records may be written twice, because a request was retried and the broker has no producer ids")
        name, seconds = self.topic.name, time.monotonic() - self._began
        text = f"{words.count(self._producer.written, 'record')} to {name} in {seconds:.1f} s"
        facts = facts or {}
        text += "".join(f", with the {fact} {number}" for fact, number in facts.items())
        result(options, text, topic=name, records=self._producer.written, seconds=round(seconds, 3), **facts)

    @property
    def written(self) -> int:
        return self._producer.written

    def close(self) -> None:
        self._producer.close()
