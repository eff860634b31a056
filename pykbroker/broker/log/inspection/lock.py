"""Locks a data directory during inspection, which blocks broker startup and detects a running broker."""

import os
from types import TracebackType
from typing import Self

from pykbroker import system
from pykbroker.broker.log.directory.log_dir import LOCK, LogDirError


class ReadLock:
    """A shared lock on .lock, if that file exists. It conflicts with the exclusive lock of pykbroker and Kafka."""

    def __init__(self, directory: str) -> None:
        """Acquires the lock. Raises LogDirError if a broker holds it, or OSError."""
        self._fd = -1
        try:
            self._fd = system.open_file(f"{directory}/{LOCK}", os.O_RDONLY)
        except FileNotFoundError:
            return
        try:
            system.lock(self._fd, is_shared=True)
        except OSError:
            os.close(self._fd)
            raise LogDirError(f"the data directory {directory} is in use by a running broker: stop it first") from None

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if self._fd >= 0:
            os.close(self._fd)
