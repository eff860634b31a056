"""Sets committed data aside before a log loses it. Kafka has no such copies, and ignores these files.

A copy is an uncompressed ZIP archive in the log's directory. Its members are named like segments. The archive's
comment is the reason, which is only for people. Each member's comment is the copy's kind, because releases up to 0.6.0
ignore that field. The broker removes a copy only with its topic, and never from a -stray directory.
"""

import os
import re
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from enum import Enum
from typing import NamedTuple

from pykbroker.broker.log.directory.log_dir import (
    METADATA_DIRECTORY,
    STRAY_SUFFIX,
    is_deleted_directory,
    parse_future_directory,
    parse_partition_directory,
)
from pykbroker.broker.log.files import Files, write_all
from pykbroker.ids import TopicPartition
from pykbroker.isolation.unpatched import exists, real_os
from pykbroker.system.paths import native

_NAME = re.compile(r"saved-(\d+)-[0-9a-f]{8}\.zip")
_MAX_REASON_BYTES = 2**16 - 1
NOTHING_LOST = "The repair has lost no record."


class CopyKind(Enum):
    """Says whether a copy stands for lost records. The values are stored on disk."""

    LOSS = b"loss"  # The log has lost these records.
    UNCONFIRMED = b"unconfirmed"  # The log has lost these records, but they are not known to be committed.
    BACKUP = b"backup"  # These are the files before a repair that has lost no record.
    PRECAUTION = b"precaution"  # This is a node's metadata before it followed a leader that may lack some of it.


class SavedCopy(NamedTuple):
    path: str
    reason: str  # empty if the archive has none, or cannot be read
    size: int
    kind: CopyKind = CopyKind.LOSS

    @property
    def is_backup(self) -> bool:
        return self.kind is CopyKind.BACKUP

    @property
    def is_unconfirmed(self) -> bool:
        return self.kind is CopyKind.UNCONFIRMED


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
    files: Files,
    directory: str,
    offset: int,
    members: Iterable[tuple[str, Iterable[bytes]]],
    reason: str,
    kind: CopyKind | None = None,
) -> str:
    """Writes saved-OFFSET-HASH.zip durably into `directory`, and returns its path. Raises OSError.

    Each member is a name and the chunks of its content. The same members give the same path, whatever the reason.
    Without a `kind`, the copy has the format of 0.6.0.
    """
    # If the process is killed, the next start removes this file with the log's other .tmp files.
    temporary = os.path.join(directory, f"saved-{offset}.zip.tmp")
    fd = files.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    try:
        try:
            checksum = _write_archive(_Appender(files, fd), members, reason, kind)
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
    CopyFinder.latest_save = object()
    return path


def _write_archive(
    stream: _Appender, members: Iterable[tuple[str, Iterable[bytes]]], reason: str, kind: CopyKind | None
) -> int:
    """Writes the archive, and returns a checksum of the members' names and content."""
    from zipfile import ZipFile, ZipInfo

    with ZipFile(stream, "w") as archive:
        archive.comment = reason.encode(errors="replace")[:_MAX_REASON_BYTES]
        for name, chunks in members:
            entry = ZipInfo(name)
            entry.comment = b"" if kind is None else kind.value
            with archive.open(entry, "w", force_zip64=True) as member:
                for chunk in chunks:
                    member.write(chunk)
        return zlib.crc32(repr([(info.filename, info.file_size, info.CRC) for info in archive.infolist()]).encode())


def is_saved_copy(name: str) -> bool:
    return _NAME.fullmatch(name) is not None


def partition_of(path: str) -> TopicPartition | None:
    """Returns the partition in whose directory a copy is stored, or None."""
    folder = os.path.basename(os.path.dirname(os.path.abspath(path)))
    return parse_partition_directory(folder.rpartition(".")[0] if folder.endswith(STRAY_SUFFIX) else folder)


def paths_in(directory: str) -> list[str]:
    """Returns the paths of the copies in a log's directory, by offset. A missing directory has none. Raises OSError."""
    try:
        names = real_os.listdir(native(directory))
    except (FileNotFoundError, NotADirectoryError):
        return []
    by_offset = sorted((int(match[1]), name) for name in names if (match := _NAME.fullmatch(name)))
    return [os.path.join(directory, name) for _, name in by_offset]


def copy_at(path: str) -> SavedCopy:
    """Reads the reason and the kind of a copy. A damaged archive has no reason. Raises OSError."""
    from zipfile import BadZipFile, ZipFile

    try:
        with ZipFile(native(path)) as archive:
            reason = archive.comment.decode(errors="replace")
            stored = next((member.comment for member in archive.infolist()), b"")
    except BadZipFile:
        reason, stored = "", b""
    # An unknown kind counts as a loss, so that the copy is reported and kept.
    kind = next((each for each in CopyKind if each.value == stored), CopyKind.LOSS)
    return SavedCopy(path, reason, real_os.stat(native(path)).st_size, kind if stored else _released_kind(path, reason))


def _released_kind(path: str, reason: str) -> CopyKind:
    """Returns the kind of a copy that stores none. Never reword these sentences, because releases have written them."""
    if reason.endswith("The repair has lost no record."):
        return CopyKind.BACKUP
    if reason.endswith("may have been acknowledged."):
        return CopyKind.UNCONFIRMED
    if reason == "This node followed a leader whose metadata log could not be shown to continue its own.":
        return CopyKind.PRECAUTION
    # Releases up to 0.5.0 stored no reason, and saved only metadata.
    is_metadata = os.path.basename(os.path.dirname(path)) == METADATA_DIRECTORY
    return CopyKind.PRECAUTION if is_metadata and not reason else CopyKind.LOSS


def copies_in(directory: str) -> list[SavedCopy]:
    """Returns the copies in a log's directory, by offset. Raises OSError."""
    copies = []
    for path in paths_in(directory):
        try:
            copies.append(copy_at(path))
        except FileNotFoundError:
            continue  # the user has just deleted it
    return copies


@contextmanager
def unpacked(path: str) -> Iterator[list[str]]:
    """Unpacks a copy into a temporary directory that is named like its own, and yields the files. Raises OSError."""
    from tempfile import TemporaryDirectory
    from zipfile import BadZipFile, ZipFile

    with TemporaryDirectory() as temporary:
        folder = os.path.join(temporary, os.path.basename(os.path.dirname(os.path.abspath(path))))
        try:
            with ZipFile(native(path)) as archive:
                members = [archive.extract(member, folder) for member in archive.infolist()]
        except (BadZipFile, EOFError) as error:
            raise OSError(f"the archive is damaged: {error}") from error
        yield members


class CopyFinder:
    """Keeps the list of a broker's copies current, without searching all logs again and again."""

    latest_save = object()  # replaced whenever this process saves a copy

    def __init__(self) -> None:
        self.copies: list[SavedCopy] = []
        self._searched_after: object = None

    @property
    def is_due(self) -> bool:
        return bool(self.copies) or self._searched_after is not CopyFinder.latest_save

    def refresh(self, log_dirs: Iterable[str]) -> None:
        """Searches the directories if a copy has been saved, moved or deleted. Run it in a thread. Raises OSError."""
        is_unchanged = self._searched_after is CopyFinder.latest_save
        if is_unchanged and all(exists(native(copy.path)) for copy in self.copies):
            return
        self._searched_after = CopyFinder.latest_save
        self.copies = [
            copy
            for log_dir in log_dirs
            for name in sorted(real_os.listdir(native(log_dir)))
            if "-" in name and not is_deleted_directory(name) and parse_future_directory(name) is None
            for copy in copies_in(os.path.join(log_dir, name))
        ]
