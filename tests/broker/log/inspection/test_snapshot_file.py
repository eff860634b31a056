"""Reading a producer snapshot file: its entries, and each kind of corruption."""

from pathlib import Path

import pytest

from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.snapshot_file import SnapshotEntry, read_entries
from pykbroker.broker.log.inspection.text_files import FlawedFile
from pykbroker.broker.log.producer.entry import BatchMetadata, ProducerEntry
from pykbroker.broker.log.producer.snapshot import write_snapshot


@pytest.fixture
def data(tmp_path: Path) -> bytearray:
    first = ProducerEntry(7, 2, -1, 1000, 30)
    first.batches.append(BatchMetadata(5, 31, 1, 1000))
    write_snapshot(Files(), str(tmp_path / "s"), [first, ProducerEntry(8, 0, 4, 2000)], sync=False)
    return bytearray((tmp_path / "s").read_bytes())


def test_entries_are_read_with_their_positions(data: bytearray) -> None:
    assert read_entries(bytes(data)) == [
        SnapshotEntry(10, 7, 2, 5, 31, 1, 1000, -1, 30),
        SnapshotEntry(56, 8, 0, -1, -1, 0, 2000, 4, -1),
    ]


@pytest.mark.parametrize(("position", "reported_at"), [(1, 0), (3, 2), (9, 6), (20, 2)])
def test_flipped_bit_is_reported_with_a_position(data: bytearray, position: int, reported_at: int) -> None:
    data[position] ^= 0x10
    with pytest.raises(FlawedFile) as caught:
        read_entries(bytes(data))
    assert caught.value.flaw.position == reported_at


@pytest.mark.parametrize("size", [0, 9, 10, 55, 101])
def test_truncated_snapshot_is_rejected(data: bytearray, size: int) -> None:
    with pytest.raises(FlawedFile):
        read_entries(bytes(data[:size]))
