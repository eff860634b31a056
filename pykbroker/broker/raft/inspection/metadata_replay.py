"""Replays the metadata log as a broker does, and compares it with each snapshot on the way."""

from collections.abc import Mapping

from pykbroker.broker.log.inspection.batches import FoundBatch
from pykbroker.broker.log.inspection.decoding import decode_control, error_message
from pykbroker.broker.log.inspection.report import Report
from pykbroker.broker.metadata.delta import MetadataDelta, ReplayError
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.inspection.snapshot_check import KIND
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.message import Message
from pykbroker.protocol.metadata_records import parse_record
from pykbroker.protocol.persisted.metadata.topic_record import TopicRecord
from pykbroker.record.reader import iterate_records


class MetadataReplay:
    """Replays the batches of the metadata log. `snapshots` holds the images of the valid snapshots, by id."""

    def __init__(self, directory: str, snapshots: Mapping[SnapshotId, MetadataImage], report: Report) -> None:
        self._directory = directory
        self._snapshots = dict(sorted(snapshots.items()))
        self._report = report
        # None while there is no base image to replay onto. The next snapshot provides one.
        self._image: MetadataImage | None = None
        self._delta: MetadataDelta | None = None
        self._next_offset = -1
        self._epoch = -1
        self._to_pass = list(self._snapshots)
        # The topics that the log or a snapshot has ever had.
        self.topic_ids = {topic.id for image in snapshots.values() for topic in image.topics}

    def take(self, path: str, batch: FoundBatch) -> None:
        if self._next_offset == -1 and batch.base_offset == 0:
            self._start(MetadataImage.empty(), 0)
        elif self._delta is not None and batch.base_offset != self._next_offset:
            self._delta = None  # Records are missing, so stop replaying. Another check reports the gap.
        self._pass_snapshots(batch.base_offset)
        self._next_offset = batch.last_offset + 1
        self._epoch = batch.header.partition_leader_epoch if batch.header is not None else -1
        offset = batch.base_offset
        try:
            for record in iterate_records(batch.data()):
                offset = record.offset
                if batch.header is not None and batch.header.is_control:
                    decode_control(record)
                else:
                    self._replay(parse_record(record.value or b"")[0])
        except (KafkaError, MalformedFrame, ReplayError) as error:
            self._report.defect("metadata record", path, error_message(error), position=batch.position, offset=offset)
            self._delta = None

    def _start(self, image: MetadataImage, next_offset: int) -> None:
        self._image, self._delta, self._next_offset = image, MetadataDelta(image), next_offset

    def _replay(self, record: Message) -> None:
        """Raises ReplayError."""
        if isinstance(record, TopicRecord):
            self.topic_ids.add(record.topic_id)
        if self._delta is not None:
            self._delta.replay(record)

    def _pass_snapshots(self, offset: int) -> None:
        """Handles each snapshot that ends at or before `offset`.

        Compares the snapshot with the replayed image. If the replay has not reached the snapshot, because the records
        before it are deleted, restarts the replay from the snapshot.
        """
        while self._to_pass and self._to_pass[0].end_offset <= offset:
            snapshot_id = self._to_pass.pop(0)
            image = self._snapshots[snapshot_id]
            if self._delta is None or self._next_offset < snapshot_id.end_offset:
                self._start(image, snapshot_id.end_offset)
                self._epoch = snapshot_id.epoch
            elif snapshot_id.end_offset == self._next_offset and snapshot_id.end_offset > 0:
                self._compare(snapshot_id, image)

    def _compare(self, snapshot_id: SnapshotId, image: MetadataImage) -> None:
        replayed = self._apply()
        if replayed is None:
            return
        names = [name for name in MetadataImage._fields if name not in ("cluster_id", "offset", "epoch")]
        different = [name for name in names if getattr(replayed, name) != getattr(image, name)]
        path = f"{self._directory}/{snapshot_id.file_name}"
        if different:
            message = f"differs from the replayed log in: {', '.join(different)}"
            self._report.defect(KIND, path, message, offset=snapshot_id.end_offset)
        if self._epoch != snapshot_id.epoch:
            message = f"its name says epoch {snapshot_id.epoch}, the log has {self._epoch} there"
            self._report.defect(KIND, path, message, offset=snapshot_id.end_offset)
        self._image, self._delta = replayed, MetadataDelta(replayed)

    def _apply(self) -> MetadataImage | None:
        """Returns the replayed image, or None if the replay failed or a metadata transaction is still open."""
        if self._delta is None:
            return None
        if self._delta.in_transaction:
            return None
        return self._delta.apply(self._next_offset - 1, self._epoch)

    def finish(self, end_offset: int) -> MetadataImage | None:
        """Returns the image at the log end, or None if the log could not be replayed."""
        self._pass_snapshots(end_offset)
        if self._delta is None and self._snapshots and max(self._snapshots).end_offset >= end_offset:
            return self._snapshots[max(self._snapshots)]
        return self._apply() or (self._image if self._delta is not None else None)
