"""Finds the part of a metadata log that a start need not check, because a snapshot has its records.

Recovery ends a log at any damage that it meets. So the survey may skip only what recovery skips too.
"""

from collections.abc import Sequence
from typing import NamedTuple

from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log import resume_point
from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint
from pykbroker.broker.log.directory.partition_metadata import CorruptPartitionMetadata, read_partition_metadata
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.index.sparse_index import CorruptIndex
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.recovery import open_segment
from pykbroker.ids import METADATA_TOPIC_ID


class Uncovered(NamedTuple):
    """The log after a snapshot begins in `segment`, with the bytes `data`."""

    segment: int
    data: bytes


def find_uncovered(directory: str, files: Files, bases: Sequence[int], snapshot_end: int) -> Uncovered | None:
    """Returns where recovery begins, or None if it may read batches below `snapshot_end`. Raises OSError."""
    segments = [open_segment(files, directory, base, TopicConfig(), 0) for base in bases if base <= snapshot_end]
    if not snapshot_end or not segments:
        return None
    *covered, segment = segments
    try:
        topic_id = read_partition_metadata(files, directory)
        epochs = LeaderEpochFileCache(files, directory)
        for each in covered:
            each.sanity_check()
    except (CorruptCheckpoint, CorruptIndex, CorruptPartitionMetadata):
        return None
    if topic_id != METADATA_TOPIC_ID or epochs.latest_epoch() is None:
        return None
    position = 0
    if segment.base_offset < snapshot_end:
        if (point := resume_point.find(segment, snapshot_end, epochs)) is None:
            return None
        position = point.position
    return Uncovered(segment.base_offset, segment.read(position, segment.size - position))
