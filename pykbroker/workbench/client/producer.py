"""Writes records to one topic. Kafka: KafkaProducer, RecordAccumulator."""

import os
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from pykbroker.ids import Uuid
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import encode_headers
from pykbroker.workbench.client.cluster import Client
from pykbroker.workbench.client.errors import ClientError, DeliveryFailed, InvalidSettings, check
from pykbroker.workbench.client.partition_queue import Batch
from pykbroker.workbench.client.sender import Sender
from pykbroker.workbench.client.topic_watch import Layout, OnChange
from pykbroker.workbench.serde.partitioners import MURMUR2, Partitioner
from pykbroker.workbench.serde.record import NewRecord, name_bytes

_RECORD_OVERHEAD = 32  # an upper bound for the bytes of a record besides its key, value and headers
_MAX_BUFFERED_BYTES = 8 << 20
_POLL_SECONDS = 0.005  # how long the thread waits for responses before it looks for new batches
_MAX_WAIT_SECONDS = 0.5  # on Windows, Ctrl-C does not interrupt a wait for a lock


class Producer:
    """An idempotent producer with bounded memory. A thread sends the batches. All methods raise ClientError.

    It reads acks, enable.idempotence, compression.type, batch.size, linger.ms and delivery.timeout.ms from the
    client's settings. The broker auto-creates a missing topic if it allows that. If the broker has no producer ids and
    enable.idempotence is not set, the producer is not idempotent, and keeps the order by sending one batch at a time.

    The first record that cannot be delivered ends its partition, and send() and flush() then raise DeliveryFailed.
    With `on_error`, the thread passes each failed batch's error to that function and continues.

    Records without a key go only to partitions that have a reachable leader, if there are any. New partitions are
    used when the metadata shows them. The thread reports changes of the topic to `on_change`, and a partition's
    retriable error to `on_retry`, unless it repeats the previous one.
    """

    def __init__(
        self,
        client: Client,
        topic: str,
        on_error: Callable[[DeliveryFailed], None] | None = None,
        *,
        on_change: OnChange | None = None,
        on_retry: Callable[[int, ClientError], None] | None = None,
        partitioner: Partitioner = MURMUR2,
    ) -> None:
        self.written = 0  # the number of acknowledged records
        self.has_timed_out = False  # if so, more records than `written` may have arrived
        self._on_error = on_error
        self._partitioner = partitioner
        self._batch_bytes = client.number("batch.size", 128 << 10) - HEADER_SIZE
        self._linger = client.number("linger.ms", 5) / 1000
        self._sender = Sender(
            client.clone(),
            topic,
            self._on_written,
            self._on_failed,
            stops_at_error=not on_error,
            on_change=on_change,
            on_retry=on_retry,
        )
        self._topic = topic
        self._sender.start(layout := client.retry(lambda: _layout(client, topic)))
        self._sticky = int.from_bytes(os.urandom(4)) % layout.partitions  # takes the records without a key
        self._lock = threading.RLock()  # guards the following attributes; unlike a Lock, it knows its owner
        self._changed = threading.Condition(self._lock)
        self._open: dict[int, Batch] = {}
        self._full: list[tuple[int, Batch]] = []
        self._buffered = 0  # the memory of the full batches, including those that the sender has taken
        self._error: BaseException | None = None
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, name="producer", daemon=True)
        self._thread.start()

    @property
    def may_have_duplicates(self) -> bool:
        """Returns whether a batch that may have been written was retried without idempotence."""
        return self._sender.may_have_duplicates

    @property
    def topic_id(self) -> Uuid:
        """Returns the id that the topic had in the latest metadata."""
        [layout] = self._sender.watch.layouts.values()
        return layout.id

    def next_available(self, partition: int) -> int:
        """Returns the next partition after `partition`, preferably one with a leader."""
        return self._sender.next_available(partition)

    def send(self, record: NewRecord, preferred: int | None = None) -> None:
        """Adds a record to its partition's batch. Waits while too much is buffered.

        `preferred` replaces the key's partition. If its leader cannot be reached, the record goes to another one.
        """
        self.send_all((record,), preferred)

    def send_all(self, records: Sequence[NewRecord], preferred: int | None = None) -> None:
        """Works like send() for each record, but takes the lock and the time once."""
        now = time.time_ns() // 1_000_000
        with self._lock:
            for value, key, headers, partition, timestamp, line in records:
                size = _RECORD_OVERHEAD + len(value or b"")
                if key is not None:
                    size += len(key)
                    if partition is None and preferred is None:
                        partition = self._partitioner.partition(key, self._sender.partitions)
                chosen = preferred if partition is None else partition
                encoded_headers = b""
                if headers:
                    encoded_headers = encode_headers(headers, name_bytes)
                    size += len(encoded_headers)
                batch = self._open.get(self._sticky if chosen is None else chosen)
                if batch is None or batch.size + size > self._batch_bytes:
                    batch = self._new_batch(chosen)
                if partition is not None:
                    batch.is_pinned = True
                batch.size += size
                batch.lines.append(line)
                batch.records.append((key, value, encoded_headers, now if timestamp is None else timestamp))

    def send_values(self, lines: Sequence[int | None], values: Sequence[bytes]) -> None:
        """Works like send_all() for records that are only values. `lines` has the line of each."""
        timestamp = time.time_ns() // 1_000_000
        with self._lock:
            batch = self._open.get(self._sticky)
            for line, value in zip(lines, values, strict=True):
                size = _RECORD_OVERHEAD + len(value)
                if batch is None or batch.size + size > self._batch_bytes:
                    batch = self._new_batch(None)
                batch.size += size
                batch.lines.append(line)
                batch.records.append((None, value, (), timestamp))

    def send_encoded(self, record: NewRecord, data: bytes) -> None:
        """Sends `data`, a batch that has only this record."""
        partition = record.partition
        if partition is None and record.key is not None:
            partition = self._partitioner.partition(record.key, self._sender.partitions)
        with self._lock:
            batch = self._new_batch(partition)
            batch.is_pinned = partition is not None
            batch.size, batch.data, batch.lines = len(data), bytearray(data), [record.line]
            batch.records.append((record.key, record.value, (), -1))
            self._seal_all()

    def flush(self) -> None:
        """Waits until all records are acknowledged."""
        while not self.settle(_MAX_WAIT_SECONDS):
            self._raise_error()
        self._raise_error()

    def settle(self, timeout: float) -> bool:
        """Waits up to `timeout` seconds until each record is acknowledged or has failed. Returns whether that is so."""
        with self._lock:
            self._seal_all()
            deadline = time.monotonic() + timeout
            while self._buffered and (left := deadline - time.monotonic()) > 0:
                self._wait(left)
            return not self._buffered

    def close(self) -> None:
        """Ends the thread, and drops the records that are not sent yet. Call flush() first."""
        with self._lock:
            self._is_closed = True
            self._changed.notify_all()
        self._thread.join(_MAX_WAIT_SECONDS)  # a thread that is still connecting ends by itself afterwards

    def _raise_error(self) -> None:
        if self._error:
            raise self._error

    def _wait(self, timeout: float) -> None:
        """Waits for a change in the caller's thread, which holds the lock before and afterwards."""
        try:
            self._changed.wait(timeout)
        except KeyboardInterrupt:
            # Condition.wait() does not take the lock again if Ctrl-C comes just after it has released the lock.
            with suppress(RuntimeError):  # this thread does not hold the lock
                self._lock.release()
            self._lock.acquire()
            raise

    def _new_batch(self, partition: int | None) -> Batch:
        if partition is not None and not 0 <= partition < self._sender.partitions:
            last = self._sender.partitions - 1
            raise InvalidSettings(f"{self._topic} has no partition {partition}: its last partition is {last}")
        self._seal(self._sticky if partition is None else partition)
        while self._buffered > _MAX_BUFFERED_BYTES and not self._error:
            self._wait(_MAX_WAIT_SECONDS)
        self._raise_error()
        if partition is None:
            partition = self._sticky = self._sender.next_available(self._sticky)
            self._seal(partition)
        batch = self._open[partition] = Batch(time.monotonic())
        self._changed.notify_all()
        return batch

    def _seal(self, partition: int) -> None:
        batch = self._open.pop(partition, None)
        if batch and batch.records:  # Ctrl-C can leave a batch empty
            self._buffered += batch.memory  # first, because Python raises KeyboardInterrupt only at a call or a loop
            self._full.append((partition, batch))
            self._changed.notify_all()

    def _seal_all(self) -> None:
        for partition in list(self._open):
            self._seal(partition)

    def _run(self) -> None:
        try:
            while (batches := self._take_batches()) is not None:
                self._sender.run_once(batches, _POLL_SECONDS)
        except BaseException as error:  # the caller's thread raises it
            with self._lock:
                self._error = error
                self._changed.notify_all()
        finally:
            self._sender.close()

    def _take_batches(self) -> list[tuple[int, Batch]] | None:
        """Waits until the sender has work, and returns the new batches. Returns None after close()."""
        with self._lock:
            while not self._is_closed:
                oldest = next(iter(self._open.values()), None)
                linger = oldest.created_at + self._linger - time.monotonic() if oldest else None
                if linger is not None and linger <= 0:
                    self._seal_all()
                if self._buffered or self._sender.watch.is_due:
                    batches, self._full = self._full, []
                    return batches
                self._changed.wait(min(linger or _MAX_WAIT_SECONDS, _MAX_WAIT_SECONDS))
        return None

    def _on_written(self, batch: Batch) -> None:
        with self._lock:
            self.written += len(batch.records)
            self._buffered -= batch.memory
            self._changed.notify_all()

    def _on_failed(self, batch: Batch, error: DeliveryFailed) -> None:
        if self._on_error:
            self._on_error(error)
        with self._lock:
            self.has_timed_out |= error.cause.is_retriable
            if not self._on_error:
                self._error = self._error or error
            self._buffered -= batch.memory
            self._changed.notify_all()


def _layout(client: Client, topic: str) -> Layout:
    [entry] = client.fetch_metadata([topic], auto_create=True).topics
    check(entry.error_code)
    if not entry.partitions:
        raise ClientError(f"{topic} has no partitions")
    return Layout.of(entry)
