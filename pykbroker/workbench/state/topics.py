"""Reads topics and their offsets and record counts from one broker."""

from collections.abc import Iterator
from math import inf
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from pykbroker.broker.metadata.topic_names import is_internal
from pykbroker.broker.network.file_region import read_region
from pykbroker.errors import KafkaError
from pykbroker.workbench.state.lag import MAX_MARKER_BYTES, EndSearch
from pykbroker.workbench.state.model import Contents, Count, Offsets, Partition, Topic

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog
    from pykbroker.broker.services import Services
    from pykbroker.workbench.state.counting import Tally

_COUNT_READ_BYTES = 64 * 1024  # takes about a millisecond if the batches are tiny
_READ_COST = 20  # a read takes as long as this many headers
_MAX_BLOCKED_HEADERS = 5_000  # per log, because they are read without a pause
_MAX_GAPS = 200_000  # per log, of 48 bytes each
# The tally of each log, with the log's numbers of truncations and compactions when the tally began.
_TALLIES: WeakKeyDictionary[UnifiedLog, tuple[tuple[int, int], Tally]] = WeakKeyDictionary()


def read_topic(broker: Services, name: str) -> Topic | None:
    """Returns the topic as the metadata describes it, without offsets."""
    if (topic := broker.image.topics.get(name)) is None:
        return None
    partitions = {
        number: Partition(partition.leader, list(partition.replicas), list(partition.isr))
        for number, partition in sorted(topic.partitions.items())
    }
    return Topic(name, is_internal(name), partitions, str(topic.id), dict(broker.image.configs.topic(name)))


def led_logs(broker: Services, name: str) -> Iterator[tuple[int, UnifiedLog]]:
    """Yields the number and the log of each partition of the topic that this broker leads."""
    topic = broker.image.topics.get(name)
    for number in () if topic is None else topic.partitions:
        if (partition := broker.replicas.find(name, number)) is not None and partition.is_leader:
            yield number, partition.log


def offsets_of(log: UnifiedLog, earlier: Offsets | None = None, *, read_committed: bool = False) -> Offsets:
    """Returns the log's offsets. Reads the log's last batches, unless the log has not changed since `earlier`.

    With `read_committed`, `records_end` is exact for a read_committed consumer: there is no limit on the number of
    batches that are skipped.
    """
    start, end, removed = log.log_start_offset, log.high_watermark, log.removed_by_retention
    if earlier is not None and (earlier.start, earlier.end) == (start, end):
        records_end = earlier.records_end
    else:
        search = _stable_search(log) if read_committed else EndSearch(start, end)
        while not search.is_done:
            search.take(_start_of_batch(log, search.end - 1))
        records_end = search.end
    return Offsets(start, end, records_end, log.log_end_offset, log.size, removed is not None and removed.end == start)


class RecordCounter:
    """Counts the records of the partitions that a broker leads.

    It reads about `max_headers` batch headers, and then only once from each log. A later counter continues where this
    one has stopped, so that counts which are upper bounds become exact.
    """

    def __init__(self, broker: Services, max_headers: int) -> None:
        self._broker = broker
        self._left = max_headers

    def catch_up(self, name: str) -> Iterator[None]:
        """Reads the topic's headers that were not counted yet. The caller may pause after each step."""
        for number, _ in led_logs(self._broker, name):
            has_more = True
            while has_more:
                has_more = self._read_once(name, number) and self._left > 0
                yield

    def _read_once(self, name: str, number: int) -> bool:
        # The partition is looked up for each read, because it may have been deleted or moved during a pause.
        if (partition := self._broker.replicas.find(name, number)) is None or not partition.is_leader:
            return False
        tally = _tally_of(log := partition.log)
        if tally.end >= log.last_stable_offset or tally.gaps >= _MAX_GAPS:
            return False
        return self._read(log, tally, log.last_stable_offset)

    def _read(self, log: UnifiedLog, tally: Tally, end: int) -> bool:
        headers = _read_headers(log, tally, end)
        self._left -= headers + _READ_COST
        return headers > 0

    def blocked(self, log: UnifiedLog, offsets: list[int]) -> list[Count]:
        """Returns the records from each offset to the high watermark, with those of open transactions."""
        from pykbroker.workbench.state.counting import Tally

        start, end, enough = log.log_start_offset, log.high_watermark, max(self._left - _MAX_BLOCKED_HEADERS, 0)
        tally = Tally(max(min(offsets), start))
        while tally.end < min(log.gapless_from, end) and self._left > enough and self._read(log, tally, end):
            pass
        if tally.end >= log.gapless_from:
            tally.advance(end, end - tally.end)
        return [tally.count(max(offset, start), end, end) for offset in offsets]


def count_from(log: UnifiedLog, offset: int) -> Count:
    """Returns the records from `offset` on, as far as that is known without reading the log. See RecordCounter."""
    return _tally_of(log).count(max(offset, log.log_start_offset), log.last_stable_offset, log.high_watermark)


def contents_of(log: UnifiedLog, offset: int, end: int) -> Contents:
    """Works like count_from(), for a range of offsets and both isolation levels."""
    offset, end = max(offset, log.log_start_offset), min(end, log.high_watermark)
    return _tally_of(log).contents(offset, log.last_stable_offset, end)


def with_count(log: UnifiedLog, offsets: Offsets) -> Offsets:
    return offsets._replace(counts={offsets.start: count_from(log, offsets.start)})


def _tally_of(log: UnifiedLog) -> Tally:
    version, tally = _TALLIES.get(log, (None, None))
    if tally is None or version != (log.truncations, log.compactions):
        from pykbroker.workbench.state.counting import Tally

        tally = Tally(log.log_start_offset)
        _TALLIES[log] = (log.truncations, log.compactions), tally
    tally.drop_before(log.log_start_offset)
    if tally.end >= log.gapless_from:
        tally.advance(log.last_stable_offset, log.last_stable_offset - tally.end)
    return tally


def _read_headers(log: UnifiedLog, tally: Tally, end: int) -> int:
    """Passes the next headers before `end` to the tally, and returns how many there were."""
    from pykbroker.broker.log.index.sparse_index import CorruptIndex
    from pykbroker.workbench.state.counting import headers_of

    offset = tally.end
    try:
        _, regions, _ = log.read(offset, _COUNT_READ_BYTES, upper_bound=end, min_one_batch=True)
        if not regions:  # compaction has left no batch
            tally.advance(end, 0)
            return 0
        data = read_region(regions[0]._replace(length=min(regions[0].length, _COUNT_READ_BYTES)))
        headers = [header for header in headers_of(data) if offset < header.next_offset <= end]
        aborted = log.aborted_transactions(offset, headers[-1].next_offset) if headers else []
    except (KafkaError, OSError, CorruptIndex):  # the count stays an upper bound; fetches report the error
        return 0
    tally.take(headers, [(transaction.producer_id, transaction.first_offset) for transaction in aborted])
    return len(headers)


def _stable_search(log: UnifiedLog) -> EndSearch:
    """Returns a search that goes back from the last stable offset.

    The search is given the transactions that began before that offset and were aborted after it.
    """
    search = EndSearch(log.log_start_offset, stable := log.last_stable_offset, inf)
    if stable < log.high_watermark:
        later = log.aborted_transactions(stable, log.high_watermark)
        search.aborted = {aborted.producer_id for aborted in later if aborted.first_offset < stable}
    return search


def _start_of_batch(log: UnifiedLog, offset: int) -> bytes:
    try:
        _, regions, _ = log.read(offset, 1, upper_bound=log.high_watermark, min_one_batch=True)
        return read_region(regions[0]._replace(length=min(regions[0].length, MAX_MARKER_BYTES))) if regions else b""
    except (KafkaError, OSError):  # a batch that cannot be read counts as records; fetches report the error
        return b""
