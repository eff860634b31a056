"""The four offset checkpoints of one log directory: what each says of its logs. (OffsetCheckpointFile)

Written on a schedule, at a stop, and before a log of the same name, or a moved one, could be taken for another.
As in Kafka a moved log start offset waits for log.flush.start.offset.checkpoint.interval.ms: killed before, a broker
serves deleted records again, until their segments are gone. But a recovery point moves with it over what was never
synced: whoever reads that one must know the start offset, too.

What is written on the schedule is chosen on the event loop and written by a thread, for its fsyncs take long. The loop
may have to write at once meanwhile, because a log was cut or a name is used again: what was chosen later wins.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable
from logging import getLogger
from threading import RLock

from pykbroker.ids import TopicPartition
from pykbroker.log.directory import checkpoints
from pykbroker.log.directory.checkpoints import CorruptCheckpoint, read_offsets, write_offsets
from pykbroker.log.files import Files
from pykbroker.log.unified_log import UnifiedLog

logger = getLogger(__name__)


class CheckpointWrite:
    """One checkpoint as it was when this was made: work for a thread. written() tells the event loop's side its end."""

    def __init__(self, owner: "OffsetCheckpoints", name: str, logs: Iterable[UnifiedLog]) -> None:
        present = list(logs)
        self._owner = owner
        self._files = {name: _offsets(name, present)}
        if name == checkpoints.RECOVERY_POINT:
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
        # Who is, or may soon be, in which file, also logs that are no more.
        self._known: dict[str, frozenset[TopicPartition]] = {}
        self._starts: dict[TopicPartition, int] = {}
        # By file, which choice of its content is the last one, and which one is in it; the latter belongs to the lock.
        self._chosen: Counter[str] = Counter()
        self._written: Counter[str] = Counter()
        self._writing = RLock()

    def read(self, name: str) -> dict[TopicPartition, int]:
        """A damaged file says nothing: recovery reads more then, and logs start with their first segment."""
        try:
            found = read_offsets(self._files, self._path(name))
        except CorruptCheckpoint as error:
            logger.warning("%s; ignoring the file", error)
            found = {}
        self._note(name, found)
        return found

    def write(self, name: str, logs: Iterable[UnifiedLog]) -> None:
        """Here and now. `logs`: all that are in the directory. Raises OSError."""
        write = CheckpointWrite(self, name, logs)
        write()
        write.written()

    def has_moved(self, starts: dict[TopicPartition, int]) -> bool:
        """Whether a log starts behind what is written down of it."""
        return any(start > self._starts.get(tp, 0) for tp, start in starts.items())

    def choose(self, name: str, offsets: dict[TopicPartition, int]) -> int:
        """`offsets` are to be written; the number of this choice."""
        self._known[name] = self._known.get(name, frozenset()).union(offsets)
        self._chosen[name] += 1
        return self._chosen[name]

    def write_chosen(self, name: str, offsets: dict[TopicPartition, int], number: int) -> None:
        """Unless a later choice is in the file already. Raises OSError."""
        with self._writing:
            if self._written[name] < number:
                write_offsets(self._files, self._path(name), offsets)
                self._written[name] = number

    def note(self, name: str, offsets: dict[TopicPartition, int], number: int) -> None:
        """`offsets` are in the file, unless something else was chosen since."""
        if self._chosen[name] == number:
            self._note(name, offsets)

    def _note(self, name: str, offsets: dict[TopicPartition, int]) -> None:
        self._known[name] = frozenset(offsets)
        if name == checkpoints.LOG_START_OFFSET:
            self._starts = offsets

    def naming(self, partitions: Collection[TopicPartition]) -> list[str]:
        """Those that say something of any of them."""
        return [name for name, known in self._known.items() if not known.isdisjoint(partitions)]

    def take_over(self, log: UnifiedLog, synced: int) -> None:
        """Notes a log of another directory, whose copy here is on disk up to `synced`. Raises OSError."""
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


def _offsets(name: str, logs: Iterable[UnifiedLog]) -> dict[TopicPartition, int]:
    offset_of = OFFSET_OF[name]
    found = ((log.topic_partition, offset_of(log)) for log in logs)
    return {tp: offset for tp, offset in found if offset is not None}


def _start_offset(log: UnifiedLog) -> int | None:
    """Only of logs that start behind their first segment's base: the others need no entry."""
    return log.log_start_offset if log.log_start_offset > log.segments[0].base_offset else None


OFFSET_OF: dict[str, Callable[[UnifiedLog], int | None]] = {
    checkpoints.RECOVERY_POINT: lambda log: log.recovery_point,
    checkpoints.HIGH_WATERMARK: lambda log: log.high_watermark,
    checkpoints.LOG_START_OFFSET: _start_offset,
    checkpoints.CLEANER_OFFSET: lambda log: log.cleaning.first_dirty_offset,
}
