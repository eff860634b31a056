"""The Unix socket or port file in the data directory, through which `pykbroker cluster` reaches the supervisor.

Only its owner can use it. It is a socket on Linux. On other systems it holds a loopback port and a secret.
"""

import os
import socket
import stat
from collections.abc import Iterator
from contextlib import contextmanager

from pykbroker.system.processes import unix_socket, uses_linux_features
from pykbroker.workbench.supervisor import port_file

NAME = "console.sock"
_BACKLOG = 16
_SOCKETS = "/proc/net/unix"
# The flag __SO_ACCEPTCON in /proc/net/unix, which marks a listening socket.
_LISTENS = "00010000"
# Maximum length of a socket path (sun_path), without its terminating zero.
_MAX_PATH = 107


def offer(directory: str) -> tuple[socket.socket, port_file.Handshake | None]:
    """Creates the supervisor's listener: a Unix socket on Linux, otherwise a port with a handshake. Raises OSError."""
    if uses_linux_features():
        return listen(directory), None
    remove(directory)
    return port_file.listen(os.path.join(directory, NAME))


def listen(directory: str) -> socket.socket:
    """Listens on a Unix socket that only its owner can use (0600). Replaces a stale socket. Raises OSError."""
    with _short(directory) as path:
        if os.path.lexists(path):
            os.unlink(path)
        made = unix_socket()
        try:
            made.bind(path)
            # Restrict access before listen(), so that no other user can connect in between.
            os.chmod(path, 0o600)
            made.listen(_BACKLOG)
        except OSError:
            made.close()
            raise
        return made


def connect(directory: str) -> socket.socket:
    """Connects to the supervisor. Raises OSError: FileNotFoundError or ConnectionRefusedError if none is running."""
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
    """Returns whether a supervisor is running on `directory`."""
    try:
        connect(directory).close()
    except OSError:
        return False
    return True


def listening() -> list[str]:
    """Returns the data directories of all supervisors on this machine, except those with long or relative paths."""
    # psutil also lists Unix sockets, but drops a path that contains a space.
    try:
        with open(_SOCKETS, "rb") as file:
            rows = [os.fsdecode(line).rstrip("\n").split(maxsplit=7) for line in file]
    except OSError:
        return []
    paths = {row[7] for row in rows if len(row) > 7 and row[3] == _LISTENS}
    found = (path.removesuffix(f"/{NAME}") for path in paths if path.endswith(f"/{NAME}"))
    return sorted(path for path in found if os.path.isabs(path) and not path.startswith("/proc/"))


def remove(directory: str) -> None:
    """Removes the socket or port file, if it exists. Raises OSError."""
    path = os.path.join(directory, NAME)
    if os.path.lexists(path):
        os.unlink(path)


@contextmanager
def _short(directory: str) -> Iterator[str]:
    """Yields a path to the socket that fits into a socket address, even if the directory's path is long."""
    path = os.path.join(directory, NAME)
    if len(os.fsencode(path)) <= _MAX_PATH:
        yield path
        return
    fd = os.open(directory, os.O_RDONLY)
    try:
        yield f"/proc/self/fd/{fd}/{NAME}"
    finally:
        os.close(fd)
