"""Large batches on a slow disk: the write blocks only its own partition, and appends keep their order."""

import threading
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest
import trio
import trio.testing

from pykbroker.broker.log.files import Buffer
from pykbroker.broker.log.slow_disk import LARGE, SlowDiskDetector
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.builder import build_batch
from tests.broker.handlers.broker.test_produce_waiting import Answer, send
from tests.support.memory_replicas import MemoryBroker, UnsyncedFiles
from tests.support.requests.asker import TIMESTAMP, Topic, batch


class SlowDisk:
    """Blocks writes in worker threads until `gate` is set, and then raises `error` if there is one."""

    def __init__(self, files: UnsyncedFiles) -> None:
        self.gate = threading.Event()
        self.has_begun = threading.Event()
        self.error: OSError | None = None
        self.threads = 0
        self._write = files.pwrite
        files.pwrite = self.pwrite

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        if threading.current_thread() is not threading.main_thread():
            self.threads += 1
            self.has_begun.set()
            assert self.gate.wait(60)
            if self.error is not None:
                raise self.error
        return self._write(fd, data, position)


@pytest.fixture
def topic(stand: MemoryBroker) -> Topic:
    return Topic("t", stand.create("t", 2))


@pytest.fixture
def disk(stand: MemoryBroker, topic: Topic) -> Iterator[SlowDisk]:
    files = stand.logs.files
    assert isinstance(files, UnsyncedFiles)
    disk = SlowDisk(files)
    now = stand.clock.monotonic()
    pace = SlowDiskDetector(count().__next__)
    pace.begin(now - 1)
    pace.end(now)
    for index in range(2):
        stand.partition("t", index).log.disk = pace
    yield disk
    disk.gate.set()


def large(**fields: int) -> bytearray:
    return build_batch([(b"k", b"v" * LARGE, [], TIMESTAMP)], **fields)


def size_on_disk(stand: MemoryBroker) -> int:
    return (Path(stand.partition("t").log.directory) / f"{0:020d}.log").stat().st_size


async def test_a_slow_write_blocks_only_its_own_partition(stand: MemoryBroker, topic: Topic, disk: SlowDisk) -> None:
    other = Topic("other", stand.create("other", 2))
    answers = [Answer() for _ in range(4)]
    async with trio.open_nursery() as nursery:
        for answer, records in zip(answers, (large(), large(), bytearray(batch()), large()), strict=True):
            nursery.start_soon(send, stand, topic, answer, -1, records)
            await trio.testing.wait_all_tasks_blocked()
        assert await trio.to_thread.run_sync(disk.has_begun.wait, 20)
        quick = Answer()
        await send(stand, other, quick)
        assert quick.rows[0].error_code == 0
        assert not any(hasattr(answer, "rows") for answer in answers)
        assert (disk.threads, stand.partition("t").log.log_end_offset) == (1, 0)
        disk.gate.set()
    assert [answer.rows[0].base_offset for answer in answers] == [0, 1, 2, 3]
    assert disk.threads == 3
    assert size_on_disk(stand) == stand.partition("t").log.active.size


async def test_losing_leadership_during_a_slow_write_discards_the_batch(
    stand: MemoryBroker, topic: Topic, disk: SlowDisk
) -> None:
    answer, later = Answer(), Answer()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(send, stand, topic, answer, -1, large())
        nursery.start_soon(send, stand, topic, later, -1, large())
        await trio.testing.wait_all_tasks_blocked()
        stand.elect("t", leader=2, epoch=1)
        disk.gate.set()
    assert {one.rows[0].error_code for one in (answer, later)} == {ErrorCode.NOT_LEADER_OR_FOLLOWER}
    assert disk.threads == 1
    assert size_on_disk(stand) == 0


async def test_a_failed_slow_write_takes_the_directory_offline(
    stand: MemoryBroker, topic: Topic, disk: SlowDisk
) -> None:
    disk.error = OSError(28, "No space left on device")
    disk.gate.set()
    answer = Answer()
    await send(stand, topic, answer, records=large())
    assert answer.rows[0].error_code == ErrorCode.KAFKA_STORAGE_ERROR
    assert stand.logs.offline_directory_ids


async def test_a_duplicate_large_batch_is_written_once(stand: MemoryBroker, topic: Topic, disk: SlowDisk) -> None:
    disk.gate.set()
    for _ in range(2):
        answer = Answer()
        await send(stand, topic, answer, records=large(producer_id=7, producer_epoch=0, base_sequence=0))
        assert answer.rows[0].base_offset == 0
    assert disk.threads == 1
