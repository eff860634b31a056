"""Writes commit and abort markers, then completes the transaction (TransactionMarkerChannelManager).

`step` writes local markers immediately, and stops after a few milliseconds. `run` writes the remaining local markers,
sends the remote ones and retries failures.
"""

from math import inf
from typing import TYPE_CHECKING, Final, Protocol

import trio

from pykbroker.broker.coordinator.shard import Marker
from pykbroker.broker.coordinator.transaction.transaction_metadata import PREPARE_COMMIT, TransactionMetadata
from pykbroker.broker.pending import Pending
from pykbroker.errors import KafkaError
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.clock import Clock

logger = get_logger(__name__)

RETRY_SECONDS: Final = 0.1
# Added to the request timeout, so that the remote broker's own timeout error can arrive first.
GRACE_SECONDS: Final = 1.0
# Kafka responds to EndTxn before it writes the markers. This gap is shorter than the 20 ms after which clients retry.
KAFKA_DELAY_SECONDS: Final = 0.01
# Markers to write before yielding to other tasks (a few milliseconds of work).
SLICE: Final = 100
# Errors that mean no marker is needed: the partition was deleted, or the transaction has already ended there, e.g.
# through a marker written before the coordinator was reloaded.
_NO_MARKER_NEEDED: Final = frozenset((ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.INVALID_PRODUCER_EPOCH))


class Transactions(Protocol):
    """The source of transactions that need markers. Implemented by TransactionCoordinatorService."""

    def ended(self, transactional_id: str) -> tuple[TransactionMetadata, int, bool] | None:
        """Returns (metadata, coordinator epoch, whether the record is committed) for a transaction in a PREPARE state.

        Returns None if the transaction is complete or has moved to another coordinator.
        """

    def complete(self, metadata: TransactionMetadata) -> None:
        """Writes COMPLETE_COMMIT or COMPLETE_ABORT after all markers are written. Raises KafkaError."""


class Writer(Protocol):
    """Writes markers. Implemented by MarkerRouter, or by MarkerWriter if all partitions are local."""

    def write(self, tp: TopicPartition, marker: Marker) -> Pending[None] | None:
        """Writes a marker. Returns a Pending for the commit, or None if committed. Raises or fails with KafkaError."""


class _MarkerProgress:
    """Tracks which partitions of one transaction still need their marker."""

    __slots__ = ("in_flight", "logged_code", "metadata", "remaining")

    def __init__(self, metadata: TransactionMetadata) -> None:
        self.metadata = metadata
        self.remaining = sorted(metadata.partitions)
        # partition → (pending marker write, its deadline in monotonic seconds)
        self.in_flight: dict[TopicPartition, tuple[Pending[None], float]] = {}
        # The latest error, so that it is logged once.
        self.logged_code: int = ErrorCode.NONE

    def drop(self) -> None:
        """Cancels the markers that have not been sent yet."""
        for pending, _ in self.in_flight.values():
            pending.try_complete(None)


class MarkerLoop:
    def __init__(
        self, transactions: Transactions, writer: Writer, clock: Clock, timeout: float, delay: float = 0.0
    ) -> None:
        """`timeout` is request.timeout.ms in seconds. A marker that is not committed by then is written again.

        The markers are written `delay` seconds after their transaction has ended. Until then, the producer's next
        transaction gets CONCURRENT_TRANSACTIONS.
        """
        self._transactions = transactions
        self._writer = writer
        self._clock = clock
        self._timeout = timeout + GRACE_SECONDS
        self._progress: dict[str, _MarkerProgress | None] = {}
        self._delay = delay
        self._due: dict[str, float] = {}  # when the delayed markers are written, by Trio's clock
        self._wakeup = trio.Event()
        self._budget = 0

    def add(self, transactional_id: str) -> None:
        """Queues a transaction in a PREPARE state. The next `step` after the delay writes its markers."""
        if self._delay and transactional_id not in self._progress:
            self._due[transactional_id] = trio.current_time() + self._delay
        self._progress.setdefault(transactional_id, None)
        self._wakeup.set()

    def __len__(self) -> int:
        return len(self._progress)

    def transactions(self) -> list[TransactionMetadata]:
        """Returns the transactions that have ended, but are not complete."""
        return [ended[0] for ended in map(self._transactions.ended, self._progress) if ended is not None]

    def unmarked(self, metadata: TransactionMetadata) -> list[TopicPartition]:
        """Returns the partitions in which one of transactions() has no committed marker yet."""
        ended = self._transactions.ended(metadata.transactional_id)
        if ended is None or ended[0] is not metadata:
            return []
        progress = self._progress.get(metadata.transactional_id)
        return list(progress.remaining if progress and progress.metadata is metadata else metadata.partitions)

    async def run(self) -> None:
        """Writes remaining markers and retries failed ones, until cancelled."""
        while True:
            await trio.lowlevel.checkpoint()
            self.step()
            if self._budget <= 0:
                continue
            retry_at = trio.current_time() + RETRY_SECONDS if self._progress else inf
            with trio.move_on_at(min([retry_at, *self._due.values()])):
                await self._wakeup.wait()
            self._wakeup = trio.Event()

    def step(self) -> None:
        """Writes up to SLICE markers, and completes the transactions that have all their markers."""
        self._budget = SLICE
        if self._due:
            self._due = {key: due for key, due in self._due.items() if due > trio.current_time()}
        for transactional_id in [key for key in self._progress if key not in self._due]:
            try:
                is_over = self._advance(transactional_id)
            except KafkaError as error:
                self._log_failure(transactional_id, error)
                is_over = False
            if is_over:
                self._drop(self._progress.pop(transactional_id, None))

    def _advance(self, transactional_id: str) -> bool:
        """Writes a transaction's markers and returns whether it is finished. Raises KafkaError if a retry is needed."""
        ended = self._transactions.ended(transactional_id)
        if ended is None:
            return True
        metadata, coordinator_epoch, is_committed = ended
        if not is_committed:
            return False
        progress = self._progress[transactional_id]
        if progress is None or progress.metadata is not metadata:
            self._drop(progress)
            progress = self._progress[transactional_id] = _MarkerProgress(metadata)
        marker = Marker(
            metadata.producer_id,
            metadata.epoch,
            coordinator_epoch,
            metadata.state == PREPARE_COMMIT,
            metadata.client_version,
        )
        try:
            progress.remaining = [
                tp for tp in progress.remaining if self._budget <= 0 or not self._write_marker(progress, tp, marker)
            ]
        except _Fenced as error:
            logger.info(
                "This coordinator was fenced, and stops sending markers for transaction %s: %s", transactional_id, error
            )
            return True
        if progress.remaining:
            return False
        self._transactions.complete(metadata)
        return True

    def _log_failure(self, transactional_id: str, error: KafkaError) -> None:
        progress = self._progress[transactional_id]
        if progress is None or progress.logged_code != error.code:
            logger.info("Transaction %s can't be completed yet: %s", transactional_id, error)
        if progress is not None:
            progress.logged_code = error.code

    def _drop(self, progress: _MarkerProgress | None) -> None:
        if progress is not None:
            progress.drop()

    def _write_marker(self, progress: _MarkerProgress, tp: TopicPartition, marker: Marker) -> bool:
        """Writes or polls one partition's marker, and returns whether the partition is done. Raises _Fenced."""
        try:
            if tp not in progress.in_flight:
                self._budget -= 1
                written = self._writer.write(tp, marker)
                if written is None:
                    return True
                progress.in_flight[tp] = written, self._clock.monotonic() + self._timeout
                written.add_callback(self._on_response)
            pending, deadline = progress.in_flight[tp]
            if not pending.done and self._clock.monotonic() < deadline:
                return False
            del progress.in_flight[tp]
            pending.try_fail(KafkaError(ErrorCode.REQUEST_TIMED_OUT, "the marker was not committed in time"))
            pending.result()
        except KafkaError as error:
            return self._is_over(progress, tp, error)
        return True

    def _is_over(self, progress: _MarkerProgress, tp: TopicPartition, error: KafkaError) -> bool:
        """Returns whether `error` means that the partition needs no marker. Raises _Fenced."""
        if error.code == ErrorCode.TRANSACTION_COORDINATOR_FENCED:
            raise _Fenced(str(error)) from error
        if error.code in _NO_MARKER_NEEDED:
            return True
        if progress.logged_code != error.code:
            progress.logged_code = error.code
            logger.info(
                "Will retry writing the transaction marker of %s to %s: %s",
                progress.metadata.transactional_id,
                tp,
                error,
            )
        return False

    def _on_response(self, pending: Pending[None]) -> None:
        self._wakeup.set()


class _Fenced(Exception):
    """A coordinator with a newer epoch has written to the partition."""
