"""The cleaner's metrics, under Kafka's names. (The gauges of LogCleaner and LogCleanerManager)"""

from typing import NamedTuple

from pykbroker.broker.log.cleaner.manager import LogToClean, compaction_delay, to_clean
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.log.unified_log import UnifiedLog


class CleanerMetrics:
    """Timings that CleanerLoop records, in seconds of the broker's clock. Other metrics are computed on demand."""

    def __init__(self, now: float) -> None:
        self.last_run_at = now  # when the cleaner last looked for something to clean
        self.last_clean_seconds = 0.0

    def gauges(self, logs: LogManager) -> dict[str, float]:
        """Returns the cleaner's gauges, aggregated over all log directories."""
        per_log = [
            log_gauges for log in _compacted(logs) if (log_gauges := _gauges_of(log, logs.clock.wall_ms())) is not None
        ]
        return {
            "max-dirty-percent": int(100 * max((each.ratio for each in per_log), default=0.0)),
            "max-compaction-delay-secs": max((each.delay_ms for each in per_log), default=0) // 1000,
            "max-clean-time-secs": int(self.last_clean_seconds),
            "time-since-last-run-ms": int(1000 * (logs.clock.monotonic() - self.last_run_at)),
        }


def uncleanable(logs: LogManager) -> dict[str, tuple[int, int]]:
    """Returns (uncleanable-partitions-count, uncleanable-bytes) for each online directory."""
    totals = {directory.path: (0, 0) for directory in logs.directories if directory.is_online}
    for log in _compacted(logs):
        directory = logs.directory_of(log.topic_partition)
        if not log.cleaning.is_uncleanable or directory is None:
            continue
        log_gauges = _gauges_of(log, logs.clock.wall_ms())
        count, size = totals[directory.path]
        totals[directory.path] = count + 1, size + (0 if log_gauges is None else log_gauges.cleanable.cleanable_bytes)
    return totals


class _LogGauges(NamedTuple):
    cleanable: LogToClean
    delay_ms: int

    @property
    def ratio(self) -> float:
        return self.cleanable.ratio


def _compacted(logs: LogManager) -> list[UnifiedLog]:
    return [log for log in logs.all() if "compact" in log.config.cleanup_policy]


def _gauges_of(log: UnifiedLog, now_ms: int) -> _LogGauges | None:
    try:
        candidate = to_clean(log, now_ms)
        return _LogGauges(candidate, compaction_delay(log, candidate.first_dirty, now_ms))
    except OSError as error:
        log.on_io_error(error)
        return None
