"""Tests rereading of records for dead letters, from logs with gaps, compression, old formats and corruption."""

import pytest

from pykbroker.broker.share.dead_letters.copies import NOTHING, Copies
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode as E
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import Codec
from pykbroker.record.control import end_transaction_batch
from pykbroker.record.legacy_builder import compressed_set, message
from pykbroker.record.reader import BatchRecord

MAX_BYTES = 1000


class Log:
    """A fake log of (first offset, last offset, bytes). Each read returns at most two batches."""

    def __init__(self, *batches: tuple[int, int, bytes | bytearray]) -> None:
        self.batches = batches
        self.reads: list[int] = []

    def read(self, offset: int) -> bytes:
        self.reads.append(offset)
        return b"".join([bytes(data) for _, last, data in self.batches if last >= offset][:2])


def plain(first: int, *values: bytes, codec: int = 0) -> tuple[int, int, bytearray]:
    records = [(b"k", value, [], 0) for value in values]
    return first, first + len(values) - 1, build_batch(records, base_offset=first, codec=codec)


def found(log: Log, *offsets: int, first: int | None = None) -> list[bytes | None]:
    copies = Copies(log.read, offsets[0] if first is None else first, MAX_BYTES)
    return [copies.at(offset)[1] for offset in offsets]


def test_log_is_read_only_as_far_as_needed() -> None:
    log = Log(*(plain(first, b"%d" % first, b"%d" % (first + 1)) for first in range(0, 20, 2)))
    assert found(log, 3, 4, 8) == [b"3", b"4", b"8"]
    assert log.reads == [3, 6]


def test_offsets_in_gaps_or_past_the_end_have_no_record() -> None:
    assert found(Log(plain(0, b"a"), plain(5, b"b")), 0, 1, 5, 6, 7) == [b"a", None, b"b", None, None]


def test_transaction_markers_are_not_copied() -> None:
    marker = end_transaction_batch(
        commit=True, producer_id=1, producer_epoch=0, coordinator_epoch=0, timestamp=0, base_offset=1
    )
    log = Log(plain(0, b"a"), (1, 1, marker), plain(2, b"b"))
    copies = Copies(log.read, 0, MAX_BYTES)
    assert [copies.at(offset) for offset in range(3)] == [(b"k", b"a"), NOTHING, (b"k", b"b")]


@pytest.mark.parametrize("codec", [Codec.GZIP, Codec.SNAPPY, Codec.LZ4, Codec.ZSTD])
def test_compressed_batch_above_the_size_limit_is_skipped(codec: Codec) -> None:
    """The limit applies to the decompressed batch, and equals the maximum size of a dead letter."""
    log = Log(plain(0, b"a", codec=codec), plain(1, b"x" * MAX_BYTES, b"y", codec=codec), plain(3, b"b", codec=codec))
    assert found(log, 0, 1, 2, 3) == [b"a", None, None, b"b"]


def test_legacy_message_formats_are_read() -> None:
    records = [BatchRecord(offset, 0, None, b"%d" % offset, [], -1) for offset in (1, 2)]
    log = Log(
        (0, 0, message(1, 0, 0, 0, None, b"0")), (1, 2, compressed_set(1, Codec.GZIP, records, None)), plain(3, b"3")
    )
    assert found(log, 0, 1, 2, 3) == [b"0", b"1", b"2", b"3"]


def test_corrupt_batch_is_skipped() -> None:
    first, last, data = plain(1, b"lost")
    data[HEADER_SIZE] = 0x7E  # corrupts the length of the first record
    assert found(Log(plain(0, b"a"), (first, last, data), plain(2, b"b")), 0, 1, 2) == [b"a", None, b"b"]


def test_read_error_yields_no_record() -> None:
    def read(offset: int) -> bytes:
        raise KafkaError(E.OFFSET_OUT_OF_RANGE)

    assert Copies(read, 0, MAX_BYTES).at(0) == NOTHING
