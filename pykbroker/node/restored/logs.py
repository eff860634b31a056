"""Makes the retention and the compaction of a snapshot's topics count from the restore."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from pykbroker.clock import Clock
from pykbroker.ids import Uuid
from pykbroker.log.cleaner.cleaner_loop import CleanerLoop
from pykbroker.log.cleaner.manager import LogToClean
from pykbroker.log.log_manager import LogManager
from pykbroker.node.restored.restore import Restore

if TYPE_CHECKING:
    from pykbroker.log.cleaner.cleaning import CleanerConfig


class RestoredClock:
    """The clock of the logs. By it, no record of a restored topic is older than `restore`, once that is set."""

    def __init__(self, clock: Clock, restore: Restore | None) -> None:
        self._clock, self.restore = clock, restore
        self.advancement, self.wall_ms = self, clock.wall_ms

    def monotonic(self) -> float:
        return self._clock.monotonic()

    @property
    def advanced_seconds(self) -> float:
        advancement = self._clock.advancement
        return 0.0 if advancement is None else advancement.advanced_seconds

    def dated(self, topic_id: Uuid, partition: int, offset: int, timestamp: int) -> int:
        if (advancement := self._clock.advancement) is not None:
            timestamp = advancement.dated(topic_id, partition, offset, timestamp)
        return max(timestamp, self.restored_at(topic_id) or timestamp)

    def restored_at(self, topic_id: Uuid | None) -> int | None:
        restore = self.restore
        return restore.time_ms if restore is not None and str(topic_id) in restore.topic_ids else None


class RestoredCleaner(CleanerLoop):
    """Leaves a restored topic as it is for its delete.retention.ms.

    Its batches have the time at which their tombstones may go, and in an old snapshot that time has passed.
    """

    def __init__(self, logs: LogManager, config: "Callable[[], CleanerConfig]", clock: RestoredClock) -> None:
        super().__init__(logs, config)
        self._clock = clock

    def next_log(self) -> LogToClean | None:
        now_ms, held = self._clock.wall_ms(), []
        for log in self.logs.awake():
            restored_at = self._clock.restored_at(log.topic_id)
            if restored_at and now_ms - restored_at < log.config.delete_retention_ms:
                held.append((log.cleaning, log.cleaning.is_in_progress))
                log.cleaning.is_in_progress = True  # the choice skips such a log
        try:
            return super().next_log()
        finally:
            for state, was_in_progress in held:
                state.is_in_progress = was_in_progress
