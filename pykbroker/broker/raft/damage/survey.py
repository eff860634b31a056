"""Reads a metadata log before it is opened, and decides whether it has lost committed records. Changes no file.

A crash tears only what was not synced, and leaves a short file or zeros. A flaw is therefore damage if it has another
shape, or if another file proves that the log was once longer.
"""

import os
import re
from collections.abc import Iterable

from pykbroker.broker.log.directory.checkpoints import CorruptCheckpoint
from pykbroker.broker.log.directory.log_dir import CLEAN_SHUTDOWN, parse_partition_directory
from pykbroker.broker.log.directory.partition_metadata import CorruptPartitionMetadata, read_partition_metadata
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.index.time_index import TimeIndex
from pykbroker.broker.log.leader_epochs import LeaderEpochFileCache
from pykbroker.broker.log.records.soundness import sound_header
from pykbroker.broker.log.recovery import segment_offsets
from pykbroker.broker.log.segment import segment_path
from pykbroker.broker.raft import control
from pykbroker.broker.raft.damage.covered import Uncovered, find_uncovered
from pykbroker.broker.raft.damage.flaws import Flaw, walk
from pykbroker.broker.raft.quorum import quorum_state
from pykbroker.broker.raft.snapshots import snapshot
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.record.batch import BatchHeader
from pykbroker.record.reader import iterate_records
from pykbroker.system.paths import native

_PRODUCER_SNAPSHOT = re.compile(r"[0-9]{20}\.snapshot")
_INDEX = re.compile(r"[0-9]{20}\.index")


class Survey:
    """The state of the metadata log in `directory`. The constructor and loss() raise OSError.

    `base` is the end of the newest sound snapshot, and `base_at` the (segment, position) of the batch at that offset.
    `covered` has the flaws below `base`, which lose nothing, and `flaws` the others. `end` and `epoch` are those of
    the last batch. `wrong_epoch` is the first batch whose leader epoch, which no checksum covers, is impossible.

    With `skips_covered`, the batches below `base` are not read if recovery will not read them either. Such a survey
    `is_partial`: it shows whether the rest is sound, but the positions of its flaws are not valid.
    """

    def __init__(self, directory: str, files: Files, *, skips_covered: bool = False) -> None:
        self.directory = directory
        self.names = sorted(os.listdir(native(directory)))
        self.segments = segment_offsets(self.names)
        self.bad_snapshots: list[Flaw] = []
        self.covered: list[Flaw] = []
        self.flaws: list[Flaw] = []
        self.wrong_epoch: Flaw | None = None
        self.base_at: tuple[int, int] | None = None
        self.base = self.epoch = self._base_epoch = 0
        self.quorum = control.Quorum()
        self._files = files
        self._last: Flaw | None = None  # the place of the last control batch
        self._producer_snapshots = [int(name[:20]) for name in self.names if _PRODUCER_SNAPSHOT.fullmatch(name)]
        self._last_end, self._max_timestamp = 0, -1  # of the last segment
        self._read_snapshots()
        self.end = self.base
        may_skip = skips_covered and not self.bad_snapshots
        uncovered = find_uncovered(directory, files, self.segments, self.base) if may_skip else None
        self.is_partial = uncovered is not None
        self._read_segments(uncovered)

    def path_of(self, segment: int) -> str:
        return segment_path(self.directory, segment, ".log")

    def voters(self) -> set[int]:
        """Returns the voters in the log, or else in the quorum-state file, or none if that is missing or invalid."""
        try:
            state = quorum_state.read(self.directory)
        except quorum_state.QuorumStateError:  # the start and check-dir each report that themselves
            state = None
        return set(self.quorum.voter_set or (state.voters if state is not None else ()))

    def _read_snapshots(self) -> None:
        for snapshot_id in reversed(snapshot.find_snapshots(self.directory)):
            path = os.path.join(self.directory, snapshot_id.file_name)
            try:
                self.quorum = snapshot.read(path, skips_values=True).quorum
            except (MalformedFrame, KafkaError):
                self.bad_snapshots.append(self._snapshot_flaw(path, snapshot_id.end_offset))
            else:
                self.base, self._base_epoch = snapshot_id
                return

    def _snapshot_flaw(self, path: str, offset: int) -> Flaw:
        data = self._files.read_bytes(path)
        flaws = (each for each in walk(path, data, 0) if isinstance(each, Flaw))
        return next(flaws, Flaw(path, len(data), 0, "the snapshot is incomplete"))._replace(offset=offset)

    def _read_segments(self, uncovered: Uncovered | None) -> None:
        if self.segments and self.segments[0] > self.base:
            problem = f"the log begins at offset {self.segments[0]}, and no sound snapshot reaches that far"
            self.flaws.append(Flaw(self.path_of(self.segments[0]), 0, self.base, problem, self.segments[0]))
        for segment, following in zip(self.segments, [*self.segments[1:], None], strict=False):
            path, end, is_whole = self.path_of(segment), segment, True
            if uncovered is None or segment > uncovered.segment:
                data = self._files.read_bytes(path)
            elif segment == uncovered.segment:
                data, end = uncovered.data, self.base
                # The next batch has the snapshot's epoch, unless it is a control batch.
                self.epoch, self._last = self._base_epoch, Flaw(path, 0, end, "the epoch of the snapshot is impossible")
            else:
                continue
            self._max_timestamp = -1
            for found in walk(path, data, end):
                if not isinstance(found, Flaw):
                    self._take(segment, data, *found)
                    end = found[1].next_offset
                elif is_whole := found.next_offset is not None:
                    self._add(found)
                else:
                    self._add(found._replace(next_offset=following))
            if is_whole and following not in (None, end):
                self._add(Flaw(path, len(data), end, f"the next segment begins at {following}", following, True))
            self._last_end, self.end = end, max(end, self.base)

    def _add(self, flaw: Flaw) -> None:
        is_covered = flaw.next_offset is not None and flaw.next_offset <= self.base
        (self.covered if is_covered else self.flaws).append(flaw)

    def _take(self, segment: int, data: bytes, position: int, header: BatchHeader) -> None:
        offset, epoch = header.base_offset, header.partition_leader_epoch
        self._max_timestamp = max(self._max_timestamp, header.max_timestamp)
        if offset == self.base:
            self.base_at = segment, position
        # Each epoch begins with a control batch. If the batch after that one differs, either of them may be wrong.
        is_possible = epoch >= self.epoch if header.is_control or self._last is None else epoch == self.epoch
        if header.is_control or not is_possible:
            here = Flaw(self.path_of(segment), position, offset, "a batch has an impossible leader epoch")
            if not is_possible and offset >= self.base and self.wrong_epoch is None:
                self.wrong_epoch = self._last if self._last and self._last.next_offset == offset else here
            self._last = here._replace(next_offset=header.next_offset)
        self.epoch = epoch
        if header.is_control and offset >= self.base and sound_header(data, position) is not None:
            for record in iterate_records(data, position):
                self.quorum = control.quorum_after(self.quorum, control.control_type(record.key), record.value or b"")

    def epoch_flaw(self, highest: int | None) -> Flaw | None:
        """Returns the first batch with a wrong leader epoch. `highest` is the highest epoch that the node has seen."""
        is_too_high = highest is not None and self.epoch > highest
        return self.wrong_epoch or (self._last if is_too_high else None)

    def is_restored(self) -> bool:
        """Returns whether the producer snapshots after the log's end only remain from before a backup was unpacked.

        A backup replaces the leader epochs and the indexes together with the segment, but a loss leaves them newer.
        """
        end, ends = self._last_end, self._producer_snapshots
        if self.flaws or not self.segments or max(ends, default=0) <= end or f"{end:020}.index" in self.names:
            return False
        try:
            if LeaderEpochFileCache(self._files, self.directory).latest_epoch() != self.epoch:
                return False
        except CorruptCheckpoint:
            return False
        # The backup of a stopped node has its own snapshot. That of a running node has a time index that is not sealed.
        return end in ends or self._has_unsealed_index()

    def _has_unsealed_index(self) -> bool:
        path = segment_path(self.directory, self.segments[-1], ".timeindex")
        index = TimeIndex(self._files, path, self.segments[-1], 0)
        return os.path.basename(path) in self.names and index.last_entry()[0] < self._max_timestamp

    def synced_end(self, *, is_clean: bool) -> int:
        """Returns an offset up to which the log was once synced.

        A snapshot is written after a sync. So is a producer snapshot, at each start and stop, but not at a roll.
        """
        ends = [] if self.is_restored() else self._producer_snapshots
        proven = [end for end in ends if is_clean or end not in self.segments]
        return max([0, *proven, *(flaw.offset for flaw in self.bad_snapshots)])

    def loss(self, log_dirs: Iterable[str], *, is_synced: bool = True) -> Flaw | None:
        """Returns the place from which committed records are unreadable, or None.

        Unless `is_synced`, the node is an observer, which applies records before it syncs them.
        """
        log_dirs = list(log_dirs)
        first = self.flaws[0] if self.flaws else self._end_flaw()
        if any(not flaw.may_be_torn for flaw in self.flaws):
            return first
        intact_end = max(first.offset, self.base)
        folders = [os.path.dirname(self.directory), *log_dirs]
        is_clean = any(os.path.exists(native(os.path.join(folder, CLEAN_SHUTDOWN))) for folder in folders)
        if (synced := self.synced_end(is_clean=is_clean)) > intact_end:
            return first._replace(problem=f"{first.problem}, but the log was synced up to offset {synced}")
        lacks_segment = any(
            int(name[:20]) > max(self.segments, default=-1) for name in filter(_INDEX.match, self.names)
        )
        if is_synced and (self.flaws or lacks_segment) and (unknown := self._unknown_partition(log_dirs, first)):
            return first._replace(problem=f"{first.problem}, and no earlier record names the topic of {unknown}")
        return None

    def _end_flaw(self) -> Flaw:
        path = self.path_of(self.segments[-1] if self.segments else self.base)
        size = self._files.size_of(path) if self.segments else 0
        return Flaw(path, size, self.end, "the log ends there" if self.segments else "the file is missing")

    def _unknown_partition(self, log_dirs: list[str], first: Flaw) -> str | None:
        """Returns a partition whose topic id is in no record before `first`. Brokers create only committed ones."""
        unknown: dict[bytes, str] = {}
        for folder in log_dirs:
            for name in sorted(os.listdir(native(folder))):
                path = os.path.join(folder, name)
                if parse_partition_directory(name) is not None and name != os.path.basename(self.directory):
                    unknown.setdefault(self._topic_id(path), path)
        paths = [os.path.join(self.directory, name) for name in self.names if name.endswith(snapshot.SUFFIX)]
        for path in paths + [path for path in map(self.path_of, self.segments) if path <= first.path]:
            data = self._files.read_bytes(path)[: first.position if path == first.path else None]
            unknown = {topic_id: place for topic_id, place in unknown.items() if topic_id not in data}
        return next((place for topic_id, place in unknown.items() if topic_id), None)

    def _topic_id(self, partition: str) -> bytes:
        try:
            return bytes(read_partition_metadata(self._files, partition) or b"")
        except (CorruptPartitionMetadata, OSError):  # loading the partition reports that
            return b""
