"""Logs rate-limited warnings about work that blocked the event loop for too long."""

from pykbroker.broker.observability.time_jumps import OF_THIS_PROCESS, TimeJumps
from pykbroker.clock import Clock
from pykbroker.isolation.kit import get_logger

LOG = get_logger("pykbroker.slow")
QUIET = 10.0  # minimum seconds between two reports


class SlowReports:
    """Counts event loop stalls, and logs the longest one since the last report. Call the instance for each stall."""

    __slots__ = ("_clock", "_reported_at", "_since", "_time_jumps", "_worst", "count")

    def __init__(self, clock: Clock, time_jumps: TimeJumps = OF_THIS_PROCESS) -> None:
        self._clock = clock
        self._time_jumps = time_jumps
        self._reported_at = float("-inf")
        self._since = 0
        self._worst: tuple[float, str] = (0.0, "")
        self.count = 0

    def __call__(self, label: str, seconds: float) -> None:
        if self._time_jumps.will_explain(seconds):
            return  # the process was suspended, so the running task did not cause the delay
        self.count += 1
        self._since += 1
        self._worst = max(self._worst, (seconds, label))
        now = self._clock.monotonic()
        if now - self._reported_at < QUIET:
            return
        worst, slowest = self._worst
        others = f"; {self._since} stalls since the last report" if self._since > 1 else ""
        LOG.warning("The event loop was blocked for %d ms by %s%s", round(worst * 1000), slowest, others)
        self._reported_at = now
        self._since = 0
        self._worst = (0.0, "")
