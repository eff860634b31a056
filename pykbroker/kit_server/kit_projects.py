"""Finds the project file for POST /api/kits. Only `run` and `kits` do so, because they serve local tests."""

import os
from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.project.location import find_project


class UsedProject(NamedTuple):
    """The project that a kit has started from. `files` are all its files and folders.

    `notices` are lines to show to the user. Each is in only one response. `path` is empty if the kit has no project,
    and the lines are about files that were ignored.
    """

    path: str
    topics: list[str]
    files: list[str]
    notices: list[str]


class KitProjects:
    """`choice` is the server's own: a path, False for no project, or True to search."""

    def __init__(self, choice: str | bool) -> None:
        self._choice = choice
        self._shown: set[str] = set()
        self.ignored: list[str] = []  # a line about each file that find() has skipped

    def find(self, project: str | bool = True, directory: str | None = None) -> str | None:
        """Returns the file for a kit with these options. Raises ConfigError or ValueError."""
        if project is False:
            return None
        if project is not True:
            return _allowed(find_project(project, directory))
        own = find_project(self._choice, notify=self._note)
        nearest = find_project(True, directory, self._note) if directory and self._choice is True else None
        return own if nearest in (None, own) else _allowed(nearest)

    def unshown(self, notices: Iterable[str] = ()) -> list[str]:
        """Returns the lines of `ignored` and `notices` that no earlier call has returned."""
        new = [line for line in (*self.ignored, *notices) if line not in self._shown]
        self._shown.update(new)
        return new

    def _note(self, line: str) -> None:
        if line not in self.ignored:
            self.ignored.append(line)


def _allowed(path: str | None) -> str | None:
    """Checks a file that the caller has chosen. Any local user can call, and a project can load any other file."""
    if path is None or not os.path.exists(path):  # the reader reports a broken link
        return path
    if not os.path.realpath(path).lower().endswith(".toml"):
        raise ValueError(f"project: {path} is not a .toml file")
    if hasattr(os, "getuid"):
        owners = {os.stat(path).st_uid, os.stat(os.path.dirname(path)).st_uid}
        if owners - {0, os.getuid(), os.stat(".").st_uid}:
            raise ValueError(f"project: {path} belongs to another user. Name it with `pykbroker run --project`")
    return path
