r"""Converts paths to the form that system calls need.

Windows rejects a path of 260 characters, and treats `con.x-0` as a device, unless the path begins with `\\?\`. The
broker stores and shows paths as the user wrote them, and wraps them in native() only for system calls.
"""

import ntpath
import os
import re
import sys
from collections.abc import Callable

HAS_DRIVES = sys.platform == "win32"
_EXTENDED = "\\\\?\\"
_EXTENDED_SHARE = "\\\\?\\UNC\\"
_DEVICE = "\\\\.\\"


def extended(path: str) -> str:
    """Returns the extended-length form of a Windows path, which has no length limit and no reserved names."""
    path = os.fspath(path).replace("/", "\\")
    if not path or path.startswith((_EXTENDED, _DEVICE)):
        return path
    folder, name = ntpath.split(path.rstrip("\\"))
    # Windows' abspath() turns a reserved file name into a device, so resolve only the folder.
    if re.match(r"(?i)(con|prn|aux|nul|com\d|lpt\d)\.", name):
        whole = ntpath.join(ntpath.dirname(ntpath.abspath(ntpath.join(folder, "_"))), name)
    else:
        whole = ntpath.abspath(path)
    if whole.startswith((_EXTENDED, _DEVICE)):
        return whole
    return _EXTENDED_SHARE + whole[2:] if whole.startswith("\\\\") else _EXTENDED + whole


def plain(path: str) -> str:
    """Removes the prefix that native() added, for example from the path in an OSError."""
    if path.startswith(_EXTENDED_SHARE):
        return "\\\\" + path.removeprefix(_EXTENDED_SHARE)
    return path.removeprefix(_EXTENDED)


native: Callable[[str], str] = extended if HAS_DRIVES else os.fspath


def is_desktop_file(name: str) -> bool:
    """Returns whether a file manager leaves files of this name in the folders that it shows or copies."""
    return name in (".DS_Store", ".directory", "Icon\r", "Thumbs.db", "desktop.ini") or name.startswith("._")


def is_mounted_noexec(path: str) -> bool:
    """Returns whether no extension module can be loaded from below `path`. Only Linux reports that. Raises OSError."""
    return sys.platform == "linux" and bool(os.statvfs(path).f_flag & os.ST_NOEXEC)
