"""Makes Python on Linux look like macOS, for one test or for a whole process.

A process has macOS's sys.platform in this checkout's files, but not in libraries. It also has the missing names and
paths, the single loopback address, the length of a Unix socket's path, file names that must be UTF-8, and three fcntl
calls. A new link or folder collides with a name in another case, and samefile() and isdir() ignore case, so a
broker detects a case-insensitive disk. Other lookups are still case-sensitive, and Trio still uses epoll.
"""

import errno
import fcntl
import os
import resource
import select
import signal
import socket
import struct
import sys
import time
import types
from pathlib import Path

ROOT = os.path.abspath(os.path.join(__file__, *[os.pardir] * 4))
OURS = tuple(f"{ROOT}/{name}/" for name in ("pykbroker", "tests", "tools", "compat_tests"))
MISSING = object()
FULL_SYNC, GET_PATH = 51, 50
MISSING_NAMES = {
    os: "pipe2 RWF_NOWAIT fdatasync posix_fadvise posix_fallocate sched_setscheduler eventfd memfd_create",
    socket: "MSG_MORE TCP_KEEPIDLE TCP_CORK TCP_QUICKACK TCP_INFO SO_PEERCRED",
    resource: "RUSAGE_THREAD prlimit",
    time: "CLOCK_BOOTTIME pthread_getcpuclockid",
    signal: "sigtimedwait sigwaitinfo",
    fcntl: "F_SETPIPE_SZ F_GETPIPE_SZ",
}


def imitate_platform(monkeypatch):
    """Gives one test macOS's sys.platform, and removes the names that macOS lacks."""
    monkeypatch.setattr(sys, "platform", "darwin")
    for module, names in MISSING_NAMES.items():
        for name in names.split():
            monkeypatch.delattr(module, name, raising=False)


def imitate_flushes(monkeypatch, fsync, control):
    """Gives one test F_FULLFSYNC, and replaces os.fsync() and fcntl.fcntl() with its functions."""
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", FULL_SYNC, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", control)
    monkeypatch.setattr(os, "fsync", fsync)


def imitate_socket_addresses(monkeypatch):
    """Makes psutil report an IPv4 address in an IPv6 socket as ::127.0.0.1 for one test, as it does on macOS."""
    import psutil

    def unmapped(address):
        return address and address._replace(ip=address.ip.replace("::ffff:", "::"))

    def net_connections(process, kind, real=psutil.Process.net_connections):
        return [each._replace(laddr=unmapped(each.laddr), raddr=unmapped(each.raddr)) for each in real(process, kind)]

    monkeypatch.setattr(psutil.Process, "net_connections", net_connections)


def imitate_process():
    for module, names in MISSING_NAMES.items():
        for name in names.split():
            vars(module).pop(name, None)
            if name in getattr(module, "__all__", ()):
                module.__all__.remove(name)
    disguise(sys, platform="darwin")
    disguise(select, **{name: MISSING for name in dir(select) if name.lower().startswith("epoll")})
    fcntl.F_FULLFSYNC, fcntl.F_GETPATH, fcntl.fcntl = FULL_SYNC, GET_PATH, darwin_fcntl
    os.path.exists, os.path.isdir, os.access = map(hiding, (os.path.exists, is_folder, os.access))
    Path.exists, Path.is_dir = map(hiding, (Path.exists, Path.is_dir))
    os.path.samefile = is_same_file
    sys.addaudithook(audit)


def is_ours(frame):
    if frame.f_code.co_filename == __file__:
        return False
    return frame.f_code.co_filename.startswith(OURS) or str(frame.f_globals.get("__package__")).startswith("pykbroker")


def disguise(module, **values):
    def attribute(name, value):
        real = vars(module).get(name)

        def read(self):
            now = vars(self).get(name, MISSING)
            now = value if now is real and is_ours(sys._getframe(1)) else now
            if now is MISSING:
                raise AttributeError(name)
            return now

        return property(read, lambda self, new: vars(self).__setitem__(name, new), lambda self: vars(self).pop(name))

    def fail(self, name):  # with this method, Python 3.14 does not optimize the properties away
        raise AttributeError(name)

    members = {name: attribute(name, value) for name, value in values.items()}
    module.__class__ = type("module", (types.ModuleType,), members | {"__getattr__": fail})


def darwin_fcntl(fd, command, argument=0, real=fcntl.fcntl, sync=os.fsync, link=os.readlink):
    if command == FULL_SYNC:
        return sync(fd) or 0
    if command == GET_PATH:
        return os.fsencode(link(f"/proc/self/fd/{fd}")).ljust(1024, b"\0")
    if command == fcntl.F_GETLK:
        start, length, pid, kind, whence = struct.unpack("qqihh8x", argument)
        answer = real(fd, command, struct.pack("hhqqi4x", kind, whence, start, length, pid))
        kind, whence, start, length, pid = struct.unpack("hhqqi4x", answer)
        return struct.pack("qqihh8x", start, length, pid, kind, whence)
    return real(fd, command, argument)


def is_absent(path):
    if not (isinstance(path, (str, os.PathLike)) and str(path).startswith(("/proc/", "/dev/shm", "/dev/full"))):
        return False
    frame = sys._getframe(2)
    while frame and not is_ours(frame):
        if "site-packages" in frame.f_code.co_filename:
            return False
        frame = frame.f_back
    return True


def stored_path(path, listed=os.listdir):
    """Returns the path with its last name in the case in which the folder has it."""
    folder, name = os.path.split(path := os.fsdecode(path))
    try:
        names = listed(folder or ".")
    except OSError:  # the caller's own system call reports that
        return path
    others = (os.path.join(folder, other) for other in names if other.lower() == name.lower())
    return path if name in names else next(others, path)


def is_same_file(path, other, real=os.path.samefile):
    return real(stored_path(path), stored_path(other))


def is_folder(path, real=os.path.isdir):
    return real(path) or (isinstance(path, str) and real(stored_path(path)))


def check_case(path):
    if stored_path(path) != os.fsdecode(path):
        raise FileExistsError(errno.EEXIST, "File exists in another case (macOS)", path)


def audit(event, arguments):
    if event in ("os.symlink", "os.link", "os.mkdir"):
        check_case(arguments[event != "os.mkdir"])
    if event in ("open", "os.listdir", "os.mkdir"):
        path = arguments[0]
        if is_absent(path):
            raise FileNotFoundError(errno.ENOENT, "No such file or directory (macOS)", path)
        creates = event == "os.mkdir" or (event == "open" and arguments[2] & os.O_CREAT)
        if (
            creates
            and isinstance(path, (str, bytes, os.PathLike))
            and any("\udc80" <= each <= "\udcff" for each in os.fsdecode(path))
        ):
            raise OSError(errno.EILSEQ, "Illegal byte sequence (macOS)", path)
    elif event == "socket.bind":
        address = arguments[1]
        if isinstance(address, (str, bytes)) and len(address) >= 104:
            raise OSError("AF_UNIX path too long")
        if isinstance(address, tuple) and str(address[0]).startswith("127.") and address[0] != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address (macOS)")


def hiding(function):
    return lambda path, *rest, **named: not is_absent(path) and function(path, *rest, **named)
