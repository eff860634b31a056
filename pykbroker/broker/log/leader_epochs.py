"""Leader epoch → start offset, kept in leader-epoch-checkpoint. (LeaderEpochFileCache, KIP-101, KIP-279)"""

from bisect import bisect_right
from collections.abc import Iterable

from pykbroker.broker.log.directory.checkpoints import checkpoint_text, read_entries
from pykbroker.broker.log.files import Files

FILE_NAME = "leader-epoch-checkpoint"
UNDEFINED_EPOCH = -1
UNDEFINED_OFFSET = -1


class LeaderEpochFileCache:
    """A log's (leader epoch, start offset) pairs, ascending.

    Changes are written to the file immediately, but the file is synced only when the log is flushed.
    """

    __slots__ = (
        "_epochs",
        "_files",
        "_offsets",
        "is_new",
        "path",
        "size",
        "synced_version",
        "version",
        "written_epoch",
    )

    def __init__(
        self, files: Files, directory: str, known: Iterable[tuple[int, int]] | None = None, size: int = 0
    ) -> None:
        """Loads the file, unless the caller passes the entries as `known` and the file's size as `size`.

        Raises CorruptCheckpoint.
        """
        self._files = files
        self.path = f"{directory}/{FILE_NAME}"
        # `version` counts the writes of the file. `synced_version` is the last version that is known to be on disk.
        self.version = self.synced_version = 0
        self.is_new = False  # whether the file did not exist before this object
        self._epochs: list[int] = []
        self._offsets: list[int] = []
        for epoch, offset in read_entries(files, self.path, _parse) if known is None else known:
            self._insert(epoch, offset)
        # The latest epoch in the file. An epoch without records is kept only in memory.
        self.written_epoch = self._epochs[-1] if self._epochs else UNDEFINED_EPOCH
        # The file's size in bytes.
        self.size = size or (self._text_size() if self._epochs else 0)

    def _text_size(self) -> int:
        return len(checkpoint_text(f"{epoch} {offset}" for epoch, offset in self.entries))

    @property
    def entries(self) -> list[tuple[int, int]]:
        return list(zip(self._epochs, self._offsets, strict=True))

    def latest_epoch(self) -> int | None:
        return self._epochs[-1] if self._epochs else None

    def assign(self, epoch: int, start_offset: int) -> None:
        """Records that `epoch` begins at `start_offset`, and writes the file if that is new."""
        if self._insert(epoch, start_offset) or epoch > self.written_epoch:
            self.flush()

    def begin(self, epoch: int, start_offset: int) -> None:
        """Records a new epoch in memory only. assign() writes it to the file when the epoch's first record is appended.

        This avoids a write for each of thousands of idle partitions at startup.
        """
        self._insert(epoch, start_offset)

    def _insert(self, epoch: int, start_offset: int) -> bool:
        if epoch < 0 or start_offset < 0 or self._is_known(epoch, start_offset):
            return False
        # Drop entries that conflict with the new one. They describe records that were truncated.
        while self._epochs and (self._epochs[-1] >= epoch or self._offsets[-1] >= start_offset):
            self._epochs.pop()
            self._offsets.pop()
        self._epochs.append(epoch)
        self._offsets.append(start_offset)
        return True

    def _is_known(self, epoch: int, start_offset: int) -> bool:
        return bool(self._epochs) and self._epochs[-1] == epoch and self._offsets[-1] <= start_offset

    def epoch_for_offset(self, offset: int) -> int | None:
        """Returns the epoch in which the record at `offset` was written, or None."""
        index = bisect_right(self._offsets, offset) - 1
        return self._epochs[index] if index >= 0 else None

    def end_offset_for(self, epoch: int, log_end_offset: int) -> tuple[int, int]:
        """Returns (largest known epoch ≤ `epoch`, its end offset), or (-1, -1) if undefined (endOffsetFor)."""
        if epoch == UNDEFINED_EPOCH:
            return UNDEFINED_EPOCH, UNDEFINED_OFFSET
        latest = self.latest_epoch()
        if latest is None:
            return UNDEFINED_EPOCH, UNDEFINED_OFFSET
        if epoch == latest:
            return epoch, log_end_offset
        index = bisect_right(self._epochs, epoch)
        if index == len(self._epochs):
            # The requested epoch is newer than every known epoch.
            return UNDEFINED_EPOCH, UNDEFINED_OFFSET
        if index == 0:
            return epoch, self._offsets[0]
        return self._epochs[index - 1], self._offsets[index]

    def truncate_from_end(self, end_offset: int) -> None:
        """Drops epochs that begin at or after `end_offset`."""
        if not self._offsets or self._offsets[-1] < end_offset:
            return
        while self._offsets and self._offsets[-1] >= end_offset:
            self._epochs.pop()
            self._offsets.pop()
        self.flush()

    def forget_unused(self, end_offset: int) -> None:
        """Drops the latest epoch from memory if it has no records, without rewriting the file.

        The file is rewritten when the next epoch is stored. This avoids a write for each of thousands of idle
        partitions at startup.
        """
        if self._offsets and self._offsets[-1] == end_offset:
            self._epochs.pop()
            self._offsets.pop()
            self.written_epoch = self._epochs[-1] if self._epochs else UNDEFINED_EPOCH

    def truncate_from_start(self, start_offset: int) -> None:
        """Drops the epochs that end before `start_offset`, and makes the first remaining epoch start there."""
        index = bisect_right(self._offsets, start_offset) - 1
        if index < 0 or (index == 0 and self._offsets[0] == start_offset):
            return
        del self._epochs[:index]
        del self._offsets[:index]
        self._offsets[0] = start_offset
        self.flush()

    def prepend(self, earlier: Iterable[tuple[int, int]]) -> None:
        """Adds (epoch, start offset) pairs before the first entry, and writes the file once. Raises OSError."""
        known = self.entries
        older = [(epoch, offset) for epoch, offset in earlier if epoch <= known[0][0]]
        self._epochs, self._offsets = [], []
        for epoch, offset in (*older, *known):
            self._insert(epoch, offset)
        if self.entries != known:
            self.flush()

    def clear(self) -> None:
        self._epochs.clear()
        self._offsets.clear()
        self.flush()

    @property
    def is_first_version(self) -> bool:
        """Whether the file is new and was written once. A power failure then leaves it whole or without any epoch."""
        return self.is_new and self.version == 1

    @property
    def is_synced(self) -> bool:
        return self.synced_version == self.version

    def flush(self) -> None:
        """Writes the file, without fsync. Raises OSError."""
        content = checkpoint_text(f"{epoch} {offset}" for epoch, offset in self.entries)
        if len(content) >= self.size:
            self._files.overwrite(self.path, content)
        else:
            self._files.write_atomically(self.path, content, sync=False)
        self.size = len(content)
        self.written_epoch = self._epochs[-1] if self._epochs else UNDEFINED_EPOCH
        self.version += 1


def _parse(line: str) -> tuple[int, int]:
    epoch, offset = line.split()
    return int(epoch), int(offset)
