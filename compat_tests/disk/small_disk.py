"""File systems in a private mount namespace, such as a disk of a few megabytes that tests can fill."""

import shlex
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from tests.support.brokers import ROOT


class SmallDisk:
    """The disk at `path`. Only commands that are prefixed with `launcher` can see it."""

    def __init__(self, holder: int, path: Path) -> None:
        self.path = path
        self.launcher = ("nsenter", f"--target={holder}", "--mount", f"--wd={ROOT}", "--")
        self.seen = Path(f"/proc/{holder}/root") / path.relative_to("/")

    def fill(self, most: int = 1 << 40) -> None:
        """Grows a filler file to `most` bytes, or until the disk is full."""
        with (self.seen / "filler").open("ab", buffering=0) as filler:
            try:
                while filler.tell() < most:
                    filler.write(bytes(4096))
            except OSError:
                return

    def make_room(self) -> None:
        (self.seen / "filler").unlink()


def small_disk(path: Path, megabytes: int) -> AbstractContextManager[SmallDisk]:
    return mounted(path, "tmpfs", f"size={megabytes}m")


@contextmanager
def mounted(path: Path, kind: str, options: str) -> Iterator[SmallDisk]:
    """Mounts a disk at the new directory `path`. Raises OSError if this user may not mount."""
    path.mkdir()
    mount = shlex.join(["mount", "-t", kind, "-o", options, kind, str(path)]) + " && echo mounted && exec cat"
    holder = subprocess.Popen(
        ["unshare", "--mount", "sh", "-c", mount],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    )
    with holder:
        assert holder.stdin is not None
        assert holder.stdout is not None
        try:
            if holder.stdout.readline() != b"mounted\n":
                raise PermissionError("this user may not mount a disk")
            yield SmallDisk(holder.pid, path)
        finally:
            holder.stdin.close()


def lack() -> str | None:
    """Returns why this machine cannot mount such a disk, or None if it can."""
    try:
        with tempfile.TemporaryDirectory() as folder, small_disk(Path(folder) / "disk", megabytes=1):
            return None
    except OSError as error:
        return f"it takes root, and unshare of util-linux: {error}"
