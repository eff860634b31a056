"""Linux and macOS."""

import errno
import fcntl
import os
import resource
import select
import signal
import socket
import sys
import time
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

assert sys.platform != "win32"  # for the type checker too, which leaves out the rest there

if TYPE_CHECKING:
    from pykbroker.system.epoll import Epoll

# Sockets have numbers of the same row as files, and the same limit.
SOCKETS_ARE_FILES: Final = True
# Only Linux counts by thread.
_THIS_THREAD: Final = getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF)

# A port is free again at once when its broker has gone.
ALONE_ON_A_PORT: Final = socket.SO_REUSEADDR
# Whether an open file can keep other programs from renaming or deleting it.
FILES_CAN_BE_HELD: bool = False
CAN_AWAIT_PIPES: Final = True
STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)
# Tells of a closed terminal.
HANG_UP: Final = signal.SIGHUP
_AT_ONCE: Final = getattr(os, "RWF_NOWAIT", 0)  # Linux: fails rather than wait
_UNSUPPORTED: Final = (errno.ENOTSUP, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOTTY)
_probe: Final = [bytearray(1)]
_GONE: Final = select.POLLHUP | select.POLLERR | getattr(select, "POLLRDHUP", 0)

seconds_awake = time.monotonic
read_at = os.pread
write_at = os.pwrite
truncate = os.ftruncate
replace = os.replace
delete = os.unlink


if sys.platform == "linux":
    ARRIVALS: Final = select.EPOLLIN | select.EPOLLRDHUP | select.EPOLLET
    ENDS: Final = select.EPOLLRDHUP | select.EPOLLHUP | select.EPOLLERR

    def open_epoll() -> "Epoll | None":
        return select.epoll()

else:
    ARRIVALS: Final = 0
    ENDS: Final = 0

    def open_epoll() -> "Epoll | None":
        return None


def open_file(path: str, flags: int, mode: int = 0o644) -> int:
    """A descriptor that child processes do not get. Raises OSError."""
    return os.open(path, flags | os.O_CLOEXEC, mode)


def is_held(error: OSError) -> bool:
    """Whether another program may have the file open, so that the same call may succeed later: never, here."""
    return False


def check_free(path: str) -> None:
    """A file may be renamed and deleted at any time."""


def make_sparse(fd: int) -> None:
    """All files are: what is never written takes no room."""


def is_cached(fd: int, position: int, length: int) -> bool:
    """Whether it can be read without the disk, by two bytes: the system reads ahead of a reader, and may have stopped
    anywhere; and the end may be there because somebody has looked at what comes next. True also where the system does
    not tell."""
    if not _AT_ONCE:
        return True
    try:
        os.preadv(fd, _probe, position + length - 1, _AT_ONCE)
        os.preadv(fd, _probe, position + length // 2, _AT_ONCE)
    except BlockingIOError:
        return False
    except OSError:
        return True  # not with this file system; and what else is wrong the reader meets
    return True


def sync_file(fd: int) -> None:
    """Flushes a file to the disk, as Java's FileChannel.force() does. Raises OSError."""
    # On macOS, fsync() leaves the data in the drive's cache.
    if (full_sync := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
        try:
            fcntl.fcntl(fd, full_sync)
        except OSError as error:
            if error.errno not in _UNSUPPORTED:  # network file systems have only fsync()
                raise
        else:
            return
    os.fsync(fd)


def sync_directory(path: str) -> None:
    """What was made, renamed or deleted in it survives a power cut. Raises OSError."""
    fd = open_file(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        sync_file(fd)
    finally:
        os.close(fd)


def make_read_only(fd: int, mode: int = 0o400) -> None:
    """Raises OSError."""
    os.fchmod(fd, mode)


def lock(fd: int, *, is_shared: bool = False) -> None:
    """As Java's FileLock, until the descriptor is closed. Raises OSError at once when somebody else has it."""
    fcntl.lockf(fd, (fcntl.LOCK_SH if is_shared else fcntl.LOCK_EX) | fcntl.LOCK_NB)


def disk_space(directory: str) -> tuple[int, int]:
    """(total, usable) bytes of the file system. Raises OSError."""
    stat = os.statvfs(directory)
    return stat.f_blocks * stat.f_frsize, stat.f_bavail * stat.f_frsize


def open_files_limit() -> int:
    """How many files this process may have open; a very large number where there is no limit."""
    limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    limit = 1 << 62 if limit == resource.RLIM_INFINITY else limit
    if sys.platform == "darwin":
        import ctypes

        # macOS accepts and reports any limit, but enforces kern.maxfilesperproc. Only this call includes that cap.
        limit = min(limit, int(ctypes.CDLL(None).getdtablesize()))
    return limit


def raise_open_files_limit() -> None:
    """To what this process may give itself: shells begin with 1,024, or with 256 on a Mac."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for wanted in (hard, 65536, 10240):  # an unlimited one is refused, a number is not
        if soft == resource.RLIM_INFINITY or 0 <= wanted <= soft:
            return
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
        except (ValueError, OSError):
            continue
        return


def send_file(socket_fd: int, file_fd: int, position: int, length: int) -> int:
    """How much was sent. Raises OSError."""
    return os.sendfile(socket_fd, file_fd, position, length)


def fresh_memory(size: int) -> memoryview:
    """The system gives each page when it is written: a bytearray is filled with zeros first, 0.1 s for 100 MB."""
    import mmap

    return memoryview(mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS))


def hung_up(sockets: Iterable[int]) -> list[int]:
    """Those whose peers have gone."""
    poll = select.poll()
    for fd in sockets:
        poll.register(fd, _GONE)
    return [fd for fd, _ in poll.poll(0)]


def hold_back(signals: Iterable[signal.Signals]) -> None:
    """They come later: see let_through()."""
    signal.pthread_sigmask(signal.SIG_BLOCK, signals)


def let_through(signals: Iterable[signal.Signals]) -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, signals)


def seconds_since_boot() -> float:
    """Also while the machine slept."""
    # Linux has a clock of its own for what macOS and the BSDs mean by CLOCK_MONOTONIC.
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


def user() -> str:
    """Whose process this is, as chown takes it."""
    return str(os.getuid())


def times_waited() -> int:
    """How often this thread has waited for anything but a core, for which a busy machine lets all wait."""
    return resource.getrusage(_THIS_THREAD).ru_nvcsw


def resident_bytes(pid: int) -> int:
    """0 for a process that is gone, and where there is no /proc."""
    try:
        with open(f"/proc/{pid}/status", encoding="ascii", errors="replace") as file:
            lines = (line.split() for line in file if line.startswith("VmRSS:"))
            return next((int(fields[1]) * 1024 for fields in lines), 0)
    except OSError:
        return 0
