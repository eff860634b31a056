"""Sends a slice of a segment file as part of a response, with sendfile or pread.

sendfile avoids a copy but needs its own system call. pread copies the bytes, but they can be sent together with the
headers. tools/bench measures the size from which sendfile is faster. Data that is not in the page cache is read in a
thread, so that the event loop does not block on the disk.
"""

from collections.abc import Awaitable, Callable
from typing import Final, Protocol

import trio

from pykbroker import system
from pykbroker.system import is_cached


class HasFileno(Protocol):
    def fileno(self) -> int: ...


class FileRegion(Protocol):
    """A slice of an open file (log.Region). Holding it keeps the file open."""

    @property
    def file(self) -> HasFileno: ...
    @property
    def position(self) -> int: ...
    @property
    def length(self) -> int: ...


# The smallest region, in bytes, for sendfile. A smaller one is read into memory and sent with the rest of the response.
SENDFILE_FROM = 32 * 1024

PIECE: Final = 256 * 1024  # bytes that a thread reads into the page cache at a time


async def read_piece(file_fd: int, length: int, position: int) -> bytes:
    """Reads from a file, in a thread if the data is not in the page cache. Raises OSError."""
    if is_cached(file_fd, position, length):
        return system.read_at(file_fd, length, position)
    return await trio.to_thread.run_sync(system.read_at, file_fd, length, position)


class FileCutShort(OSError):
    """A segment file is shorter than the region announced in a response, so the connection must be closed."""


def read_region(region: FileRegion) -> bytes:
    """Reads a small region into memory. Raises FileCutShort, OSError."""
    data = system.read_at(region.file.fileno(), region.length, region.position)
    if len(data) == region.length:
        return data
    pieces = [data]
    missing = region.length - len(data)
    while missing and data:
        data = system.read_at(region.file.fileno(), missing, region.position + region.length - missing)
        pieces.append(data)
        missing -= len(data)
    if missing:
        raise FileCutShort(f"segment file is truncated: it ends {missing} bytes before the region at {region.position}")
    return b"".join(pieces)


async def sendfile_region(socket_fd: int, region: FileRegion, wait_writable: Callable[[], Awaitable[None]]) -> None:
    """Sends a large region from the page cache to a plaintext socket. Raises FileCutShort, OSError."""
    file_fd = region.file.fileno()
    position, left = region.position, region.length
    present = position + left
    if not is_cached(file_fd, position, left):
        present = position
    while left:
        if position == present:
            present += len(await read_piece(file_fd, min(PIECE, left), position)) or left
        try:
            sent = system.send_file(socket_fd, file_fd, position, present - position)
        except BlockingIOError:
            await wait_writable()
            continue
        if not sent:
            raise FileCutShort(
                f"segment file is truncated: it ends {left} bytes before the end of the region at {region.position}"
            )
        position += sent
        left -= sent
