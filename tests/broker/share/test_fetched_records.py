"""Tests reading of record batches for a share fetch, and selection of the batches to send."""

from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from pykbroker.broker.log.files import Files, LogFile
from pykbroker.broker.log.index.transaction_index import AbortedTransaction
from pykbroker.broker.log.segment import Region
from pykbroker.broker.share.fetched_records import CHUNK, FetchedRecords, read_records
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.share_fetch import AcquiredRecords
from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import build_batch
from pykbroker.record.compression import compress
from pykbroker.record.control import end_transaction_batch
from pykbroker.record.legacy_builder import message

GZIP = 1


def stored(base_offset: int, count: int = 1, size: int = 10) -> bytes:
    return bytes(build_batch([(None, b"v" * size, [], 1000)] * count, base_offset=base_offset))


def region(path: Path, *batches: bytes) -> Region:
    path.write_bytes(b"".join(batches))
    return Region(LogFile(Files(), str(path)), 0, path.stat().st_size)


def read(path: Path, *batches: bytes, aborted: Sequence[AbortedTransaction] = ()) -> FetchedRecords:
    return read_records([region(path / "log", *batches)], -1, 500, aborted)


def offsets(records: FetchedRecords) -> list[tuple[int, int]]:
    return [(batch.base_offset, batch.last_offset) for batch in records.batches]


def acquired(*bounds: tuple[int, int]) -> list[AcquiredRecords]:
    return [AcquiredRecords(first_offset=first, last_offset=last, delivery_count=1) for first, last in bounds]


class TestReading:
    def test_batches_are_read_from_several_segments(self, tmp_path: Path) -> None:
        one = region(tmp_path / "one", stored(0, 3), stored(3, 2))
        two = region(tmp_path / "two", stored(5), stored(8, 4))
        records = read_records([one, two], in_flight_until=-1, max_records=500)
        assert offsets(records) == [(0, 2), (3, 4), (5, 5), (8, 11)]
        assert records.slice(acquired((0, 11))) == stored(0, 3) + stored(3, 2) + stored(5) + stored(8, 4)

    def test_only_the_given_region_of_a_file_is_read(self, tmp_path: Path) -> None:
        whole = region(tmp_path / "log", stored(0), stored(1), stored(2))
        size = len(stored(0))
        records = read_records([whole._replace(position=size, length=size)], in_flight_until=-1, max_records=500)
        assert offsets(records) == [(1, 1)]

    def test_incomplete_last_batch_is_omitted(self, tmp_path: Path) -> None:
        assert offsets(read(tmp_path, stored(0, 3), stored(3, 2)[:-1])) == [(0, 2)]

    def test_batch_larger_than_the_read_chunk_is_read_whole(self, tmp_path: Path) -> None:
        large = stored(1, size=3 * CHUNK)
        records = read(tmp_path, stored(0), large, stored(2))
        assert offsets(records) == [(0, 0), (1, 1), (2, 2)]
        assert records.slice(acquired((1, 1))) == large

    @pytest.mark.parametrize(("in_flight_until", "enough"), [(-1, 1), (7, 8)])
    def test_reading_stops_once_there_are_enough_records(
        self, in_flight_until: int, enough: int, tmp_path: Path
    ) -> None:
        per_chunk = 4
        batches = [stored(offset, size=CHUNK // per_chunk) for offset in range(40)]
        found = read_records([region(tmp_path / "log", *batches)], in_flight_until, max_records=1)
        assert enough < found.batches[-1].last_offset <= enough + 1 + per_chunk

    def test_legacy_messages_have_no_batch_header(self, tmp_path: Path) -> None:
        inner = b"".join(message(1, 0, offset, 1000, None, b"v") for offset in range(3))
        outer = message(1, GZIP, 12, 1000, None, compress(GZIP, inner))
        records = read(tmp_path, bytes(message(0, 0, 9, -1, None, b"v")), bytes(outer), stored(13))
        assert offsets(records) == [(9, 9), (10, 12), (13, 13)]
        assert [batch.header is None for batch in records.batches] == [True, True, False]


class TestSlicing:
    """Corresponds to Kafka's ShareFetchUtils.maybeSliceFetchRecords."""

    BATCHES = (stored(0, 5), stored(5, 5), stored(10, 5), stored(20, 5))

    @pytest.mark.parametrize(
        ("given", "sent"),
        [
            ([(0, 24)], (0, 4)),
            ([(0, 4)], (0, 1)),
            ([(7, 7)], (1, 2)),
            ([(4, 5)], (0, 2)),
            ([(2, 2), (12, 12)], (0, 3)),
            ([(21, 22)], (3, 4)),
            ([(15, 19)], (2, 3)),  # these offsets were compacted away, so the preceding batch is sent
        ],
    )
    def test_slice_contains_the_whole_batches_of_the_acquired_offsets(
        self, given: list[tuple[int, int]], sent: tuple[int, int], tmp_path: Path
    ) -> None:
        records = read(tmp_path, *self.BATCHES)
        first, end = sent
        assert records.slice(acquired(*given)) == b"".join(self.BATCHES[first:end])


class TestMarkers:
    BATCHES = (
        stored(0),
        *(
            bytes(
                end_transaction_batch(
                    commit=commit,
                    producer_id=1,
                    producer_epoch=0,
                    coordinator_epoch=0,
                    timestamp=1000,
                    base_offset=offset,
                )
            )
            for commit, offset in ((True, 1), (False, 2))
        ),
    )

    def test_only_an_abort_marker_is_flagged_as_abort(self, tmp_path: Path) -> None:
        records = read(tmp_path, *self.BATCHES, aborted=[AbortedTransaction(1, 0, 2, 3)])
        assert [batch.is_abort for batch in records.batches] == [False, False, True]

    def test_markers_are_not_parsed_without_aborted_transactions(self, tmp_path: Path) -> None:
        *before, abort = self.BATCHES
        records = read(tmp_path, *before, abort[:-10] + bytes(10))
        assert [batch.is_abort for batch in records.batches] == [False, False, False]

    def test_reading_stops_at_a_corrupt_marker(self, tmp_path: Path) -> None:
        *before, abort = self.BATCHES
        damaged = abort[:HEADER_SIZE] + bytes(len(abort) - HEADER_SIZE)
        records = read(tmp_path, *before, damaged, stored(3), aborted=[AbortedTransaction(1, 0, 2, 3)])
        assert offsets(records) == [(0, 0), (1, 1)]


class TestDamage:
    """Corruption that the broker must parse raises the same error as in Kafka. Any other is left to the client."""

    @pytest.mark.parametrize(
        "damage",
        [
            lambda batch: batch[:-3] + b"xyz",  # the checksum does not match
            lambda batch: batch[:22] + b"\1" + batch[23:],  # marked as gzip, but not compressed
            lambda batch: batch[:22] + b"\7" + batch[23:],  # unknown codec
        ],
    )
    def test_corrupt_records_in_a_v2_batch_are_passed_to_the_client(
        self, damage: Callable[[bytes], bytes], tmp_path: Path
    ) -> None:
        damaged = damage(stored(0, 3))
        records = read(tmp_path, damaged, stored(3))
        assert offsets(records) == [(0, 2), (3, 3)]
        assert records.slice(acquired((0, 3))) == damaged + stored(3)

    @pytest.mark.parametrize(
        ("damaged", "code"),
        [
            (stored(0)[:8] + b"\0\0\0\x0d" + stored(0)[12:], ErrorCode.CORRUPT_MESSAGE),  # too short for any magic
            (stored(0)[:16] + b"\3" + stored(0)[17:], ErrorCode.CORRUPT_MESSAGE),  # unknown magic
            (stored(0)[:8] + b"\0\0\0\x0e" + stored(0)[12:26], ErrorCode.CORRUPT_MESSAGE),  # too short for magic 2
            # negative last offset delta
            (stored(0)[:23] + b"\xff\xff\xff\xfe" + stored(0)[27:], ErrorCode.CORRUPT_MESSAGE),
            # compressed, but with a null value
            (bytes(message(1, GZIP, 2, 1000, None, None)), ErrorCode.INVALID_RECORD),
            (bytes(message(1, GZIP, 2, 1000, None, compress(GZIP, b""))), ErrorCode.INVALID_RECORD),
            (bytes(message(1, 4, 2, 1000, None, b"v")), ErrorCode.INVALID_RECORD),  # zstd requires magic 2
            (bytes(message(0, GZIP, 2, -1, None, b"no gzip")), ErrorCode.UNKNOWN_SERVER_ERROR),
            (bytes(message(1, 0, 2, 1000, None, b"v"))[:26] + b"\0\0\0\x7f" + b"\0" * 5, ErrorCode.INVALID_RECORD),
        ],
    )
    def test_corrupt_first_batch_raises(self, damaged: bytes, code: ErrorCode, tmp_path: Path) -> None:
        with pytest.raises(KafkaError) as caught:
            read(tmp_path, damaged, stored(3))
        assert caught.value.code == code

    def test_batches_before_a_corrupt_one_are_returned(self, tmp_path: Path) -> None:
        damaged = bytes(message(1, GZIP, 5, 1000, None, b"no gzip"))
        assert offsets(read(tmp_path, stored(0, 3), damaged, stored(6))) == [(0, 2)]

    def test_reading_stops_where_offsets_go_backwards(self, tmp_path: Path) -> None:
        assert offsets(read(tmp_path, stored(0, 3), stored(2), stored(3))) == [(0, 2)]
