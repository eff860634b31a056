"""The input of produce and load: a file or standard input, read piece by piece."""

import io
import os
import stat
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TypeAlias

from pykbroker.cli.client.screen import Failure
from pykbroker.cli.common.progress import Progress
from pykbroker.system.terminal import standard_input
from pykbroker.workbench.serde.text import PEEK_BYTES

File: TypeAlias = "io.BufferedReader[Any]"


class _Counted(io.FileIO):
    bar: Progress
    stamp: tuple[int, int] | None = None

    def readinto(self, buffer: Any) -> int:
        count = super().readinto(buffer) or 0
        if self.stamp and self.stamp != _stamp_of(self):
            raise ValueError("it has changed since it was checked")
        self.bar.add(count)
        return count

    def seekable(self) -> bool:
        """Windows calls a pipe seekable, although a seek does nothing there."""
        return stat.S_ISREG(os.fstat(self.fileno()).st_mode)


def _stamp_of(file: io.FileIO) -> tuple[int, int]:
    status = os.fstat(file.fileno())
    return status.st_size, status.st_mtime_ns


def _is_regular(path: str) -> bool:
    return stat.S_ISREG(os.fstat(standard_input().fileno()).st_mode) if path == "-" else os.path.isfile(path)


def name_of(path: str) -> str:
    return "standard input" if path == "-" else path


@contextmanager
def naming(path: str | None) -> Iterator[None]:
    """Turns a ValueError in the block into a Failure that names the file, if there is one."""
    try:
        yield
    except ValueError as error:
        raise Failure(str(error) if path is None else f"{name_of(path)}: {error}") from None


class Input:
    """A file, or standard input for -. Only a regular file can be opened again, and only as long as it is unchanged."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.is_regular = _is_regular(path)
        self._start: int | None = None  # standard input keeps its position, and so does /dev/fd/N on macOS
        self._stamp: tuple[int, int] | None = None

    @contextmanager
    def opened(self) -> Iterator[File]:
        """Opens the input with a progress bar."""
        # A reader may close the file that it gets, so the descriptor has another owner.
        with (
            io.FileIO(standard_input().fileno(), closefd=False) if self.path == "-" else io.FileIO(self.path) as owner,
            _Counted(owner.fileno(), closefd=False) as raw,
        ):
            size, raw.stamp = os.fstat(raw.fileno()).st_size if raw.seekable() else 0, self._stamp
            if size:
                self._start = raw.tell() if self._start is None else raw.seek(self._start)
            with Progress(size, sys.stderr, is_wanted=size >= 1 << 20) as raw.bar:
                yield io.BufferedReader(raw, PEEK_BYTES if size else io.DEFAULT_BUFFER_SIZE)
            self._stamp = _stamp_of(owner)
