"""The disk of one run of a node: the model of tests/crash, with simulated modification times and a full directory."""

import errno
import os
import shutil
import time
from pathlib import Path
from random import Random

from pykbroker.broker.log.files import Buffer
from tests.crash.broker.disk import Disk, after_power_failure
from tests.crash.faulty_files import Folder
from tests.support.descriptors import path_of


class NodeDisk(Disk):
    def __init__(self, root: Path, cached: Folder | None = None) -> None:
        super().__init__(root, cached)
        self.full_directory: str | None = None

    def open(self, path: str, flags: int = os.O_RDWR | os.O_CREAT) -> int:
        is_new = not os.path.exists(path)
        fd = super().open(path, flags)
        if is_new:
            _touch(fd)
        return fd

    def pwrite(self, fd: int, data: Buffer, position: int) -> int:
        if self.full_directory is not None and path_of(fd).startswith(self.full_directory):
            super().pwrite(fd, bytes(data)[: len(data) // 2], position)
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        written = super().pwrite(fd, data, position)
        _touch(fd)
        return written

    def truncate(self, fd: int, length: int) -> None:
        super().truncate(fd, length)
        _touch(fd)

    def close(self, fd: int) -> None:
        if fd in self._open:  # an object of an ended process may be collected after its descriptor was reused
            super().close(fd)

    def after_exit(self) -> NodeDisk:
        """Returns the disk for the next process. Unsynced changes are still unsynced."""
        for fd in list(self._open):
            self.close(fd)
        return NodeDisk(self.root, self._tree)

    def after_power_failure(self, random: Random) -> NodeDisk:
        shutil.rmtree(self.root)
        after_power_failure(self._tree, self.root, random)
        return fresh_disk(self.root)

    def replaced(self) -> NodeDisk:
        shutil.rmtree(self.root)
        self.root.mkdir()
        return NodeDisk(self.root)


def fresh_disk(root: Path) -> NodeDisk:
    """Returns a disk on which all files in `root` are durable, and were modified just now."""
    for path in root.rglob("*"):
        _touch(path)
    return NodeDisk(root)


def _touch(file: int | Path) -> None:
    now = time.time_ns()
    os.utime(file, ns=(now, now))
