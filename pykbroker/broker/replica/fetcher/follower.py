"""The fetch state of one followed partition. Applies the leader's responses to its log. No network I/O.

Kafka: PartitionFetchState, AbstractFetcherThread.processFetchRequest and fetchOffsetAndTruncate, ReplicaFetcherThread;
KIP-101, KIP-279, KIP-595 (truncation on fetch).
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from enum import Enum
from logging import DEBUG, WARNING
from math import inf
from typing import TYPE_CHECKING, NamedTuple, Protocol

from pykbroker.broker.log.follower_append import NOTHING, FollowerAppendInfo, UnexpectedAppendOffset, append_as_follower
from pykbroker.broker.replica.fetcher.tail_copy import TailCopy
from pykbroker.errors import KafkaError
from pykbroker.events.damage import DamageFetched
from pykbroker.events.journal import note
from pykbroker.isolation.kit import get_logger
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.sentinels import EARLIEST, LATEST, NO_LEADER_EPOCH
from pykbroker.record.damage import CorruptBatch, InvalidRecord

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.broker.replica.partition import Partition
    from pykbroker.protocol.messages.fetch import PartitionData

logger = get_logger(__name__)
UNDEFINED = -1
# These errors are normal during a leader change, if the follower learns of the election before the new leader does.
LEADER_IS_BEHIND = (ErrorCode.UNKNOWN_LEADER_EPOCH, ErrorCode.NOT_LEADER_OR_FOLLOWER)


class PartitionFetchParams(NamedTuple):
    """The fetch parameters of one partition. A session resends them only on change (FetchRequest.PartitionData)."""

    current_leader_epoch: int
    fetch_offset: int
    last_fetched_epoch: int
    log_start_offset: int
    max_bytes: int


class Outcome(Enum):
    """How the fetcher continues with a partition after a response."""

    CONTINUE = "goes on"
    RETRIED = "retried"  # after a backoff
    FAILED = "failed"  # not fetched until the leader epoch changes
    FENCED = "fenced"  # not fetched until the expected metadata with a newer leader epoch arrives


class Truncation(Protocol):
    """The part of LogManager that a follower uses."""

    def truncations(self) -> AbstractContextManager[None]:
        """Groups truncate_to() calls on many logs. A truncated log must not be appended to inside the block."""

    def truncate_to(self, log: UnifiedLog, offset: int) -> bool:
        """Truncates the log to `offset`. Raises OSError."""

    def truncate_fully_and_start_at(self, log: UnifiedLog, offset: int) -> None:
        """Deletes all records of the log and restarts it at `offset`. Raises OSError."""

    def save_start_offset(self, log: UnifiedLog) -> None:
        """Stores the log's start offset, at the latest when the block of truncations() ends."""


def is_lost(partition: Partition, offset: int) -> bool:
    """Returns whether a truncation to `offset` removes committed records, or follows an unclean election."""
    log = partition.log
    # The high watermark of a follower is late, so it does not reveal every loss.
    is_unclean = partition.unclean_epoch == partition.leader_epoch
    return offset < log.high_watermark or (offset < log.log_end_offset and is_unclean)


def needs_copy(partition: Partition, offset: int) -> bool:
    """Returns whether a truncation to `offset` removes records that may be committed, or that ELR has given up."""
    log = partition.log
    offset = max(offset, log.log_start_offset)
    if offset >= log.log_end_offset:
        return False
    if is_lost(partition, offset) or offset < partition.acknowledged_end:
        return True
    if offset >= partition.recovered_end:
        return False
    # The high watermark is from a checkpoint before the crash. But if each leader since then took over directly, and
    # was in sync, the current one has every committed record. Any other election follows an epoch without a leader, or
    # needs the topic's consent.
    epoch, current = log.leader_epochs.epoch_for_offset(offset), partition.leader_epoch
    is_successor = epoch is not None and min(partition.in_sync_since, current - 1) <= epoch < current
    return not is_successor or log.config.unclean_leader_election_enable


class Follower:
    """The fetch state of one partition in one leader epoch. Times are in monotonic seconds."""

    __slots__ = (
        "_awaits_copy",
        "_is_comparable",
        "_start_copy",
        "_truncation",
        "backoff",
        "delayed_until",
        "fetch_offset",
        "lag",
        "last_fetched_epoch",
        "leader_end",
        "leader_epoch",
        "lookup",
        "partition",
    )

    def __init__(
        self, partition: Partition, truncation: Truncation, start_copy: Callable[[TailCopy], bool] = lambda _: False
    ) -> None:
        """Starts at the log end. `start_copy` runs a copy in the background, or returns False to have it run inline.

        A log without leader epochs cannot be compared with the leader's, so it is first truncated to the high
        watermark. Raises KafkaError.
        """
        self.partition = partition
        self.leader_epoch = partition.leader_epoch
        self._truncation = truncation
        self._start_copy = start_copy
        self._awaits_copy = False  # whether the latest truncation was put off
        self.backoff = 0.0  # the length of the latest backoff, or 0 after a success
        self.delayed_until = -inf
        # Number of records behind the leader's high watermark, or None before the first response.
        self.lag: int | None = None
        # The ListOffsets timestamp (LATEST or EARLIEST) to look up before fetching resumes, if any.
        self.lookup: int | None = None
        self.leader_end = UNDEFINED
        log = partition.log
        self._is_comparable = log.leader_epochs.latest_epoch() is not None or log.log_end_offset <= log.high_watermark
        self._make_comparable()
        self._continue_at_end()

    def _make_comparable(self) -> None:
        """Truncates a log without leader epochs to its high watermark, unless a copy is pending. Raises KafkaError."""
        if not self._is_comparable and self._set_aside(high_watermark := self.partition.log.high_watermark):
            logger.info("Truncating %s to its high watermark %d", self.name, high_watermark)
            self._truncate(high_watermark)
            self._is_comparable = True

    def _continue_at_end(self) -> None:
        log = self.partition.log
        # The leader must not count records that are about to be truncated.
        self.fetch_offset = log.log_end_offset if self._is_comparable else log.high_watermark
        epoch = log.leader_epochs.latest_epoch()
        self.last_fetched_epoch = NO_LEADER_EPOCH if epoch is None else epoch

    def is_ready(self, now: float) -> bool:
        return self.lookup is None and self.delayed_until <= now

    @property
    def is_in_sync(self) -> bool:
        return self.lag is not None and self.lag <= 0

    def wanted(self, max_bytes: int) -> PartitionFetchParams:
        start = self.partition.log.log_start_offset
        return PartitionFetchParams(self.leader_epoch, self.fetch_offset, self.last_fetched_epoch, start, max_bytes)

    # Fetch responses

    def take(self, entry: PartitionData, now_ms: int) -> Outcome:
        """Applies this partition's entry of a Fetch response."""
        if entry.error_code:
            return self._on_fetch_error(entry.error_code)
        try:
            if not self._is_comparable:
                self._make_comparable()
                self._continue_at_end()
                return Outcome.RETRIED
            diverging = entry.diverging_epoch
            if diverging.epoch >= 0:
                # Ignore this response's high watermark and log start offset. The next response has them again.
                self._truncate_diverging(diverging.epoch, diverging.end_offset)
                if self._awaits_copy:
                    return Outcome.RETRIED
            else:
                self._store(entry, now_ms)
        except (CorruptBatch, InvalidRecord) as error:
            logger.error(
                "Found invalid messages during fetch for partition %s offset %d: %s",
                self.name,
                self.fetch_offset,
                error,
            )
            note(DamageFetched(self.partition.topic_partition, self.partition.image.leader, self.fetch_offset))
            return Outcome.RETRIED
        except KafkaError as error:
            logger.error("Cannot replicate %s from offset %d: %s", self.name, self.fetch_offset, error)
            return Outcome.FAILED
        except Exception:  # one partition's failure must not stop the others
            logger.exception("Cannot replicate %s from offset %d", self.name, self.fetch_offset)
            return Outcome.FAILED
        return Outcome.CONTINUE

    @property
    def name(self) -> str:
        return str(self.partition.topic_partition)

    def _on_fetch_error(self, code: int) -> Outcome:
        if code == ErrorCode.OFFSET_OUT_OF_RANGE:
            self.lookup = LATEST
            return Outcome.CONTINUE
        if code == ErrorCode.FENCED_LEADER_EPOCH:
            return Outcome.FENCED
        if code == ErrorCode.CORRUPT_MESSAGE:
            note(DamageFetched(self.partition.topic_partition, self.partition.image.leader, self.fetch_offset))
        level = DEBUG if code in LEADER_IS_BEHIND else WARNING
        logger.log(level, "The leader of %s returned error code %d, retrying", self.name, code)
        return Outcome.RETRIED

    def _store(self, entry: PartitionData, now_ms: int) -> None:
        """Applies the fetched records and the leader's offsets to the local log. Raises KafkaError."""
        log = self.partition.log
        if self.fetch_offset != log.log_end_offset:
            raise KafkaError(
                ErrorCode.UNKNOWN_SERVER_ERROR,
                f"Offset mismatch for partition {self.name}: fetched offset = {self.fetch_offset}, log end offset = "
                f"{log.log_end_offset}.",
            )
        info = self._append(entry.records, now_ms) if entry.records else NOTHING
        if info.num_bytes:
            self.partition.stats.replication_bytes_in += info.num_bytes
            self.fetch_offset = info.last_offset + 1
            if info.last_leader_epoch >= 0:
                self.last_fetched_epoch = info.last_leader_epoch
        self.lag = max(0, entry.high_watermark - self.fetch_offset)
        log = self.partition.log
        start = log.log_start_offset
        self.partition.followed(entry.high_watermark, entry.log_start_offset)
        if log.log_start_offset != start:
            self._truncation.save_start_offset(log)

    def _append(self, records: bytes | bytearray | memoryview, now_ms: int) -> FollowerAppendInfo:
        """Appends the fetched records to the local log. Raises KafkaError."""
        log = self.partition.log
        try:
            return append_as_follower(log, records, now_ms, self.leader_epoch)
        except UnexpectedAppendOffset as error:
            # After DeleteRecords, the leader's log may start inside a batch, but it still sends the whole batch.
            is_empty = log.log_end_offset == log.log_start_offset
            if not is_empty or not error.first_offset < log.log_end_offset <= error.last_offset:
                raise
            logger.info(
                "Restarting the empty log of %s at offset %d, where the first fetched batch begins",
                self.name,
                error.first_offset,
            )
            self._truncate_fully(error.first_offset)
            return append_as_follower(log, records, now_ms, self.leader_epoch)

    # Truncating

    def _truncate_diverging(self, epoch: int, end_offset: int) -> None:
        """Truncates to the last offset at which the logs may agree (getOffsetTruncationState). Raises KafkaError."""
        log = self.partition.log
        own_epoch, own_end = log.end_offset_for_epoch(epoch)
        if own_end == UNDEFINED:
            target = end_offset
        elif own_epoch != epoch:
            target = own_end
        else:
            target = min(own_end, end_offset)
        target = min(target, log.log_end_offset)
        if not self._set_aside(target):
            return
        logger.info(
            "Truncating %s from %d to %d, high watermark %d: the leader's epoch %d ends at %d",
            self.name,
            log.log_end_offset,
            target,
            log.high_watermark,
            epoch,
            end_offset,
        )
        self._truncate(target)
        self._continue_at_end()

    def _set_aside(self, offset: int) -> bool:
        """Returns whether the log may be truncated to `offset` now. Raises KafkaError KAFKA_STORAGE_ERROR.

        Otherwise the records are not saved yet, and the caller must retry the request that led to the truncation.
        """
        partition, log = self.partition, self.partition.log
        copy = partition.tail_copy
        self._awaits_copy = needs_copy(partition, offset) and not (copy and copy.covers(log, offset))
        if not self._awaits_copy or (copy and log.clock.monotonic() < copy.busy_until):
            return not self._awaits_copy
        try:
            copy = partition.tail_copy = TailCopy(log, offset, partition.image.leader)
        except OSError as error:
            raise log.storage_error(error) from error
        if log.files.is_durable and self._start_copy(copy):  # a test kit should not wait for the retry
            return False
        try:
            copy.finish(copy.run())
        except OSError as error:
            copy.finish(error)
        self._awaits_copy = copy.path is None
        return not self._awaits_copy

    def _truncate(self, offset: int) -> None:
        """Truncates the log to `offset`, after _set_aside() has allowed it. Raises KafkaError KAFKA_STORAGE_ERROR."""
        partition, log = self.partition, self.partition.log
        end, committed_end, is_loss = log.log_end_offset, log.high_watermark, is_lost(partition, offset)
        try:
            self._truncation.truncate_to(log, offset)
        except OSError as error:
            raise log.storage_error(error) from error
        partition.recovered_end = min(partition.recovered_end, log.log_end_offset)
        partition.acknowledged_end = min(partition.acknowledged_end, log.log_end_offset)
        if is_loss:
            self._report_loss(offset, end, committed_end)

    def _report_loss(self, start: int, end: int, committed_end: int) -> None:
        from pykbroker.events.replicas import ReplicaTruncated

        doubt = "" if start < committed_end else "; they may never have been acknowledged"
        logger.warning("%s has lost offsets %d to %d in an unclean leader election%s", self.name, start, end - 1, doubt)
        partition = self.partition
        note(ReplicaTruncated(*partition.topic_partition, partition.image.leader, start, end, committed_end))

    def _truncate_fully(self, offset: int) -> None:
        """Deletes all records of the log and restarts it at `offset`. Raises KafkaError KAFKA_STORAGE_ERROR."""
        log = self.partition.log
        try:
            self._truncation.truncate_fully_and_start_at(log, offset)
        except OSError as error:
            raise log.storage_error(error) from error

    # Offset reset after OFFSET_OUT_OF_RANGE

    def looked_up(self, offset: int, error_code: int) -> Outcome:
        """Applies the ListOffsets result for `lookup`.

        The leader's log may end before the local log does, after an unclean election. It may also start after the end
        of the local log, if this broker was down for a long time.
        """
        if error_code:
            return self._on_lookup_error(error_code)
        try:
            return self._reset(offset)
        except KafkaError as error:
            logger.error("Cannot replicate %s: %s", self.name, error)
            return Outcome.FAILED
        except Exception:  # one partition's failure must not stop the other partitions
            logger.exception("Cannot replicate %s", self.name)
            return Outcome.FAILED

    def _on_lookup_error(self, code: int) -> Outcome:
        if code == ErrorCode.FENCED_LEADER_EPOCH:
            return Outcome.FENCED
        self.lookup = LATEST
        logger.info("The leader of %s returned error code %d for ListOffsets, retrying", self.name, code)
        return Outcome.RETRIED

    def _reset(self, offset: int) -> Outcome:
        """Applies the leader's latest or earliest `offset`, truncating the local log if needed. Raises KafkaError."""
        log = self.partition.log
        end = log.log_end_offset
        if self.lookup == LATEST and offset >= end:
            self.leader_end, self.lookup = offset, EARLIEST
            return Outcome.CONTINUE
        if self.lookup == LATEST:
            if not self._set_aside(offset):
                return Outcome.RETRIED
            logger.warning("Reset fetch offset of %s from %d to the leader's latest offset %d", self.name, end, offset)
            self._truncate(offset)
            self.lag = 0
        else:
            if offset > end:
                # This needs no copy, because retention or a client has deleted these offsets on purpose.
                logger.warning("Truncate %s, which ends at %d, to the leader's start offset %d", self.name, end, offset)
                self._truncate_fully(offset)
            else:
                logger.info("Reset fetch offset of %s to the end of its log %d", self.name, end)
            self.lag = max(0, self.leader_end - log.log_end_offset)
        self.lookup = None
        self._continue_at_end()
        return Outcome.CONTINUE
