"""The folders in which the processes of one user find each other."""

import errno
import os
import stat
import sys
from contextlib import suppress
from zlib import crc32

from pykbroker.system.terminal import data_home

VARIABLE = "PYKBROKER_RUNTIME_DIR"
_MACHINE_ID = "/etc/machine-id"
# TMPDIR and XDG_RUNTIME_DIR are not used, because they differ between a terminal, an IDE and a service.
_TEMPORARY = "/tmp"
_SHARED_MEMORY = "/dev/shm"  # writable in a container whose root is read-only


def runtime_folder() -> str:
    """Returns the user's runtime folder, and creates it if necessary. Raises OSError."""
    chosen = os.environ.get(VARIABLE)
    if sys.platform == "win32":
        path = chosen or os.path.join(os.environ.get("LOCALAPPDATA") or os.path.expanduser("~"), "pykbroker-running")
        os.makedirs(path, exist_ok=True)
    else:
        path = chosen or _own_folder(_SHARED_MEMORY if _needs_shared_memory() else _TEMPORARY)
        os.makedirs(path, 0o700, exist_ok=True)
        _check_private(path)
    return path


def members_folder() -> str:
    """Returns the folder with the processes and containers of group members, which may not exist. Raises OSError."""
    return f"{runtime_folder()}/members"


def members_prefix(cluster_id: str) -> str:
    """Returns the start of the names of a cluster's files in members_folder()."""
    return f"{cluster_id.encode()[:32].hex()}-"


def read_only_folder() -> str | None:
    """Returns the usual runtime folder if this process can only read it, and so uses another. Raises OSError.

    A command in a sandbox finds the brokers outside of the sandbox there.
    """
    if os.environ.get(VARIABLE) or not _needs_shared_memory():
        return None
    _check_private(path := _own_folder(_TEMPORARY))
    return path


def _own_folder(parent: str) -> str:
    user = 0
    if sys.platform != "win32":  # mypy understands this check only in a statement
        user = os.getuid()
    return f"{parent}/pykbroker.{user}"


def _needs_shared_memory() -> bool:
    if sys.platform == "linux":
        usual = _own_folder(_TEMPORARY)
        with suppress(OSError):  # the usual folder reports its own error
            flags = os.statvfs(usual if os.path.exists(usual) else _TEMPORARY).f_flag
            return bool(flags & os.ST_RDONLY) and os.access(_SHARED_MEMORY, os.W_OK)
    return False


def _check_private(path: str) -> None:
    if not stat.S_ISDIR(os.lstat(path).st_mode) or not is_private(path):
        raise PermissionError(errno.EACCES, "not a folder that only this user may write to", path)


def is_private(path: str) -> bool:
    """Returns whether only this user may write to the path. Windows keeps a user's folders private. Raises OSError."""
    status = os.stat(path)
    return sys.platform == "win32" or (status.st_uid == os.getuid() and not status.st_mode & 0o022)


def private_home() -> str | None:
    """Returns the folder for what `pykbroker up` keeps outside of a checkout, or None without a home directory."""
    path = os.path.expanduser(os.path.join(data_home(), "pykbroker-private"))
    return None if path.startswith("~") else os.path.abspath(path)


def lasting_folder() -> str | None:
    """Returns the counterpart of the runtime folder that no system cleans, or None. It may not exist."""
    if (home := private_home()) is None:
        return None
    # Brokers with another runtime folder stay apart, and so do those of machines that share the home directory.
    key = os.fsencode(os.environ.get(VARIABLE, ""))
    if os.access(_MACHINE_ID, os.R_OK):
        with open(_MACHINE_ID, "rb") as file:
            key += file.read()
    return os.path.join(home, f"running-{crc32(key):08x}")
