"""Discovery files: one for each running pykbroker, with its private port and token.

A lock shows that the process is alive. It is held on a second file, because a locked file cannot be read on Windows.

The private port is read-only and on 127.0.0.1, and only the user can read the file. A broker that cannot write the file
runs without that port.
"""

import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple, TypeVar

from pykbroker import system
from pykbroker.system.processes import create_private
from pykbroker.system.runtime import runtime_folder

T = TypeVar("T")
# Earlier releases skip a file of this kind if it has a field that they do not know. New fields need another kind.
_CARD = ".card"
_own_stems: set[str] = set()  # A process cannot test its own locks, and each of its kits may publish a file.


class RunningBroker(NamedTuple):
    """How to reach a running pykbroker. `addresses`: HOST:PORT of each broker. `page`: the URL of --http-port."""

    url: str
    token: str
    addresses: list[str]
    page: str | None = None
    page_token: str | None = None


@contextmanager
def published(broker: RunningBroker) -> Iterator[None]:
    """Publishes the discovery file for the duration of the block. Raises OSError."""
    with publish(broker._asdict(), _CARD):
        yield


def running() -> list[RunningBroker]:
    """Returns the running brokers, and deletes stale files, whose ports may be reused. Raises OSError."""
    return read_published(lambda _, fields: RunningBroker(**fields), _CARD)


@contextmanager
def publish(fields: Mapping[str, object], suffix: str) -> Iterator[str]:
    """Publishes a file of the kind `suffix` for the duration of the block, and yields its lock. Raises OSError."""
    read_published(lambda *_: None, suffix)
    stem = os.path.join(runtime_folder(), os.urandom(8).hex())
    held = create_private(f"{stem}.lock")
    _own_stems.add(stem)
    try:
        system.lock(held)
        with open(create_private(stem + suffix), "wb") as file:
            file.write(json.dumps(fields).encode())
        yield f"{stem}.lock"
    finally:
        os.close(held)
        _remove(stem, suffix)
        _own_stems.discard(stem)


def read_published(build: Callable[[str, dict[str, Any]], T], suffix: str) -> list[T]:
    """Calls `build` with the lock and fields of each file of this kind, and deletes stale files. Raises OSError."""
    folder, results = runtime_folder(), []
    for name in os.listdir(folder):
        if re.fullmatch(r"[0-9a-f]{16}" + re.escape(suffix), name):
            stem = os.path.join(folder, name.removesuffix(suffix))
            if stem not in _own_stems and not _is_held(f"{stem}.lock"):
                _remove(stem, suffix)
                continue
            # The file may just be being written or removed.
            with suppress(OSError, ValueError, TypeError), open(stem + suffix, "rb") as file:
                results.append(build(f"{stem}.lock", json.load(file)))
    return results


def _is_held(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            system.lock(file.fileno(), is_shared=True)
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return False


def _remove(stem: str, suffix: str) -> None:
    for ending in (".lock", suffix):
        with suppress(OSError):  # another process has removed the file, or will
            os.unlink(stem + ending)
