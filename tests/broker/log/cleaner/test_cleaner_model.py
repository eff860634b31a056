"""Model test: cleaning never changes the latest committed value of a key, whatever is written and whenever it runs."""

import tempfile
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.clock import ManualClock
from pykbroker.record.reader import BatchRecord
from tests.broker.log.cleaner.cleaners import (
    clean,
    committed,
    end_transaction,
    latest,
    map_of,
    put,
    put_transactional,
    records,
)
from tests.support.topic_logs import NOW, Unsynced, open_log

KEYS = st.integers(0, 7).map(lambda number: b"k%d" % number)
VALUES = st.one_of(st.none(), st.binary(max_size=12))
PAIRS = st.lists(st.tuples(KEYS, VALUES), min_size=1, max_size=5)
PRODUCERS = st.integers(1, 3)
OPERATIONS = st.one_of(
    st.tuples(st.just("put"), PAIRS, st.sampled_from([0, 1, 3])),
    st.tuples(st.just("begin"), PRODUCERS, PAIRS),
    st.tuples(st.just("end"), PRODUCERS, st.booleans()),
    st.tuples(st.just("end"), PRODUCERS, st.booleans()),
    st.tuples(st.just("roll")),
    st.tuples(st.just("clean"), st.integers(1, 6), st.sampled_from([40, 200, 10_000])),
    st.tuples(st.just("pass time")),
    st.tuples(st.just("restart")),
)


class ModelledLog:
    """A log, and the records that it would hold without cleaning."""

    def __init__(self, directory: Path, segment_bytes: int) -> None:
        self.directory = directory
        self.clock = ManualClock(wall_ms=NOW)
        self.config: dict[str, Any] = {
            "segment_bytes": segment_bytes,
            "index_interval_bytes": 100,
            "segment_index_bytes": 480,
            "cleanup_policy": ["compact"],
            "delete_retention_ms": 1000,
        }
        self.log = self.open()
        self.sequences: dict[int, int] = {}
        self.open_transactions: dict[int, list[tuple[int, bytes, bytes | None]]] = {}
        # (offset, key, value) of each committed record, in offset order.
        self.decided: list[tuple[int, bytes, bytes | None]] = []

    def open(self, compacted_to: int = 0) -> UnifiedLog:
        log = open_log(
            self.directory, files=Unsynced(), clock=self.clock, clean=False, compacted_to=compacted_to, **self.config
        )
        log.update_high_watermark(log.log_end_offset)
        return log

    def apply(self, operation: str, *values: Any) -> None:
        getattr(self, operation.replace(" ", "_"))(*values)

    def put(self, pairs: list[tuple[bytes, bytes | None]], codec: int) -> None:
        first = put(self.log, *pairs, codec=codec)
        self.decided += [(first + index, *pair) for index, pair in enumerate(pairs)]

    def begin(self, producer: int, pairs: list[tuple[bytes, bytes | None]]) -> None:
        sequence = self.sequences.get(producer, 0)
        first = put_transactional(self.log, producer, *pairs, sequence=sequence)
        self.sequences[producer] = sequence + len(pairs)
        written = [(first + index, *pair) for index, pair in enumerate(pairs)]
        self.open_transactions.setdefault(producer, []).extend(written)

    def end(self, producer: int, commit: bool) -> None:
        written = self.open_transactions.pop(producer, None)
        if written is None:
            return
        end_transaction(self.log, producer, commit=commit, timestamp=self.clock.wall_ms())
        if commit:
            self.decided = sorted(self.decided + written)

    def roll(self) -> None:
        if self.log.active.size:
            self.log.roll(NOW)

    def clean(self, keys: int, io_buffer_size: int) -> None:
        before, end = committed(self.log), self.log.log_end_offset
        clean(self.log, **map_of(keys), log_cleaner_io_buffer_size=io_buffer_size)
        after = committed(self.log)
        assert self.log.log_end_offset == end
        assert latest(after) == latest(before)
        assert set(map(without_headers, after)) <= set(map(without_headers, before))

    def pass_time(self) -> None:
        self.clock.advance(2)

    def restart(self) -> None:
        first_dirty = self.log.cleaning.first_dirty_offset
        producers = state(self.log)
        self.log = self.open(first_dirty or 0)
        self.log.cleaning.first_dirty_offset = first_dirty
        assert state(self.log) == producers

    def check(self) -> None:
        """Compares the log with the model. Aborts open transactions first, because `committed` would include them."""
        for producer in list(self.open_transactions):
            self.end(producer, False)
        found = [(record.offset, record.key, record.value) for record in committed(self.log)]
        assert set(found) <= set(self.decided)
        assert found == sorted(found)
        assert table(found) == table(self.decided)


def without_headers(record: BatchRecord) -> tuple[int, int, bytes | None, bytes | None]:
    return record.offset, record.timestamp, record.key, record.value


def state(log: UnifiedLog) -> dict[int, tuple[int, int]]:
    return {pid: (entry.last_sequence, entry.first_offset) for pid, entry in log.producer_state.producers.items()}


def table(found: list[Any]) -> dict[bytes, bytes]:
    result: dict[bytes, bytes] = {}
    for _, key, value in found:
        if value is None:
            result.pop(key, None)
        else:
            result[key] = value
    return result


@pytest.mark.slow
@settings(max_examples=60)
@given(st.lists(OPERATIONS, min_size=40, max_size=80), st.sampled_from([300, 400, 900]))
def test_cleaning_preserves_the_latest_value_of_each_key(operations: list[tuple[Any, ...]], segment_bytes: int) -> None:
    with tempfile.TemporaryDirectory() as root:
        modelled = ModelledLog(Path(root) / "t-0", segment_bytes)
        for operation in operations:
            modelled.apply(*operation)
        modelled.check()
        modelled.roll()
        modelled.put([(b"last", b"1")], 0)
        # Clean often enough to finish the work of small maps and to pass every delete horizon.
        for _ in range(4):
            modelled.clean(100, 10_000)
            modelled.pass_time()
            modelled.roll()
            modelled.put([(b"last", b"1")], 0)
        modelled.check()
        settled = [record for record in records(modelled.log) if record.offset < modelled.log.active.base_offset]
        assert all(record.value is not None for record in settled if record.key != b"last")
