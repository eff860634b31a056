"""Checks that a metadata snapshot (or bootstrap.checkpoint) is complete, readable and can be replayed."""

from pykbroker.broker.log.inspection.batches import BadBytes, ByteFile, FoundBatch, scan
from pykbroker.broker.log.inspection.decoding import decode_control, error_message
from pykbroker.broker.log.inspection.report import Report
from pykbroker.broker.metadata.delta import MetadataDelta, ReplayError
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.snapshots.snapshot import SnapshotId
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.protocol.metadata_records import parse_record
from pykbroker.record.reader import iterate_records

KIND = "metadata snapshot"


def check_snapshot(path: str, snapshot_id: SnapshotId | None, report: Report) -> MetadataImage | None:
    """Returns the snapshot's image, or None if it has a defect.

    `snapshot_id` comes from the file name, and is None for bootstrap.checkpoint. Raises OSError.
    """
    reader = _Reader(path, snapshot_id, report)
    with ByteFile(path) as file:
        for batch in scan(file, 0):
            reader.take(batch)
        reader.finish(file.size)
    if reader.is_broken:
        return None
    end = snapshot_id if snapshot_id is not None else SnapshotId(0, 0)
    return reader.delta.apply(end.end_offset - 1, end.epoch)


class _Reader:
    def __init__(self, path: str, snapshot_id: SnapshotId | None, report: Report) -> None:
        self.delta = MetadataDelta(MetadataImage.empty())
        self.is_broken = False
        self._path = path
        self._epoch = snapshot_id.epoch if snapshot_id is not None else None
        self._report = report
        self._next_offset = 0
        self._controls: list[str] = []

    def take(self, batch: FoundBatch | BadBytes) -> None:
        if isinstance(batch, BadBytes):
            self._add_finding(batch.message, batch.position, max(batch.offset, 0))
            self._next_offset = -1
            return
        header = batch.header
        if header is None:
            self._add_finding(f"a batch of magic {batch.magic}", batch.position, batch.base_offset)
            return
        if self._next_offset not in (-1, batch.base_offset):
            message = f"a batch of offset {batch.base_offset} where {self._next_offset} comes next"
            self._add_finding(message, batch.position, batch.base_offset)
        self._next_offset = batch.last_offset + 1
        if self._epoch is None:
            self._epoch = header.partition_leader_epoch
        if header.partition_leader_epoch != self._epoch:
            message = f"leader epoch {header.partition_leader_epoch} in a snapshot of epoch {self._epoch}"
            self._add_finding(message, batch.position, batch.base_offset)
        self._read(batch, is_control=header.is_control)

    def _read(self, batch: FoundBatch, *, is_control: bool) -> None:
        offset = batch.base_offset
        try:
            for record in iterate_records(batch.data()):
                offset = record.offset
                if is_control:
                    self._controls.append(decode_control(record)["control"])
                    continue
                if self._controls[:1] != ["SNAPSHOT_HEADER"] or self._controls[-1] == "SNAPSHOT_FOOTER":
                    raise ReplayError("found a record before the snapshot's header or after its footer")
                self.delta.replay(parse_record(record.value or b"")[0])
        except (KafkaError, MalformedFrame, ReplayError) as error:
            self._add_finding(error_message(error), batch.position, offset)

    def finish(self, size: int) -> None:
        if not self.is_broken and self._controls[:1] != ["SNAPSHOT_HEADER"]:
            self._add_finding("there is no snapshot header", 0, -1)
        elif not self.is_broken and self._controls[-1] != "SNAPSHOT_FOOTER":
            self._add_finding("the file ends without a snapshot footer", size, -1)
        elif not self.is_broken and self.delta.in_transaction:
            self._add_finding("the file ends within a metadata transaction", size, -1)

    def _add_finding(self, message: str, position: int, offset: int) -> None:
        self.is_broken = True
        self._report.defect(KIND, self._path, message, position=position, offset=offset)
