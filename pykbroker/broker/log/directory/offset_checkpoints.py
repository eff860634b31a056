"""The offset checkpoint files of one log directory. (OffsetCheckpointFile)

They are written periodically and at shutdown. They are also written before a log is recreated or moved, so that old
entries do not apply to it. A broker that is killed before it has saved a new log start offset serves deleted records
again. Unlike Kafka, a leader therefore saves it before it responds to DeleteRecords, and a follower with the next high
watermarks. Advancing the log start offset can move the recovery point past unsynced data, so changed start offsets are
always written before the recovery points.

Periodic writes capture their content on the event loop and run in a thread. The event loop may write the same file
meanwhile, after a truncation or when a new log reuses a deleted log's name. The file ends up with the content that was
captured last.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from threading import RLock
from typing import NamedTuple

from pykbroker.broker.log.directory import checkpoints, log_dir
from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint, read_offsets, write_offsets
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.ids import TopicPartition
from pykbroker.isolation.kit import get_logger

logger = get_logger(__name__)


class CheckpointWrite:
    """A checkpoint write whose content is captured when the object is created.

    Call the object in a thread, then call `written` on the event loop.
    """

    def __init__(self, owner: OffsetCheckpoints, name: str, logs: Iterable[UnifiedLog]) -> None:
        present = list(logs)
        self._owner = owner
        self._files = {name: _offsets(name, present)}
        if name in (checkpoints.RECOVERY_POINT, checkpoints.HIGH_WATERMARK):
            starts = _offsets(checkpoints.LOG_START_OFFSET, present)
            if owner.has_moved(starts):
                self._files = {checkpoints.LOG_START_OFFSET: starts, **self._files}
        self._numbers = {each: owner.choose(each, offsets) for each, offsets in self._files.items()}

    def __call__(self) -> None:
        """Raises OSError."""
        for name, offsets in self._files.items():
            self._owner.write_chosen(name, offsets, self._numbers[name])

    def written(self) -> None:
        for name, offsets in self._files.items():
            self._owner.note(name, offsets, self._numbers[name])


class OffsetCheckpoints:
    def __init__(self, files: Files, directory: str) -> None:
        self._files = files
        self._directory = directory
        # For each checkpoint file, the partitions that the file lists or is about to list, including deleted
        # partitions.
        self._known: dict[str, frozenset[TopicPartition]] = {}
        self._starts: dict[TopicPartition, int] = {}
        # Sequence numbers of writes, by file. `_chosen` has the last prepared write and `_written` the last completed
        # write. The lock `_writing` guards `_written`.
        self._chosen: Counter[str] = Counter()
        self._written: Counter[str] = Counter()
        self._writing = RLock()

    def read(self, name: str) -> dict[TopicPartition, int]:
        """Returns the offsets in a checkpoint. A corrupt file is logged and treated as empty."""
        try:
            offsets = read_offsets(self._files, self._path(name))
        except CorruptCheckpoint as error:
            logger.warning("%s; ignoring the file", error)
            offsets = {}
        self._note(name, offsets)
        return offsets

    def write(self, name: str, logs: Iterable[UnifiedLog]) -> None:
        """Writes a checkpoint synchronously. `logs` must be all logs of the directory. Raises OSError."""
        write = CheckpointWrite(self, name, logs)
        write()
        write.written()

    def has_moved(self, starts: dict[TopicPartition, int]) -> bool:
        """Returns whether any log start offset has advanced past its checkpointed value."""
        return any(start > self._starts.get(tp, 0) for tp, start in starts.items())

    def lacks_start_of(self, log: UnifiedLog) -> bool:
        """Returns whether a restart would find a lower log start offset than `log` has."""
        return self.has_moved(_offsets(checkpoints.LOG_START_OFFSET, [log]))

    def choose(self, name: str, offsets: dict[TopicPartition, int]) -> int:
        """Registers an upcoming write of `offsets` and returns its sequence number."""
        self._known[name] = self._known.get(name, frozenset()).union(offsets)
        self._chosen[name] += 1
        return self._chosen[name]

    def write_chosen(self, name: str, offsets: dict[TopicPartition, int], number: int) -> None:
        """Writes `offsets`, unless a write with a higher sequence number has completed. Raises OSError."""
        with self._writing:
            if self._written[name] < number:
                write_offsets(self._files, self._path(name), offsets)
                self._written[name] = number

    def note(self, name: str, offsets: dict[TopicPartition, int], number: int) -> None:
        """Records that the file now contains `offsets`, unless a newer write has been registered."""
        if self._chosen[name] == number:
            self._note(name, offsets)

    def _note(self, name: str, offsets: dict[TopicPartition, int]) -> None:
        self._known[name] = frozenset(offsets)
        if name == checkpoints.LOG_START_OFFSET:
            self._starts = offsets

    def naming(self, partitions: Collection[TopicPartition]) -> list[str]:
        """Returns the names of the checkpoint files that list any of `partitions`."""
        return [name for name, known in self._known.items() if not known.isdisjoint(partitions)]

    def lists_removed_cleaner_offset(self, logs: Iterable[UnifiedLog]) -> bool:
        """Returns whether the cleaner's checkpoint lists a partition that is not among `logs`."""
        listed = self._known.get(checkpoints.CLEANER_OFFSET, frozenset())
        return bool(listed and listed.difference(log.topic_partition for log in logs))

    def take_over(self, log: UnifiedLog, synced: int) -> None:
        """Adds entries for a log moved to this directory, whose copy is synced up to `synced`. Raises OSError."""
        for name, offset in (
            (checkpoints.LOG_START_OFFSET, log.log_start_offset),
            (checkpoints.HIGH_WATERMARK, log.high_watermark),
            (checkpoints.RECOVERY_POINT, synced),
        ):
            with self._writing:
                offsets = {**self.read(name), log.topic_partition: offset}
                self.write_chosen(name, offsets, self.choose(name, offsets))

    def _path(self, name: str) -> str:
        return f"{self._directory}/{name}"


class Shortfall(NamedTuple):
    """A log ended at `end` when it was loaded, although it had reached `reached`. `end` is None if it was missing."""

    end: int | None
    reached: int
    committed: int  # the checkpointed high watermark


def find_shortfalls(
    logs: Iterable[UnifiedLog],
    names: Iterable[str],
    recovery_points: Mapping[TopicPartition, int],
    high_watermarks: Mapping[TopicPartition, int],
    *,
    was_clean: bool,
) -> dict[TopicPartition, Shortfall]:
    """Returns the logs that end before their checkpoints, unless recovery has explained that in a saved copy.

    `names` are the entries of the log directory.
    """
    loaded = {log.topic_partition: log for log in logs}
    shortfalls = {}
    for tp in {**recovery_points, **high_watermarks}:
        log, committed = loaded.get(tp), high_watermarks.get(tp, 0)
        reached = max(recovery_points.get(tp, 0), committed)
        # Kafka does not rewrite the high watermarks of a directory whose last log was deleted.
        if log is None and reached > 0 and (tp in recovery_points or not was_clean):
            shortfalls[tp] = Shortfall(None, reached, committed)
        elif log is not None and log.log_end_offset < reached and not log.has_set_aside:
            shortfalls[tp] = Shortfall(log.log_end_offset, reached, committed)
    if shortfalls and not was_clean:
        # The checkpoints can still list a log that the broker has deleted. The high watermarks are rewritten within
        # seconds, and the renamed directory stays for a minute.
        stems = {stem for name in names for stem in (name, name.rpartition(".")[0])}
        for tp in shortfalls.keys() - loaded.keys():
            if tp not in high_watermarks or log_dir.deleted_name(tp).rpartition(".")[0] in stems:
                del shortfalls[tp]
    return shortfalls


class LostLogs:
    """The logs that had records according to a checkpoint, but were removed or emptied while the broker was stopped.

    The broker soon overwrites its checkpoints, so a separate file lists these logs until the controller knows of them.
    `offsets` has an offset that each lost log had reached. After a crash, it can include logs of deleted topics.
    """

    def __init__(self, files: Files, directory: str) -> None:
        self.offsets: dict[TopicPartition, int] = {}
        self._files = files
        self._path = f"{directory}/{checkpoints.LOST_LOGS}"

    def find(self, logs: Iterable[UnifiedLog], *stored: Mapping[TopicPartition, int]) -> None:
        """Compares the directory's loaded logs with its checkpoints. Raises CorruptCheckpoint, OSError."""
        written = {log.topic_partition for log in logs if log.log_end_offset}
        unreported = read_offsets(self._files, self._path)
        for checkpoint in (unreported, *stored):
            self.offsets.update((tp, offset) for tp, offset in checkpoint.items() if offset > 0 and tp not in written)
        if self.offsets != unreported:
            write_offsets(self._files, self._path, self.offsets)

    def forget(self) -> None:
        """Raises OSError."""
        if self.offsets:
            self.offsets = {}
            self._files.unlink(self._path)


def _offsets(name: str, logs: Iterable[UnifiedLog]) -> dict[TopicPartition, int]:
    offset_of = OFFSET_OF[name]
    offsets = ((log.topic_partition, offset_of(log)) for log in logs)
    return {tp: offset for tp, offset in offsets if offset is not None}


def _start_offset(log: UnifiedLog) -> int | None:
    """Returns the log start offset, or None if the first segment's base offset already implies it."""
    return log.log_start_offset if log.log_start_offset > log.segments[0].base_offset else None


OFFSET_OF: dict[str, Callable[[UnifiedLog], int | None]] = {
    checkpoints.RECOVERY_POINT: lambda log: log.recovery_point,
    checkpoints.HIGH_WATERMARK: lambda log: log.high_watermark,
    checkpoints.LOG_START_OFFSET: _start_offset,
    checkpoints.CLEANER_OFFSET: lambda log: log.cleaning.first_dirty_offset,
}
