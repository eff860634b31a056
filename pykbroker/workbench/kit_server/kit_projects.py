"""Finds the project file and the snapshot for POST /api/kits."""

import os
from collections.abc import Iterable
from typing import NamedTuple

from pykbroker.workbench.project.location import find_project
from pykbroker.workbench.web.messages import HttpError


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

    def find_snapshot(self, choice: str, directory: str | None, project: str | None) -> tuple[str, int]:
        """Returns the file, and its number of brokers. Raises ConfigError, HttpError or ValueError."""
        from pykbroker.workbench.admin.local.snapshot import count_brokers, find_snapshot

        path = find_snapshot(choice, project, [directory or os.curdir])
        _allowed(path, "snapshot", ".zip", "Use a copy of your own, in a folder of your own")
        return path, count_brokers(path)

    def unshown(self, notices: Iterable[str] = ()) -> list[str]:
        """Returns the lines of `ignored` and `notices` that no earlier call has returned."""
        new = [line for line in (*self.ignored, *notices) if line not in self._shown]
        self._shown.update(new)
        return new

    def _note(self, line: str) -> None:
        if line not in self.ignored:
            self.ignored.append(line)


class ServedKitProjects(KitProjects):
    """The rule of `serve` and `up`. Their clients may be programs that want no project, or on another machine."""

    def __init__(self, own: str | None, *, has_remote_clients: bool) -> None:
        super().__init__(True)
        self._own, self._has_remote_clients = own, has_remote_clients

    def find(self, project: str | bool = True, directory: str | None = None) -> str | None:
        if project is False or (project is True and directory is None):
            return None
        if self._has_remote_clients:
            if project is not True:
                raise HttpError(403, "project: a broker with --http-host reads no file that a client names")
            if self._own is None:
                self._note(
                    "pykbroker project: none, because the kit is served by a broker with --http-host and no project"
                )
            return self._own
        if project is not True:
            return _allowed(find_project(project, directory))
        # The directory of a test in a container does not exist here.
        return _allowed(find_project(True, directory, self._note)) if os.path.isdir(directory or "") else self._own

    def find_snapshot(self, choice: str, directory: str | None, project: str | None) -> tuple[str, int]:
        if self._has_remote_clients:
            raise HttpError(403, "snapshot: a broker with --http-host reads no file that a client names")
        return super().find_snapshot(choice, directory, project)


def _allowed(
    path: str | None,
    option: str = "project",
    suffix: str = ".toml",
    advice: str = "Name it with `pykbroker run --project`",
) -> str | None:
    """Checks a file that the caller has chosen. Any local user can call, and a project can load any other file."""
    if path is None or not os.path.exists(path):  # the reader reports a broken link
        return path
    if not os.path.realpath(path).lower().endswith(suffix):
        raise ValueError(f"{option}: {path} is not a {suffix} file")
    if hasattr(os, "getuid"):
        owners = {os.stat(path).st_uid, os.stat(os.path.dirname(path)).st_uid}
        if owners - {0, os.getuid(), os.stat(".").st_uid}:
            raise ValueError(f"{option}: {path} belongs to another user. {advice}")
    return path
