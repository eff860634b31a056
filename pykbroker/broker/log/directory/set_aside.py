"""Renames the directories of deleted and stray logs, and removes the deleted ones later.

Windows cannot rename a directory with an open file in it, so the files are then moved one by one. Until all files have
moved, a marker file in the old directory keeps the next startup from loading that directory as a log.

overlayfs cannot rename a directory of an image's layer (EXDEV). That move never has to wait, so one journal in the log
directory covers it, and the next start finishes it before any log is loaded. With a marker, a crash could leave an
empty directory, which looks like a log that has lost its records.
"""

import errno
import os
from contextlib import suppress

from pykbroker import system
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.log.files import Files, sync_path
from pykbroker.broker.log.held_files import FileHeld, HeldForNow, without_waiting
from pykbroker.clock import Clock
from pykbroker.ids import TopicPartition
from pykbroker.isolation.unpatched import exists, real_os
from pykbroker.system.paths import native

MARK = "set-aside"
_MAX_PASSES = 5  # the cleaner's or a flush's thread can still create a file in the old directory


class SetAside:
    """Renames and removes the directories of deleted and stray logs. All methods may raise OSError."""

    def __init__(self, files: Files, clock: Clock) -> None:
        self._files = files
        self._clock = clock
        # The renamed directories of deleted logs, as (removal time in monotonic seconds, path).
        self.doomed: list[tuple[float, str]] = []
        # Directories whose files have not all moved yet: old path → (new path, file.delete.delay.ms).
        self._unfinished: dict[str, tuple[str, int]] = {}

    def move(self, path: str, target: str, delay_ms: int = 0) -> None:
        try:
            with without_waiting():
                rename_log(self._files, path, target)
        except FileHeld:
            self._mark(path, target)
            self._unfinished[path] = target, delay_ms
            self._move_unlocked_files(path)
        else:
            self._moved(target, delay_ms)

    def resume(self, path: str, tp: TopicPartition) -> bool:
        """Resumes moving a log's files out of `path`, if the broker's previous run left that unfinished.

        Returns whether `path` had the marker file that indicates such a move.
        """
        if not (system.FILES_CAN_BE_HELD and exists(native(f"{path}/{MARK}"))):
            return False
        name = os.path.basename(self._files.read_bytes(f"{path}/{MARK}").decode(errors="replace"))
        if log_dir.is_deleted_directory(name):
            # Use a new name, because this startup removes the directory that the files were being moved to.
            name = log_dir.deleted_name(tp)
        elif not name.endswith(log_dir.STRAY_SUFFIX):
            name = log_dir.stray_name(tp)  # the marker is corrupt, so keep the data as a stray log
        self._unfinished[path] = os.path.join(os.path.dirname(path), name), 0
        self._move_unlocked_files(path)
        return True

    def claim(self, path: str) -> None:
        """Frees `path` for a new log. Raises HeldForNow if files of an earlier log cannot be moved yet."""
        if not self._move_unlocked_files(path):
            raise HeldForNow(errno.EACCES, "Another program has a file of an earlier log open", path)

    def retry(self, log_directory: str) -> None:
        for path in list(self._unfinished):
            if path == os.path.join(log_directory, os.path.basename(path)):
                self._move_unlocked_files(path)

    def _move_unlocked_files(self, path: str) -> bool:
        """Moves all files that are not locked. Returns True if no file of an earlier log is left at `path`."""
        if path not in self._unfinished:
            return True
        target, delay_ms = self._unfinished[path]
        if os.path.isdir(native(path)) and not self._move_files(path, target):
            return False
        del self._unfinished[path]
        self._moved(target, delay_ms)
        return True

    def remove_due(self, now: float) -> None:
        """Removes the directories that are due. Runs in a thread. A directory with a locked file is retried later."""
        for entry in [entry for entry in self.doomed if entry[0] <= now]:
            self._files.remove_tree(entry[1])
            if not (system.FILES_CAN_BE_HELD and exists(native(entry[1]))):
                self.doomed.remove(entry)

    def _move_files(self, path: str, target: str) -> bool:
        files = self._files
        files.make_directory(target)
        for name in real_os.listdir(native(path)):
            try:
                if name != MARK and files.is_free(f"{path}/{name}"):
                    files.rename(f"{path}/{name}", f"{target}/{name}")
            except (FileHeld, FileNotFoundError):
                continue  # another program just opened the file, or the cleaner's thread deleted it
        if (
            set(real_os.listdir(native(path))) - {MARK}
            or not files.is_free(path)
            or not files.discard(f"{path}/{MARK}")
        ):
            return False
        files.remove_tree(path)
        if exists(native(path)):
            self._mark(path, target)
            return False
        return True

    def _mark(self, path: str, target: str) -> None:
        self._files.overwrite(f"{path}/{MARK}", os.path.basename(target).encode())
        sync_path(self._files, f"{path}/{MARK}")

    def _moved(self, target: str, delay_ms: int) -> None:
        if log_dir.is_deleted_directory(target):
            self.doomed.append((self._clock.monotonic() + delay_ms / 1000, target))


def rename_log(files: Files, path: str, target: str) -> None:
    """Renames `path` within its log directory. A deleted log may be removed instead. Raises OSError."""
    try:
        files.rename(path, target)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        parent, name = os.path.split(path)
        finish_rename(files, parent)  # the journal of a failed move must not be overwritten
        files.write_atomically(f"{parent}/{log_dir.RENAME_JOURNAL}", os.fsencode(f"{name}/{os.path.basename(target)}"))
        finish_rename(files, parent)


def finish_rename(files: Files, parent: str) -> None:
    """Carries out the journal of the log directory `parent`, if there is one. Raises OSError."""
    journal = f"{parent}/{log_dir.RENAME_JOURNAL}"
    if not exists(native(journal)):
        return
    names = os.fsdecode(files.read_bytes(journal)).split("/")
    if len(names) != 2 or not all("-" in name and name.isprintable() for name in names):
        raise OSError(errno.EINVAL, "the file is damaged: delete it", journal)
    path, target = (f"{parent}/{name}" for name in names)
    # Moving a deleted log's files would copy all of them out of the layer.
    _vacate(files, path, None if log_dir.is_deleted_directory(target) else target)
    files.fsync_directory(parent)
    files.unlink(journal)
    files.fsync_directory(parent)  # a journal that reappears would apply to a new log of the same name


def _vacate(files: Files, path: str, target: str | None) -> None:
    """Removes the directory `path`. With a `target`, moves its content there first."""
    for _ in range(_MAX_PASSES):
        if not exists(native(path)):
            return
        if target is not None:
            _move_content(files, path, target)
        files.remove_tree(path)
    if exists(native(path)):
        raise OSError(errno.ENOTEMPTY, "the directory can be neither renamed nor removed", path)


def _move_content(files: Files, path: str, target: str) -> None:
    files.make_directory(target)
    files.fsync_directory(os.path.dirname(target))
    for entry in list(real_os.scandir(native(path))):
        old, new = f"{path}/{entry.name}", f"{target}/{entry.name}"
        if entry.is_dir(follow_symlinks=False):
            _move_content(files, old, new)
        else:
            with suppress(FileNotFoundError):  # the cleaner's thread has deleted it
                files.rename(old, new)
    files.fsync_directory(target)
