"""Checks one partition directory: its file names, all segments in order, and their consistency."""

import os
import re
from typing import NamedTuple

from pykbroker.broker.log import leader_epochs
from pykbroker.broker.log.directory import acknowledged_end, partition_metadata
from pykbroker.broker.log.directory.leftovers import DELETED, DIGITS, INDEXES, LEFTOVER_SUFFIXES, SWAP, base_offset_of
from pykbroker.broker.log.directory.saved_copies import copies_in, is_saved_copy
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.epoch_check import EpochCheck
from pykbroker.broker.log.inspection.producer_check import ProducerCheck
from pykbroker.broker.log.inspection.report import Report, Severity
from pykbroker.broker.log.inspection.segment_check import BatchReader, LogCheckContext, SegmentCheck, SegmentToCheck
from pykbroker.broker.log.inspection.text_files import (
    EpochLine,
    FlawedFile,
    epoch_flaws,
    parse_epoch_line,
    read_checkpoint,
    read_topic_id,
)
from pykbroker.broker.log.recovery import segment_offsets
from pykbroker.ids import TopicPartition, Uuid
from pykbroker.system.paths import native

_SNAPSHOT = re.compile(r"[0-9]{20}\.snapshot")
_METADATA_FILES = re.compile(r"[0-9]{20}-[0-9]{10}\.checkpoint|quorum-state|lost-end")
_PARTLY_WRITTEN = ".checkpoint.part"


class PartitionToCheck(NamedTuple):
    """A partition to check, with its checkpointed offsets (0 if there is no entry).

    `may_be_compacted` allows offset gaps. `is_left_open` means that a clean shutdown does not close the last segment.
    `snapshot_end` is set for the metadata log, and is the end of its newest snapshot, or 0.
    """

    directory: str
    topic_partition: TopicPartition
    is_clean: bool
    recovery_point: int
    log_start_offset: int
    may_be_compacted: bool
    is_left_open: bool = False
    snapshot_end: int | None = None


class PartitionResult(NamedTuple):
    """The result of a partition check.

    `end_offset` is the offset after the last valid batch. `epoch` is the highest leader epoch seen, or -1.
    """

    topic_id: Uuid | None
    first_offset: int
    end_offset: int
    epoch: int


def check_partition(place: PartitionToCheck, report: Report, readers: list[BatchReader]) -> PartitionResult:
    """Checks all files of a partition. Raises OSError."""
    names = sorted(os.listdir(native(place.directory)))
    bases = segment_offsets(names)
    _name_leftovers(place, names, set(bases), report)
    topic_id = _topic_id(place, report)
    epoch_lines = _epochs(place, names, bool(bases), report)
    log_start = max(place.log_start_offset, bases[0] if bases else 0)
    epochs_from = log_start
    if epoch_lines and not place.is_clean:
        # After a crash, the checkpointed log start offset may be too low. The leader epoch file is updated as soon as
        # the log start offset moves, so the offset in its first entry is more recent.
        epochs_from = max(log_start, epoch_lines[0].start_offset)
    if place.snapshot_end is not None:
        # No checkpoint has the start of the metadata log, which trimming moves to a snapshot's end inside a segment.
        epochs_from = max(log_start, min(place.snapshot_end, epoch_lines[0].start_offset if epoch_lines else 2**63))
    epochs = EpochCheck(f"{place.directory}/{leader_epochs.FILE_NAME}", epoch_lines, epochs_from, report)
    if not bases:
        if place.is_clean:
            report.defect("segment", place.directory, "there is no segment")
        return PartitionResult(topic_id, 0, log_start, -1)
    producers = ProducerCheck(place.directory, place.topic_partition, report)
    segments = SegmentCheck(LogCheckContext(report, producers, epochs, readers, place.may_be_compacted), bases[0])
    snapshots = (int(name[:DIGITS]) for name in names if _SNAPSHOT.fullmatch(name))
    resume_offset = place.snapshot_end or max((end for end in snapshots if end <= place.recovery_point), default=0)
    for index, base in enumerate(bases):
        next_base = bases[index + 1] if index + 1 < len(bases) else None
        is_flushed = place.is_clean or (next_base is not None and next_base <= place.recovery_point)
        is_closed = is_flushed and not (next_base is None and place.is_left_open)
        segment = SegmentToCheck(place.directory, base, next_base, is_flushed, is_closed, resume_offset)
        if index == 0:
            producers.begin(base, segment.severity)
        segments.run(segment)
        if next_base is not None:
            segments.at_next_segment(next_base)
        producers.at_snapshot(segments.end_offset if next_base is None else next_base, segment.severity)
    last_severity = Severity.DEFECT if place.is_clean else Severity.RECOVERY
    epochs.finish(segments.end_offset, last_severity)
    _check_snapshot_names(place, names, segments.end_offset, report)
    return PartitionResult(topic_id, bases[0], segments.end_offset, epochs.latest_of_batches)


def _topic_id(place: PartitionToCheck, report: Report) -> Uuid | None:
    path = f"{place.directory}/{partition_metadata.FILE_NAME}"
    # The file is written after its directory is created, and is synced only with the log's first flush.
    severity = Severity.DEFECT if place.is_clean or place.recovery_point else Severity.RECOVERY
    try:
        data = Files().read_bytes(path)
    except FileNotFoundError:
        report.add(severity, "partition metadata", path, "the file is missing")
        return None
    if not data and not place.is_clean:
        report.add(Severity.RECOVERY, "partition metadata", path, "the file is empty")
        return None
    try:
        return read_topic_id(data)
    except FlawedFile as error:
        report.add(severity, "partition metadata", path, str(error), position=error.flaw.position)
        return None


def _epochs(place: PartitionToCheck, names: list[str], has_segments: bool, report: Report) -> list[EpochLine]:
    path = f"{place.directory}/{leader_epochs.FILE_NAME}"
    if leader_epochs.FILE_NAME not in names:
        # Having no epochs is normal if no leader ever wrote to the log. Otherwise EpochCheck reports the missing
        # epochs.
        return []
    severity = Severity.DEFECT if place.is_clean or not has_segments else Severity.RECOVERY
    try:
        entries = read_checkpoint(Files().read_bytes(path), parse_epoch_line)
    except FlawedFile as error:
        report.add(severity, "leader epoch", path, str(error), position=error.flaw.position)
        return []
    for flaw in epoch_flaws(entries):
        report.add(severity, "leader epoch", path, flaw.message, position=flaw.position)
    return entries


def _name_leftovers(place: PartitionToCheck, names: list[str], bases: set[int], report: Report) -> None:
    """Reports leftover, orphaned and unknown files in the partition directory."""
    # During a segment swap, an index may get its final name before its .log file does.
    is_swapping = not place.is_clean and any(name.endswith(SWAP) for name in names)
    orphans = Severity.RECOVERY if is_swapping else Severity.DEFECT
    deleted = [name for name in names if name.endswith(DELETED)]
    if deleted:
        message = f"{len(deleted)} files were replaced or deleted; the next start removes them: {deleted[0]} …"
        report.note("leftover", place.directory, message)
    for copy in copies_in(place.directory):
        report.note("saved copy", copy.path, f"{copy.size} bytes that were set aside. {copy.reason}".rstrip())
    for name in names:
        if name.endswith(DELETED):
            continue
        path = f"{place.directory}/{name}"
        if name.endswith((*LEFTOVER_SUFFIXES, _PARTLY_WRITTEN)):
            severity = Severity.RECOVERY if name.endswith(SWAP) else Severity.NOTE
            report.add(severity, "leftover", path, "left by an interrupted operation; the next start cleans it up")
        elif name.endswith(INDEXES) and base_offset_of(name) is not None and len(name) > DIGITS:
            if base_offset_of(name) not in bases:
                report.add(orphans, "orphan", path, "an index without its segment: the .log file is missing")
        elif not (_is_expected(name) or is_saved_copy(name)):
            report.note("unknown file", path, "not a file that Kafka writes here")


def _is_expected(name: str) -> bool:
    is_segment = name.endswith(".log") and len(name) == DIGITS + 4 and base_offset_of(name) is not None
    is_other = name in (partition_metadata.FILE_NAME, leader_epochs.FILE_NAME, acknowledged_end.FILE_NAME)
    return is_segment or is_other or bool(_SNAPSHOT.fullmatch(name) or _METADATA_FILES.fullmatch(name))


def _check_snapshot_names(place: PartitionToCheck, names: list[str], end_offset: int, report: Report) -> None:
    """Reports producer snapshots beyond the log end.

    A snapshot in the middle of a segment is not reported, because an earlier shutdown may have left it.
    """
    severity = Severity.DEFECT if place.is_clean else Severity.RECOVERY
    for name in names:
        if not _SNAPSHOT.fullmatch(name):
            continue
        offset, path = int(name[:DIGITS]), f"{place.directory}/{name}"
        if offset > end_offset:
            message = f"the snapshot is beyond the log end offset {end_offset}"
            report.add(severity, "producer snapshot", path, message, offset=offset)
