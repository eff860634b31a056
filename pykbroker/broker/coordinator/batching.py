"""Batches coordinator writes for group. and share.coordinator.append.linger.ms (CoordinatorBatch).

State changes immediately. The records of all operations within the linger time go into one append, and the responses
wait for it. Imported only if a linger time is set, because on a single broker appends are cheap.
"""

from collections.abc import Callable
from logging import getLogger
from math import inf
from typing import Any, Final

from pykbroker.broker.coordinator.context import (
    TOO_LARGE,
    CoordinatorContext,
    Settings,
    Waiter,
    deliver,
    fail_deferred,
)
from pykbroker.broker.coordinator.log_records import encode_batch
from pykbroker.broker.coordinator.partition_writer import PartitionWriter
from pykbroker.broker.coordinator.shard import Outcome, Shard
from pykbroker.clock import Clock
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode

# A batch above this size is written without lingering. Half of the default max.message.bytes.
MAX_BATCH_BYTES: Final = 1 << 19
MAX_BATCH_OPERATIONS = 500  # maximum operations per batch; writing that many takes a few milliseconds

Frames = list[Any]  # The encoded records of one operation, each as a tuple (key, value, 0).


class BatchingContext[S: Shard](CoordinatorContext[S]):
    """A CoordinatorContext that combines the records of several operations into one append.

    It can assign offsets before the append, because it is the partition's only writer.
    """

    __slots__ = ("_due", "_gathered", "_size", "_written")

    def __init__(
        self,
        tp: TopicPartition,
        epoch: int,
        new_shard: Callable[[], S],
        writer: PartitionWriter,
        clock: Clock,
        settings: Settings,
        new_waiter: Callable[[], Waiter],
    ) -> None:
        self._forget()
        super().__init__(tp, epoch, new_shard, writer, clock, settings, new_waiter)

    def _forget(self) -> None:
        self._gathered: list[Frames] = []
        self._size = 0
        self._due = inf

    def _unload(self) -> None:
        self._forget()  # The unwritten batch can be dropped, because no client has received a response for it.
        super()._unload()

    def _append(self, outcome: Outcome[Any]) -> None:
        frames = self._frame(outcome)
        if frames is None:
            self._append_alone(outcome)
            return
        timeline = self.shard.timeline
        base = timeline.offset
        if not self._gathered:
            self._due = self._clock.monotonic() + self._settings.linger
        self._gathered.append(frames)
        self._size += _size(frames)
        if self._size > MAX_BATCH_BYTES or len(self._gathered) >= MAX_BATCH_OPERATIONS:
            self._due = -inf
        if outcome.replay:
            self._replay_appended(base, outcome)
        timeline.offset = base + len(frames)

    def _frame(self, outcome: Outcome[Any]) -> Frames | None:
        """Encodes the outcome's records for batching. Returns None if they need their own append or are invalid."""
        if outcome.marker is not None or outcome.producer is not None or outcome.encoded is not None:
            return None
        frame = self._settings.frame
        try:
            frames = [(*frame(key, value, version), 0) for key, value, version in outcome.records]
        except ValueError:
            return None
        return frames if _size(frames) <= MAX_BATCH_BYTES else None

    def _append_alone(self, outcome: Outcome[Any]) -> None:
        """Writes the pending batch, then appends `outcome` separately. Raises KafkaError."""
        try:
            self._write_gathered()
        except KafkaError as error:
            if outcome.on_failed is not None:
                deliver(outcome.on_failed(error.code))
            raise
        super()._append(outcome)

    def next_deadline(self) -> float:
        return min(self._due, super().next_deadline())

    def on_deadline(self) -> None:
        if self._due <= self._clock.monotonic():
            try:
                self._write_gathered()
            except KafkaError:
                return  # `_write_gathered` has already passed the error to all waiting operations.
            self._advance()
        super().on_deadline()

    def _write_gathered(self) -> None:
        """Writes the pending batch. On failure, reloads the shard and raises KafkaError."""
        gathered = self._gathered
        if not gathered:
            return
        self._forget()
        end = self.shard.timeline.offset
        start = end - sum(map(len, gathered))
        self._appending = True
        try:
            written = self._write_batches(gathered)
        except Exception as error:
            if not isinstance(error, KafkaError):
                getLogger("pykbroker.coordinator.batching").exception("Appending to %s failed", self.tp)
            code = error.code if isinstance(error, KafkaError) else ErrorCode.UNKNOWN_SERVER_ERROR
            while self._deferred and self._deferred[-1].offset > start:
                fail_deferred(self._deferred.pop(), code)
            self._reload(f"appending {len(gathered)} operations failed with {error!r}")
            raise KafkaError(code) from error
        finally:
            self._appending = False
        if written != end:
            self._reload(f"the log ends at {written}, not at {end}")
            raise KafkaError(ErrorCode.NOT_COORDINATOR)

    def _write_batches(self, gathered: list[Frames]) -> int:
        """Writes as few batches as possible, never splitting an operation. Returns the log end offset."""
        records = [record for frames in gathered for record in frames]
        batch = encode_batch(records, self._clock.wall_ms(), self._settings.codec, None, _already_encoded)
        try:
            return self._writer.append_batch(self.tp, batch, self.epoch)
        except KafkaError as error:
            if error.code not in TOO_LARGE or len(gathered) == 1:
                raise
        half = len(gathered) // 2
        self._write_batches(gathered[:half])
        return self._write_batches(gathered[half:])


def _size(frames: Frames) -> int:
    return sum(len(key) + len(value or b"") for key, value, _ in frames)


def _already_encoded(key: Any, value: Any, version: int) -> tuple[bytes, bytes | None]:
    return key, value
