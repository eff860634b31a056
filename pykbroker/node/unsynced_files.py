"""The file system for data that need not survive a power cut, such as a test's."""

from pykbroker.log.files import Files


class UnsyncedFiles(Files):
    """A file system that never calls fsync. A node that uses it commits its metadata without a worker thread."""

    is_durable = False

    def fsync(self, fd: int) -> None:
        return

    def fsync_directory(self, path: str) -> None:
        return
