"""A dump is sorted in temporary files. The limits are lowered here, and tools/bench/dumps.py has the real sizes."""

import errno
import gc
import heapq
import io
import json
import os
import random
import tempfile
import tracemalloc
from collections import deque
from concurrent.futures import ThreadPoolExecutor

import pytest

from pykbroker.workbench.serde.dumps import objects, reader
from pykbroker.workbench.serde.temporary import sorting, spool


@pytest.fixture(autouse=True)
def files(monkeypatch):
    """Lowers the limits, and returns the temporary files that have been opened."""
    monkeypatch.setattr(spool, "MAX_MEMORY_BYTES", 3000)
    monkeypatch.setattr(spool, "_WRITE_BYTES", 3000)
    monkeypatch.setattr(sorting, "MAX_RUN_BYTES", 5000)
    monkeypatch.setattr(sorting, "MAX_MERGED_RUNS", 3)
    opened, create = [], tempfile.TemporaryFile

    def recording(**options):
        opened.append(create(**options))
        return opened[-1]

    monkeypatch.setattr(tempfile, "TemporaryFile", recording)
    return opened


def rows(count, partitions=5, topics="t", seed=0):
    """Yields shuffled records with repeated offsets, and with timestamps that are equal, falling or missing."""
    draw = random.Random(seed)
    for number in range(count):
        place = {"topic": draw.choice(topics), "partition": draw.randrange(partitions), "offset": draw.randrange(count)}
        time = {"ts": draw.randrange(-1, 3) + place["offset"] // 20} if number % 7 else {}
        yield place | time | {"key": str(number), "payload": "v" * draw.choice([1, 50, 3000])}


def read(fields):
    lines = (json.dumps(row) + "\n" for row in fields)
    return reader.read(lines, "t", lambda _: None, lambda _: (None, None), is_converted=False, settling=None)


@pytest.mark.parametrize(("partitions", "topics"), [(1, "t"), (5, "t"), (100, "t"), (5, "stu"), (3, "u")])
def test_partitions_are_ordered_by_offset_and_merged_by_timestamp(partitions, topics):
    given, runs = list(rows(200, partitions, topics, seed=partitions)), {}
    for row in sorted(given, key=lambda row: row["offset"]):
        if row["topic"] == "t" or len(topics) == 1:
            runs.setdefault(row["partition"], []).append(row)
    merged = heapq.merge(*runs.values(), key=lambda row: row.get("ts", 0))
    dump = read(given)
    assert dump.partitions == max(runs) + 1
    assert list(dump.records) == [
        (row["payload"].encode(), row["key"].encode(), [], row["partition"], row.get("ts"), int(row["key"]) + 1)
        for row in merged
    ]


@pytest.mark.slow
def test_memory_does_not_grow_with_the_dump(monkeypatch):
    monkeypatch.setattr(sorting, "MAX_RUN_BYTES", 50_000)

    def peak(count):
        tracemalloc.start()
        try:
            deque(read(rows(count)).records, maxlen=0)
            return tracemalloc.get_traced_memory()[1]
        finally:
            tracemalloc.stop()

    # Python's table of interned strings may be resized during one run, which takes megabytes.
    assert min(peak(3000), peak(3000)) < 1.5 * peak(750)


@pytest.mark.slow
def test_threads_iterate_concurrently_and_the_files_are_closed_with_the_last_iterator(files):
    records = read(rows(200)).records
    expected, unfinished = list(records), iter(records)
    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(list, [records] * 3)) == [expected] * 3
    del records
    gc.collect()
    assert list(unfinished) == expected
    assert files
    assert all(file.closed for file in files)


@pytest.mark.unix
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_does_not_disturb_its_parent():
    records = read(rows(200)).records
    expected, started = list(records), iter(records)
    first = next(started)
    if (child := os.fork()) == 0:
        status = 1
        try:
            status = int(list(records) != expected)
        finally:
            os._exit(status)
    assert os.waitpid(child, 0)[1] == 0
    assert [first, *started] == expected


def test_only_a_large_dump_needs_room_in_the_temporary_directory(monkeypatch):
    class Full(io.BytesIO):
        def write(self, _):
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(tempfile, "TemporaryFile", lambda **_: Full())
    assert len(list(read(row | {"payload": ""} for row in rows(3)).records)) == 3
    with pytest.raises(ValueError, match=r"temporary file in .*No space left on device.*TMPDIR"):
        read(rows(200))


def test_a_lack_of_memory_is_explained():
    def exhausted():
        yield from rows(1)
        raise MemoryError

    with pytest.raises(ValueError, match="does not fit in memory"):
        read(exhausted())


def test_the_limit_applies_to_each_object_and_stops_the_reading(monkeypatch):
    monkeypatch.setattr(objects, "MAX_PIECE", 1000)
    text = (json.dumps({"a": 1, "b": 2, "c": 3, "d": "v" * 600, "e": 5}, indent=1) + "\n") * 9
    assert len(list(objects.objects_in(iter(text.splitlines())))) == 9
    lines = iter(['{"a": [', *["1234567,"] * 1000])
    with pytest.raises(ValueError, match="the object in line 1 has more than"):
        list(objects.objects_in(lines))
    assert len(list(lines)) > 880
