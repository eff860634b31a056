"""Every reader of stored batches gets the same damaged segments. They differ only in the offsets that they allow."""

from pathlib import Path

import pytest

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.broker.log.inspection.batches import BadBytes, ByteFile, scan
from pykbroker.broker.log.records.stored import sound_prefix
from pykbroker.broker.log.segment import LogSegment
from pykbroker.broker.raft.damage.flaws import Flaw, walk
from pykbroker.errors import KafkaError
from pykbroker.record.legacy_builder import message
from tests.support.topic_logs import NOW, Unsynced, batch, open_log, topic_config

SEGMENT = f"{0:020}.log"


def at(offset: int, records: int = 2) -> bytes:
    return bytes(batch([NOW] * records, base_offset=offset, leader_epoch=0))


def old(magic: int, offset: int) -> bytes:
    return bytes(message(magic, 0, offset, NOW, b"k", b"v"))


def changed(data: bytes, position: int, new: bytes) -> bytes:
    return data[:position] + new + data[position + len(new) :]


def with_length(data: bytes, length: int) -> bytes:
    return changed(data, 8, length.to_bytes(4, signed=True))


def segment_reader(folder: Path, data: bytes) -> int:
    (folder / SEGMENT).write_bytes(data)
    segment = LogSegment(Unsynced(), str(folder), 0, topic_config(), NOW, len(data))
    return sum(each.size for each in segment.valid_batches())


def recovery(folder: Path, data: bytes) -> int:
    (folder / SEGMENT).write_bytes(data)
    return open_log(folder, clean=False).size


def follower(folder: Path, data: bytes) -> int:
    log = open_log(folder)
    try:
        append_as_follower(log, data, NOW)
    except KafkaError:
        assert log.size == 0
    return log.size


def check_dir(folder: Path, data: bytes) -> int:
    (folder / SEGMENT).write_bytes(data)
    with ByteFile(str(folder / SEGMENT)) as file:
        return next((each.position for each in scan(file, 0) if isinstance(each, BadBytes)), len(data))


def own_reader(_: Path, data: bytes) -> int:
    return sound_prefix(data)


def metadata(_: Path, data: bytes) -> int:
    return next((each.position for each in walk(SEGMENT, data, 0) if isinstance(each, Flaw)), len(data))


# Each reader returns the number of leading bytes that it accepts.
READERS = segment_reader, recovery, follower, check_dir, own_reader, metadata
FIRST, SECOND, THIRD = at(0), at(2), at(4)
# A follower appends nothing if any batch is corrupt. But a fetch may end within a batch, which is no damage.
CORRUPT = 1, 1, 0, 1, 1, 1
TORN = 1, 1, 1, 1, 1, 1
# Each row has the batches after FIRST, and the number of batches that each of READERS accepts.
TABLE = {
    "no damage": ([SECOND, THIRD], (3, 3, 3, 3, 3, 3)),
    "a changed record": ([changed(SECOND, 80, b"x"), THIRD], CORRUPT),
    "a changed checksum": ([changed(SECOND, 17, b"xxxx"), THIRD], CORRUPT),
    "changed attributes": ([changed(SECOND, 21, b"\1"), THIRD], CORRUPT),
    "a changed last byte": ([SECOND[:-1] + b"x"], CORRUPT),
    "an unknown magic": ([changed(SECOND, 16, b"\3"), THIRD], CORRUPT),
    "a negative magic": ([changed(SECOND, 16, b"\x82"), THIRD], CORRUPT),
    "an old magic": ([changed(SECOND, 16, b"\1"), THIRD], CORRUPT),
    "a negative length": ([with_length(SECOND, -1), THIRD], CORRUPT),
    "a length below any message": ([with_length(SECOND, 13), THIRD], CORRUPT),
    "a length below the header": ([with_length(SECOND, 48), THIRD], CORRUPT),
    "a last batch below the header": ([with_length(SECOND, 20)[:32]], CORRUPT),
    "a length that is too short": ([with_length(SECOND, len(SECOND) - 13), THIRD], CORRUPT),
    "a length that overflows": ([with_length(SECOND, 2**31 - 1), THIRD], CORRUPT),
    "zeros": ([bytes(100), THIRD], CORRUPT),
    "a changed message of magic 0": ([old(0, 2)[:-1] + b"x"], CORRUPT),
    "a changed message of magic 1": ([old(1, 2)[:-1] + b"x"], CORRUPT),
    "a repeated batch": ([FIRST, SECOND], CORRUPT),
    "a negative offset": ([at(-5), THIRD], CORRUPT),
    "a length beyond the end": ([with_length(SECOND, 10_000), THIRD], TORN),
    "an end within the length": ([SECOND[:10]], TORN),
    "an end within the header": ([SECOND[:40]], TORN),
    "an end within the records": ([SECOND[:-1]], TORN),
    # The checksum does not cover the leader epoch.
    "a changed epoch": ([changed(SECOND, 15, b"\7")], (2, 2, 2, 2, 2, 2)),
    # The metadata log has neither old formats nor gaps.
    "old messages": ([old(0, 2), old(1, 3), THIRD], (4, 4, 4, 4, 4, 1)),
    "a gap": ([at(7), at(9)], (3, 3, 3, 3, 3, 1)),
    # The broker's own readers trust a batch after a gap only if the next batch confirms its offset.
    "a gap before the last batch": ([at(7)], (2, 2, 2, 2, 1, 1)),
    "an offset that is too high": ([at(7), THIRD], (2, 2, 0, 2, 1, 1)),
    # As in Kafka, recovery and a follower accept a batch that overlaps the one before it.
    "an overlap": ([at(1), at(3)], (3, 3, 3, 1, 1, 1)),
    # A segment spans at most 2³¹ offsets, but a fetch does not have that limit.
    "an offset beyond the segment": ([at(2**31), at(2**31 + 2)], (1, 1, 3, 1, 3, 1)),
}


@pytest.mark.parametrize("case", TABLE)
def test_each_reader_accepts_the_batches_that_the_table_lists(case: str, tmp_path: Path) -> None:
    later, counts = TABLE[case]
    batches = [FIRST, *later]
    accepted = {}
    for reader in READERS:
        (folder := tmp_path / reader.__name__ / "t-0").mkdir(parents=True)
        accepted[reader.__name__] = reader(folder, b"".join(batches))
    sizes = (sum(map(len, batches[:count])) for count in counts)
    assert accepted == dict(zip(accepted, sizes, strict=True))
