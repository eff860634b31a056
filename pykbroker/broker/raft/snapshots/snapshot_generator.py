"""Writes a metadata image as a snapshot, and decides when an observer does so (SnapshotGenerator, KIP-630)."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from pykbroker.broker.metadata.features import record_version
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.metadata.snapshot_records import image_to_records
from pykbroker.broker.raft.metadata_log import MetadataLog
from pykbroker.broker.raft.replicated_log import ReplicatedLog
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.protocol.metadata_records import frame_record

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.clock import Clock


def snapshot_job(image: MetadataImage, log: MetadataLog, now_ms: int) -> Callable[[], SnapshotId]:
    """Returns a function that writes the snapshot, to be run in a thread. That function raises OSError."""
    snapshot_id = SnapshotId(image.offset + 1, image.epoch)
    last = log.header_at(image.offset)  # the log may have later batches, and OriginCheck compares this time
    timestamp, quorum = last.max_timestamp if last else log.last_timestamp, log.quorum_at(image.offset)

    def job() -> SnapshotId:
        level = image.features.metadata_version
        values = (frame_record(record, record_version(record, level)) for record in image_to_records(image))
        path = log.snapshot_path(snapshot_id)
        snapshot.write(
            path, values, epoch=image.epoch, timestamp=timestamp, now_ms=now_ms, quorum=quorum, files=log.files
        )
        return snapshot_id

    return job


class SnapshotGenerator:
    """Decides when the next snapshot is due.

    It is due when the log has grown by a configured number of bytes, or a configured time after the first change that
    is not in a snapshot.
    """

    def __init__(
        self, log: ReplicatedLog, image: Callable[[], MetadataImage], config: BrokerConfig, clock: Clock
    ) -> None:
        self._log = log
        self._image = image
        self._config = config
        self._clock = clock
        newest = log.latest_snapshot()
        self._end_offset = newest.end_offset if newest is not None else 0
        self._changed_at: float | None = None

    def published(self) -> None:
        """Notes that a new image was published, and starts the snapshot interval if it is not running."""
        if self._changed_at is None:
            self._changed_at = self._clock.monotonic()

    def is_due(self) -> bool:
        if self._image().offset < self._end_offset or self._changed_at is None:
            return False
        limit = self._config.metadata_log_max_record_bytes_between_snapshots
        interval = self._config.metadata_log_max_snapshot_interval_ms
        if self._log.bytes_since_snapshot >= limit:
            return True
        return bool(interval) and self._clock.monotonic() - self._changed_at >= interval / 1000

    def job(self) -> Callable[[], SnapshotId]:
        """Returns a function that snapshots the current image. Run it in a thread, then call done()."""
        self._changed_at = None
        return self._log.durable_snapshot_job(snapshot_job(self._image(), self._log, self._clock.wall_ms()))

    def done(self, snapshot_id: SnapshotId) -> None:
        """Registers the new snapshot and applies the retention limits. Raises OSError, KafkaError."""
        self._end_offset = snapshot_id.end_offset
        self._log.snapshot_written(snapshot_id)
        self._log.trim(
            max_bytes=self._config.metadata_max_retention_bytes,
            max_ms=self._config.metadata_max_retention_ms,
            now_ms=self._clock.wall_ms(),
        )
