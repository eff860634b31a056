"""Counts the records that a consumer was sent, from the offsets and bytes in its connection's history."""

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from pykbroker.broker.log.index.sparse_index import CorruptIndex
from pykbroker.broker.network.file_region import read_region
from pykbroker.errors import KafkaError
from pykbroker.events.history import ConnectionHistory, PartitionRead, Response
from pykbroker.workbench.diagnostics.clients.model import Figure, PartitionFacts
from pykbroker.workbench.state.counting import headers_of
from pykbroker.workbench.state.topics import RecordCounter, count_from

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.broker.services import Services

# The limits of one account. Beyond them, a figure is a range.
_MAX_HEADERS: Final = 50_000
_MAX_READ_BYTES: Final = 32 * 1024 * 1024
_MAX_RESPONSE_BYTES: Final = 2 * 1024 * 1024
_DONE: Final = object()

Range = tuple[int, int]  # from the first offset to before the second


class ReadCounter:
    """`is_serving` returns false once the broker's logs must no longer be read."""

    def __init__(self, broker: Services, is_serving: Callable[[], bool]) -> None:
        self._broker, self._is_serving = broker, is_serving
        self._records = RecordCounter(broker, _MAX_HEADERS)
        self._prepared: set[str] = set()
        self._bytes_left = _MAX_READ_BYTES

    def prepare(self, topic: str) -> Iterator[None]:
        """Reads the headers that the topic's counts need. The caller may pause after each step."""
        if topic not in self._prepared:
            self._prepared.add(topic)
            steps = self._records.catch_up(topic)
            while self._is_serving() and next(steps, _DONE) is not _DONE:
                yield

    def _log(self, topic: str, number: int) -> UnifiedLog | None:
        partition = self._broker.replicas.find(topic, number) if self._is_serving() else None
        return None if partition is None else partition.log

    def of_offsets(self, topic: str, number: int, offsets: int) -> Figure:
        """Returns the records among that many offsets anywhere in the partition."""
        if (log := self._log(topic, number)) is None:
            return Figure(0, offsets)
        start, end = log.log_start_offset, log.high_watermark
        gaps = end - start - _records_in(log, start, end, is_read_committed=False).least
        return Figure(max(offsets - gaps, 0), offsets)

    def describe(
        self, topic: str, number: int, read: PartitionRead, history: ConnectionHistory, time: float
    ) -> PartitionFacts:
        image = self._broker.image.topics.get(topic)
        is_replaced = image is None or image.id != read.topic_id
        log = None if is_replaced else self._log(topic, number)

        # After a compaction, the log no longer shows what it had at the time of the fetches.
        is_compacted = log is not None and "compact" in log.config.cleanup_policy
        as_read = None if log is not None and is_compacted and log.compactions != read.compactions else log

        def records(*ranges: Range, of: UnifiedLog | None = as_read) -> Figure:
            return Figure.total(_records_in(of, *each, history.is_read_committed) for each in _union(ranges))

        responses = [*(read.earlier or {}).items(), *([(read.first, read.latest)] if read.latest else [])]
        ends = [(first, *self._end_of(as_read, response)) for first, response in responses]
        least = records(*((first, end) for first, end, _ in ends)).least
        most = records(*((first, end) for first, _, end in ends)).most
        _, earliest_end, latest_end = ends[-1] if ends else (read.start,) * 3
        has_aborted = least != most and not history.is_read_committed
        has_aborted = has_aborted and any(_begins_abort(as_read, first, end) for first, end, _ in ends)
        unsent, is_held_back, end = Figure(), False, 0
        if log is not None:
            written_end = log.high_watermark
            if history.closed_at is not None:  # other records may have been written after the client had left
                written_end = min(written_end, max([read.end, *(response[2] for _, response in responses)]))
            end = min(written_end, log.last_stable_offset) if history.is_read_committed else written_end
            start = log.log_start_offset
            fewest, all_later = (records((max(each, start), end), of=log) for each in (latest_end, earliest_end))
            unsent = Figure(fewest.least, all_later.most)
            is_held_back = end < written_end
        return PartitionFacts(
            topic,
            number,
            time,
            read.start,
            was_empty=read.end == 0 and not read.start,
            at_beginning=read.start == read.log_start,
            at_end=_records_in(as_read, read.start, read.end, is_read_committed=False).most == 0,
            skipped=records((read.log_start, read.start)),
            has_responses=bool(ends),
            sent=Figure(least, most),
            position=_after_last_record(log, latest_end, history) if ends and earliest_end == latest_end else None,
            unsent=unsent,
            is_held_back=is_held_back,
            seeks_back=read.seeks_back,
            seeks_forward=read.seeks_forward,
            seek_offset=read.seek_offset,
            is_replaced=is_replaced,
            sent_end=latest_end,
            readable_end=end,
            skipped_to=read.skipped_to,
            has_aborted=has_aborted,
            went_back_to=read.went_back_to,
        )

    def _end_of(self, log: UnifiedLog | None, response: Response) -> Range:
        """Returns the lowest and the highest offset at which a response may have ended, by repeating its read."""
        offset, size, readable_end = response
        if not size:
            return readable_end, readable_end
        if log is None or offset < log.log_start_offset:
            return offset + 1, readable_end
        try:
            longer = log.read(offset, size + 1, upper_bound=readable_end, min_one_batch=False)
            if longer.size == size and offset >= log.active.base_offset:
                return readable_end, readable_end
            if size > min(self._bytes_left, _MAX_RESPONSE_BYTES):
                return offset + 1, readable_end
            self._bytes_left -= size
            headers = headers_of(b"".join(map(read_region, longer.segments))[:size])
        except (KafkaError, OSError, CorruptIndex):  # the figure stays a range; fetches report the error
            headers = []
        return (headers[-1].next_offset,) * 2 if headers else (offset + 1, readable_end)


def _records_in(log: UnifiedLog | None, first: int, end: int, is_read_committed: bool) -> Figure:
    """Returns the records in a range. Aborted ones do not count for a read_committed consumer, which drops them."""
    if first >= end:
        return Figure()
    if log is None or first < log.log_start_offset:
        return Figure(0, end - first)
    stable = min(end, log.last_stable_offset)
    from_first, from_end = count_from(log, first), count_from(log, stable)
    if not (from_first.is_exact and from_end.is_exact):
        return Figure(0, end - first)
    committed = max(from_first.records - from_end.records, 0)
    if committed == end - first or is_read_committed or (stable == end and not _has_aborts(log, first, end)):
        return Figure(committed, committed)
    return Figure(committed, end - first)


def _has_aborts(log: UnifiedLog, first: int, end: int) -> bool:
    try:
        return any(aborted.first_offset < end for aborted in log.aborted_transactions(first, end))
    except OSError:  # the figure stays a range; fetches report the error
        return True


def _begins_abort(log: UnifiedLog | None, first: int, end: int) -> bool:
    """Returns whether a range has the first record of an aborted transaction. The index shows none of the others."""
    if log is None or (first := max(first, log.log_start_offset)) >= end:
        return False
    try:
        return any(first <= aborted.first_offset < end for aborted in log.aborted_transactions(first, end))
    except OSError:  # fetches report the error
        return False


def _after_last_record(log: UnifiedLog | None, end: int, history: ConnectionHistory) -> int:
    """Returns the offset that a consumer commits after the records before `end`, which may precede some markers."""
    if log is None:
        return end
    low, high = log.log_start_offset, end
    while low < high:
        middle = (low + high) // 2
        if _records_in(log, middle, end, history.is_read_committed).most == 0:
            high = middle
        else:
            low = middle + 1
    return high


def _union(ranges: tuple[Range, ...]) -> Iterator[Range]:
    covered = -1
    for first, end in sorted(ranges):
        if end > max(first, covered):
            yield max(first, covered), end
            covered = end
