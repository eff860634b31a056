"""Reads the metadata that a node has stored, without opening its metadata log, which would change files."""

from pathlib import Path

from pykbroker.broker.log.inspection.batches import ByteFile, FoundBatch, scan
from pykbroker.broker.log.inspection.report import Report
from pykbroker.broker.log.log_manager import METADATA_DIRECTORY
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.broker.raft.inspection.metadata_replay import MetadataReplay
from pykbroker.broker.raft.inspection.snapshot_check import check_snapshot
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.system.paths import native


def read_image(directory: str) -> MetadataImage | None:
    """Returns the metadata in a node's metadata directory, or None if it cannot be replayed. Raises OSError."""
    folder, report = f"{directory}/{METADATA_DIRECTORY}", Report(lambda _: None)  # a start reports damage
    snapshots = {
        each: image
        for each in snapshot.find_snapshots(folder)[-1:]
        if each != snapshot.BOOTSTRAP_ID and (image := check_snapshot(f"{folder}/{each.file_name}", each, report))
    }
    replay = MetadataReplay(folder, snapshots, report)
    end_offset = max((key.end_offset for key in snapshots), default=0)
    for name in sorted(path.name for path in Path(native(folder)).glob("*.log")):
        with ByteFile(path := f"{folder}/{name}") as file:
            for batch in scan(file, 0):
                if isinstance(batch, FoundBatch) and batch.base_offset >= end_offset:
                    replay.take(path, batch)
                    end_offset = batch.last_offset + 1
    return replay.finish(end_offset)
