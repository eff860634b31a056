"""Reads the partitions of a fetch within its byte limits. (ReplicaManager.readFromLog)"""

from bisect import bisect_left
from collections.abc import Callable, Iterable
from itertools import islice
from typing import NamedTuple

from pykbroker import verify
from pykbroker.broker.log.files import OutOfDescriptors
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.segment import LogRead
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.pending import SLICE, give_way
from pykbroker.broker.replica.fetch.delayed_fetch import Awaited
from pykbroker.broker.replica.fetch.fetched_partition import UNKNOWN, FetchedPartition, FetchEntry
from pykbroker.broker.replica.partition import Partition
from pykbroker.broker.replica.replica_manager import ReplicaManager
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.fast_fetch import encode_without_records
from pykbroker.protocol.sentinels import READ_COMMITTED

FUTURE_REPLICA = -3
# Index of the file position in an offset index entry, which is (offset, position).
POSITION = 1
# The first Fetch version in which a consumer may read from a follower (KIP-392).
FOLLOWER_FETCH_FROM = 11
# As in Kafka, only these errors count in the metric of failed fetches.
_UNEXPECTED = (ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.CORRUPT_MESSAGE)
_MAX_VERIFIED = 50
Skip = Callable[[FetchedPartition], bool]  # see RequestedPartitions.try_skip()


class FetchParams(NamedTuple):
    """Parameters for all partitions of a fetch, with limits in bytes.

    `rack_id` is set if the consumer may be sent to a nearer replica. If `must_not_block`, a read raises NeedsDisk
    instead of blocking on the disk.
    """

    replica_id: int
    isolation_level: int
    min_bytes: int
    max_bytes: int
    only_leader: bool
    replica_epoch: int = UNKNOWN
    rack_id: str = ""
    must_not_block: bool = False

    @property
    def is_read_committed(self) -> bool:
        return self.isolation_level == READ_COMMITTED


class FetchResult:
    """The results of a fetch. `size` is in bytes.

    `count` is the number of partitions that were read or skipped. The others come last in `partitions`.
    """

    __slots__ = ("count", "must_respond", "partitions", "size")

    def __init__(self) -> None:
        self.partitions: list[FetchedPartition] = []
        self.count = 0
        self.size = 0
        self.must_respond = False

    def awaited(self) -> list[Awaited]:
        """Returns the partitions to wait for if the result has too few bytes."""
        return [
            Awaited(fetched.partition, fetched.row.fetch_offset, max(0, fetched.row.max_bytes - fetched.size))
            for fetched in self.partitions
            if fetched.partition is not None
        ]


async def read_in_turns(
    replicas: ReplicaManager,
    entries: Iterable[FetchEntry],
    params: FetchParams,
    *,
    is_first: bool = True,
    skip: Skip | None = None,
) -> FetchResult:
    """Reads a fetch of thousands of partitions in slices. Other tasks run between slices, and may append records."""
    result = FetchResult()
    unknown: list[FetchedPartition] = []
    present = list(entries)
    left = params.max_bytes
    for start in range(0, len(present), SLICE):
        piece = present[start : start + SLICE]
        params = params._replace(max_bytes=left)
        part = read_partitions(replicas, piece, params, is_first=is_first, min_one_batch=not result.size, skip=skip)
        left = max(0, left - part.size)
        result.size += part.size
        result.must_respond |= part.must_respond
        result.partitions += part.partitions[: part.count]
        unknown += part.partitions[part.count :]
        await give_way()
    result.count = len(result.partitions)
    result.partitions += unknown
    return result


def read_partitions(
    replicas: ReplicaManager,
    entries: Iterable[FetchEntry],
    params: FetchParams,
    *,
    is_first: bool = True,
    min_one_batch: bool = True,
    skip: Skip | None = None,
) -> FetchResult:
    """Reads the partitions in order, up to max.bytes.

    If `min_one_batch`, the first partition with data returns at least one batch (KIP-74). `is_first` is false for a
    re-read after waiting, which does not update the follower's progress. `skip` gets the results that stay the same
    until their partition changes.
    """
    result = FetchResult()
    unknown: list[FetchedPartition] = []
    left = params.max_bytes
    for entry in entries:
        fetched = read_requested_partition(replicas, entry, params, left, min_one_batch)
        if params.replica_id >= 0:
            fetched = _as_leader(replicas, fetched, params, is_first)
        if fetched.size:
            min_one_batch = False
            result.size += fetched.size
            left = max(0, left - fetched.size)
        elif skip is not None and _is_caught_up(fetched, params) and skip(fetched):
            continue
        if fetched.partition is None and not fetched.must_respond:
            unknown.append(fetched)
            continue
        if fetched.must_respond:
            result.must_respond = True
        result.partitions.append(fetched)
    result.count = len(result.partitions)
    result.partitions += unknown
    return result


def read_requested_partition(
    replicas: ReplicaManager, entry: FetchEntry, params: FetchParams, max_bytes: int, min_one_batch: bool
) -> FetchedPartition:
    name = entry.name
    if name is None:
        # If the name is unknown, `entry.topic` is a topic id.
        name = entry.name = replicas.name_of(entry.topic)  # type: ignore[arg-type]
        if name is None:
            return FetchedPartition(entry, entry.partition, ErrorCode.UNKNOWN_TOPIC_ID, aborted=[])
    partition = replicas.find(name, entry.partition)
    try:
        if partition is None:
            raise replicas.missing(name, entry.partition)
        if entry.topic is not name and entry.topic != partition.topic_id:
            raise KafkaError(ErrorCode.INCONSISTENT_TOPIC_ID)
        if params.rack_id:
            nearer = _nearer_replica(replicas, partition, entry, params.rack_id)
            if nearer is not None:
                return nearer
        return read_partition(partition, entry, params, max_bytes, min_one_batch)
    except KafkaError as error:
        if partition is None and error.code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
            return FetchedPartition(entry, entry.partition, error.code, aborted=[])
        if partition is not None and error.code in _UNEXPECTED:
            partition.stats.failed_fetches += 1
            report_damage(partition.log, entry.fetch_offset)
        return FetchedPartition(entry, entry.partition, error.code, must_respond=True)


def report_damage(log: UnifiedLog, offset: int, last: int | None = None) -> None:
    """Informs `why` if the batch at `offset`, or a later one up to `last`, is damaged."""
    from pykbroker.broker.log.records.stored import report

    report(log, offset, last)


def read_partition(
    partition: Partition, entry: FetchEntry, params: FetchParams, max_bytes: int, min_one_batch: bool
) -> FetchedPartition:
    """Reads up to the high watermark, the last stable offset (read_committed) or the log end (followers).

    Raises KafkaError.
    """
    partition.check_leader(entry.current_leader_epoch, only_leader=params.only_leader)
    if params.replica_id >= 0:
        partition.check_follower(params.replica_id, entry.current_leader_epoch)
    log = partition.log
    high_watermark, last_stable, start = log.high_watermark, log.last_stable_offset, log.log_start_offset
    offset = entry.fetch_offset
    if entry.last_fetched_epoch >= 0:
        diverging = find_divergence(partition, entry)
        if diverging is not None:
            return FetchedPartition(
                entry, entry.partition, 0, high_watermark, last_stable, start, diverging=diverging, must_respond=True
            )
    is_committed = params.isolation_level == READ_COMMITTED
    upper_bound = last_stable if is_committed else high_watermark
    if params.replica_id >= 0 or params.replica_id == FUTURE_REPLICA:
        upper_bound = log.log_end_offset
    limit = max_bytes if max_bytes < entry.max_bytes else entry.max_bytes
    if limit < 0 and offset < upper_bound:
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, f"Invalid max size {limit} for log read from segment")
    try:
        read = log.read(
            offset, limit, upper_bound=upper_bound, min_one_batch=min_one_batch, must_not_block=params.must_not_block
        )
    except KafkaError as error:
        if min_one_batch or not isinstance(error.__cause__, OutOfDescriptors):
            raise
        # Earlier partitions of this fetch used the last file descriptors. Return no records, and the next fetch tries
        # again.
        read = LogRead(offset, [], 0)
    aborted = aborted_transactions(log, read, upper_bound) if is_committed else None
    # Respond immediately if the offset is past the readable end or in an older segment, as waiting would not help.
    must_respond = offset > upper_bound or (offset < upper_bound and offset < log.active.base_offset)
    return FetchedPartition(
        entry,
        entry.partition,
        0,
        high_watermark,
        last_stable,
        start,
        aborted,
        tuple(read.segments),
        read.size,
        UNKNOWN,
        None,
        None,
        must_respond,
        partition,
    )


def _as_leader(
    replicas: ReplicaManager, fetched: FetchedPartition, params: FetchParams, is_first: bool
) -> FetchedPartition:
    """Records a follower's progress after its fetch, and withholds the records if replication is throttled."""
    partition, entry = fetched.partition, fetched.row
    if partition is None:
        return fetched
    if is_first:
        log = partition.log
        try:
            if entry.fetch_offset < log.log_end_offset and params.replica_id not in partition.isr:
                from pykbroker.broker.replica.fetcher.stuck_follower import is_newly_stuck

                # A follower rejects the whole response if any batch in it is damaged.
                if is_newly_stuck(partition, fetched, params.replica_id):
                    read = LogRead(entry.fetch_offset, list(fetched.regions), fetched.size)
                    report_damage(log, read.offset, upper_bound_offset(log, read))
            partition.follower_fetched(
                params.replica_id,
                entry.fetch_offset,
                entry.follower_log_start,
                log.log_end_offset,
                params.replica_epoch,
            )
        except KafkaError as error:
            return FetchedPartition(entry, entry.partition, error.code, must_respond=True)
    if fetched.size and replicas.replication is not None and params.replica_id not in partition.isr:
        throttle = replicas.replication.leader_throttle
        if throttle.is_throttled(partition) and throttle.is_exceeded():
            return fetched._replace(regions=(), size=0, must_respond=False)
    return fetched


def _is_caught_up(empty: FetchedPartition, params: FetchParams) -> bool:
    """Returns whether a further read would have the same result and no effect, until the partition changes."""
    partition, entry = empty.partition, empty.row
    if partition is None or not partition.is_leader:
        return False
    if params.replica_id < 0:
        end = empty.last_stable_offset if params.isolation_level == READ_COMMITTED else empty.high_watermark
        return entry.fetch_offset == end and params.replica_id != FUTURE_REPLICA
    return (
        entry.fetch_offset == partition.log.log_end_offset
        and partition.in_sync is not None
        and partition.in_sync.is_settled(
            params.replica_id, entry.fetch_offset, entry.follower_log_start, params.replica_epoch
        )
    )


def verify_idle(replicas: ReplicaManager, entries: Iterable[FetchEntry], params: FetchParams, version: int) -> None:
    """Reads some idle entries, to check that no change of their partitions has gone unnoticed."""
    for entry in islice(entries, _MAX_VERIFIED):
        fetched = read_requested_partition(replicas, entry, params, 0, False)
        if entry.key:
            is_same = entry.encoded == encode_without_records(fetched, version)
        else:
            is_same = (entry.high_watermark, entry.log_start_offset) == (
                fetched.high_watermark,
                fetched.log_start_offset,
            )
        verify.check(is_same and _is_caught_up(fetched, params), f"the idle partition {entry.partition} is unchanged")


def _nearer_replica(
    replicas: ReplicaManager, partition: Partition, entry: FetchEntry, rack_id: str
) -> FetchedPartition | None:
    """Returns a redirect to the preferred read replica, or None to read here. Raises KafkaError."""
    if partition.in_sync is None or replicas.replication is None:
        return None
    preferred = replicas.replication.preferred_read_replica(partition, rack_id, entry.fetch_offset)
    if preferred is None:
        return None
    partition.check_leader(entry.current_leader_epoch)
    log = partition.log
    return FetchedPartition(
        entry,
        entry.partition,
        0,
        log.high_watermark,
        log.last_stable_offset,
        log.log_start_offset,
        preferred_read_replica=preferred,
        must_respond=True,
    )


def aborted_transactions(log: UnifiedLog, read: LogRead, upper_bound: int) -> list[AbortedTransaction]:
    """Returns the aborted transactions that overlap `read` (UnifiedLog.addAbortedTransactions).

    Raises KafkaError KAFKA_STORAGE_ERROR.
    """
    if not read.segments:
        return []
    try:
        if read.offset >= log.active.base_offset and not log.active.transaction_index.entries:
            return []
        return log.aborted_transactions(read.offset, min(upper_bound, upper_bound_offset(log, read)))
    except OSError as error:
        raise log.storage_error(error) from error


def upper_bound_offset(log: UnifiedLog, read: LogRead) -> int:
    """Returns an upper bound for the offsets in `read`, from the offset index (LogSegment.fetchUpperBoundOffset)."""
    region = read.segments[-1]
    end = region.position + region.length
    for segment in log.segments[log.segment_for(read.offset) :]:
        if segment.path(".log") == region.file.path:
            index = segment.offset_index
            position = bisect_left(range(len(index)), end, key=lambda at: index.entry(at)[POSITION])
            if position < len(index):
                return segment.base_offset + index.entry(position)[0]
        elif segment.base_offset > read.offset:
            return segment.base_offset
    return log.log_end_offset


def find_divergence(partition: Partition, entry: FetchEntry) -> tuple[int, int] | None:
    """Returns (epoch, end offset) if the fetcher's log diverges from ours, else None (KIP-595).

    Raises KafkaError OFFSET_OUT_OF_RANGE.
    """
    log = partition.log
    epoch, end_offset = log.end_offset_for_epoch(entry.last_fetched_epoch)
    if epoch < 0 or end_offset < 0 or entry.fetch_offset < log.log_start_offset:
        raise KafkaError(
            ErrorCode.OFFSET_OUT_OF_RANGE,
            f"Could not determine the end offset of the last fetched epoch {entry.last_fetched_epoch} of "
            f"{partition.topic_partition}",
        )
    if epoch < entry.last_fetched_epoch or end_offset < entry.fetch_offset:
        return epoch, end_offset
    return None
