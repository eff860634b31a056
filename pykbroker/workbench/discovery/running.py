"""Discovery files: one for each running pykbroker, with its private port and token.

A lock shows that the process is alive. It is held on a second file, because a locked file cannot be read on Windows.

The private port is on 127.0.0.1, and only the user can read the file with its token. A broker that cannot write the
file runs without that port.

The files are in the runtime folder, where all releases look. Systems clean that folder, so a broker restores its files,
and the broker of a checkout also has them in a lasting folder.
"""

import json
import os
import re
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from pykbroker import system
from pykbroker.system.processes import create_private
from pykbroker.system.runtime import lasting_folder, read_only_folder, runtime_folder

_CARD = ".card"
_own: dict[str, Publication] = {}  # by name. A process cannot test its own locks
_changing = threading.RLock()  # each kit may publish a file, from its own thread


class RunningBroker(NamedTuple):
    """How to reach a running pykbroker. `page` is the URL of --http-port.

    `addresses` has HOST:PORT of each broker that it started with. The list never changes, because commands compare it
    with those of the process's other files.
    """

    url: str
    token: str
    addresses: list[str]
    page: str | None = None
    page_token: str | None = None


@contextmanager
def published(broker: RunningBroker) -> Iterator[None]:
    """Publishes the discovery file for the duration of the block. Raises OSError."""
    with publish(broker._asdict, _CARD):
        yield


def running() -> list[RunningBroker]:
    """Returns the running brokers, and deletes stale files, whose ports may be reused. Raises OSError."""
    return read_published(lambda _, fields: RunningBroker(**fields), _CARD)


class Publication:
    """One file of this process, in each folder in which it can be published. The methods raise OSError."""

    is_lasting = False  # the broker of a checkout also publishes outside the runtime folder

    def __init__(self, fields: Callable[[], Mapping[str, object]], suffix: str) -> None:
        self.name = os.urandom(8).hex()
        self._fields, self._suffix = fields, suffix
        self._locks: dict[str, int] = {}  # the descriptors, by the file's path without a suffix
        self._content = b""

    @property
    def lock(self) -> str:
        """The path of a lock, which is the lasting one if there is one."""
        return f"{next(iter(self._locks))}.lock"

    def write(self) -> None:
        """Writes the files that are missing or outdated. It is enough that one folder takes them."""
        content, errors = json.dumps(self._fields()).encode(), []
        for folder in (_created_lasting_folder, runtime_folder) if self.is_lasting else (runtime_folder,):
            try:
                self._write(os.path.join(folder(), self.name), content)
            except OSError as error:
                errors.append(error)
        if not errors:
            self._content = content
        elif len(errors) > self.is_lasting:
            raise errors[-1]

    def _write(self, stem: str, content: bytes) -> None:
        if stem in self._locks and not os.path.exists(f"{stem}.lock"):
            self._withdraw(stem)
        if stem not in self._locks:
            self._locks[stem] = create_private(f"{stem}.lock")
            system.lock(self._locks[stem])
        elif content == self._content and os.path.exists(stem + self._suffix):
            return
        with suppress(FileNotFoundError):
            os.unlink(f"{stem}.tmp")
        with open(create_private(f"{stem}.tmp"), "wb") as file:
            file.write(content)
        os.replace(f"{stem}.tmp", stem + self._suffix)

    def withdraw(self) -> None:
        for stem in list(self._locks)[::-1]:  # a command may wait for the first
            self._withdraw(stem)

    def _withdraw(self, stem: str) -> None:
        os.close(self._locks.pop(stem))
        _remove(stem, self._suffix)


@contextmanager
def publish(fields: Callable[[], Mapping[str, object]], suffix: str) -> Iterator[Publication]:
    """Publishes a file of the kind `suffix` for the duration of the block. Raises OSError."""
    with suppress(OSError):  # the publication reports a folder that cannot be used
        read_published(lambda *_: None, suffix)
    publication = Publication(fields, suffix)
    try:
        with _changing:
            _own[publication.name] = publication
            publication.write()
        yield publication
    finally:
        with _changing:
            publication.withdraw()
            del _own[publication.name]


def publish_again() -> None:
    """Restores this process's files, because systems delete old files in /tmp. Raises OSError."""
    with _changing:
        for publication in _own.values():
            publication.write()


def read_published[T](build: Callable[[str, dict[str, Any]], T], suffix: str) -> list[T]:
    """Calls `build` with the lock and fields of each file of this kind, and deletes stale files of any kind.

    Raises OSError.
    """
    results: dict[str, T] = {}
    for find in (lasting_folder, read_only_folder):
        with suppress(OSError):  # no broker has published there
            if folder := find():
                _read_folder(folder, build, suffix, results)
    try:
        _read_folder(runtime_folder(), build, suffix, results)
    except OSError:
        if not results:
            raise
    return list(results.values())


def _read_folder[T](folder: str, build: Callable[[str, dict[str, Any]], T], suffix: str, results: dict[str, T]) -> None:
    for file_name in os.listdir(folder):
        if not (match := re.fullmatch(r"([0-9a-f]{16})(?!\.lock|\.tmp)(\.[a-z]+)", file_name)):
            continue
        name, kind = match.groups()
        stem = os.path.join(folder, name)
        if name not in _own and not _is_held(f"{stem}.lock"):
            _remove(stem, kind)
        elif kind == suffix:
            # The file may just be being written or removed.
            with suppress(OSError, ValueError, TypeError), open(stem + suffix, "rb") as file:
                results.setdefault(name, build(f"{stem}.lock", json.load(file)))


def _created_lasting_folder() -> str:
    if (folder := lasting_folder()) is None:
        raise FileNotFoundError("there is no home directory")
    for path in (os.path.dirname(folder), folder):
        os.makedirs(path, 0o700, exist_ok=True)
    return folder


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
