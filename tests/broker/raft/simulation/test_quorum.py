"""Runs the real raft classes through seeded faults. history.py has the safety invariants, cluster.py those of progress.

PYKBROKER_SEEDS=5000 runs more seeds, and PYKBROKER_SEEDS=7-8 replays seed 7. A failure reports its seed and
its last events.
"""

from pathlib import Path

import pytest

from tests.broker.raft.simulation.cluster import run_seeds
from tests.support.seeds import seeds

# Passing runs prove little unless these happen in them.
EXPECTED = {
    *(f"{kind} quorums of {size}" for kind in ("static", "dynamic") for size in range(1, 6)),
    "messages lost",
    "messages late",
    "messages repeated",
    "partitions",
    "one-way partitions",
    "crashes that lost writes",
    "late fsyncs",
    "graceful stops",
    "disks lost",
    "elections",
    "truncations",
    "snapshots sent",
    "voters added",
    "voters removed",
    "leaders removed",
    "runs that end with a bare majority",
}


@pytest.mark.slow
def test_invariants_hold() -> None:
    assert run_seeds(seeds(100))["records committed"]


def test_a_node_writes_the_snapshot_that_it_is_downloading() -> None:
    assert run_seeds(range(118306673, 118306674))["snapshots sent"]


@pytest.mark.slow
def test_runs_have_every_kind_of_fault_and_event() -> None:
    assert EXPECTED - run_seeds(range(1000, 1100)).keys() == set()


def test_invariants_hold_with_real_files(tmp_path: Path) -> None:
    counts = run_seeds(range(12), str(tmp_path))
    assert {"crashes that lost writes", "truncations", "snapshots sent", "voters added"} - counts.keys() == set()


def test_seed_repeats_exactly() -> None:
    assert run_seeds(range(10)) == run_seeds(range(10))
