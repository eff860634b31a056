import pytest

from pykbroker.clock import SystemClock
from tests.flood.loop_meter import LoopMeter


@pytest.fixture
def meter(monkeypatch: pytest.MonkeyPatch) -> LoopMeter:
    """pytest-trio installs a test's argument as the clock and as an instrument of the loop, if it is one."""
    meter = LoopMeter()
    monkeypatch.setattr(SystemClock, "monotonic", staticmethod(meter.current_time))
    return meter
