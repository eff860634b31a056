"""Parses .index, .timeindex and .txnindex files, and finds the flaws that can be detected without the segment."""

from collections.abc import Callable, Iterator
from struct import Struct
from typing import NamedTuple

from pykbroker.broker.log.index.offset_index import OffsetIndex
from pykbroker.broker.log.index.time_index import TimeIndex
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.inspection.report import Flaw

OFFSET_LAYOUT = OffsetIndex.layout
TIME_LAYOUT = TimeIndex.layout
TRANSACTION_LAYOUT = Struct(">hqqqq")


class OffsetEntry(NamedTuple):
    position: int  # in the .index file
    offset: int  # absolute
    batch_position: int  # in the segment


class TimeEntry(NamedTuple):
    position: int  # in the .timeindex file
    timestamp: int
    offset: int  # absolute


class IndexContent[Entry](NamedTuple):
    entries: list[Entry]
    # The number of zero bytes after the entries. Kafka preallocates an active segment's index to its maximum size.
    preallocated: int
    flaws: list[Flaw]


def read_offset_index(data: bytes, base_offset: int) -> IndexContent[OffsetEntry]:
    content = _read(data, OFFSET_LAYOUT, OffsetEntry)
    entries = [entry._replace(offset=base_offset + entry.offset) for entry in content.entries]
    last: OffsetEntry | None = None
    for entry in entries:
        if entry.offset < base_offset or entry.batch_position < 0:
            content.flaws.append(Flaw(entry.position, f"offset {entry.offset} at position {entry.batch_position}"))
        elif last is not None and (entry.offset <= last.offset or entry.batch_position <= last.batch_position):
            content.flaws.append(
                Flaw(
                    entry.position,
                    f"offset {entry.offset} at position {entry.batch_position} does not ascend from "
                    f"offset {last.offset} at position {last.batch_position}",
                )
            )
        last = entry
    return content._replace(entries=entries)


def read_time_index(data: bytes, base_offset: int) -> IndexContent[TimeEntry]:
    content = _read(data, TIME_LAYOUT, TimeEntry)
    entries = [entry._replace(offset=base_offset + entry.offset) for entry in content.entries]
    last: TimeEntry | None = None
    for entry in entries:
        if entry.offset < base_offset:
            content.flaws.append(Flaw(entry.position, f"offset {entry.offset} is before base offset {base_offset}"))
        elif last is not None and (entry.timestamp <= last.timestamp or entry.offset < last.offset):
            content.flaws.append(
                Flaw(
                    entry.position,
                    f"timestamp {entry.timestamp} at offset {entry.offset} does not ascend from "
                    f"timestamp {last.timestamp} at offset {last.offset}",
                )
            )
        last = entry
    return content._replace(entries=entries)


def _read[Entry](data: bytes, layout: Struct, make_entry: Callable[[int, int, int], Entry]) -> IndexContent[Entry]:
    width = layout.size
    flaws = []
    if len(data) % width:
        flaws.append(Flaw(len(data) - len(data) % width, f"size {len(data)} is not a multiple of {width}"))
    whole = len(data) // width
    used = (len(data.rstrip(b"\0")) + width - 1) // width
    # A single entry of only zeros may be valid rather than preallocated: it means timestamp 0 at the base offset.
    count = whole if whole - used == 1 and used == 0 else min(used, whole)
    rows = layout.iter_unpack(memoryview(data)[: count * width])
    entries = [make_entry(index * width, *row) for index, row in enumerate(rows)]
    return IndexContent(entries, (whole - count) * width, flaws)


def read_transaction_index(data: bytes, base_offset: int) -> tuple[list[tuple[int, AbortedTransaction]], list[Flaw]]:
    """Returns a list of (byte position, entry), and the flaws found."""
    width = TRANSACTION_LAYOUT.size
    flaws = list(_transaction_flaws(data, base_offset))
    rows = TRANSACTION_LAYOUT.iter_unpack(memoryview(data)[: len(data) // width * width])
    return [(index * width, AbortedTransaction(*row[1:])) for index, row in enumerate(rows)], flaws


def _transaction_flaws(data: bytes, base_offset: int) -> Iterator[Flaw]:
    width = TRANSACTION_LAYOUT.size
    previous = base_offset - 1
    for position in range(0, len(data) - width + 1, width):
        version, producer_id, first, last, stable = TRANSACTION_LAYOUT.unpack_from(data, position)
        if version != 0:
            yield Flaw(position, f"unknown version {version} of an aborted transaction, expected 0")
        elif last <= previous or not 0 <= first <= last or producer_id < 0 or not 0 <= stable <= last + 1:
            yield Flaw(
                position,
                f"invalid aborted transaction of producer {producer_id} from {first} to {last}, stable {stable}, "
                f"after offset {previous}",
            )
        previous = last
    if len(data) % width:
        yield Flaw(len(data) - len(data) % width, f"size {len(data)} is not a multiple of {width}")
