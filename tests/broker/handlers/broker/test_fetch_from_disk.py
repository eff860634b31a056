"""Records that are not in the page cache are located in a worker thread, and the response is the same."""

import os
import threading

import pytest

from pykbroker.broker.log.page_cache import NeedsDisk
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.record.builder import build_batch
from pykbroker.system import unix
from tests.support.memory_replicas import MemoryBroker, UnsyncedFiles
from tests.support.requests.asker import TIMESTAMP, MemoryAsker, batch, fetch, produce, rows_of, wants

PAGE = 4096


class Disk:
    """Simulates a cold page cache.

    `by_threads` counts reads in worker threads. `waits` counts reads of uncached pages that blocked the event loop.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.by_threads = 0
        self.waits = 0
        in_memory: set[tuple[int, int]] = set()
        read = UnsyncedFiles.pread

        def pread(files: UnsyncedFiles, fd: int, length: int, position: int) -> bytes:
            data = read(files, fd, length, position)
            pages = {(os.fstat(fd).st_ino, place // PAGE) for place in range(position, position + len(data))}
            if threading.current_thread() is not threading.main_thread():
                self.by_threads += 1
            elif not pages <= in_memory:
                self.waits += 1
            in_memory.update(pages)
            return data

        def preadv(fd: int, _: object, position: int, flags: int) -> int:
            if (os.fstat(fd).st_ino, position // PAGE) not in in_memory:
                raise BlockingIOError
            return 1

        monkeypatch.setattr(UnsyncedFiles, "pread", pread)
        monkeypatch.setattr(unix, "_AT_ONCE", 8)
        monkeypatch.setattr(os, "preadv", preadv, raising=False)


@pytest.mark.parametrize("is_index_known", [False, True])
def test_uncached_records_are_located_in_a_thread(
    stand: MemoryBroker, asker: MemoryAsker, monkeypatch: pytest.MonkeyPatch, is_index_known: bool
) -> None:
    topic = asker.create(2)
    size = len(batch())
    for _ in range(3):
        produce(asker, topic, [(0, batch()), (1, batch())])
    for index in range(2):
        log = stand.partition(topic.name, index).log
        log.roll(0)
        if is_index_known:
            assert len(log.segments[0].offset_index) == 0
    disk = Disk(monkeypatch)
    asked = (topic, [wants(0, 1), wants(1, 2), wants(7, 0)])
    found = rows_of(fetch(asker, asked))
    assert found == [(0, 0, 3, 0, 2 * size), (1, 0, 3, 0, size), (7, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1, -1, 0)]
    assert (disk.by_threads, disk.waits) == (2, 0)
    assert rows_of(fetch(asker, asked)) == found
    assert disk.by_threads == 2


@pytest.mark.slow
@pytest.mark.parametrize("is_index_known", [False, True])
def test_scanning_past_large_uncached_batches_does_not_block_the_event_loop(
    stand: MemoryBroker, asker: MemoryAsker, monkeypatch: pytest.MonkeyPatch, is_index_known: bool
) -> None:
    """The index entry points to a batch that ends before the requested offset."""
    topic = asker.create()
    large = bytes(build_batch([(b"k", b"v" * 5 * PAGE, [], TIMESTAMP)] * 2))
    for _ in range(4):
        produce(asker, topic, [(0, large)])
    log = stand.partition(topic.name).log
    log.roll(0)
    if is_index_known:
        assert len(log.segments[0].offset_index) == 3
    disk = Disk(monkeypatch)
    for offset in (4, 6):
        assert rows_of(fetch(asker, (topic, [wants(0, offset)])))[0][-1] == (8 - offset) // 2 * len(large)
    assert disk.waits == 0


def test_fetching_recent_records_needs_no_disk_read(asker: MemoryAsker, monkeypatch: pytest.MonkeyPatch) -> None:
    topic = asker.create()
    produce(asker, topic, [(0, batch())])
    disk = Disk(monkeypatch)
    assert rows_of(fetch(asker, (topic, [wants(0, 0)])))[0][1] == 0
    assert (disk.by_threads, disk.waits) == (0, 0)


def test_an_uncached_read_raises_if_hurried_and_blocks_otherwise(
    stand: MemoryBroker, asker: MemoryAsker, monkeypatch: pytest.MonkeyPatch
) -> None:
    topic = asker.create()
    produce(asker, topic, [(0, batch())])
    log = stand.partition(topic.name).log
    log.roll(0)
    disk = Disk(monkeypatch)
    with pytest.raises(NeedsDisk):
        log.read(0, 1000, upper_bound=1, must_not_block=True)
    assert log.read(0, 1000, upper_bound=1).size == len(batch())
    assert disk.waits == 1


def test_a_missing_segment_file_returns_a_storage_error(stand: MemoryBroker, asker: MemoryAsker) -> None:
    """The error comes from the read itself, not from the worker thread."""
    topic = asker.create()
    produce(asker, topic, [(0, batch())])
    log = stand.partition(topic.name).log
    log.roll(0)
    os.unlink(log.segments[0].path(".log"))
    assert rows_of(fetch(asker, (topic, [wants(0, 0)])))[0][1] == ErrorCode.KAFKA_STORAGE_ERROR
