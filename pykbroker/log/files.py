"""The seam to the file system: every call that the log makes, so that a test can lose, tear or fail any of them."""

import errno
import os
import shutil
from contextlib import suppress

from pykbroker import system
from pykbroker.log.descriptors import SHORTAGE, first_spare, make_room, open_descriptor
from pykbroker.log.held_files import HeldForNow, briefly, insisting, report, try_again, without_waiting
from pykbroker.system.paths import native

Buffer = bytes | bytearray | memoryview
# The whole new content of a held file, which readers take in its place.
PENDING = ".pending"


class Files:
    """The operating system itself. Methods raise OSError and nothing else, FileHeld where another program is in the way
    (held_files)."""

    def open(self, path: str, flags: int = os.O_RDWR | os.O_CREAT) -> int:
        return _open(path, flags)

    def close(self, fd: int) -> None:
        os.close(fd)

    def size(self, fd: int) -> int:
        return os.fstat(fd).st_size

    def size_of(self, path: str) -> int:
        return os.stat(native(path)).st_size

    def pread(self, fd: int, length: int, position: int) -> bytes:
        return system.read_at(fd, length, position)

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        return system.write_at(fd, data, position)

    def truncate(self, fd: int, length: int) -> None:
        system.truncate(fd, length)

    def make_sparse(self, fd: int) -> None:
        """What is never written of it takes no room."""
        system.make_sparse(fd)

    def fsync(self, fd: int) -> None:
        system.sync_file(fd)

    def fsync_directory(self, path: str) -> None:
        system.sync_directory(path)

    def rename(self, old: str, new: str) -> None:
        """A file, also over another one, or a directory: Windows refuses that while anything in it is open."""
        try:
            system.replace(old, new)
        except PermissionError as error:
            try_again(lambda: system.replace(old, new), new if os.path.exists(native(new)) else old, error)

    def unlink(self, path: str) -> None:
        """Removes a file that may be gone already."""
        if (pending := newest(path)) != path:
            self.unlink(pending)
        try:
            _delete(path)
        except PermissionError as error:
            try_again(lambda: _delete(path), path, error)

    def is_free(self, *paths: str) -> bool:
        """Whether all of the files that exist can be renamed and deleted now. Does not wait."""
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
        """Removes a file that does no harm if it stays. False: another program holds it."""
        if not self.is_free(path):
            return False
        try:
            self.unlink(path)
        except HeldForNow:
            return False
        return True

    def make_directory(self, path: str) -> bool:
        """Makes a directory that may be there already, in one that is. True: it is new."""
        try:
            os.mkdir(native(path))
        except FileExistsError:
            if not os.path.isdir(native(path)):
                raise
            return False
        return True

    def remove_tree(self, path: str) -> None:
        """A directory with all its files. What cannot be removed stays: nobody waits for it."""
        if system.FILES_CAN_BE_HELD:
            # On Windows rmtree leaves read-only files, such as the snapshots that Kafka wrote.
            for folder, _, names in os.walk(native(path)):
                for name in names:
                    with suppress(OSError):
                        system.delete(os.path.join(folder, name))
        shutil.rmtree(native(path), ignore_errors=True)

    def set_modified(self, path: str, time_ns: int) -> None:
        """The time of last modification, since 1970."""
        os.utime(native(path), ns=(time_ns, time_ns))

    def read_bytes(self, path: str) -> bytes:
        """Of a file that nobody writes meanwhile. A start reads thousands of small ones, for which pathlib is slow."""
        fd = _open(newest(path), os.O_RDONLY)
        try:
            size = os.fstat(fd).st_size
            data = os.read(fd, size)
            while len(data) < size and (more := os.read(fd, size - len(data))):
                data += more
            return data
        except OSError as error:
            error.filename = path  # of reading, unlike of opening, Python does not tell it
            raise
        finally:
            os.close(fd)

    def overwrite(self, path: str, data: bytes) -> None:
        """One write over a small file that is no longer than `data`: a killed process leaves the old one or the new,
        and unlike a rename it waits for no journal."""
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
        """Kafka's way for checkpoints: written to path.tmp, synced, renamed over, the directory synced.

        Without `sync` a power cut may leave an empty file, a killed process never does. While another program holds
        the file, the content stays in path.pending until the next write: see newest().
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
        """Every write passes through the pending name, so a pending file is never older than the file itself."""
        pending = path + PENDING
        with insisting():
            self.rename(temporary, pending)
        with suppress(HeldForNow), briefly():
            self.rename(pending, path)


def newest(path: str) -> str:
    """Where the last content is that write_atomically() was given for `path`."""
    return path + PENDING if system.FILES_CAN_BE_HELD and os.path.exists(native(path + PENDING)) else path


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
    """pwrite until everything is written: a full disk or a signal may shorten a single call."""
    written = files.pwrite(fd, data, position)
    if written == len(data):
        return
    view = memoryview(data)
    while written < len(view):
        written += files.pwrite(fd, view[written:], position + written)


def sync_path(files: Files, path: str) -> None:
    """fsync of a file that may have been deleted meanwhile. Safe in a thread. Raises OSError."""
    try:
        fd = files.open(newest(path), os.O_RDWR)
    except FileNotFoundError:
        return
    except HeldForNow as error:
        raise HeldShut(error.errno, error.strerror, path) from error
    try:
        files.fsync(fd)
    finally:
        files.close(fd)


class OutOfDescriptors(OSError):
    """A segment cannot be opened now; nothing is wrong with it."""


class HeldShut(HeldForNow):
    """Another program keeps the broker from opening a segment or syncing a file; the log is unchanged."""


class LogFile:
    """An open file that closes when nobody holds it any more: a segment may go while a response still reads it."""

    __slots__ = ("_fd", "_files", "path")

    def __init__(self, files: Files, path: str) -> None:
        """One that has gone must not come back empty. Raises OSError."""
        self._files = files
        self.path = path
        try:
            self._fd = files.open(path, os.O_RDWR)
        except HeldForNow as error:
            raise HeldShut(error.errno, error.strerror, path) from error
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
