"""The unix socket or port file in the data directory, by which `pykbroker cluster` talks to its owner's console."""

import os
import socket
import stat
from collections.abc import Iterator
from contextlib import contextmanager

from pykbroker.supervisor import port_file
from pykbroker.system.processes import unix_socket, uses_linux_features

NAME = "console.sock"
_BACKLOG = 16
_SOCKETS = "/proc/net/unix"
# Of its flags: __SO_ACCEPTCON.
_LISTENS = "00010000"
# Of sun_path, with the zero at its end.
_MAX_PATH = 107


def offer(directory: str) -> tuple[socket.socket, port_file.Handshake | None]:
    """The console's listener as this system has it; a unix socket needs no handshake. Raises OSError."""
    if uses_linux_features():
        return listen(directory), None
    remove(directory)
    return port_file.listen(os.path.join(directory, NAME))


def listen(directory: str) -> socket.socket:
    """For the owner alone (0600). One that an earlier console left is replaced: it is known to be gone.

    Raises OSError.
    """
    with _short(directory) as path:
        if os.path.lexists(path):
            os.unlink(path)
        made = unix_socket()
        try:
            made.bind(path)
            # Before listen(): nobody can have connected yet.
            os.chmod(path, 0o600)
            made.listen(_BACKLOG)
        except OSError:
            made.close()
            raise
        return made


def connect(directory: str) -> socket.socket:
    """Raises OSError: FileNotFoundError or ConnectionRefusedError when no console runs on `directory`."""
    file = os.path.join(directory, NAME)
    if not stat.S_ISSOCK(os.stat(file).st_mode):
        return port_file.connect(file)
    with _short(directory) as path:
        made = unix_socket()
        try:
            made.connect(path)
        except OSError:
            made.close()
            raise
        return made


def is_answered(directory: str) -> bool:
    """Whether a console runs on `directory`."""
    try:
        connect(directory).close()
    except OSError:
        return False
    return True


def listening() -> list[str]:
    """Directories of the consoles on this machine, whoever's they are; those that lie deep are not known."""
    try:
        with open(_SOCKETS, encoding="utf-8", errors="surrogateescape") as file:
            rows = [line.rstrip("\n").split(maxsplit=7) for line in file]
    except OSError:
        return []
    paths = {row[7] for row in rows if len(row) > 7 and row[3] == _LISTENS}
    found = (path.removesuffix(f"/{NAME}") for path in paths if path.endswith(f"/{NAME}"))
    return sorted(path for path in found if not path.startswith("/proc/"))


def remove(directory: str) -> None:
    """Raises OSError."""
    path = os.path.join(directory, NAME)
    if os.path.lexists(path):
        os.unlink(path)


@contextmanager
def _short(directory: str) -> Iterator[str]:
    """A path of the socket that fits into an address, however deep the directory lies."""
    path = os.path.join(directory, NAME)
    if len(os.fsencode(path)) <= _MAX_PATH:
        yield path
        return
    fd = os.open(directory, os.O_RDONLY)
    try:
        yield f"/proc/self/fd/{fd}/{NAME}"
    finally:
        os.close(fd)
