"""A file system that loses all unsynced file contents and directory entries in a power failure."""

import os
from pathlib import Path

from pykbroker.broker.log.files import Files


class PowerCut(Files):
    """Keeps exactly the file contents and directory entries that the last fsync saw."""

    def __init__(self) -> None:
        self._contents: dict[int, bytes] = {}
        self._names: dict[str, dict[str, int]] = {}
        # Unlinked files are kept open, so that the system does not reuse their inode numbers.
        self._nameless: list[int] = []

    def unlink(self, path: str) -> None:
        self._hold(path)
        super().unlink(path)

    def rename(self, old: str, new: str) -> None:
        self._hold(new)
        super().rename(old, new)

    def _hold(self, path: str) -> None:
        if os.path.exists(path):
            self._nameless.append(os.open(path, os.O_RDONLY))

    def fsync(self, fd: int) -> None:
        stat = os.fstat(fd)
        self._contents[stat.st_ino] = os.pread(fd, stat.st_size, 0)

    def fsync_directory(self, path: str) -> None:
        self._names[path] = {entry.name: entry.inode() for entry in os.scandir(path) if entry.is_file()}

    def cut(self, directory: Path) -> None:
        """Simulates a power failure, leaving only durable data in `directory`."""
        durable = self._names.get(str(directory), {})
        for path in directory.iterdir():
            path.unlink()
        for name, inode in durable.items():
            (directory / name).write_bytes(self._contents.get(inode, b""))
        for fd in self._nameless:
            os.close(fd)
        self._nameless.clear()
