"""Compares `combine` with results recorded from Kafka's PersisterStateBatchCombiner, and tests edge cases."""

from pathlib import Path

import pytest

from pykbroker.broker.coordinator.share.state_batches import Batches, PersisterStateBatch, combine
from tests.support.work_meter import WorkMeter

# One case per line: start offset|existing batches|new batches|Kafka's result. A batch is first,last,state,count.
CASES = (Path(__file__).parent / "combined_batches.txt").read_text().splitlines()


def parse(text: str) -> Batches:
    rows = (map(int, batch.split(",")) for batch in text.split())
    return tuple(PersisterStateBatch(first, last, count, state) for first, last, state, count in rows)


@pytest.mark.parametrize("part", range(10))
def test_combined_batches_match_kafka(part: int) -> None:
    assert len(CASES) == 300
    for case in CASES[part::10]:
        start_offset, so_far, new, expected = case.split("|")
        assert combine(parse(so_far), parse(new), int(start_offset)) == parse(expected), case


def test_merging_does_not_revisit_earlier_batches() -> None:
    """Like Kafka, it merges adjacent batches that became equal only at the next call."""
    first = combine((), parse("0,9,0,2 10,15,0,1 10,20,0,2"), -1)
    assert first == parse("0,9,0,2 10,20,0,2")
    assert combine(first, (), -1) == parse("0,20,0,2")


def test_batches_that_end_before_they_begin_are_ignored() -> None:
    """Kafka's combiner never terminates on the second case."""
    assert combine((), parse("5,4,2,2"), -1) == ()
    assert combine(parse("5,10,0,1"), parse("7,2,2,2 8,9,2,1"), -1) == parse("5,7,0,1 8,9,2,1 10,10,0,1")


def test_the_work_per_batch_is_bounded() -> None:
    so_far = tuple(PersisterStateBatch(at, at, 1 + at % 2, 2) for at in range(2000))
    meter = WorkMeter()
    with meter.counting():
        assert len(combine(so_far, (PersisterStateBatch(2000, 2005, 1, 0),), 1000)) == 1001
    assert meter.lines < 50 * len(so_far)
