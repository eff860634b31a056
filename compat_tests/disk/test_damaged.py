"""Tests the records that a broker serves if its files are damaged after a graceful shutdown.

With --oracle the same tests run on Kafka. Where Kafka loses or skips records, or does not start, the tests list both
outcomes: pykbroker keeps the intact records.
"""

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from compat_tests.disk.handover import SETTINGS, asking
from compat_tests.disk.restartable import Restartable, restartable
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.offset_for_leader_epoch import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from pykbroker.record.batch import MAGIC_OFFSET, crc_is_valid, iterate_frames
from tests.support.disk import served
from tests.support.requests.asker import TIMESTAMP, Topic, batch, fetch, produce, wants
from tests.support.requests.socket_asker import SocketAsker
from tools.oracle.jars import OracleError

BATCHES = 24  # nine per segment
SECOND = 1000
EPOCHS = "leader-epoch-checkpoint"


@pytest.fixture
def broker(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Restartable]:
    with restartable(request, tmp_path, SETTINGS) as broker:
        yield broker


@pytest.fixture
def is_oracle(request: pytest.FixtureRequest) -> bool:
    return bool(request.config.getoption("--oracle"))


def name_of(damage: Callable[[Path], None]) -> str:
    return damage.__name__.replace("_", ".")


def damaged(broker: Restartable, kinds: list[Callable[[Path], None]]) -> dict[str, Topic]:
    """Fills one topic per kind of damage, stops the broker gracefully, and damages the files."""
    with asking(broker.bootstrap) as asker:
        topics = {}
        for kind in kinds:
            configs = {"internal_segment_bytes": "1200", "index_interval_bytes": "100", "retention_ms": "-1"}
            topic = topics[kind.__name__] = asker.create(1, name_of(kind), **configs)
            for number in range(BATCHES):
                row = produce(asker, topic, [(0, batch(size=60, timestamp=TIMESTAMP + number * SECOND))])[0]
                assert (row.error_code, row.base_offset) == (0, number)
    broker.stop()
    for kind in kinds:
        kind(broker.data_dir / f"{name_of(kind)}-0")
    return topics


def reported_offsets(asker: SocketAsker, topic: Topic) -> dict[str, Any]:
    """Returns the offsets that the broker reports.

    `at` has the result of a Fetch at each offset: the first offset returned, an error, or None if it is empty.
    """
    return {
        "end": served.offset_for(asker, topic, 0, served.LATEST).offset,
        "newest": served.offset_for(asker, topic, 0, served.MAX_TIMESTAMP).offset,
        "times": [served.offset_for(asker, topic, 0, TIMESTAMP + each * SECOND).offset for each in (0, 9, 14, 23)],
        "at": [first_served(asker, topic, offset) for offset in range(BATCHES)],
    }


def first_served(asker: SocketAsker, topic: Topic, offset: int) -> object:
    (row,) = fetch(asker, (topic, [wants(0, offset)]), max_wait_ms=1).responses[0].partitions
    if row.error_code:
        return ErrorCode(row.error_code).name
    data = bytes(row.records or b"")
    frame = next(iterate_frames(data), None)
    if frame is None:
        return None
    return int.from_bytes(data[:8], "big") if crc_is_valid(data) else "wrong checksum"


WHOLE = {"end": BATCHES, "newest": BATCHES - 1, "times": [0, 9, 14, 23], "at": list(range(BATCHES))}


def whole_but(**changes: Any) -> dict[str, Any]:
    """Returns WHOLE with `changes`. A key such as `at_12` changes the result for one offset."""
    at = dict(enumerate(range(BATCHES))) | {int(key[3:]): changes.pop(key) for key in list(changes) if key[:3] == "at_"}
    return {**WHOLE, "at": list(at.values()), **changes}


def segments(folder: Path, suffix: str = ".log") -> list[Path]:
    return sorted(folder.glob(f"*{suffix}"))


def edit(path: Path, position: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(position)
        file.write(data)


def append_to(path: Path, data: bytes) -> None:
    path.write_bytes(path.read_bytes() + data)


def batch_at(path: Path, index: int) -> tuple[int, int]:
    return list(iterate_frames(path.read_bytes()))[index]


# Damage that pykbroker and Kafka handle alike


def few_bytes_behind(folder: Path) -> None:
    append_to(segments(folder)[-1], bytes(9))


def length_in_the_middle(folder: Path) -> None:
    edit(segments(folder)[1], batch_at(segments(folder)[1], 3)[0] + 8, bytes(4))


def longer_in_the_middle(folder: Path) -> None:
    """Enlarges a batch length beyond the end of the file, which hides the later batches."""
    edit(segments(folder)[1], batch_at(segments(folder)[1], 3)[0] + 8, b"\x10")


def checksum_in_the_middle(folder: Path) -> None:
    position, size = batch_at(segments(folder)[1], 3)
    edit(segments(folder)[1], position + size - 1, b"y")


def cut_in_the_middle(folder: Path) -> None:
    os.truncate(segments(folder)[1], segments(folder)[1].stat().st_size - 7)


def no_offset_index(folder: Path) -> None:
    for path in segments(folder, ".index"):
        path.unlink()


def odd_offset_index(folder: Path) -> None:
    for path in segments(folder, ".index"):
        os.truncate(path, path.stat().st_size - 3)


def short_offset_index(folder: Path) -> None:
    for path in segments(folder, ".index"):
        os.truncate(path, 8)


def unsorted_offset_index(folder: Path) -> None:
    for path in segments(folder, ".index"):
        data = path.read_bytes()
        path.write_bytes(data[8:16] + data[:8] + data[16:])


def zeros_behind_offset_index(folder: Path) -> None:
    for path in segments(folder, ".index"):
        append_to(path, bytes(400))


def no_snapshots(folder: Path) -> None:
    for path in segments(folder, ".snapshot"):
        path.unlink()


def epoch_behind_the_end(folder: Path) -> None:
    (folder / EPOCHS).write_text("0\n2\n0 0\n3 99\n")


def epoch_with_a_wrong_digit(folder: Path) -> None:
    (folder / EPOCHS).write_text("0\n1\n7 0\n")


def epoch_at_a_wrong_offset(folder: Path) -> None:
    (folder / EPOCHS).write_text("0\n1\n0 9\n")


ALIKE: list[tuple[Callable[[Path], None], dict[str, Any]]] = [
    (few_bytes_behind, WHOLE),
    (length_in_the_middle, whole_but(at_12="CORRUPT_MESSAGE")),
    (longer_in_the_middle, whole_but(at_12=18)),
    (checksum_in_the_middle, whole_but(at_12="wrong checksum")),
    (cut_in_the_middle, whole_but(at_17=18)),
    (no_offset_index, WHOLE),
    (odd_offset_index, WHOLE),
    (short_offset_index, WHOLE),
    (unsorted_offset_index, WHOLE),
    (zeros_behind_offset_index, WHOLE),
    (no_snapshots, WHOLE),
    (epoch_behind_the_end, WHOLE),
    (epoch_with_a_wrong_digit, WHOLE),
    (epoch_at_a_wrong_offset, WHOLE),
]
# (requested epoch, largest epoch not above it, end offset), after the restart has started epoch 2.
AS_IT_WAS = [(0, 0, BATCHES), (1, 0, BATCHES), (2, 2, BATCHES), (3, -1, -1)]
EXPECTED_EPOCHS = {
    no_snapshots: AS_IT_WAS,
    epoch_behind_the_end: AS_IT_WAS,
    epoch_with_a_wrong_digit: [(0, 0, BATCHES), (1, 1, BATCHES), (2, 2, BATCHES), (3, -1, -1)],
    epoch_at_a_wrong_offset: AS_IT_WAS,
}


def test_damage_is_handled_as_in_kafka(broker: Restartable, is_oracle: bool) -> None:
    topics = damaged(broker, [kind for kind, _ in ALIKE])
    broker.start()
    with asking(broker.bootstrap) as asker:
        for kind, expected in ALIKE:
            assert reported_offsets(asker, topics[kind.__name__]) == expected, kind.__name__
        for kind, rows in EXPECTED_EPOCHS.items():
            assert reported_epochs(asker, topics[kind.__name__]) == rows, kind.__name__
        # Kafka appends after the stray bytes and acknowledges the write, but cannot find the record afterwards.
        check_appends(asker, topics, [kind for kind, _ in ALIKE if not (is_oracle and kind is few_bytes_behind)])


def reported_epochs(asker: SocketAsker, topic: Topic) -> list[tuple[int, int, int]]:
    def end_of(epoch: int) -> tuple[int, int, int]:
        row = OffsetForLeaderPartition(partition=0, current_leader_epoch=-1, leader_epoch=epoch)
        request = OffsetForLeaderEpochRequest(
            replica_id=-1, topics=[OffsetForLeaderTopic(topic=topic.name, partitions=[row])]
        )
        (answer,) = asker.ask(request, 4).topics[0].partitions
        assert answer.error_code == 0, answer
        return epoch, answer.leader_epoch, answer.end_offset

    return [end_of(epoch) for epoch in range(4)]


def check_appends(asker: SocketAsker, topics: dict[str, Topic], kinds: list[Callable[[Path], None]]) -> None:
    """Asserts that each damaged log accepts and serves a new record at its end."""
    for kind in kinds:
        topic = topics[kind.__name__]
        row = produce(asker, topic, [(0, batch(size=60, timestamp=TIMESTAMP + BATCHES * SECOND))])[0]
        assert (row.error_code, row.base_offset) == (0, BATCHES), kind.__name__
        assert first_served(asker, topic, BATCHES) == BATCHES, kind.__name__


# Damage that pykbroker handles better than Kafka


def last_batch_cut(folder: Path) -> None:
    """Kafka derives the log end from a dangling index entry, so it loses and overwrites the whole segment."""
    os.truncate(segments(folder)[-1], segments(folder)[-1].stat().st_size - 7)


def magic_in_the_middle(folder: Path) -> None:
    """Kafka serves the batch with its invalid magic byte, which no client can read."""
    edit(segments(folder)[1], batch_at(segments(folder)[1], 3)[0] + MAGIC_OFFSET, b"\x09")


def no_time_index(folder: Path) -> None:
    for path in segments(folder, ".timeindex"):
        path.unlink()


def empty_time_index(folder: Path) -> None:
    for path in segments(folder, ".timeindex"):
        os.truncate(path, 0)


def odd_time_index(folder: Path) -> None:
    for path in segments(folder, ".timeindex"):
        os.truncate(path, path.stat().st_size - 3)


def offset_index_that_leads_beyond(folder: Path) -> None:
    for path in segments(folder, ".index"):
        edit(path, path.stat().st_size - 4, (60_000).to_bytes(4, "big"))


def offset_index_that_leads_beyond_in_the_middle(folder: Path) -> None:
    for path in segments(folder, ".index"):
        edit(path, 12, (60_000).to_bytes(4, "big"))


OUT_OF_RANGE = {f"at_{offset}": "OFFSET_OUT_OF_RANGE" for offset in range(19, BATCHES)}
LOST = whole_but(end=18, newest=-1, times=[0, 9, 14, -1], at_18=None, **OUT_OF_RANGE)
LOST_AND_SKIPPED = whole_but(end=18, newest=-1, times=[0, 9, 14, -1], at_8=9, at_17=18, at_18=None, **OUT_OF_RANGE)
CUT = whole_but(end=23, newest=22, times=[0, 9, 14, -1], at_23=None)
NO_TIMES = whole_but(newest=-1, times=[0, -1, -1, -1])
BETTER: list[tuple[Callable[[Path], None], dict[str, Any], dict[str, Any]]] = [
    (last_batch_cut, CUT, LOST),
    (magic_in_the_middle, whole_but(at_12="CORRUPT_MESSAGE"), whole_but(at_12="unreadable")),
    (no_time_index, WHOLE, NO_TIMES),
    (empty_time_index, WHOLE, NO_TIMES),
    (odd_time_index, WHOLE, whole_but(newest=22, times=[0, 9, 14, -1])),
    (offset_index_that_leads_beyond, WHOLE, LOST_AND_SKIPPED),
    (
        offset_index_that_leads_beyond_in_the_middle,
        WHOLE,
        whole_but(at_2=9, at_11=18, at_20=None),
    ),
]


def test_records_are_kept_where_kafka_loses_them(broker: Restartable, is_oracle: bool) -> None:
    topics = damaged(broker, [kind for kind, _, _ in BETTER])
    broker.start()
    with asking(broker.bootstrap) as asker:
        for kind, ours, kafkas in BETTER:
            if is_oracle and kind is magic_in_the_middle:
                continue  # the test cannot parse the batch that Kafka returns
            assert reported_offsets(asker, topics[kind.__name__]) == (kafkas if is_oracle else ours), kind.__name__


def zeros_behind(folder: Path) -> None:
    append_to(segments(folder)[-1], bytes(500))


def noise_behind(folder: Path) -> None:
    append_to(segments(folder)[-1], b"\xff" * 100)


def last_length(folder: Path) -> None:
    edit(segments(folder)[-1], batch_at(segments(folder)[-1], -1)[0] + 8, bytes(4))


def test_damaged_log_tail_is_recovered_at_the_first_start(broker: Restartable, is_oracle: bool) -> None:
    """Kafka's first start fails with CorruptRecordException and removes the clean shutdown marker.

    Its second start recovers the log, with the same result as our first.
    """
    topics = damaged(broker, [zeros_behind, noise_behind, last_length])
    if is_oracle:
        with pytest.raises(OracleError, match="CorruptRecordException"):
            broker.start()
    broker.start()
    with asking(broker.bootstrap) as asker:
        assert reported_offsets(asker, topics["zeros_behind"]) == WHOLE
        assert reported_offsets(asker, topics["noise_behind"]) == WHOLE
        assert reported_offsets(asker, topics["last_length"]) == CUT
        check_appends(asker, topics, [zeros_behind, noise_behind])
