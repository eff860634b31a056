"""The files by which the commands find the key and value types that a running broker's project declares.

A file applies only to the cluster with its id and one of its ports, so a project's types never reach another cluster.
As in running.py, a lock on a second file shows that the broker is alive. Without such a file, a command only lists
the folder.
"""

import json
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from pykbroker import system
from pykbroker.system.processes import create_private
from pykbroker.system.runtime import runtime_folder

_SUFFIX, _LOCK_SUFFIX = ".types", ".types-lock"
_own: set[str] = set()  # A process cannot test its own locks, and may run several kits.


class PublishedTypes(NamedTuple):
    """`topics` has the JSON of each topic's TopicTypes."""

    cluster_id: str
    ports: list[int]
    topics: dict[str, Any]


@contextmanager
def published_types(cluster_id: str, addresses: Iterable[str], topics: dict[str, Any]) -> Iterator[None]:
    """Publishes the types for the duration of the block. Raises OSError."""
    content = PublishedTypes(cluster_id, [int(address.rpartition(":")[2]) for address in addresses], topics)
    stem = os.path.join(runtime_folder(), os.urandom(8).hex())
    held = create_private(stem + _LOCK_SUFFIX)
    _own.add(stem)
    try:
        system.lock(held)
        with open(create_private(stem + _SUFFIX), "wb") as file:
            file.write(json.dumps(content).encode())
        yield
    finally:
        os.close(held)
        _remove(stem)
        _own.discard(stem)


def running_types() -> list[PublishedTypes]:
    """Returns the types of all running brokers, and deletes stale files. Raises OSError."""
    folder, published = runtime_folder(), []
    for name in os.listdir(folder):
        if name.endswith(_SUFFIX):
            stem = os.path.join(folder, name.removesuffix(_SUFFIX))
            if stem not in _own and not _is_held(stem + _LOCK_SUFFIX):
                _remove(stem)
                continue
            # A broker writes the file before it is ready, and removes it when it has stopped.
            with suppress(FileNotFoundError, ValueError), open(stem + _SUFFIX, "rb") as file:
                published.append(PublishedTypes(*json.load(file)))
    return published


def _is_held(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            system.lock(file.fileno(), is_shared=True)
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return False


def _remove(stem: str) -> None:
    for ending in (_LOCK_SUFFIX, _SUFFIX):
        with suppress(OSError):  # another process has removed the file, or will
            os.unlink(stem + ending)
