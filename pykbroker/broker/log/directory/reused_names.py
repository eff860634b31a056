"""The fsyncs and checkpoint writes that are needed before a new log reuses the name of a deleted log."""

from collections.abc import Collection, Iterable

from pykbroker.broker.log.directory.offset_checkpoints import CheckpointWrite, OffsetCheckpoints
from pykbroker.broker.log.files import Files
from pykbroker.broker.log.unified_log import UnifiedLog
from pykbroker.ids import TopicPartition


class NameReuseJob:
    """A job that stops a deleted log's files and checkpoint entries from reappearing after a power failure.

    Create it on the event loop, call it in a thread, then call finish() on the event loop.
    """

    def __init__(
        self,
        files: Files,
        unsynced_names_in: str | None,
        checkpoints: OffsetCheckpoints,
        partitions: Collection[TopicPartition],
        logs: Iterable[UnifiedLog],
    ) -> None:
        """`partitions` are about to be created, and `logs` are the directory's existing logs.

        `unsynced_names_in` is the directory to fsync if logs were renamed in it, else None.
        """
        self._files = files
        self._path = unsynced_names_in
        files_to_write = checkpoints.naming(partitions)
        # Usually no checkpoint has an entry for the new partitions. No file is rewritten then, so `logs` is not needed.
        present = list(logs) if files_to_write else ()
        self._writes = [CheckpointWrite(checkpoints, name, present) for name in files_to_write]
        self._error: OSError | None = None

    def __bool__(self) -> bool:
        """Returns whether there is anything to do."""
        return self._path is not None or bool(self._writes)

    def __call__(self) -> None:
        try:
            if self._path is not None:
                self._files.fsync_directory(self._path)
            for write in self._writes:
                write()
        except OSError as error:
            self._error = error

    def finish(self) -> None:
        """Records the completed writes, or raises the OSError that the job hit."""
        if self._error is not None:
            raise self._error
        for write in self._writes:
            write.written()
