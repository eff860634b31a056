"""Finds pykbroker.toml. Every start runs this module, so it must be quick to import."""

import os
from collections.abc import Callable

FILE_NAME = "pykbroker.toml"
PROJECT_VARIABLE = "PYKBROKER_PROJECT"
NO_PROJECT = "none"
_REPOSITORY_MARKS = (".git", ".hg", ".jj", ".svn")


def _log(notice: str) -> None:
    from logging import getLogger

    getLogger("pykbroker.project").warning("%s", notice)


def find_project(
    choice: str | os.PathLike[str] | bool = True, start: str | None = None, notify: Callable[[str], object] = _log
) -> str | None:
    """Returns the absolute path of the project file, or None. Raises ConfigError if a named file does not exist.

    `choice` is a file or its folder, relative to `start` (default: the working directory), or False for no project.
    With True, PYKBROKER_PROJECT decides. If that is not set, the search goes from `start` up to the repository's root.
    The search skips a file of another meaning, and calls `notify` with a line about it. A named file is never skipped.
    """
    if choice is False:
        return None
    if choice is not True:
        return _named(os.fspath(choice), start, "")
    if named := os.environ.get(PROJECT_VARIABLE, "").strip():
        return None if named.lower() == NO_PROJECT else _named(named, None, f"{PROJECT_VARIABLE}: ")
    try:
        folder = os.path.abspath(start or os.curdir)
    except OSError:  # the working directory was deleted
        return None
    paths = (os.path.join(parent, FILE_NAME) for parent in _searched_folders(folder))
    # A broken link counts, so that the reader reports it.
    for path in filter(os.path.lexists, paths):
        from pykbroker.project.foreign import why_foreign
        from pykbroker.text.escaping import one_line

        if (reason := why_foreign(path)) is None:
            return path
        notify(one_line(f"pykbroker project: ignoring {path}, because {reason}"))
    return None


def _searched_folders(start: str) -> list[str]:
    """Returns `start` and its parents in the repository. Outside a repository, the parents may be another user's."""
    folders = [start]
    while not any(os.path.lexists(os.path.join(folders[-1], mark)) for mark in _REPOSITORY_MARKS):
        parent = os.path.dirname(folders[-1])
        if parent == folders[-1]:
            return [start]
        folders.append(parent)
    return folders


def _named(name: str, start: str | None, source: str) -> str:
    from pykbroker.config.errors import ConfigError

    if not name:
        raise ConfigError("the path of the project file is empty")
    path = os.path.abspath(os.path.join(start or "", os.path.expanduser(name)))
    if os.path.isdir(path):
        path = os.path.join(path, FILE_NAME)
    try:
        os.lstat(path)
    except (FileNotFoundError, ValueError):
        raise ConfigError(f"{source}the project file {path} does not exist") from None
    except OSError as error:
        raise ConfigError(f"{source}cannot read the project file {path}: {error.strerror}") from None
    return path
