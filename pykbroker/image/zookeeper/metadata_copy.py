"""Compares and transfers copies of the metadata log.

Each broker keeps a copy of the controller's log. If the stand-in has lost its data, it continues from the newest copy.
"""

import re
import shutil
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pykbroker.broker.raft import control
from pykbroker.broker.raft.snapshots.snapshot import find_snapshots, read_quorum
from pykbroker.errors import KafkaError, MalformedFrame
from pykbroker.image.zookeeper.link import Link
from pykbroker.record.batch import iterate_batches
from pykbroker.record.reader import iterate_records

# The epoch of a log's last batch, and the offset after that batch. A newer copy has a greater position.
CopyPosition = tuple[int, int]
# The other files of the log are rebuilt from these.
_ESSENTIAL = r"\d{20}\.log|\d{20}-\d{10}\.checkpoint|leader-epoch-checkpoint"


class History(NamedTuple):
    end_offsets: dict[int, int]  # by epoch
    is_trimmed: bool  # whether the oldest records have been deleted

    @property
    def position(self) -> CopyPosition | None:
        return max(self.end_offsets.items(), default=None)

    def contains(self, position: CopyPosition) -> bool:
        """Returns whether a copy that ends at `position` has nothing that this log lacks."""
        epoch, end_offset = position
        if epoch in self.end_offsets:
            return end_offset <= self.end_offsets[epoch]
        return self.is_trimmed and epoch < min(self.end_offsets, default=0)


def read_history(log: Path) -> History:
    """Reads the directory of a metadata log, which may be in use or missing. Raises OSError."""
    if not log.is_dir():
        return History({}, is_trimmed=False)
    segments = sorted(log.glob("*.log"))
    ends = {snapshot.epoch: snapshot.end_offset for snapshot in find_snapshots(str(log)) if snapshot.end_offset}
    for segment in segments:
        # Retention may delete a segment, and a crash may leave a damaged tail, which recovery truncates.
        with suppress(FileNotFoundError, KafkaError):
            for header, _ in iterate_batches(segment.read_bytes()):
                epoch = header.partition_leader_epoch
                ends[epoch] = max(header.next_offset, ends.get(epoch, 0))
    return History(ends, is_trimmed=bool(segments) and int(segments[0].stem) > 0)


def dynamic_voters(log: Path) -> tuple[int, ...]:
    """Returns the ids of the last voters in a metadata log. A static quorum stores none there. Raises OSError."""
    quorum = control.Quorum()
    with suppress(FileNotFoundError, KafkaError, MalformedFrame):  # the broker reports damage when it opens the log
        for snapshot in find_snapshots(str(log))[-1:]:
            quorum = read_quorum(str(log / snapshot.file_name))
        for segment in sorted(log.glob("*.log")):
            data = segment.read_bytes()
            for header, position in iterate_batches(data):
                for record in iterate_records(data, position) if header.is_control else ():
                    quorum = control.quorum_after(quorum, control.control_type(record.key), record.value or b"")
    return () if quorum.voters is None else tuple(quorum.voter_set)


def duplicate(log: Path, target: Path) -> None:
    """Raises OSError."""
    target.mkdir(parents=True)
    for file in _essential_files(log):
        shutil.copyfile(file, target / file.name)


def _essential_files(log: Path) -> list[Path]:
    return [file for file in sorted(log.iterdir()) if re.fullmatch(_ESSENTIAL, file.name)]


def send(link: Link, log: Path) -> None:
    """Raises OSError."""
    for file in _essential_files(log):
        content = file.read_bytes()
        link.send(file=file.name, size=len(content))
        link.socket.sendall(content)
    link.send(file=None)


def receive(link: Link, log: Path) -> None:
    """Raises OSError."""
    log.mkdir(parents=True)
    while name := (message := link.receive())["file"]:
        if not re.fullmatch(_ESSENTIAL, name):
            raise OSError(f"{name!r} is not a file of the metadata log")
        (log / name).write_bytes(link.read(message["size"]))
