"""Deletes a broker's data for a reset or a restore. Certificates, client files and all unknown files stay."""

import os
import re
import stat
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress

from pykbroker import system
from pykbroker.broker.log.directory import log_dir
from pykbroker.cli.background.folder import POLL_INTERVAL, Folder, is_locked
from pykbroker.cli.client.screen import Failure
from pykbroker.cli.common.progress import shown_if_slow
from pykbroker.cli.serve.directories import (
    NODE_FOLDER,
    PARTITION_MARKS,
    is_broker_data,
    own_directory,
    shared_directory,
    shown,
)
from pykbroker.system.paths import is_desktop_file, native

_THREADS = 16  # some file systems wait for the disk at each deletion
# Seconds to wait for a directory's lock. The brokers of a killed supervisor hold theirs for a moment.
_LOCK_TIMEOUT = 15.0
_METADATA = "__cluster_metadata-0"


def check(folder: Folder, directories: Sequence[str], command: str = "reset") -> None:
    """Raises Failure if the command must not delete the data in one of the directories, or OSError."""
    usual = [own_directory(folder.checkout, is_cluster=is_cluster) for is_cluster in (False, True)]
    if folder.is_default:
        usual = [os.path.abspath(shared_directory(is_cluster=is_cluster)) for is_cluster in (False, True)]
    for directory in filter(os.path.lexists, directories):
        entries = [path for node in _nodes(directory) for path in (node, *_data(node))]
        for path in (*_parents(directory, folder.parent), *entries):
            if _is_link(path):
                raise Failure(
                    f"{shown(path)} is a link, and {command} deletes nothing through one: run `pykbroker down`, "
                    "and then remove the link, or replace it with what it points to. Nothing was changed."
                )
        is_marked = os.path.exists(os.path.join(directory, log_dir.MADE_BY_UP))
        if len(entries) > 1 and not is_marked and directory not in usual:
            raise Failure(
                f"`pykbroker up` has not created the data in {shown(directory)}, so {command} does not delete it: "
                "run `pykbroker down`, and delete it yourself. Nothing was changed."
            )


def node_locks(directory: str) -> list[str]:
    """Returns the lock files of the nodes in the directory of --brokers N. Raises OSError."""
    return [os.path.join(node, log_dir.LOCK) for node in _nodes(directory)[1:]]


def has_data(directory: str) -> bool:
    """Returns whether wipe() would delete anything. Raises OSError."""
    return os.path.isdir(directory) and any(map(_data, _nodes(directory)))


@contextmanager
def locked(directories: Sequence[str]) -> Iterator[list[str]]:
    """Keeps brokers out, and yields the directories and their nodes' folders. Raises Failure or OSError."""
    nodes = [node for directory in filter(os.path.isdir, directories) for node in _nodes(directory)]
    with ExitStack() as held:
        for node in nodes:
            held.callback(_lock(node).release)
        yield nodes


def wipe(directories: Sequence[str], on_begin: Callable[[], None]) -> None:
    """Deletes the data of a stopped broker, after it has called `on_begin`.

    Raises Failure if another broker uses it, or OSError.
    """
    with locked(directories) as nodes:
        on_begin()
        # The metadata goes first, so that a start rejects the rest of an interrupted reset instead of serving it.
        paths = [path for node in nodes for path in _data(node)]
        with shown_if_slow("folders deleted", len(paths)) as progress, ThreadPoolExecutor(_THREADS) as threads:
            for is_metadata in (True, False):
                for _ in threads.map(_delete, [path for path in paths if (_METADATA in path) == is_metadata]):
                    progress.add(1)
    for node in nodes:
        names = os.listdir(node)
        if node not in directories and all(name == log_dir.LOCK or is_desktop_file(name) for name in names):
            for name in names:
                system.delete(os.path.join(node, name))
            os.rmdir(native(node))


def _nodes(directory: str) -> list[str]:
    """Returns the directory, followed by the folders of its nodes if it is that of --brokers N."""
    return [directory, *(os.path.join(directory, name) for name in os.listdir(directory) if _is_node(directory, name))]


def _is_node(directory: str, name: str) -> bool:
    # The lock file tells a node's folder from a partition of the topic "broker".
    return bool(re.fullmatch(NODE_FOLDER, name)) and os.path.exists(os.path.join(directory, name, log_dir.LOCK))


def _data(directory: str) -> list[str]:
    names = (name for name in os.listdir(directory) if is_broker_data(directory, name) or _is_partial(directory, name))
    return [os.path.join(directory, name) for name in names if not _is_node(directory, name)]


def _is_partial(directory: str, name: str) -> bool:
    """Returns whether `name` is the folder of a partition whose creation or deletion was interrupted."""
    if log_dir.parse_partition_directory(name) is None or not os.path.isdir(native(f"{directory}/{name}")):
        return False
    try:
        names = os.listdir(native(os.path.join(directory, name)))
    except FileNotFoundError:  # check() runs while the broker does, which may have deleted the partition
        return False
    return f"{0:020}.log" in names or not names


def _parents(path: str, root: str) -> Iterator[str]:
    """Yields the folders between the project's folder `root` and `path`."""
    while (path := os.path.dirname(path)).startswith(os.path.join(root, "")) and path != root:
        yield path


def _is_link(path: str) -> bool:
    """Returns whether `path` is a symbolic link or, on Windows, a junction."""
    try:
        status = os.lstat(native(path))
    except FileNotFoundError:  # check() runs while the broker does, which renames its temporary files
        return False
    return stat.S_ISLNK(status.st_mode) or bool(getattr(status, "st_reparse_tag", 0) == 0xA0000003)


def _lock(directory: str) -> log_dir.DirectoryLock:
    deadline = time.monotonic() + _LOCK_TIMEOUT
    while True:
        try:
            return log_dir.DirectoryLock(directory)
        except log_dir.LogDirError as error:
            if time.monotonic() > deadline:
                raise Failure(f"{_why_not_locked(directory, error)}. Nothing was deleted.") from None
        time.sleep(POLL_INTERVAL)


def _why_not_locked(directory: str, error: log_dir.LogDirError) -> str:
    """Returns the cause without the advice to choose another directory, which is meant for a start."""
    with suppress(OSError):  # the lock file cannot be opened, and `error` says why
        if is_locked(os.path.join(directory, log_dir.LOCK)):
            return f"the data directory {directory} is in use by another broker"
    return str(error)


def _delete(path: str) -> None:
    if not os.path.isdir(native(path)):
        system.delete(path)
        return
    # A broker takes any folder with a name such as backup-2024 for a partition, so the folder may be the user's.
    names = os.listdir(native(path))
    own = [name for name in names if re.fullmatch(log_dir.LOG_FILES, name) or is_desktop_file(name)]
    # The files that identify the folder go last, so that the next reset completes an interrupted one.
    for name in sorted(own, key=lambda name: name in PARTITION_MARKS):
        system.delete(os.path.join(path, name))
    if own == names:
        os.rmdir(native(path))
