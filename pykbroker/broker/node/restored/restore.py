"""What a broker stores about the restore of a snapshot, for all its later starts."""

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.log.directory.log_dir import RESTORED, as_log_dir_error
from pykbroker.broker.log.retention import deletable_segments
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC, is_internal
from pykbroker.broker.node.setup import last_start

if TYPE_CHECKING:
    from pykbroker.broker.log.log_manager import LogManager
    from pykbroker.broker.log.unified_log import UnifiedLog


class Restore(NamedTuple):
    """`time_ms` is that of the first start. `protected` names the topics whose records would have expired then.

    `log_ends` has the end offset at that time of each local log, by topic id and partition.
    `group_log_ends` has the end offset at that time of each local partition of __consumer_offsets.
    """

    time_ms: int
    log_ends: dict[tuple[str, int], int]
    protected: list[str]
    group_log_ends: dict[int, int]


def load(directories: Sequence[str]) -> Restore | None:
    """Returns None if the directories were never restored, or if their file is damaged."""
    for stored in map(last_start.load_restore, directories):
        with suppress(ValueError, TypeError):
            time_ms, rows, protected, ends = stored
            log_ends = {(str(topic_id), int(partition)): int(end) for topic_id, partition, end in rows}
            ends = {int(partition): int(end) for partition, end in ends}
            return Restore(int(time_ms), log_ends, list(protected), ends)
    return None


def begin(directories: Sequence[str], logs: LogManager, now_ms: int) -> Restore:
    """Stores the restore of the loaded logs. Call it before retention begins. Raises LogDirError."""
    topics = [log for log in logs.all() if not is_internal(log.topic_partition.topic)]
    log_ends = {(str(log.topic_id), log.topic_partition.partition): log.log_end_offset for log in topics}
    rows = [[*key, end] for key, end in log_ends.items()]
    protected = sorted({log.topic_partition.topic for log in topics if _has_expired(log, now_ms)})
    groups = (log for log in logs.all() if log.topic_partition.topic == GROUP_METADATA_TOPIC)
    ends = {log.topic_partition.partition: log.log_end_offset for log in groups}
    for directory in directories:
        with as_log_dir_error(directory):
            last_start.save_restore(directory, [now_ms, rows, protected, list(ends.items())])
    return Restore(now_ms, log_ends, protected, ends)


def _has_expired(log: UnifiedLog, now_ms: int) -> bool:
    """Returns whether retention would delete more now than at the beginning of time."""
    start, end = log.log_start_offset, log.log_end_offset
    return len(deletable_segments(log, start, end, now_ms)) > len(deletable_segments(log, start, end, 0))


def is_pending(directories: Sequence[str]) -> bool:
    """Returns whether no start has been completed since the snapshot was unpacked."""
    return any(os.path.exists(os.path.join(directory, RESTORED)) for directory in directories)


def finish(directories: Sequence[str]) -> None:
    """Removes the marker files. Raises LogDirError."""
    for directory in directories:
        with as_log_dir_error(directory), suppress(FileNotFoundError):
            os.unlink(os.path.join(directory, RESTORED))
