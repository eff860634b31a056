"""Starts another Python, and creates the private files and sockets that one user's processes share."""

import errno
import os
import socket
import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

if sys.platform == "win32":
    import _winapi
    import ctypes
    import msvcrt
    from ctypes import wintypes

    from pykbroker.system.paths import native

    # An SDDL ACL with no inheritance and full access for the system, the administrators and the owner.
    _OWNER_ONLY = "D:P(A;;FA;;;SY)(A;;FA;;;BA)(A;;FA;;;OW)"
    _SDDL_REVISION, _CREATE_NEW, _SHARE_READ = 1, 1, 1

    class _SecurityAttributes(ctypes.Structure):
        _fields_ = (("size", wintypes.DWORD), ("descriptor", wintypes.LPVOID), ("is_inherited", wintypes.BOOL))

    def detached_python(environ: Mapping[str, str]) -> tuple[str, dict[str, Any]]:
        """Returns the Python executable and Popen options for a child that ignores Ctrl-C and outlives this window."""
        # A venv's python.exe is a launcher whose child has a different pid, so start the real Python directly.
        real = getattr(sys, "_base_executable", sys.executable)
        if real != sys.executable:
            environ = {**environ, "__PYVENV_LAUNCHER__": sys.executable}
        return real, {"env": environ, "creationflags": _winapi.CREATE_NO_WINDOW | _winapi.CREATE_NEW_PROCESS_GROUP}

    def create_private(path: str) -> int:
        """Creates a file that other users cannot open, and returns a descriptor for writing. Raises OSError."""
        convert = ctypes.WinDLL("advapi32", use_last_error=True).ConvertStringSecurityDescriptorToSecurityDescriptorW
        descriptor = wintypes.LPVOID()
        if not convert(_OWNER_ONLY, _SDDL_REVISION, ctypes.byref(descriptor), None):
            raise ctypes.WinError(ctypes.get_last_error())
        kernel = ctypes.WinDLL("kernel32", use_last_error=True)
        kernel.CreateFileW.restype = ctypes.c_ssize_t
        try:
            rights = ctypes.byref(_SecurityAttributes(ctypes.sizeof(_SecurityAttributes), descriptor, False))
            handle = kernel.CreateFileW(native(path), _winapi.GENERIC_WRITE, _SHARE_READ, rights, _CREATE_NEW, 0, None)
            if handle == -1:
                raise ctypes.WinError(ctypes.get_last_error())
        finally:
            kernel.LocalFree(descriptor)
        return msvcrt.open_osfhandle(handle, os.O_WRONLY | os.O_NOINHERIT)

    def unix_socket() -> socket.socket:
        raise OSError(errno.EAFNOSUPPORT, "Python has no unix sockets on Windows")

else:

    def unix_socket() -> socket.socket:
        return socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)

    def detached_python(environ: Mapping[str, str]) -> tuple[str, dict[str, Any]]:
        """Returns the Python executable and Popen options for a child that gets no signals from this terminal."""
        return sys.executable, {"env": environ, "start_new_session": True}

    def create_private(path: str) -> int:
        """Creates a file that other users cannot open, and returns a descriptor for writing. Raises OSError."""
        return os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)


def descriptors_below(folders: Iterable[str]) -> list[int]:
    """Returns this process's descriptors of files in `folders`, including deleted files. Empty except on Linux."""
    prefixes = tuple(os.path.join(os.path.realpath(folder), "") for folder in folders)
    descriptors = []
    for number in os.listdir("/proc/self/fd") if os.path.isdir("/proc/self/fd") else ():
        with suppress(FileNotFoundError):  # The descriptor that listdir() itself used is listed, but is already closed.
            if os.readlink(f"/proc/self/fd/{number}").startswith(prefixes):
                descriptors.append(int(number))
    return descriptors


def uses_linux_features() -> bool:
    """Returns whether to use fork, unix sockets and /proc: only on Linux, and not if PYKBROKER_SPAWN is set."""
    return sys.platform == "linux" and not os.environ.get("PYKBROKER_SPAWN")
