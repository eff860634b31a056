"""Windows calls for renaming open files and for sparse files."""

import ctypes
import msvcrt
import os
import struct
import sys
from ctypes import wintypes
from typing import Final

from pykbroker.system.paths import native

assert sys.platform == "win32"  # also makes the type checker skip this module on other systems

# The errors for a file that another program has open: ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION and
# ERROR_LOCK_VIOLATION.
_HELD: Final = frozenset((5, 32, 33))
_DELETE: Final = 0x10000  # the DELETE access right, which renaming also needs
_SHARE_ALL: Final = 0x7
_OPEN_EXISTING: Final = 3
_ALSO_DIRECTORIES: Final = 0x02000000
_INVALID: Final = wintypes.HANDLE(-1).value
_END_OF_FILE, _RENAME = 6, 22  # values of Windows' FILE_INFO_BY_HANDLE_CLASS enum
# Rename flags: replace an existing file, even if it is open (POSIX semantics) or read-only.
_REPLACE: Final = 0x1 | 0x2 | 0x40
_SET_SPARSE: Final = 0x900C4

_kernel = ctypes.WinDLL("kernel32", use_last_error=True)
_kernel.CreateFileW.argtypes = (
    wintypes.LPCWSTR,
    *(wintypes.DWORD,) * 2,
    wintypes.LPVOID,
    *(wintypes.DWORD,) * 2,
    wintypes.HANDLE,
)
_kernel.CreateFileW.restype = wintypes.HANDLE
_kernel.CloseHandle.argtypes = (wintypes.HANDLE,)
_kernel.SetFileInformationByHandle.argtypes = (wintypes.HANDLE, ctypes.c_int, wintypes.LPVOID, wintypes.DWORD)
_kernel.DeviceIoControl.argtypes = (
    wintypes.HANDLE,
    wintypes.DWORD,
    *(wintypes.LPVOID, wintypes.DWORD) * 2,
    wintypes.LPDWORD,
    wintypes.LPVOID,
)


def _last_error(path: str | None = None) -> OSError:
    code = ctypes.get_last_error()
    return OSError(None, ctypes.FormatError(code), path, code)


def is_held(error: OSError) -> bool:
    """Returns whether `error` may be due to another program having the file open, so that a retry may succeed."""
    return error.winerror in _HELD


def _open_to_move(path: str) -> int:
    """Opens a file or directory with the access right to rename or delete it. Returns the handle. Raises OSError."""
    handle = _kernel.CreateFileW(native(path), _DELETE, _SHARE_ALL, None, _OPEN_EXISTING, _ALSO_DIRECTORIES, None)
    if handle == _INVALID:
        raise _last_error(path)
    return int(handle)


def check_free(path: str) -> None:
    """Raises OSError if the file cannot be renamed or deleted now."""
    _kernel.CloseHandle(_open_to_move(path))


def replace(old: str, new: str) -> None:
    """Renames a file, and replaces `new` even if that is open in shared mode. Raises OSError."""
    try:
        os.replace(native(old), native(new))
    except PermissionError:
        if not _replace_shared(old, new):
            raise


def _replace_shared(old: str, new: str) -> bool:
    """Renames with POSIX semantics. Returns false if that fails or the file system does not support it."""
    try:
        handle = _open_to_move(old)
    except OSError:
        return False
    try:
        name = native(new).encode("utf-16-le")
        head = struct.pack("@IPI", _REPLACE, 0, len(name))  # the fixed-size fields of Windows' FILE_RENAME_INFO
        info = ctypes.create_string_buffer(head + name + b"\0\0")
        return bool(_kernel.SetFileInformationByHandle(handle, _RENAME, info, len(info)))
    finally:
        _kernel.CloseHandle(handle)


def truncate(fd: int, length: int) -> None:
    """Sets the file's length without writing zeros, which os.ftruncate() does when it extends a file.

    Raises OSError.
    """
    end = ctypes.c_longlong(length)
    handle = msvcrt.get_osfhandle(fd)
    if not _kernel.SetFileInformationByHandle(handle, _END_OF_FILE, ctypes.byref(end), ctypes.sizeof(end)):
        raise _last_error()


def make_sparse(fd: int) -> None:
    """Marks the file as sparse if the file system supports that, so that unwritten ranges use no disk space."""
    done = wintypes.DWORD()
    _kernel.DeviceIoControl(msvcrt.get_osfhandle(fd), _SET_SPARSE, None, 0, None, 0, ctypes.byref(done), None)
