"""The file system for data that need not survive a power cut, such as a test's."""

from pykbroker import system
from pykbroker.broker.log.files import Files
from pykbroker.isolation.unpatched import exists, remove_tree
from pykbroker.system.paths import native


class UnsyncedFiles(Files):
    """A file system that never calls fsync. A node that uses it commits its metadata without a worker thread."""

    is_durable = False

    def fsync(self, fd: int) -> None:
        return

    def fsync_directory(self, path: str) -> None:
        return

    def remove_tree(self, path: str) -> None:
        remove_tree(native(path))
        if system.FILES_CAN_BE_HELD and exists(native(path)):
            super().remove_tree(path)  # also removes read-only files
