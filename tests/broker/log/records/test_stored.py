"""The broker's own readers neither return nor skip a damaged batch, and they read everything up to it."""

from pathlib import Path

import pytest

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.records.stored import offset_after, read_sound
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.record.batch import iterate_batches
from pykbroker.record.builder import build_batch
from pykbroker.record.damage import CorruptBatch
from pykbroker.workbench.admin.records.reader import PartitionReader
from pykbroker.workbench.admin.records.scanner import Scanner
from tests.broker.log.inspection.checking import flip
from tests.support.topic_logs import NOW, open_log

COUNT = 9
SIZE = len(build_batch([(None, b"v", [], NOW)]))


def stored(folder: Path) -> UnifiedLog:
    """Returns a reopened log with three segments of three batches."""
    log = open_log(folder / "t-0", segment_bytes=3 * SIZE)
    for offset in range(COUNT):
        log.append_own(build_batch([(None, b"v", [], NOW)], base_offset=offset), 0, NOW)
    log.close()
    log = open_log(folder / "t-0", recovery_point=COUNT)
    log.update_high_watermark(COUNT)
    return log


async def read_into(offsets: list[int], log: UnifiedLog, reader: str) -> None:
    if reader == "load":
        offset = 0
        while data := read_sound(log, offset, 1 << 20):
            offsets += [header.base_offset for header, _ in iterate_batches(data)]
            offset = offset_after(data)
        return
    partition = PartitionReader(log, Scanner(0, COUNT, oldest_first=reader == "forwards"))
    while not partition.scanner.is_done:
        offsets += [offset for offset, *_ in await partition.read_all(skips_aborted=False)]


@pytest.mark.slow
@pytest.mark.parametrize("reader", ["load", "forwards", "backwards"])
async def test_a_reader_stops_at_a_flipped_bit(tmp_path: Path, reader: str) -> None:
    log = stored(tmp_path)
    expected = list(range(COUNT))[:: -1 if reader == "backwards" else 1]
    for damaged in (3, 4, 5, 8):
        path = Path(log.segments[damaged // 3].path(".log"))
        # Bits of the offset, length, magic, checksum, timestamp and value.
        for byte, bit in (
            (0, 128),
            (6, 1),
            (7, 1),
            (7, 2),
            (9, 1),
            (11, 1),
            (11, 8),
            (16, 2),
            (18, 1),
            (40, 4),
            (67, 1),
        ):
            flip(path, damaged % 3 * SIZE + byte, bit)
            offsets: list[int] = []
            with pytest.raises(CorruptBatch, match=f"offset {damaged} of t-0 .*{path.name}, byte {damaged % 3 * SIZE}"):
                await read_into(offsets, log, reader)
            assert offsets == expected[: len(offsets)], (damaged, byte)
            assert damaged not in offsets
            assert byte < 17 or len(offsets) == expected.index(damaged), (damaged, byte)
            flip(path, damaged % 3 * SIZE + byte, bit)
    await read_into(offsets := [], log, reader)
    assert offsets == expected


async def test_the_gaps_of_a_compacted_log_are_no_damage(tmp_path: Path) -> None:
    log = open_log(tmp_path / "t-0", segment_bytes=2 * SIZE)
    for offset in (1, 3, 6, 8):
        append_as_follower(log, build_batch([(None, b"v", [], NOW)], base_offset=offset, leader_epoch=0), NOW, 0)
    log.update_high_watermark(COUNT)
    for reader in ("load", "forwards", "backwards"):
        await read_into(offsets := [], log, reader)
        assert sorted(offsets) == [1, 3, 6, 8]
