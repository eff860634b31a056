"""Decodes the matching records of a piece of a log, and as few others as possible."""

import time
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.protocol.primitives import write_varint
from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, MAGIC_OFFSET, BatchHeader, iterate_frames, unpack_header
from pykbroker.record.compression import decompress
from pykbroker.record.reader import BatchRecord, Fields, iterate_fields, iterate_payload, iterate_records
from pykbroker.record.runs import iterate_run, record_starts, split
from pykbroker.workbench.admin.records.clues import CLUE_WORK, Clue
from pykbroker.workbench.serde.framing import Headers
from pykbroker.workbench.serde.record import name_bytes
from pykbroker.workbench.serde.shown import TypedText, header_value

if TYPE_CHECKING:
    from pykbroker.workbench.serde.filtering.field_filter import FieldFilter
    from pykbroker.workbench.serde.filtering.prefilter import Prefilter

# The unit of work is the time that searching one byte takes.
_BATCH_WORK, _RECORD_WORK, _DECODING_WORK = 1000, 200, 2000
MAX_PIECE_WORK = 4 << 20
_MAX_DECODED_RECORDS = 2000  # per piece of the log
# The cost of a field filter depends on the shape of each value, so it is measured in CPU time.
_WORK_PER_SECOND = 256 << 20
_MAX_PIECE_SECONDS = 0.1
# Reading the CPU time is a system call, so it is done once for this many bytes. Each record adds _MIN_BYTES.
_TIMED_BYTES, _MIN_BYTES = 8000, 200
# A step discards the hits that it does not return, so a piece ends soon after a field filter's first match.
_MAX_RECORDS_AFTER_MATCH = 100
_RUN_RECORDS = 32  # records that are decoded together if all of them are needed


class RecordFilter:
    """Matches records by their whole `key`, and by `text` in the key, the value or a header, ignoring case.

    A record that contains one of `schema_signs` need not contain the text, because the caller decodes and checks it.
    If there is a `clue` from clue_of(), such a record must have that instead. `work` counts the time for finding it.
    A record with `other_key` also has the key.
    """

    def __init__(
        self,
        key: bytes | None,
        text: str,
        schema_signs: Sequence[bytes] = (),
        clue: str = "",
        other_key: bytes | None = None,
    ) -> None:
        self._clue = Clue(clue) if clue else None
        self.work = 0
        self._schema_signs = schema_signs
        self.matches_all = key is None and not text
        self._keys = [each for each in (key, other_key) if each is not None]
        self._stored_keys = list(map(_with_length, self._keys))
        self._text = text
        typed = TypedText(text)
        self._has_text, self._may_have_text = typed.is_in, typed.may_be_in

    def may_match(self, data: bytes) -> bool:
        """Returns False if no record that is encoded in `data` can match."""
        if self._keys and not any(map(data.__contains__, self._stored_keys)):
            return False
        return not self._text or self._may_show_text([data]) or self._may_have_text(data)

    def matches(self, record: BatchRecord) -> bool:
        if self._keys and record.key not in self._keys:
            return False
        if not self._text:
            return True
        parts = _parts(record.key, record.value, record.headers)
        return self._may_show_text(parts) or any(map(self._has_text, parts))

    def finds_text(self, key: bytes | None, value: bytes | None, headers: Headers) -> bool:
        """Returns whether these bytes themselves contain the text, or there is no text."""
        return not self._text or any(map(self._has_text, _parts(key, value, headers)))

    def _may_show_text(self, parts: list[bytes]) -> bool:
        for part in parts:
            if any(map(part.__contains__, self._schema_signs)):
                if self._clue is None:
                    return True
                self.work += CLUE_WORK * sum(map(len, parts))
                return any(map(self._clue.is_in, parts))
        return False


class IdFilter(RecordFilter):
    """Matches the records that may have an id. The caller decodes and checks them."""

    def __init__(self, text: str, signs: Sequence[bytes]) -> None:
        from pykbroker.workbench.serde.filtering.id_search import IdSearch
        from pykbroker.workbench.serde.filtering.traced_id import TracedId

        super().__init__(None, text)
        self._search = IdSearch(TracedId(text), signs)

    def may_match(self, data: bytes) -> bool:
        return self._search.may_be_in(data)

    def matches(self, record: BatchRecord) -> bool:
        return self._search.may_be_in_record(record.key, record.value, record.headers)


def _with_length(key: bytes) -> bytes:
    length = bytearray()
    write_varint(length, len(key))
    return bytes(length) + key


def _parts(key: bytes | None, value: bytes | None, headers: Headers) -> list[bytes]:
    parts = [key, value]
    for name, content in headers:
        parts += name_bytes(name), header_value(name, content)
    return [part for part in parts if part is not None]


class Hit(NamedTuple):
    """A record with the header of its batch, which is None in the formats before Kafka 0.11."""

    record: BatchRecord
    batch: BatchHeader | None


class Run(NamedTuple):
    """Consecutive records of one batch, with its header as in a Hit. Plain tuples are much faster to make."""

    records: list[Fields]
    batch: BatchHeader | None


class Query(NamedTuple):
    """Selects at most `limit` records that match `filter` and `fields`.

    A record whose match depends on a schema is selected too, because only the caller can decode it.
    `prefilter` is that of `fields`.
    """

    filter: RecordFilter
    limit: int
    fields: FieldFilter | None = None
    prefilter: Prefilter | None = None

    def verdict(self, record: BatchRecord) -> bool | None:
        """Returns whether the record has the fields. Returns False if it fails `filter`, and None if it is unknown."""
        _, _, key, value, headers, _ = record
        if not self.filter.matches_all:
            if not self.filter.matches(record):
                return False
            if self.fields and not self.filter.finds_text(key, value, headers):
                return None
        return self.fields.matches_plain(key, value, headers) if self.fields else None


class Scanner:
    """Scans the offsets from `low` to before `high`. The range shrinks to the part that is not scanned yet."""

    def __init__(self, low: int, high: int, *, oldest_first: bool = True) -> None:
        self.low, self.high = low, high
        self.oldest_first = oldest_first
        self.work = 0
        self._direction = 1 if oldest_first else -1

    @property
    def position(self) -> int:
        return self.low if self.oldest_first else self.high

    @property
    def is_done(self) -> bool:
        return self.low >= self.high

    def skip(self, first: int, last: int) -> None:
        """Moves the position past the offsets from `first` to `last`."""
        if self.oldest_first:
            self.low = min(self.high, max(self.low, last + 1))
        else:
            self.high = max(self.low, min(self.high, first))

    def scan_all(self, piece: bytes) -> list[Run]:
        """Returns the records of each batch that has some in the range. Control records are left out.

        Stops early after a fixed amount of work. Raises KafkaError for corrupt data.
        """
        runs = []
        for header, batch in self._batches(piece):
            if records := self._decode_all(header, batch):
                runs.append(Run(records, header))
                if header is None:  # an old message set has no header by which to move past it
                    self.skip(records[-1][0], records[-1][0])
        return runs

    def scan(self, piece: bytes, query: Query) -> list[Hit]:
        """Works like scan_all(), but returns only the records that `query` selects, and stops at its limit."""
        hits: list[Hit] = []
        left, started, untimed_bytes, offset = _MAX_DECODED_RECORDS, time.thread_time(), _TIMED_BYTES, None
        batches = self._batches(piece)
        for record, header in ((record, at) for at, batch in batches for record in self._candidates(at, batch, query)):
            offset, left = record.offset, left - 1
            if (verdict := query.verdict(record)) is not False:
                hits.append(Hit(record, header))
                left = min(left, _MAX_RECORDS_AFTER_MATCH) if verdict else left
            if not left or len(hits) == query.limit:
                break
            if query.fields and (untimed_bytes := untimed_bytes + _MIN_BYTES + len(record.value or b"")) > _TIMED_BYTES:
                untimed_bytes = 0
                if time.thread_time() - started > _MAX_PIECE_SECONDS:
                    break
        if offset is not None:
            self.skip(offset, offset)
        if query.fields:
            self.work += int((time.thread_time() - started) * _WORK_PER_SECOND)
        return hits

    def _batches(self, piece: bytes) -> Iterator[tuple[BatchHeader | None, bytes]]:
        """Yields each batch with data records, and its header. Moves past a batch when the caller requests the next."""
        max_work, frames = self.work + MAX_PIECE_WORK, iterate_frames(piece)
        for position, size in frames if self.oldest_first else reversed(list(frames)):
            batch = piece[position : position + size]
            header = unpack_header(batch) if batch[MAGIC_OFFSET] == CURRENT_MAGIC else None
            self.work += _BATCH_WORK
            if header is None or (header.record_count and not header.is_control):
                yield header, batch
            if header is not None:
                self.skip(header.base_offset, header.last_offset)
            if self.work > max_work:
                break

    def _candidates(self, header: BatchHeader | None, batch: bytes, query: Query) -> Iterable[BatchRecord]:
        """Returns the records that may match."""
        if header is None:
            return map(BatchRecord._make, self._decode_all(header, batch))
        payload = bytes(decompress(header.codec, batch[HEADER_SIZE:]))
        before, may_match = query.filter.work, query.filter.may_match(payload)
        self.work += len(payload) + query.filter.work - before
        return self._decode_some(header, payload, query) if may_match else ()

    def _decode_all(self, header: BatchHeader | None, batch: bytes) -> list[Fields]:
        in_range: list[Fields] = []
        low, high, work = self.low, self.high, 0
        for record in iterate_records(batch) if header is None else iterate_fields(header, batch, 0):
            work += _DECODING_WORK + len(record[3] or b"")
            if low <= record[0] < high:
                in_range.append(record)
        self.work += work
        return in_range if self.oldest_first else in_range[::-1]

    def _decode_some(self, header: BatchHeader, payload: bytes, query: Query) -> Iterator[BatchRecord]:
        starts, single, prefilter = record_starts(payload), header._replace(record_count=1), query.prefilter
        self.work += _RECORD_WORK * len(starts)

        def decode(index: int) -> BatchRecord:
            self.work += _DECODING_WORK
            return next(iterate_payload(single, payload[starts[index] : starts[index + 1]]))

        indexes = range(len(starts) - 1)
        has_gaps = len(indexes) <= header.last_offset - header.base_offset

        def offset_at(index: int) -> int:
            return decode(index).offset if has_gaps else header.base_offset + index

        if header.base_offset < self.low:
            indexes = indexes[bisect_left(indexes, self.low, key=offset_at) :]
        if header.last_offset >= self.high:
            indexes = indexes[: bisect_left(indexes, self.high, key=offset_at)]
        if query.filter.matches_all:
            direction = self._direction
            runs = prefilter and prefilter.runs(payload, starts, indexes, direction)
            if not query.fields:  # every record is a hit
                indexes = indexes[::direction][: query.limit][::direction]
            for run in runs or split(indexes, _RUN_RECORDS)[::direction]:
                self.work += 0 if query.fields else _DECODING_WORK * len(run)  # a field filter's work is timed
                yield from list(iterate_run(header, payload, starts, run))[::direction]
            return
        for index in indexes[:: self._direction]:
            if query.filter.may_match(payload[starts[index] : starts[index + 1]]):
                yield decode(index)
