"""Rebuilds the defective files that a log's batches determine, for `pykbroker check-dir --repair`."""

import os
from collections.abc import Iterable, Iterator, Sequence

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.log.directory.leftovers import DIGITS, INDEXES
from pykbroker.broker.log.directory.log_dir import parse_partition_directory
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.inspection.report import LogFinding, Report, Severity
from pykbroker.broker.log.inspection.snapshot_file import read_entries
from pykbroker.broker.log.inspection.text_files import FlawedFile
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.producer.state import ProducerStateManager
from pykbroker.broker.log.recovery import ALL_OFFSETS, Recovery, open_segment, segment_offsets, unlink_durably
from pykbroker.broker.log.segment import segment_path
from pykbroker.broker.raft.inspection.data_check import DataCheck
from pykbroker.system.paths import native

_NEVER_MS = 1 << 62


def rebuild_derived_files(paths: Sequence[str], files: Files) -> Iterator[str]:
    """Rebuilds indexes, removes unreadable producer snapshots, and yields a sentence for each. Raises OSError."""
    findings: list[LogFinding] = []
    DataCheck(paths, Report(findings.append)).run()
    for directory, derived in _rebuildable(findings).items():
        snapshots = [path for path in derived if path.endswith(".snapshot") and not _is_readable(path, files)]
        for path in snapshots:
            unlink_durably(files, path)
            yield f"{path}: removed the unreadable file. The next start takes the producers from the log"
        if indexes := [path for path in derived if path.endswith(INDEXES)]:
            _reindex(directory, {int(os.path.basename(path)[:DIGITS]) for path in indexes}, files)
            yield from (f"{path}: rebuilt the index from its segment" for path in indexes)


def _rebuildable(findings: Iterable[LogFinding]) -> dict[str, list[str]]:
    """Returns the defective indexes and producer snapshots of each log that has all its batches.

    In another log, a transaction index may be all that is left of an abort marker.
    """
    derived: dict[str, dict[str, None]] = {}
    damaged = set()
    for finding in findings:
        directory = os.path.dirname(finding.path)
        if finding.severity is not Severity.DEFECT or parse_partition_directory(os.path.basename(directory)) is None:
            continue
        is_in_batches = finding.path.endswith(".log") and finding.kind != "leader epoch"
        if is_in_batches or finding.kind in ("orphan", "unreadable"):
            damaged.add(directory)
        elif finding.path.endswith((*INDEXES, ".snapshot")):
            derived.setdefault(directory, {})[finding.path] = None
    return {directory: list(paths) for directory, paths in derived.items() if directory not in damaged}


def _is_readable(path: str, files: Files) -> bool:
    """Returns whether a producer snapshot is intact. One that only contradicts the log is evidence of a loss."""
    try:
        read_entries(files.read_bytes(path))
    except FlawedFile:
        return False
    return True


def _reindex(directory: str, bases: set[int], files: Files) -> None:
    tp = parse_partition_directory(os.path.basename(directory))
    assert tp is not None
    # Recovery rebuilds the segments that lack an index. If this is interrupted, so does the next start.
    for path in (segment_path(directory, base, ".index") for base in bases):
        if os.path.exists(native(path)):
            unlink_durably(files, path)
    config = TopicConfig.build(BrokerConfig({}), {})
    offsets = [base for base in segment_offsets(os.listdir(native(directory))) if base <= max(bases)]
    segments = [open_segment(files, directory, base, config, 0) for base in offsets]
    # With the highest possible epoch, the cache takes none from the batches, so its file stays as it is.
    epochs = LeaderEpochFileCache(files, directory, [(2**31, 0)])
    recovery = Recovery(files, epochs, ProducerStateManager(files, directory, tp, _NEVER_MS), 0, 0)
    recovery.gaps_below = ALL_OFFSETS
    for segment in recovery.repair(segments, True, 0):
        segment.release()
