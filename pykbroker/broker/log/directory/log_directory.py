"""The state of a log directory while the broker runs."""

import os

from pykbroker.broker.log.closed_logs import ClosedLogs
from pykbroker.broker.log.directory.log_dir import DirectoryLock, MetaProperties
from pykbroker.broker.log.directory.offset_checkpoints import LostLogs, OffsetCheckpoints, Shortfall
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.slow_disk import SlowDiskDetector
from pykbroker.ids import TopicPartition


class LogDirectory:
    """One directory of log.dirs, open and locked."""

    def __init__(
        self, path: str, lock: DirectoryLock, properties: MetaProperties, clean_epoch: int | None, files: Files
    ) -> None:
        self.path = path
        self.absolute_path = os.path.abspath(path)  # the form that requests and responses use
        self.lock = lock
        self.id = properties.directory_id
        self.cluster_id = properties.cluster_id
        # The broker epoch at the last shutdown, or None if that shutdown was unclean.
        self.clean_epoch = clean_epoch
        self.has_lost_records = False  # whether this start found that a log has lost records
        self.shortfalls: dict[TopicPartition, Shortfall] = {}
        self.is_online = True
        self.is_cordoned = False  # a cordoned directory gets no new logs
        # Whether a log was renamed to -delete or -stray since the last fsync. A power failure could undo such a rename.
        self.has_unsynced_names = False
        self.checkpoints = OffsetCheckpoints(files, path)
        self.closed = ClosedLogs(files, path)
        self.lost = LostLogs(files, path)
        self.pace = SlowDiskDetector()

    @property
    def intact_epoch(self) -> int | None:
        """The broker epoch of the last shutdown, or None if it was unclean or records were lost since."""
        return None if self.lost.offsets or self.has_lost_records else self.clean_epoch
