"""Keeps the speed of the machine out of the verdicts. test_shake_table.py in tests/ checks the real limits."""

import pytest

SECONDS = 30


@pytest.fixture(autouse=True)
def wide_margins(monkeypatch: pytest.MonkeyPatch) -> None:
    """Raises the limits beyond which the broker takes a slow client for one that has timed out, left or stalled."""
    limits = {
        "observation.facts.TIMEOUT_SECONDS": SECONDS,
        "observation.facts.RECOVERY_SECONDS": SECONDS,
        "observation.damage.ABSENT_SECONDS": SECONDS,
        "observation.damage.RETURN_SECONDS": 2 * SECONDS,  # A needless wait for a return must count as an absence.
        "observation.settling.MAX_SECONDS": SECONDS,
        "observation.settling.REJOIN_SECONDS": SECONDS,
        "mishaps.arrival_order._MAX_HOLD_SECONDS": SECONDS,
        "mishaps.writes._MAX_BACKOFF_SECONDS": SECONDS,
    }
    for name, seconds in limits.items():
        monkeypatch.setattr(f"pykbroker.workbench.shake.{name}", seconds)
