"""Records a diagnostic event when the disk of a data directory is full, or soon will be."""

from collections import deque
from collections.abc import Iterable
from typing import TYPE_CHECKING

from pykbroker.events.disks import DiskFilling, DiskFull, StoredTopic
from pykbroker.events.journal import note

if TYPE_CHECKING:
    from pykbroker.broker.log.unified_log import UnifiedLog

_HOUR = 3600.0
_SCARCE = 0.2  # log sizes are measured only when less than this fraction of the disk is free


class Growth:
    """Tracks the growth of one directory's logs, to warn if the disk would fill up within an hour."""

    def __init__(self, directory: str) -> None:
        self._directory = directory
        self._sizes: deque[tuple[float, int]] = deque()

    def check(self, now: float, total: int, free: int, logs: Iterable[UnifiedLog]) -> None:
        if free >= total * _SCARCE:
            return
        size, largest = _measure(logs)
        self._sizes.append((now, size))
        while now - self._sizes[0][0] > _HOUR:
            self._sizes.popleft()
        if (grown := size - self._sizes[0][1]) > free:
            note(DiskFilling(self._directory, free, grown, largest))


def disk_full(directory: str, logs: Iterable[UnifiedLog], *, is_injected: bool) -> DiskFull:
    return DiskFull(directory, _measure(logs)[1], is_injected)


def _measure(logs: Iterable[UnifiedLog]) -> tuple[int, StoredTopic | None]:
    """Returns the total size of the logs, and the largest topic."""
    sizes: dict[str, int] = {}
    max_size, largest = 0, None
    for log in logs:
        topic = log.topic_partition.topic
        size = sizes[topic] = sizes.get(topic, 0) + log.size
        if size > max_size:
            max_size, largest = size, log
    if largest is None:
        return 0, None
    retention_ms = largest.config.retention_ms if "delete" in largest.config.cleanup_policy else None
    return sum(sizes.values()), StoredTopic(largest.topic_partition.topic, max_size, retention_ms)
