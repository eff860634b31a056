"""Makes the retention and the compaction of a snapshot's records count from the restore."""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from pykbroker.broker.log.cleaner.cleaner_loop import CleanerLoop
from pykbroker.broker.log.log_manager import LogManager
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.broker.node.restored.restore import Restore
from pykbroker.clock import Clock
from pykbroker.ids import Uuid

if TYPE_CHECKING:
    from pykbroker.broker.log.cleaner.cleaning import CleanerConfig


class RestoredClock:
    """The clock of the logs. By it, no record of the snapshot is older than `restore`, once that is set."""

    def __init__(self, clock: Clock, restore: Restore | None, *, is_cluster: bool) -> None:
        self._clock, self.restore = clock, restore
        # In a cluster, a partition that was not here at the restore may have been moved here from another broker.
        self._unknown_end = inf if is_cluster else 0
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
        return max(timestamp, self.restored_at(topic_id, partition, offset) or timestamp)

    def restored_at(self, topic_id: Uuid | None, partition: int, offset: int) -> int | None:
        """Returns the time of the restore if the offset is one of the snapshot's."""
        restore = self.restore
        if restore is None or offset >= restore.log_ends.get((str(topic_id), partition), self._unknown_end):
            return None
        return restore.time_ms


class RestoredCleaner(CleanerLoop):
    """Keeps the snapshot's tombstones for delete.retention.ms after the restore.

    Their batches have the time at which they may go, and in an old snapshot that time has passed.
    """

    def __init__(self, logs: LogManager, config: Callable[[], CleanerConfig], clock: RestoredClock) -> None:
        super().__init__(logs, config)
        self._clock = clock

    def keeps_deletes(self, log: UnifiedLog) -> bool:
        """No later tombstone is due in that time, so the answer holds for the whole log."""
        restored_at = self._clock.restored_at(log.topic_id, log.topic_partition.partition, log.log_start_offset)
        return restored_at is not None and self._clock.wall_ms() - restored_at < log.config.delete_retention_ms
