"""Chooses the fastest location for temporary data."""

import os
import shutil
import sys
import tempfile
from contextlib import suppress

IN_MEMORY = "/dev/shm" if sys.platform == "linux" else None
ROOM = 2 << 30  # bytes that must be free in /dev/shm; a container's default 64 MiB is too small for a test


def make_scratch_folder(prefix: str) -> str:
    """Creates a private temporary folder, in /dev/shm if that has room and TMPDIR is not set. Raises OSError."""
    is_chosen = os.environ.get("TMPDIR") or tempfile.gettempdir() != "/tmp"
    if IN_MEMORY and not is_chosen:
        with suppress(OSError):  # /dev/shm is missing or read-only in some sandboxes
            if shutil.disk_usage(IN_MEMORY).free >= ROOM:
                return tempfile.mkdtemp(prefix=prefix, dir=IN_MEMORY)
    return tempfile.mkdtemp(prefix=prefix)
