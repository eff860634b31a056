"""Runs a command in a new or an existing container, and exits with its code. container.py starts this script.

It reads its order as JSON from standard input, and prints the command's process id. The command's output goes to
standard error.

`buildah run --isolation chroot` is not used, because it shows this machine's processes and devices to the command, and
because a health check could not enter a running container.
"""

import ctypes
import json
import os
import platform
import signal
import socket
import subprocess
import sys
import warnings  # noqa: F401 (os.execvpe imports it, when this Python's files are no longer visible)
from pathlib import Path
from typing import Any, NoReturn

_LIBC = ctypes.CDLL(None, use_errno=True)
_NEW_PID, _NEW_MOUNTS, _NEW_UTS, _NEW_IPC = 0x20000000, 0x20000, 0x4000000, 0x8000000
_READ_ONLY, _REMOUNT, _BIND, _MOVE, _RECURSIVE, _PRIVATE = 0x1, 0x20, 0x1000, 0x2000, 0x4000, 0x40000
_DETACH = 2
_PIVOT_ROOT = {"x86_64": 155, "aarch64": 41}
_SET_PARENT_DEATH_SIGNAL, _DROP_CAPABILITY, _NO_NEW_PRIVILEGES = 1, 24, 38
# Root keeps CHOWN, DAC_OVERRIDE, FOWNER, FSETID, KILL, SETGID, SETUID and NET_BIND_SERVICE. Docker allows these too.
_CAPABILITIES = {0, 1, 3, 4, 5, 6, 7, 10}
_LAST_CAPABILITY = int(Path("/proc/sys/kernel/cap_last_cap").read_text())
_DEVICES = ("null", "zero", "random", "urandom")
_STAGING = ".mounts"


def main() -> int:
    order = json.load(sys.stdin)
    _check(_LIBC.prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL, 0, 0, 0), "prctl")
    if "enter" in order:
        kinds = ("net", "uts", "ipc", "pid", "mnt")
        for descriptor in [os.open(f"/proc/{order['enter']}/ns/{kind}", os.O_RDONLY) for kind in kinds]:
            _check(_LIBC.setns(descriptor, 0), "setns")
    else:
        _check(_LIBC.unshare(_NEW_PID), "unshare")
    if pid := os.fork():
        os.write(1, str(pid).encode())
        os.close(1)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        return code if code >= 0 else 128 - code
    try:
        os.umask(0o022)
        if "create" in order:
            _create(order["create"])
        _run(order)
    except (OSError, LookupError, subprocess.CalledProcessError) as error:
        print(f"The container could not run {order['command']}: {error}", file=sys.stderr)
        return 127


def _create(new: dict[str, Any]) -> None:
    """Makes a writable overlay of the image the root of a new mount namespace."""
    _check(_LIBC.unshare(_NEW_MOUNTS | _NEW_UTS | _NEW_IPC), "unshare")
    socket.sethostname(new["hostname"])
    _mount("", "/", flags=_RECURSIVE | _PRIVATE)
    layers = Path(new["folder"], "layers")
    _mount("tmpfs", layers, "tmpfs")
    os.chdir(layers)
    for name in ("upper", "work"):
        os.mkdir(name)
    os.symlink(new["image"], "lower")  # the options of an overlay cannot hold every path
    _mount("overlay", "root", "overlay", options="lowerdir=lower,upperdir=upper,workdir=work")
    os.chdir("root")
    for source, target in new["borrowed"].items():
        _bind(source, f".{target}", read_only=True)
    _mount("proc", "proc", "proc", _READ_ONLY)
    _mount("tmpfs", "dev", "tmpfs", options="mode=755")
    _mount("tmpfs", "dev/shm", "tmpfs")
    for name in _DEVICES:
        _bind(f"/dev/{name}", f"dev/{name}", read_only=True)
    for name, number in {"fd": "", "stdin": "0", "stdout": "1", "stderr": "2"}.items():
        os.symlink(f"/proc/self/fd/{number}", f"dev/{name}")
    # The targets come from a compose file. They are resolved only when this machine's files are out of reach.
    for index, (source, _, read_only, _) in enumerate(new["mounts"]):
        _bind(source, f"{_STAGING}/{index}", read_only=read_only)
    _check(_LIBC.syscall(_PIVOT_ROOT[platform.machine()], b".", b"."), "pivot_root")
    _check(_LIBC.umount2(b".", _DETACH), "umount")
    os.chdir("/")
    for index, (_, target, read_only, is_volume) in enumerate(new["mounts"]):
        staged = f"/{_STAGING}/{index}"
        if is_volume and not read_only and os.path.isdir(target) and not os.listdir(staged):
            subprocess.run(["/bin/cp", "-a", "--", f"{target}/.", staged], check=True)
    for index, (_, target, _, _) in enumerate(new["mounts"]):
        _mount(f"/{_STAGING}/{index}", target, flags=_MOVE)


def _run(order: dict[str, Any]) -> NoReturn:
    user, group, home = _account(order["user"])
    os.makedirs(order["workdir"], exist_ok=True)
    os.chdir(order["workdir"])
    for capability in set(range(_LAST_CAPABILITY + 1)) - _CAPABILITIES:
        _check(_LIBC.prctl(_DROP_CAPABILITY, capability, 0, 0, 0), "prctl")
    _check(_LIBC.prctl(_NO_NEW_PRIVILEGES, 1, 0, 0, 0), "prctl")
    os.setgroups([])
    os.setgid(group)
    os.setuid(user)
    _check(_LIBC.prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL, 0, 0, 0), "prctl")  # a change of user clears it
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and the command would inherit that
        signal.signal(number, signal.SIG_DFL)
    os.dup2(os.open("/dev/null", os.O_RDONLY), 0)
    os.dup(1)  # this copy closes on exec, which tells the caller that the container is ready
    os.dup2(2, 1)
    os.execvpe(order["command"][0], order["command"], {"HOME": home, **order["environment"]})


def _account(text: str) -> tuple[int, int, str]:
    """Returns the user id, the group id and the home directory for USER[:GROUP], as Docker resolves them."""
    user, _, group = text.partition(":")
    users, groups = (
        {
            key: row
            for row in (line.split(":") for line in Path(path).read_text().split("\n") if line)
            for key in row[:3:2]
        }
        for path in ("/etc/passwd", "/etc/group")
    )
    row = users.get(user, ["", "", user, "0", "", "/"]) if user.isdigit() else users[user]
    group = group or row[3]
    return int(row[2]), int(group if group.isdigit() else groups[group][2]), row[5]


def _bind(source: str, target: str, *, read_only: bool) -> None:
    _mount(source, target, flags=_BIND)
    if read_only:
        _mount("", target, flags=_REMOUNT | _BIND | _READ_ONLY)


def _mount(source: str, target: str | Path, kind: str = "", flags: int = 0, options: str = "") -> None:
    """Mounts `source`, and first creates the mount point if it is missing."""
    if not os.path.exists(target):
        if not kind and os.path.exists(source) and not os.path.isdir(source):
            Path(target).parent.mkdir(parents=True, exist_ok=True)
            Path(target).touch()
        else:
            os.makedirs(target)
    result = _LIBC.mount(os.fsencode(source), os.fsencode(target), kind.encode(), flags, options.encode())
    _check(result, f"mount on {target}")


def _check(result: int, action: str) -> None:
    if result:
        raise OSError(f"{action}: {os.strerror(ctypes.get_errno())}")


if __name__ == "__main__":
    sys.exit(main())
