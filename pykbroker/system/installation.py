"""Identifies the installed code, and keeps a running broker from importing the modules of another version."""

import os
import re
import sys
from collections.abc import Iterator
from typing import Any

import pykbroker
from pykbroker.errors import CodeReplaced

PACKAGE = os.path.dirname(os.path.abspath(pykbroker.__file__))
# A file of the standard library, unless that is in an archive. Its folder may survive an upgrade, with caches in it.
PYTHON_FILE = re.__file__ if os.path.isfile(getattr(re, "__file__", "")) else ""
NOT_IMPORTED = ("sdk", "manual")  # folders of the package


def code_name() -> str:
    """Returns a name that changes with any file of pykbroker, and with any installation of a library. Raises OSError.

    A copy of the code has the name of its original, as the name of its folder.
    """
    from hashlib import sha256

    if re.fullmatch(r"code-.+-[0-9a-f]{16}", folder := os.path.basename(os.path.dirname(PACKAGE))):
        return folder
    fingerprint = sha256(ascii([sys.executable, sys.version, PACKAGE, *_stamps(PACKAGE)]).encode()).hexdigest()
    return f"code-{pykbroker.__version__}-{fingerprint[:16]}"


def _stamps(directory: str) -> Iterator[tuple[str, int, int]]:
    if directory == PACKAGE:  # an upgrade of a library changes the folder that holds it
        for folder in sorted({each for each in sys.path if each.endswith("-packages") and os.path.isdir(each)}):
            yield folder, 0, os.stat(folder).st_mtime_ns
    for entry in sorted(os.scandir(directory), key=lambda entry: entry.name):
        if not entry.is_dir():
            yield entry.name, entry.stat().st_size, entry.stat().st_mtime_ns
        elif entry.name not in ("__pycache__", *NOT_IMPORTED):
            yield from _stamps(entry.path)


def version_in(package: str) -> str | None:
    """Returns the version of the files in a package's directory, or None if they are gone."""
    try:
        with open(os.path.join(package, "__init__.py"), "rb") as file:
            match = re.search(rb'__version__ = "([ -~]*)"', file.read())
    except (FileNotFoundError, NotADirectoryError):
        return None
    return match[1].decode() if match else None


def replacement(package: str = PACKAGE, version: str = pykbroker.__version__) -> str | None:
    """Describes what has happened to the files of a process that runs `version`, or returns None if nothing has."""
    if (installed := version_in(package)) == version:
        return None
    change = "have been deleted" if installed is None else f"have been replaced by those of {installed}"
    return f"it runs pykbroker {version}, whose files in {package} {change}"


def install_command(package: str) -> str:
    """Returns the command that installs a package for this Python. An environment of uv or pipx has no pip."""
    import shlex
    from importlib.util import find_spec

    python = shlex.quote(sys.executable)
    return f"{python} -m pip install {package}" if find_spec("pip") else f"uv pip install --python {python} {package}"


class _ImportGuard:
    """Finds no module itself. A broker imports most modules at their first use, which can be weeks after its start."""

    def __init__(self) -> None:
        self._checked: object = None

    def find_spec(self, name: str, *_: Any) -> None:
        if not name.startswith("pykbroker."):
            return
        try:
            status = os.stat(os.path.join(PACKAGE, "__init__.py"))
            stamp: object = status.st_ino, status.st_ctime_ns
        except OSError:
            stamp = object()
        if stamp != self._checked and (problem := replacement()):
            raise CodeReplaced(f"This broker must be restarted, because {problem}", name=name)
        self._checked = stamp


def guard_imports() -> None:
    # A package in an archive or a frozen program has no such file, and nothing replaces a part of it.
    if replacement() is None and not any(isinstance(finder, _ImportGuard) for finder in sys.meta_path):
        sys.meta_path.insert(0, _ImportGuard())
