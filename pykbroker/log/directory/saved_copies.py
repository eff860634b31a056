"""Sets committed data aside before a log loses it. Kafka has no such copies, and ignores these files.

A copy is an uncompressed ZIP archive in the log's directory. Its members are named like segments, and its comment is
the reason. The broker removes a copy only with its topic.
"""

import os
import re
import zlib
from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.log.files import Files, write_all
from pykbroker.system.paths import native

_NAME = re.compile(r"saved-(\d+)-[0-9a-f]{8}\.zip")
_MAX_REASON_BYTES = 2**16 - 1


class SavedCopy(NamedTuple):
    path: str
    reason: str  # empty if the archive has none, or cannot be read
    size: int


class _Appender:
    """A stream that cannot seek, so that ZipFile writes each byte once and in order."""

    def __init__(self, files: Files, fd: int) -> None:
        self._files, self._fd, self._position = files, fd, 0

    def write(self, data: bytes, /) -> int:
        write_all(self._files, self._fd, data, self._position)
        self._position += len(data)
        return len(data)

    def flush(self) -> None:
        """Does nothing, because nothing is buffered."""

    def close(self) -> None:
        """Does nothing, because the caller owns the descriptor."""


def save_copy(
    files: Files, directory: str, offset: int, members: Iterable[tuple[str, Iterable[bytes]]], reason: str
) -> str:
    """Writes saved-OFFSET-HASH.zip durably into `directory`, and returns its path. Raises OSError.

    Each member is a name and the chunks of its content. The same members give the same path, whatever the reason.
    """
    # If the process is killed, the next start removes this file with the log's other .tmp files.
    temporary = os.path.join(directory, f"saved-{offset}.zip.tmp")
    fd = files.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    try:
        try:
            checksum = _write_archive(_Appender(files, fd), members, reason)
            files.fsync(fd)
        finally:
            files.close(fd)
        # The checksum keeps a copy from replacing another one of the same offset.
        path = os.path.join(directory, f"saved-{offset}-{checksum:08x}.zip")
        files.rename(temporary, path)
    except BaseException:
        files.discard(temporary)
        raise
    files.fsync_directory(directory)
    return path


def _write_archive(stream: _Appender, members: Iterable[tuple[str, Iterable[bytes]]], reason: str) -> int:
    """Writes the archive, and returns a checksum of the members' names and content."""
    from zipfile import ZipFile, ZipInfo

    with ZipFile(stream, "w") as archive:
        archive.comment = reason.encode(errors="replace")[:_MAX_REASON_BYTES]
        for name, chunks in members:
            with archive.open(ZipInfo(name), "w", force_zip64=True) as member:
                for chunk in chunks:
                    member.write(chunk)
        return zlib.crc32(repr([(info.filename, info.file_size, info.CRC) for info in archive.infolist()]).encode())


def is_saved_copy(name: str) -> bool:
    return _NAME.fullmatch(name) is not None


def copies_in(directory: str) -> list[SavedCopy]:
    """Returns the copies in a log's directory, by offset. A missing directory has none. Raises OSError."""
    try:
        names = os.listdir(native(directory))
    except (FileNotFoundError, NotADirectoryError):
        return []
    copies = []
    for _, name in sorted((int(match[1]), name) for name in names if (match := _NAME.fullmatch(name))):
        path = os.path.join(directory, name)
        try:
            copies.append(SavedCopy(path, _reason_of(path), os.stat(native(path)).st_size))
        except FileNotFoundError:
            continue  # the user has just deleted it
    return copies


def _reason_of(path: str) -> str:
    from zipfile import BadZipFile, ZipFile

    try:
        with ZipFile(native(path)) as archive:
            return archive.comment.decode(errors="replace")
    except BadZipFile:
        return ""
