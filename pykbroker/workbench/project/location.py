"""Finds pykbroker.toml, and the folder that `pykbroker up` has made.

Every start runs this module, so it must be quick to import.
"""

import os
import re
from collections.abc import Callable

from pykbroker.system.paths import is_desktop_file

FILE_NAME = "pykbroker.toml"
PROJECT_VARIABLE = "PYKBROKER_PROJECT"
NO_PROJECT = "none"
_REPOSITORY_MARKS = (".git", ".hg", ".jj", ".svn")
FOLDER_NAME = ".pykbroker"
_SPARE_FOLDER_NAME = ".pykbroker-up"  # for a project that has a .pykbroker of its own
SNAPSHOTS = "snapshots"  # in the broker's folder
_BEFORE_FIRST_START = {".gitignore", "command.lock", "broker.log", "last-stop.json", "last-stop.json.tmp"}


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
        from pykbroker.text.escaping import one_line
        from pykbroker.workbench.project.foreign import why_foreign

        if (reason := why_foreign(path)) is None:
            return path
        notify(one_line(f"pykbroker project: ignoring {path}, because {reason}"))
    return None


def find_checkout(choice: str | bool = True, notify: Callable[[str], object] = _log) -> tuple[str | None, str | None]:
    """Returns the project file, and the directory that has or would get the broker's folder. Raises ConfigError.

    The folder identifies the broker, so it is found on a branch without the project file too. Both are None if the
    default directory applies. `choice` is as for find_project().
    """
    named = os.environ.get(PROJECT_VARIABLE, "").strip() if choice is True else choice
    if named is False or (choice is True and str(named).lower() == NO_PROJECT):
        return None, None
    directory = os.path.expanduser(str(named))
    if named and _has_served(directory) and not os.path.lexists(os.path.join(directory, FILE_NAME)):
        return None, os.path.realpath(directory)
    project = find_project(choice, notify=notify)
    beside = None if project is None else os.path.dirname(project)
    for parent in () if named else _searched_from_here():
        if parent == beside:
            break
        if _has_served(parent):
            return None, os.path.realpath(parent)
    return project, beside and os.path.realpath(beside)


def folder_in(checkout: str) -> str:
    """Returns the path of the broker's folder in a checkout. The folder need not exist."""
    usual, spare = (os.path.join(checkout, name) for name in (FOLDER_NAME, _SPARE_FOLDER_NAME))
    return spare if is_broker_folder(spare) or (os.path.lexists(usual) and not is_broker_folder(usual)) else usual


def default_folder() -> str:
    """Returns the broker's folder outside any checkout. It begins with ~ if the home directory is unknown."""
    from pykbroker.system import terminal

    return os.path.expanduser(os.path.join(terminal.data_home(), "pykbroker-up"))


def folders_above(*starts: str) -> list[str]:
    """Returns the folder of each checkout that one of `starts` is in, nearest first, or else the default one."""
    checkouts = (each for start in starts for each in _searched_folders(os.path.abspath(start)))
    own = [each for each in checkouts if _has_served(each) or os.path.lexists(os.path.join(each, FILE_NAME))]
    return list(map(folder_in, own)) or [default_folder()]


def is_snapshot_name(text: str) -> bool:
    """Returns whether `text` can name a snapshot in a broker's folder. With .zip, it is the path of a file."""
    return bool(re.fullmatch(r"\w[\w.-]{0,99}", text)) and not text.lower().endswith(".zip")


def saved_snapshot(folder: str, name: str) -> str:
    return os.path.join(folder, SNAPSHOTS, f"{name}.zip")


def is_broker_folder(path: str) -> bool:
    """Returns whether `up` has made the folder, or it is empty. Before `up` existed, users had the name too."""
    try:
        names = {name for name in os.listdir(path) if not is_desktop_file(name)}
    except PermissionError:  # another user's broker, and whatever reads the folder reports that
        return True
    except OSError:
        return False
    return names <= _BEFORE_FIRST_START or _has_started(path, names)


def _has_started(folder: str, names: set[str]) -> bool:
    """Each of these marks is enough, because people delete lock files and logs."""
    if "broker.lock" in names or {"options.json", "broker.log"} <= names:
        return True
    from pykbroker.broker.log.directory.log_dir import MADE_BY_UP

    return any(os.path.exists(os.path.join(folder, data, MADE_BY_UP)) for data in ("data", "cluster"))


def _has_served(checkout: str) -> bool:
    try:
        return _has_started(folder := folder_in(checkout), set(os.listdir(folder)))
    except OSError:
        return False


def repository_root() -> str | None:
    """Returns the root of the repository that has the working directory, or None."""
    return next((os.path.realpath(folder) for folder in _searched_from_here()[-1:] if _is_root(folder)), None)


def _searched_from_here() -> list[str]:
    try:
        return _searched_folders(os.getcwd())
    except OSError:  # the working directory was deleted
        return []


def _is_root(folder: str) -> bool:
    return any(os.path.lexists(os.path.join(folder, mark)) for mark in _REPOSITORY_MARKS)


def _searched_folders(start: str) -> list[str]:
    """Returns `start` and its parents in the repository. Outside a repository, the parents may be another user's."""
    folders = [start]
    while not _is_root(folders[-1]):
        parent = os.path.dirname(folders[-1])
        if parent == folders[-1]:
            return [start]
        folders.append(parent)
    return folders


def _named(name: str, start: str | None, source: str) -> str:
    from pykbroker.broker.config.errors import ConfigError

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
