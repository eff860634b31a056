"""Writes small files with secrets atomically, readable only by their owner from the moment of creation."""

import os

from pykbroker.system.processes import create_private

_PRIVATE = 0o600
_NEW = os.O_WRONLY | os.O_CREAT | os.O_EXCL


def write(path: str, content: bytes, *, mode: int = _PRIVATE) -> None:
    """Raises OSError."""
    temporary = f"{path}.tmp"
    if os.path.lexists(temporary):  # a leftover file may be readable by other users
        os.unlink(temporary)
    descriptor = create_private(temporary) if mode == _PRIVATE else os.open(temporary, _NEW, mode)
    with open(descriptor, "wb") as file:
        file.write(content)
    os.replace(temporary, path)
