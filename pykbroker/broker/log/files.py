"""The log's file system calls, in one class so that tests can inject lost writes, torn writes and errors."""

import errno
import os
import shutil
from collections.abc import Callable
from contextlib import suppress

from pykbroker import system
from pykbroker.broker.log.descriptors import SHORTAGE, first_spare, make_room, open_descriptor
from pykbroker.broker.log.held_files import (
    HeldForNow,
    briefly,
    report,
    try_again,
    waiting_for_held_files,
    without_waiting,
)
from pykbroker.isolation.unpatched import exists, real_os
from pykbroker.system.paths import native

Buffer = bytes | bytearray | memoryview
# If another program locks a file that must be replaced, the new content is stored under the file's name plus this
# suffix. Readers use the .pending file if it exists.
PENDING = ".pending"


class Files:
    """The real file system. Methods raise only OSError, or its subclass FileHeld if another program locks the file."""

    # Called before each write, in the writing thread. It may raise OSError to simulate a full disk.
    before_write: Callable[[], None] | None = None
    is_durable = True  # false if the data is not meant to survive a power failure

    def open(self, path: str, flags: int = os.O_RDWR | os.O_CREAT) -> int:
        return _open(path, flags)

    def close(self, fd: int) -> None:
        real_os.close(fd)

    def size(self, fd: int) -> int:
        return real_os.fstat(fd).st_size

    def size_of(self, path: str) -> int:
        return real_os.stat(native(path)).st_size

    def pread(self, fd: int, length: int, position: int) -> bytes:
        return system.read_at(fd, length, position)

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        if self.before_write is not None:
            self.before_write()
        return system.write_at(fd, data, position)

    def truncate(self, fd: int, length: int) -> None:
        system.truncate(fd, length)

    def make_sparse(self, fd: int) -> None:
        """Marks the file as sparse, so that unwritten ranges use no disk space."""
        system.make_sparse(fd)

    def fsync(self, fd: int) -> None:
        system.sync_file(fd)

    def fsync_directory(self, path: str) -> None:
        system.sync_directory(path)

    def rename(self, old: str, new: str) -> None:
        """Renames a file or directory, replacing an existing file. Fails on Windows if a directory has open files."""
        try:
            system.replace(old, new)
        except PermissionError as error:
            try_again(lambda: system.replace(old, new), new if exists(native(new)) else old, error)

    def unlink(self, path: str) -> None:
        """Removes a file if it exists."""
        if (pending := newest(path)) != path:
            self.unlink(pending)
        try:
            _delete(path)
        except PermissionError as error:
            try_again(lambda: _delete(path), path, error)

    def is_free(self, *paths: str) -> bool:
        """Returns whether all existing `paths` can be renamed and deleted now. Does not wait."""
        for path in paths:
            try:
                system.check_free(path)
            except FileNotFoundError:
                continue
            except PermissionError:
                report(path)
                return False
        return True

    def discard(self, path: str) -> bool:
        """Tries to remove an obsolete file. Returns False if another program locks it."""
        if not self.is_free(path):
            return False
        try:
            self.unlink(path)
        except HeldForNow:
            return False
        return True

    def make_directory(self, path: str, mode: int = 0o777) -> bool:
        """Creates a directory, whose parent must exist. Returns False if the directory already exists."""
        try:
            real_os.mkdir(native(path), mode)
        except FileExistsError:
            if not os.path.isdir(native(path)):
                raise
            return False
        return True

    def remove_tree(self, path: str) -> None:
        """Removes a directory tree. Files that cannot be removed are skipped without waiting."""
        if system.FILES_CAN_BE_HELD:
            # On Windows rmtree leaves read-only files, such as the snapshots that Kafka wrote.
            for folder, _, names in os.walk(native(path)):
                for name in names:
                    with suppress(OSError):
                        system.delete(os.path.join(folder, name))
        shutil.rmtree(native(path), ignore_errors=True)

    def set_modified(self, path: str, time_ns: int) -> None:
        """Sets the modification time, in nanoseconds since the epoch."""
        real_os.utime(native(path), ns=(time_ns, time_ns))

    def read_bytes(self, path: str) -> bytes:
        """Reads a whole file that is not being written.

        This is faster than `pathlib`, which matters because startup reads thousands of files.
        """
        fd = _open(newest(path), os.O_RDONLY)
        try:
            size = real_os.fstat(fd).st_size
            data = real_os.read(fd, size)
            while len(data) < size and (more := real_os.read(fd, size - len(data))):
                data += more
            return data
        except OSError as error:
            error.filename = path  # Python sets the file name for open errors, but not for read errors
            raise
        finally:
            real_os.close(fd)

    def overwrite(self, path: str, data: bytes) -> None:
        """Overwrites a small file in place with one write. `data` must be at least as long as the old content.

        A killed process leaves the old or the new content. Unlike a rename, this does not wait for the file system's
        journal.
        """
        if newest(path) != path:
            self.write_atomically(path, data)
            return
        try:
            with without_waiting():
                fd = self.open(path, os.O_WRONLY | os.O_CREAT)
        except HeldForNow:
            self.write_atomically(path, data)
            return
        try:
            write_all(self, fd, data, 0)
        finally:
            self.close(fd)

    def write_atomically(self, path: str, data: bytes, *, sync: bool = True) -> None:
        """Replaces a file as Kafka does for checkpoints: write path.tmp, fsync, rename, fsync the directory.

        Without `sync`, a power failure may leave an empty file, but a killed process cannot. If another program locks
        the file, the content stays in path.pending until the next write (see newest()).
        """
        temporary = path + ".tmp"
        fd = self.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        try:
            write_all(self, fd, data, 0)
            if sync:
                self.fsync(fd)
        finally:
            self.close(fd)
        if system.FILES_CAN_BE_HELD:
            self._replace_or_leave_pending(temporary, path)
        else:
            self.rename(temporary, path)
        if sync:
            self.fsync_directory(os.path.dirname(path))

    def _replace_or_leave_pending(self, temporary: str, path: str) -> None:
        """Renames `temporary` to path.pending, and then to `path` unless another program locks `path`.

        Every write goes through path.pending, so that file is never older than `path`.
        """
        pending = path + PENDING
        with waiting_for_held_files():
            self.rename(temporary, pending)
        with suppress(HeldForNow), briefly():
            self.rename(pending, path)


def newest(path: str) -> str:
    """Returns the file with the latest content for `path`: path.pending if it exists, else `path`."""
    return path + PENDING if system.FILES_CAN_BE_HELD and exists(native(path + PENDING)) else path


def _open(path: str, flags: int) -> int:
    try:
        return open_descriptor(path, flags)
    except PermissionError as error:
        return try_again(lambda: open_descriptor(path, flags), path, error)


def _delete(path: str) -> None:
    try:
        system.delete(path)
    except FileNotFoundError:
        return


def write_all(files: Files, fd: int, data: Buffer, position: int) -> None:
    """Repeats pwrite until all data is written, since a full disk or a signal can cause a short write."""
    written = files.pwrite(fd, data, position)
    if written == len(data):
        return
    view = memoryview(data)
    while written < len(view):
        written += files.pwrite(fd, view[written:], position + written)


def sync_path(files: Files, path: str) -> None:
    """Syncs the file at `path` if it still exists. Thread-safe. Raises OSError."""
    try:
        fd = files.open(newest(path), os.O_RDWR)
    except FileNotFoundError:
        return
    except HeldForNow as error:
        raise HeldOnOpen(error.errno, error.strerror, path) from error
    try:
        files.fsync(fd)
    finally:
        files.close(fd)


class OutOfDescriptors(OSError):
    """A segment cannot be opened because file descriptors have run out. The segment is not damaged."""


class ChangedFile(OSError):
    """Another program has changed a file or directory that the broker is using."""

    def __init__(self, path: str, change: str) -> None:
        super().__init__(f"{path} was {change} while the broker was running")


class HeldOnOpen(HeldForNow):
    """Another program's lock keeps the broker from opening a segment or syncing a file. The log is unchanged."""


class LogFile:
    """An open file that is closed only when the last reference to it is dropped.

    A response can therefore still read a segment that has been deleted.
    """

    __slots__ = ("_fd", "_files", "path")

    def __init__(self, files: Files, path: str) -> None:
        """Opens an existing file. Never creates it, so a deleted segment cannot reappear empty. Raises OSError."""
        self._files = files
        self.path = path
        try:
            self._fd = files.open(path, os.O_RDWR)
        except HeldForNow as error:
            raise HeldOnOpen(error.errno, error.strerror, path) from error
        except OSError as error:
            if error.errno in SHORTAGE:
                raise OutOfDescriptors(error.errno, error.strerror, path) from error
            raise
        if self._fd >= first_spare() and not make_room():
            raise OutOfDescriptors(errno.EMFILE, os.strerror(errno.EMFILE), path)

    def fileno(self) -> int:
        return self._fd

    def __del__(self) -> None:
        fd = getattr(self, "_fd", -1)
        if fd >= 0:
            self._fd = -1
            self._files.close(fd)
