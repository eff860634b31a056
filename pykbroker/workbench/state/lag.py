"""The definition of lag: how many records a group still has to read.

- It is counted in offsets, from the group's offset to the last record that consumers receive.
- Deleted records do not count. Neither do transaction markers and aborted records at the end of a partition, because
  many clients never commit an offset after them. Between records they do count, as do the gaps that compaction leaves.
- It is unknown in a partition without a leader. It is also unknown without an offset, because the consumers'
  auto.offset.reset then decides what they read.
- A share group finishes records out of order, and has an isolation level of its own. So its lag is no range of
  offsets, but the number of unfinished records that it gets with that level: see progress.py.
- The lag of a group is the sum of its known lags, together with the number of partitions that the sum leaves out.

Only a partition's last 64 batches are searched for its last record. Records of an open transaction count as lag.

That number is the `lag` of JSON output. People are shown unread(), which leaves out all offsets without a record.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from pykbroker.ids import TopicPartition
from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, MAGIC_OFFSET, unpack_header
from pykbroker.text import words
from pykbroker.workbench.state.model import Count, Group, Offsets, Topic

MAX_MARKER_BYTES = 128  # a batch with a transaction marker has 78 bytes
# The most batches that are skipped at the end of a partition. Markers and aborted records before them count as lag.
MAX_SKIPPED_BATCHES = 64
NO_COMMIT = -1  # kafka_exporter's offset and lag for a partition without a commit


def partition_lag(offset: int | None, offsets: Offsets | None, share_lag: Count | None = None) -> int | None:
    """Returns the lag of a group at `offset`, or None if it is unknown. `share_lag` is from Group.share_lags."""
    if offset is None or offsets is None:
        return None
    offset = max(offset, offsets.start)
    span = max(offsets.records_end - offset, 0)
    if share_lag is None:
        return span
    records = min(share_lag.records, max(offsets.end - offset, 0))
    return max(records, min(records + share_lag.held_back, span))


def unread(offset: int | None, offsets: Offsets | None, share_lag: Count | None = None) -> Count | None:
    """Returns how many records there are in partition_lag(), or None if the lag is unknown."""
    if offset is None or offsets is None or (lag := partition_lag(offset, offsets, share_lag)) is None:
        return None
    records, is_exact, _ = (share_lag or offsets.count_from(offset)).with_held_back
    return Count(min(records, lag), is_exact or not lag)


def exporter_lag(offset: int, high_watermark: int | None) -> int | None:
    """Returns the lag as kafka_exporter defines it. It includes deleted records and markers, and may be negative."""
    if offset == NO_COMMIT:
        return NO_COMMIT
    return None if high_watermark is None else high_watermark - offset


class PartitionProgress(NamedTuple):
    """A group's progress in one partition. `offset` is None without a commit, and `offsets` without a leader."""

    partition: TopicPartition
    offset: int | None
    offsets: Offsets | None
    lag: int | None
    share_lag: Count | None = None

    @property
    def unread(self) -> Count | None:
        return unread(self.offset, self.offsets, self.share_lag)

    @property
    def is_at_end(self) -> bool:
        """Returns whether nothing is left to read. Without an offset, that is certain only in an empty partition."""
        return not may_have_records(self.offsets) if self.lag is None else self.lag == 0


def positions(
    group: Group, topics: Mapping[str, Topic], names: Iterable[str] | None = None
) -> Iterator[PartitionProgress]:
    """Yields the group's position in every partition of its topics, or of `names`. Skips topics that do not exist."""
    for topic in filter(None, map(topics.get, group.topics if names is None else names)):
        share_lags = group.share_lags.get(topic.name, {})
        for number, partition in topic.partitions.items():
            offset, share_lag = group.offset(topic.name, number), share_lags.get(number)
            lag = partition_lag(offset, partition.offsets, share_lag)
            yield PartitionProgress(TopicPartition(topic.name, number), offset, partition.offsets, lag, share_lag)


def uncounted(groups: Iterable[Group], topics: Mapping[str, Topic]) -> dict[TopicPartition, set[int]]:
    """Returns the offsets from which the records must be counted to make the groups' unread records exact."""
    wanted: dict[TopicPartition, set[int]] = {}
    for at in (position for group in groups for position in positions(group, topics)):
        if not at.lag or at.share_lag or at.offsets is None or at.offset is None:
            continue
        if not at.offsets.count_from(at.offset).is_exact:
            wanted.setdefault(at.partition, set()).add(max(at.offset, at.offsets.start))
    return wanted


def may_have_records(offsets: Offsets | None) -> bool:
    return offsets is None or offsets.records_end > offsets.start


class Lag(NamedTuple):
    """The lag of a group. `records` is in offsets, and is None if no partition's lag is known.

    `unknown_partitions` counts the partitions whose lag is unknown, except the empty ones. `unread` is the
    number of records in those offsets, which the text shows.
    """

    records: int | None = None
    unknown_partitions: int = 0
    unread: Count | None = None

    @classmethod
    def total(cls, partitions: Iterable[tuple[int | None, Offsets | None]]) -> Lag:
        """Sums up pairs of a partition's lag and its offsets."""
        records, unknown = None, 0
        for lag, offsets in partitions:
            if lag is not None:
                records = (records or 0) + lag
            elif may_have_records(offsets):
                unknown += 1
        return cls(records, unknown)

    @classmethod
    def of(cls, group: Group, topics: Mapping[str, Topic]) -> Lag:
        progress = list(positions(group, topics))
        lag = cls.total((position.lag, position.offsets) for position in progress)
        counts = [count for position in progress if (count := position.unread) is not None]
        return lag._replace(unread=Count.total(counts) if counts else None)

    def __str__(self) -> str:
        if self.records is None:
            return "lag unknown"
        unknown = f", lag unknown in {words.count(self.unknown_partitions, 'partition')}"
        return f"{(self.unread or Count(self.records)).figure} behind{unknown if self.unknown_partitions else ''}"


class EndSearch:
    """Finds Offsets.records_end by going back from the high watermark, one batch at a time.

    Until `is_done`, the caller reads the batch that contains the offset `end - 1` and passes it to take().
    """

    def __init__(self, start: int, end: int, max_batches: float = MAX_SKIPPED_BATCHES) -> None:
        self.end = end
        self.is_done = end <= start
        self.aborted: set[int] = set()  # ids of the producers whose next marker is an abort
        self._start = start
        self._batches_left = max_batches

    def take(self, batch: bytes) -> None:
        """Examines one batch. `batch` must have at least its first MAX_MARKER_BYTES.

        While `aborted` is empty, the caller may pass b"" for a batch that is larger than MAX_MARKER_BYTES.
        """
        before = self.end
        self.end = max(self._end_without(batch), self._start)
        self._batches_left -= 1
        self.is_done = self.end in (before, self._start) or self._batches_left <= 0

    def _end_without(self, batch: bytes) -> int:
        if len(batch) < HEADER_SIZE or batch[MAGIC_OFFSET] != CURRENT_MAGIC:
            return self.end
        header = unpack_header(batch, 0)
        if header.base_offset >= self.end:  # compaction has removed this offset, so the next batch was returned
            return self.end - 1
        if header.is_control and header.record_count:
            # These are imported late, because `pykbroker groups` needs them only for transactions.
            from pykbroker.record.control import ControlType, control_type_of
            from pykbroker.record.reader import iterate_records

            if control_type_of(next(iter(iterate_records(batch, 0))).key) == ControlType.ABORT:
                self.aborted.add(header.producer_id)
            else:
                self.aborted.discard(header.producer_id)
            return header.base_offset
        is_aborted = header.is_transactional and header.producer_id in self.aborted
        return header.base_offset if is_aborted or not header.record_count else self.end
