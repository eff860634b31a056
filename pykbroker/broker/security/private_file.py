"""Writes small files with secrets atomically, readable only by their owner from the moment of creation."""

import os

from pykbroker.system.processes import create_private

_PRIVATE = 0o600
_NEW = os.O_WRONLY | os.O_CREAT | os.O_EXCL


def write(path: str, content: bytes, *, mode: int = _PRIVATE) -> None:
    """Creates or replaces the file at `path` atomically. Raises OSError."""
    temporary = f"{path}.tmp"
    # Do not reuse a leftover temporary file, because other users may be able to read it.
    if os.path.lexists(temporary):
        os.unlink(temporary)
    descriptor = create_private(temporary) if mode == _PRIVATE else os.open(temporary, _NEW, mode)
    with open(descriptor, "wb") as file:
        file.write(content)
    os.replace(temporary, path)
