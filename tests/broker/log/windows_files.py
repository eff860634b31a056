"""Simulates Windows file locking on Linux. Wine is not enough, because it allows some of these operations.

A directory cannot be moved while a file in it is open. A file that another program holds cannot be moved, replaced or
deleted. Files that the broker opens itself are shared, so they can be moved and deleted.

Use the `windows` fixture for one test, or `pytest -p tests.broker.log.windows_files tests/broker/log` for a whole run.
"""

import errno
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from pykbroker import system
from pykbroker.broker.log import files, held_files
from tests.support.descriptors import open_paths


class Windows:
    """The simulated file system. `held` maps each held path to the time of its release. `sleep` only advances `now`."""

    def __init__(self) -> None:
        self.held: dict[str, float] = {}
        self.now = 0.0
        self._real: dict[str, Any] = {
            name: getattr(system, name) for name in ("replace", "delete", "open_file", "check_free")
        }

    def install(self, patch: Callable[[object, str, object], None]) -> None:
        for name in ("replace", "delete", "open_file", "check_free", "is_held"):
            patch(system, name, getattr(self, name))
        patch(held_files, "time", self)
        patch(held_files, "_refused", {})
        patch(system, "FILES_CAN_BE_HELD", True)
        patch(files, "shutil", self)

    # Replaces the `time` module in held_files

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    # Files held by another program

    def hold(self, path: object, seconds: float = 1e9) -> None:
        """Holds `path` for `seconds`, starting now."""
        self.held[str(path)] = self.now + seconds

    def let_go(self, path: object) -> None:
        del self.held[str(path)]

    def is_held(self, error: OSError) -> bool:
        return isinstance(error, PermissionError)

    def check_free(self, *paths: str) -> None:
        for path in paths:
            inside = os.path.join(path, "")
            if any(end > self.now and (path == one or one.startswith(inside)) for one, end in self.held.items()):
                raise PermissionError(errno.EACCES, "Held by a foreign program", path)

    def _check_closed(self, directory: str) -> None:
        opened = open_paths()
        inside = os.path.join(os.path.realpath(directory), "")
        if any(path.startswith(inside) and not path.endswith(" (deleted)") for path in opened):
            raise PermissionError(errno.EACCES, "A file in it is open", directory)

    # Replacements for the broker's file operations

    def replace(self, old: str, new: str) -> None:
        self.check_free(old, new)
        if os.path.isdir(old):
            self._check_closed(old)
        self._real["replace"](old, new)

    def delete(self, path: str) -> None:
        self.check_free(path)
        self._real["delete"](path)

    def open_file(self, path: str, flags: int, mode: int = 0o644) -> int:
        """Opens a file. A held file can only be read, as when a backup program has it open."""
        if flags & (os.O_WRONLY | os.O_RDWR):
            self.check_free(path)
        fd: int = self._real["open_file"](path, flags, mode)
        return fd

    def rmtree(self, path: str, ignore_errors: bool) -> None:
        """Removes a directory's files, except held and read-only ones."""
        for file in Path(path).glob("*"):
            if self.held.get(str(file), 0) <= self.now and file.stat().st_mode & 0o200:
                file.unlink()
        with suppress(OSError):
            os.rmdir(path)


@pytest.fixture
def windows(monkeypatch: pytest.MonkeyPatch) -> Windows:
    rules = Windows()
    rules.install(monkeypatch.setattr)
    return rules


def pytest_configure(config: pytest.Config) -> None:
    """Installs the simulation for the whole run, when this module is loaded as a plugin."""
    Windows().install(setattr)
