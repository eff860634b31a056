"""The folder .pykbroker beside a project file. Without a project, a folder beside the default data directory.

data/, cluster/  the data of one broker, and of --brokers N
broker.lock      locked while a broker runs. A crash or a reboot releases it, and a copy of the folder is not locked
broker.json      that broker's State. It is ignored without the lock
command.lock     locked while a command starts, stops or resets the broker
options.json     what `up` remembers
broker.log       the log
"""

import errno
import json
import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple, TypeVar

from pykbroker import system
from pykbroker.cli.directories import default_directory, project_folder, shown
from pykbroker.system.processes import create_private

T = TypeVar("T")
POLL_INTERVAL = 0.01
_HELD_TIMEOUT = 5.0
_STATE, _COMMAND_LOCK, _IGNORE = "broker.json", "command.lock", ".gitignore"


class State(NamedTuple):
    """A running broker. `addresses` is empty until it is ready. `options` is None unless `up` has started it."""

    pid: int | None = None
    run_id: str = ""
    options: list[str] | None = None
    project_name: str | None = None
    project_hash: int | None = None
    directories: tuple[str, ...] = ()  # relative to the folder's parent, if they are in it
    is_cluster: bool = False
    addresses: tuple[str, ...] = ()
    page: str | None = None
    registry: str | None = None
    needs_token: bool = False


class Folder:
    """The folder of the project file `project`, which need not exist yet. The methods raise OSError."""

    def __init__(self, project: str | None) -> None:
        self.project = project
        self.path = default_directory("pykbroker-up") if project is None else project_folder(project)
        self.parent = os.path.dirname(self.path)
        self.broker_lock = self.file("broker.lock")
        self.log = self.file("broker.log")
        self._has_created = False

    @property
    def exists(self) -> bool:
        return os.path.isdir(self.path)

    @property
    def is_new(self) -> bool:
        """True if the folder has only what exclusively() has just created."""
        return self._has_created and set(os.listdir(self.path)) == {_IGNORE, _COMMAND_LOCK}

    @property
    def broker_name(self) -> str:
        """The broker's name in messages, without a capital letter."""
        return "the background broker" if self.project is None else f"the broker of {shown(self.parent)}"

    def file(self, name: str) -> str:
        return os.path.join(self.path, name)

    def relative(self, path: str) -> str:
        """Returns the form of `path` that stays valid if the project is moved."""
        return os.path.abspath(path).removeprefix(os.path.join(self.parent, ""))

    def absolute(self, path: str) -> str:
        return os.path.join(self.parent, path)

    def read(self, name: str) -> dict[str, Any]:
        """Returns the fields of a JSON file, or none if it is missing."""
        try:
            with open(_when_free(lambda: system.open_file(self.file(name), os.O_RDONLY)), "rb") as file:
                return dict(json.load(file))
        except FileNotFoundError:
            return {}
        except (ValueError, TypeError):
            raise OSError(errno.EINVAL, "the file is damaged: delete it", self.file(name)) from None

    def write(self, name: str, fields: Mapping[str, object]) -> None:
        """Replaces a JSON file atomically. Only its owner can read it, because it may have passwords."""
        draft = self.file(f"{name}.tmp")
        with suppress(FileNotFoundError):
            os.unlink(draft)
        with open(create_private(draft), "wb") as file:
            file.write(json.dumps(fields, indent=2).encode())
            file.flush()
            system.sync_file(file.fileno())
        _when_free(lambda: system.replace(draft, self.file(name)))

    def is_running(self) -> bool:
        """Returns whether a broker holds the lock. That broker must not call this, or it would lose the lock."""
        return is_locked(self.broker_lock)

    def state(self) -> State | None:
        """Returns the state of the running broker, or None if none runs."""
        if not self.is_running():
            return None
        return State(**{name: value for name, value in self.read(_STATE).items() if name in State._fields})

    def publish(self, state: State) -> None:
        self.write(_STATE, state._asdict())

    def lock_for_broker(self) -> int | None:
        """Returns a descriptor that holds the broker's lock, or None if another broker holds it."""
        while not self.is_running():
            with suppress(FileNotFoundError):  # a killed broker has left this file
                os.unlink(self.file(_STATE))
            fd = system.open_file(self.broker_lock, os.O_RDWR | os.O_CREAT)
            if _try_lock(fd):
                return fd
            os.close(fd)
            time.sleep(POLL_INTERVAL)  # is_running() of a command holds a shared lock for a moment
        return None

    def has_ended_unexpectedly(self) -> bool:
        """Returns whether the last broker was killed or has failed. Call it only if no broker runs."""
        return os.path.exists(self.file(_STATE))

    def withdraw(self) -> None:
        with suppress(FileNotFoundError):  # the folder has been moved or deleted
            os.unlink(self.file(_STATE))

    @contextmanager
    def exclusively(self, on_wait: Callable[[], None]) -> Iterator[None]:
        """Creates the folder, and keeps other commands waiting. Calls `on_wait` while it waits for one itself."""
        while (fd := self._lock_for_command()) is None:
            on_wait()
            time.sleep(POLL_INTERVAL)
        try:
            self.ignore_in_git()
            yield
        finally:
            os.close(fd)

    def ignore_in_git(self) -> None:
        with suppress(FileExistsError), open(self.file(_IGNORE), "xb") as file:
            file.write(b"*\n")

    def _lock_for_command(self) -> int | None:
        self._has_created |= not self.exists
        os.makedirs(self.path, exist_ok=True)
        path = self.file(_COMMAND_LOCK)
        # discard() of another command can delete the file and the folder at any point.
        try:
            fd = system.open_file(path, os.O_RDWR | os.O_CREAT)
        except FileNotFoundError:
            if os.path.islink(path):
                raise
            return None
        with suppress(FileNotFoundError):
            if _try_lock(fd) and os.path.samestat(os.fstat(fd), os.stat(path)):
                return fd
        os.close(fd)
        return None

    def discard(self) -> None:
        """Deletes the folder, which this command has created and locked, after a failed first start."""
        from shutil import rmtree

        for entry in sorted(os.scandir(self.path), key=lambda entry: entry.name == _COMMAND_LOCK):
            if entry.is_dir(follow_symlinks=False):
                rmtree(entry.path)
            else:
                os.unlink(entry.path)
        with suppress(OSError):  # a waiting command has already created its lock
            os.rmdir(self.path)


def _when_free(action: Callable[[], T]) -> T:
    """Runs `action`, and repeats it while another process has the file open, which is an obstacle on Windows."""
    deadline = time.monotonic() + _HELD_TIMEOUT
    while True:
        try:
            return action()
        except OSError as error:
            if not system.is_held(error) or time.monotonic() > deadline:
                raise
        time.sleep(POLL_INTERVAL / 3)  # out of step with the commands that poll the file


def is_locked(path: str) -> bool:
    """Returns whether another process holds an exclusive lock on the file. Raises OSError."""
    try:
        fd = system.open_file(path, os.O_RDONLY)
    except (FileNotFoundError, NotADirectoryError):
        return False
    try:
        return not _try_lock(fd, is_shared=True)
    finally:
        os.close(fd)


def _try_lock(fd: int, *, is_shared: bool = False) -> bool:
    """Returns false if another process holds the lock. Raises OSError if the file system has no locks."""
    try:
        system.lock(fd, is_shared=is_shared)
    except (BlockingIOError, PermissionError):
        return False
    return True


def hash_of(path: str) -> int:
    """Returns a checksum of the project file, which shows whether it has been edited. Raises OSError."""
    from zlib import crc32

    if not os.path.isfile(path):  # a pipe can be read only once
        return 0
    with open(path, "rb") as file:
        return crc32(file.read())
