"""Error messages that explain why a data directory cannot be used, and how to fix it."""

import errno
import os

from pykbroker import system
from pykbroker.broker.log.files import ChangedFile
from pykbroker.broker.log.held_files import FileHeld
from pykbroker.system.paths import native, plain

_ELSEWHERE = "choose another with --data-dir or log.dirs="


class InjectedFullDisk(OSError):
    """The ENOSPC of the fault full_disk."""


def reason(directory: str, error: OSError) -> str:
    """Returns text that gives the cause of `error` and how to fix it.

    The text completes the message "the data directory ... cannot be used: ".
    """
    if isinstance(error, ChangedFile):
        return f"{error}; restore it if you can, and restart"
    if isinstance(error, InjectedFullDisk):
        return "its disk is full because of the injected fault full_disk; lift that fault"
    if error.errno == errno.ENOSPC:
        return "no space is left on its disk; free some space and restart"
    if error.errno == errno.EDQUOT:
        return "its disk quota is exceeded; free some space and restart"
    if error.errno == errno.EROFS:
        return f"its disk is mounted read-only; mount it read-write, or {_ELSEWHERE}"
    where = plain(os.fsdecode(error.filename)) if isinstance(error.filename, str | bytes) else directory
    if isinstance(error, FileHeld):
        return f"another program keeps {where} open, or access to it is denied; close that program and start again"
    if error.errno in (errno.EACCES, errno.EPERM):
        from shlex import quote  # not for_shell(), because ~ is another folder for root

        user, quoted = system.user(), quote(directory)
        way = f"chown -R {user} {quoted}"
        if not os.path.isdir(native(directory)):
            way = f"mkdir -p {quoted} && {way}"
        return f"user {user} has no access to {where}; run `{way}` as root, or {_ELSEWHERE}"
    if error.errno in (errno.ENOTDIR, errno.EEXIST):
        return f"{_file_on_the_way(where)} is a file; {_ELSEWHERE}"
    text = f"{error.strerror or error}; {_ELSEWHERE}"
    return text if where == directory else f"{where}: {text}"


def is_full(error: Exception) -> bool:
    return isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)


def _file_on_the_way(path: str) -> str:
    """Returns the first component of the path that is not a directory."""
    parent = os.path.dirname(path)
    return path if parent in (path, "") or os.path.isdir(native(parent)) else _file_on_the_way(parent)
