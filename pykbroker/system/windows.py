"""The system functions for Windows. Files are opened in shared mode, so they can be renamed or deleted while open."""

import ctypes
import msvcrt
import os
import shutil
import signal
import socket
import stat
import sys
import time
from collections.abc import Iterable
from ctypes import wintypes
from itertools import count
from typing import TYPE_CHECKING, Final

from pykbroker.system.paths import native

assert sys.platform == "win32"  # also makes the type checker skip this module on other systems

if TYPE_CHECKING:
    from pykbroker.system.epoll import Epoll

Buffer = bytes | bytearray | memoryview

SOCKETS_ARE_FILES: Final = False
LISTENER_SOCKET_OPTION: Final = socket.SO_EXCLUSIVEADDRUSE
ARRIVALS: Final = 0
ENDS: Final = 0
FILES_CAN_BE_HELD: bool = True
CAN_AWAIT_PIPES: Final = False
# SIGBREAK is raised for Ctrl-Break, and when the console window is closed.
STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT, signal.SIGBREAK)
HANG_UP: Final = signal.SIGBREAK
# The C runtime's limit on open files. Sockets do not count towards it.
_MAX_OPEN_FILES: Final = 8192
_READ, _WRITE = 0x80000000, 0x40000000
_SHARE_ALL = 0x7  # FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE
_CREATE_NEW, _CREATE_ALWAYS, _OPEN_EXISTING, _OPEN_ALWAYS, _TRUNCATE = range(1, 6)
_AT_THE_END = 38  # ERROR_HANDLE_EOF
_LOCK_NOW, _LOCK_ALONE = 0x1, 0x2
_WHOLE = (0xFFFFFFFF, 0x7FFFFFFF)  # the length to lock, as in Java's FileLock: 2^63-1 bytes (low word, high word)


class _Overlapped(ctypes.Structure):
    """Windows' OVERLAPPED structure, used here only to pass a file offset."""

    _fields_ = (
        ("internal", ctypes.c_void_p),
        ("internal_high", ctypes.c_void_p),
        ("offset", wintypes.DWORD),
        ("offset_high", wintypes.DWORD),
        ("event", wintypes.HANDLE),
    )


_kernel = ctypes.WinDLL("kernel32", use_last_error=True)
_kernel.CreateFileW.argtypes = (
    wintypes.LPCWSTR,
    wintypes.DWORD,
    wintypes.DWORD,
    wintypes.LPVOID,
    wintypes.DWORD,
    wintypes.DWORD,
    wintypes.HANDLE,
)
_kernel.CreateFileW.restype = wintypes.HANDLE
for _call in (_kernel.ReadFile, _kernel.WriteFile):
    _call.argtypes = (
        wintypes.HANDLE,
        wintypes.LPVOID,
        wintypes.DWORD,
        wintypes.LPDWORD,
        ctypes.POINTER(_Overlapped),
    )
_kernel.LockFileEx.argtypes = (wintypes.HANDLE, *(wintypes.DWORD,) * 4, ctypes.POINTER(_Overlapped))
_kernel.CloseHandle.argtypes = (wintypes.HANDLE,)
_kernel.QueryUnbiasedInterruptTime.argtypes = (ctypes.POINTER(ctypes.c_ulonglong),)
_sockets = ctypes.WinDLL("ws2_32", use_last_error=True)
_sockets.recv.argtypes = (wintypes.HANDLE, wintypes.LPVOID, ctypes.c_int, ctypes.c_int)
_sockets.send.argtypes = (wintypes.HANDLE, ctypes.c_char_p, ctypes.c_int, ctypes.c_int)
_WOULD_BLOCK: Final = 10035
_PIECE: Final = 256 * 1024
_INVALID = wintypes.HANDLE(-1).value


def _last_error(path: str | None = None) -> OSError:
    code = ctypes.get_last_error()
    return OSError(None, ctypes.FormatError(code), path, code)


def open_epoll() -> Epoll | None:
    return None


def open_file(path: str, flags: int, mode: int = 0o644) -> int:
    """Returns a non-inheritable descriptor. The file can be renamed or deleted while it is open. Raises OSError."""
    access = {os.O_RDONLY: _READ, os.O_WRONLY: _WRITE, os.O_RDWR: _READ | _WRITE}[flags & 3]
    if flags & os.O_CREAT:
        how = _CREATE_NEW if flags & os.O_EXCL else _CREATE_ALWAYS if flags & os.O_TRUNC else _OPEN_ALWAYS
    else:
        how = _TRUNCATE if flags & os.O_TRUNC else _OPEN_EXISTING
    handle = _kernel.CreateFileW(native(path), access, _SHARE_ALL, None, how, stat.FILE_ATTRIBUTE_NORMAL, None)
    if handle == _INVALID:
        raise _last_error(path)
    try:
        return msvcrt.open_osfhandle(handle, (flags & 3) | os.O_BINARY | os.O_NOINHERIT)
    except OSError:
        _kernel.CloseHandle(handle)
        raise


def _at(position: int) -> _Overlapped:
    return _Overlapped(offset=position & 0xFFFFFFFF, offset_high=position >> 32)


def read_at(fd: int, length: int, position: int) -> bytes:
    """Reads up to `length` bytes at `position`, like os.pread(). Raises OSError."""
    buffer = ctypes.create_string_buffer(length)
    done = wintypes.DWORD()
    handle = msvcrt.get_osfhandle(fd)
    if not _kernel.ReadFile(handle, buffer, length, ctypes.byref(done), ctypes.byref(_at(position))):
        if ctypes.get_last_error() == _AT_THE_END:
            return b""
        raise _last_error()
    return ctypes.string_at(buffer, done.value)


def write_at(fd: int, data: Buffer, position: int) -> int:
    """Writes `data` at `position`, like os.pwrite(), and returns the number of bytes written. Raises OSError."""
    size = len(data)
    is_fixed = isinstance(data, bytes) or (isinstance(data, memoryview) and data.readonly)
    source = ctypes.c_char_p(bytes(data)) if is_fixed else (ctypes.c_char * size).from_buffer(data)
    done = wintypes.DWORD()
    handle = msvcrt.get_osfhandle(fd)
    if not _kernel.WriteFile(handle, source, size, ctypes.byref(done), ctypes.byref(_at(position))):
        raise _last_error()
    return done.value


def is_cached(fd: int, position: int, length: int) -> bool:
    """Returns true, because Windows does not report what is in the page cache."""
    return True


def sync_directory(path: str) -> None:
    """Does nothing, because Windows cannot fsync a directory, and its file system journals directory changes."""


def delete(path: str) -> None:
    """Deletes a file, even if it is read-only. Raises OSError."""
    try:
        os.unlink(native(path))
    except PermissionError:
        os.chmod(native(path), stat.S_IWRITE)
        os.unlink(native(path))


def make_read_only(fd: int, mode: int = 0o400) -> None:
    """Does nothing, because other programs could not replace or delete a read-only file on Windows."""


def lock(fd: int, *, is_shared: bool = False) -> None:
    """Locks the file until `fd` is closed, like Java's FileLock. Raises OSError if another process holds the lock."""
    flags = _LOCK_NOW | (0 if is_shared else _LOCK_ALONE)
    if not _kernel.LockFileEx(msvcrt.get_osfhandle(fd), flags, 0, *_WHOLE, ctypes.byref(_at(0))):
        raise _last_error()


def disk_space(directory: str) -> tuple[int, int]:
    """Returns the (total, usable) bytes of the file system. Raises OSError."""
    usage = shutil.disk_usage(native(directory))
    return usage.total, usage.free


def open_files_limit() -> int:
    return _MAX_OPEN_FILES


def raise_open_files_limit(up_to: int | None = None) -> None:
    """Does nothing, because the limit is fixed on Windows."""


def lower_open_files_limit(limit: int) -> None:
    """Does nothing, because the limit is fixed on Windows."""


def send_file(socket_fd: int, file_fd: int, position: int, length: int) -> int:
    """Copies part of a file to a socket through a buffer, and returns the number of bytes sent. Raises OSError."""
    data = read_at(file_fd, min(length, _PIECE), position)
    sent = int(_sockets.send(socket_fd, data, len(data), 0))
    if sent < 0:
        code = ctypes.get_last_error()
        raise BlockingIOError if code == _WOULD_BLOCK else OSError(None, ctypes.FormatError(code), None, code)
    return sent


def fresh_memory(size: int) -> memoryview:
    """Returns a buffer whose pages are allocated on first write."""
    import mmap

    return memoryview(mmap.mmap(-1, size))


def hung_up(sockets: Iterable[int]) -> list[int]:
    """Returns the sockets whose peers have disconnected and that have no unread data."""
    return [sock for sock in sockets if _has_ended(sock)]


def _has_ended(handle: int) -> bool:
    byte = ctypes.create_string_buffer(1)
    received = _sockets.recv(handle, byte, 1, socket.MSG_PEEK)
    return received == 0 or (received < 0 and ctypes.get_last_error() != _WOULD_BLOCK)


def block_signals(signals: Iterable[signal.Signals]) -> None:
    """Does nothing, because Windows cannot block signals."""


def unblock_signals(signals: Iterable[signal.Signals]) -> None:
    """Does nothing, because Windows cannot block signals."""


def user() -> str:
    """Returns the name of the user that runs this process."""
    return os.environ.get("USERNAME", "this user")


def seconds_awake() -> float:
    """Returns the seconds since boot, excluding the time that the machine was asleep."""
    ticks = ctypes.c_ulonglong()
    _kernel.QueryUnbiasedInterruptTime(ctypes.byref(ticks))
    return ticks.value / 1e7


seconds_since_boot = time.monotonic
_calls = count()


def times_waited() -> int:
    """Returns a higher number on each call, because Windows does not count how often a thread has blocked.

    The caller therefore treats every slow write as a wait for the disk.
    """
    return next(_calls)
