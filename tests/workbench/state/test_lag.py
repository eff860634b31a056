import pytest

from pykbroker.record.builder import SimpleRecord, build_batch
from pykbroker.record.control import end_transaction_batch
from pykbroker.workbench.state.lag import MAX_MARKER_BYTES, MAX_SKIPPED_BATCHES, EndSearch, Lag, partition_lag
from pykbroker.workbench.state.model import Count, Offsets


def batch(offset, kind):
    """Returns a batch. `kind` is p (plain), t or u (two transactions), C (commits t) or A (aborts t)."""
    if kind in "CA":
        ids = {"producer_id": 1, "producer_epoch": 0, "coordinator_epoch": 0}
        return end_transaction_batch(commit=kind == "C", timestamp=0, base_offset=offset, **ids)
    producer = {} if kind == "p" else {"producer_id": 1 + (kind == "u"), "is_transactional": True}
    return build_batch([SimpleRecord(None, bytes(500), (), 0)], base_offset=offset, **producer)


def records_end(log, start=0):
    """Returns the end offset of the readable records. In `log`, a space is an offset that compaction removed."""
    search = EndSearch(start, len(log))
    while not search.is_done:
        offset = next(offset for offset in range(search.end - 1, len(log)) if log[offset] != " ")
        search.take(bytes(batch(offset, log[offset])[:MAX_MARKER_BYTES]))
    return search.end


@pytest.mark.parametrize(
    ("log", "end"),
    [("", 0), ("pp", 2), ("ttC", 2), ("tt", 2), ("ttA", 0), ("tCttA", 1), ("tpttA", 2), ("tutA", 2), ("p  A", 1)],
)
def test_markers_and_aborted_records_at_the_end_are_skipped(log, end):
    assert records_end(log) == end


def test_the_search_is_bounded():
    assert records_end("ptttA", start=3) == 3
    assert records_end("t" * 100 + "A") == 101 - MAX_SKIPPED_BATCHES


@pytest.mark.parametrize(("offset", "lag"), [(70, 30), (10, 40), (100, 0), (500, 0), (None, None)])
def test_partition_lag_counts_the_records_after_the_offset(offset, lag):
    assert partition_lag(offset, Offsets(60, 101, 100)) == lag


@pytest.mark.parametrize(
    ("offset", "share_lag", "lag"),
    [(70, Count(1), 1), (10, Count(91, False), 41), (70, Count(1, True, 2), 3), (100, Count(0, True, 1), 0)],
)
def test_the_lag_of_a_share_group_is_its_unfinished_records(offset, share_lag, lag):
    assert partition_lag(offset, Offsets(60, 101, 100), share_lag) == lag


def test_total_lag_mentions_partitions_with_unknown_lag():
    filled, empty = Offsets(0, 5, 5), Offsets(5, 5, 5)
    assert str(Lag.total([(1200, filled), (None, empty)])) == "1,200 behind"
    assert str(Lag.total([(0, filled), (None, filled), (None, None)])) == "0 behind, lag unknown in 2 partitions"
    assert str(Lag.total([(None, filled)])) == "lag unknown"
