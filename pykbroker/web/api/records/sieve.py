"""Takes the wanted records out of a piece of a log, and decodes as few others as it can."""

import json
import re
from bisect import bisect_left
from collections.abc import Iterator
from itertools import count
from typing import NamedTuple

from pykbroker.protocol.primitives import write_varint
from pykbroker.record.batch import CURRENT_MAGIC, HEADER_SIZE, MAGIC_OFFSET, BatchHeader, iterate_frames, unpack_header
from pykbroker.record.compression import decompress
from pykbroker.record.reader import Record, iterate_payload, iterate_records
from pykbroker.record.varints import read_varint

# Work is counted in bytes searched. These take about as long as so many bytes.
_PER_BATCH, _PER_RECORD, _PER_DECODING = 1000, 200, 2000
_PER_PIECE = 4 << 20
_MOST_DECODED = 2000  # records of one piece


class Wanted:
    """`key` must be the whole key. `text` may stand in key, value or a header, in upper or lower case."""

    def __init__(self, key: bytes | None = None, text: str = "") -> None:
        self._key = key
        self._stored_key = bytearray()
        if key is not None:
            write_varint(self._stored_key, len(key))
            self._stored_key += key
        self._text = text.casefold()
        self._is_ascii = text.isascii()
        # Many writers of JSON escape what is not ASCII.
        escaped = [] if self._is_ascii else [json.dumps(one)[1:-1] for one in (text, text.lower(), text.title())]
        # Text that was copied from the page's JSON has spaces that the record may lack.
        compact = re.sub(r'(?<=":) |(?<=,) (?=")', "", text)
        self._spellings = {one.encode().lower() for one in (text, compact, *escaped)}
        self._in_all_spellings = max(re.split(rb"[^a-z0-9]", text.encode().lower()), key=len)

    def may_be_in(self, data: bytes) -> bool:
        return self._stored_key in data and (not self._text or self._has_text(data))

    def fits(self, record: Record) -> bool:
        if self._key is not None and record.key != self._key:
            return False
        headers = (part for name, value in record.headers for part in (name.encode(), value))
        return not self._text or any(part and self._has_text(part) for part in (record.key, record.value, *headers))

    def _has_text(self, data: bytes) -> bool:
        lowered = data.lower()
        if len(self._spellings) > 1 and self._in_all_spellings not in lowered:
            return False
        if any(map(lowered.__contains__, self._spellings)):
            return True
        return not self._is_ascii and self._text in data.decode(errors="replace").casefold()


class Hit(NamedTuple):
    """`batch`: None in the formats before Kafka 0.11."""

    record: Record
    batch: BatchHeader | None


class Sieve:
    """Goes through the offsets from `low` to before `high`. That range shrinks to what is still to be searched."""

    def __init__(self, wanted: Wanted, low: int, high: int, *, oldest_first: bool) -> None:
        self.low, self.high = low, high
        self.oldest_first = oldest_first
        self.work = 0
        self._wanted = wanted
        self._direction = 1 if oldest_first else -1

    @property
    def reached(self) -> int:
        return self.low if self.oldest_first else self.high

    def pass_over(self, first: int, last: int) -> None:
        if self.oldest_first:
            self.low = min(self.high, max(self.low, last + 1))
        else:
            self.high = max(self.low, min(self.high, first))

    def sift(self, piece: bytes, limit: int) -> list[Hit]:
        """May stop before the piece's end: at `limit` hits, or after much work. Raises KafkaError for damage."""
        hits: list[Hit] = []
        enough, decoded = self.work + _PER_PIECE, count()
        for position, size in list(iterate_frames(piece))[:: self._direction]:
            batch = piece[position : position + size]
            for hit in self._candidates(batch) if batch[MAGIC_OFFSET] == CURRENT_MAGIC else self._legacy(batch):
                self.pass_over(hit.record.offset, hit.record.offset)
                if self._wanted.fits(hit.record):
                    hits.append(hit)
                if len(hits) == limit or next(decoded) == _MOST_DECODED:
                    return hits
            if self.work > enough:
                break
        return hits

    def _candidates(self, batch: bytes) -> Iterator[Hit]:
        header = unpack_header(batch)
        self.work += _PER_BATCH
        if header.record_count and not header.is_control:
            payload = bytes(decompress(header.codec, batch[HEADER_SIZE:]))
            self.work += len(payload)
            if self._wanted.may_be_in(payload):
                yield from self._decoded(header, payload)
        self.pass_over(header.base_offset, header.last_offset)

    def _decoded(self, header: BatchHeader, payload: bytes) -> Iterator[Hit]:
        starts, single = _starts(payload), header._replace(record_count=1)
        self.work += _PER_RECORD * len(starts)

        def decode(index: int) -> Record:
            self.work += _PER_DECODING
            return next(iterate_payload(single, payload[starts[index] : starts[index + 1]]))

        indexes = range(len(starts) - 1)
        if header.base_offset < self.low:
            indexes = indexes[bisect_left(indexes, self.low, key=lambda index: decode(index).offset) :]
        if header.last_offset >= self.high:
            indexes = indexes[: bisect_left(indexes, self.high, key=lambda index: decode(index).offset)]
        for index in indexes[:: self._direction]:
            if self._wanted.may_be_in(payload[starts[index] : starts[index + 1]]):
                yield Hit(decode(index), header)

    def _legacy(self, batch: bytes) -> Iterator[Hit]:
        for record in list(iterate_records(batch))[:: self._direction]:
            self.work += _PER_DECODING + len(record.value or b"")
            if self.low <= record.offset < self.high:
                yield Hit(record, None)


def _starts(payload: bytes) -> list[int]:
    """Where each record begins, and where the last one ends."""
    starts, position = [0], 0
    while position < len(payload):
        size, position = read_varint(payload, position)
        position += max(0, size)
        starts.append(position)
    return starts
