"""Runs the simulation, and checks that it notices planted faults. PYKBROKER_SEEDS=50 runs more seeds."""

from collections.abc import Callable
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from pykbroker.broker.coordinator.transaction import recovery_loop
from pykbroker.broker.log.segment import LogSegment
from tests.crash.broker import verdict
from tests.crash.broker.simulation import Simulation
from tests.support.seeds import seeds

pytestmark = pytest.mark.slow
FAILURES = 12  # for each seed. Half as many again occur during the restarts.
MAX_SEEDS = 60  # the search for a planted fault usually ends within its first seed


@pytest.mark.parametrize("seed", seeds(3))
def test_the_logs_agree_after_a_power_failure(seed: int, tmp_path: Path) -> None:
    simulation = Simulation(seed, tmp_path, FAILURES)
    for number, found in enumerate(simulation.results()):
        assert not simulation.forbidden(found), f"restart {number}; its directory is in {tmp_path}"


def without_fsync_of(topic: str) -> Callable[[pytest.MonkeyPatch], None]:
    flush = LogSegment.flush

    def flush_others(segment: LogSegment, *, is_active: bool = False) -> None:
        if not Path(segment.directory).name.startswith(topic):
            flush(segment, is_active=is_active)

    return lambda patch: patch.setattr(LogSegment, "flush", flush_others)


def without_durable_schemas(patch: pytest.MonkeyPatch) -> None:
    without_fsync_of("_schemas")(patch)
    # With the checkpoint, the broker would notice the loss before the simulation does, and would not start.
    patch.setattr("pykbroker.broker.handlers.broker.produce.save_recovery_point", AsyncMock())


def without_ending_transactions(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(recovery_loop, "will_end", lambda *_: True)


def with_unproved_commits(patch: pytest.MonkeyPatch) -> None:
    marker_for = recovery_loop.marker_for
    patch.setattr(recovery_loop, "marker_for", lambda transaction, commit: marker_for(transaction, commit=True))


@pytest.mark.full
@pytest.mark.parametrize(
    ("violation", "plant", "first_seed"),
    [
        (verdict.FLUSHED_LOST, without_fsync_of("flushed"), 0),
        (verdict.SCHEMA_LOST, without_durable_schemas, 0),
        (verdict.COMMIT_LOST, without_fsync_of("events"), 2),
        (verdict.HANGING, without_ending_transactions, 0),
        (verdict.EXPOSED, with_unproved_commits, 0),
    ],
    ids=["flushed", "schemas", "flush each", "hanging", "exposed"],
)
def test_a_planted_fault_is_caught(violation, plant, first_seed, tmp_path, monkeypatch) -> None:
    plant(monkeypatch)
    simulations = (Simulation(seed, tmp_path, FAILURES) for seed in range(first_seed, MAX_SEEDS, 3))
    assert any(violation in each.forbidden(found) for each in simulations for found in each.results())
