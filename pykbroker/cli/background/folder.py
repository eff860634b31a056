"""The folder .pykbroker, which identifies a checkout's broker. Without one, a folder beside the default directory.

data/, cluster/  the data of one broker, and of --brokers N
broker.lock      locked while a broker runs. A crash or a reboot releases it, and a copy of the folder is not locked
broker.json      that broker's State. It is ignored without the lock
command.lock     locked while a command starts, stops or resets the broker
options.json     what `up` remembers
private.json     the path of the folder that has the secrets
declared.json    the topics, topic configs and subjects that the project has declared
last-project.json  the settings and ports of the last project file
last-stop.json   why the last broker has stopped
last-restore.json  the last restored snapshot, and a hash of the data after that restore
snapshots/       the files of `pykbroker snapshot`
broker.log       the log
"""

import errno
import json
import os
import re
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple

from pykbroker import system
from pykbroker.cli.serve.directories import shown
from pykbroker.system.paths import is_desktop_file
from pykbroker.system.processes import create_private
from pykbroker.text.advice import Target
from pykbroker.workbench.project.location import FILE_NAME, default_folder, find_checkout, folder_in, is_broker_folder

POLL_INTERVAL = 0.01
REPAIR_INTERVAL = 2.0  # between a running broker's checks of its state file
DECLARED, LAST_PROJECT = "declared.json", "last-project.json"
_UNFINISHED_RESET = "last-reset-unfinished.json"
_HELD_TIMEOUT = 5.0
_STATE, _COMMAND_LOCK, _IGNORE = "broker.json", "command.lock", ".gitignore"
_OWN_NAMES = (
    r"data|cluster|snapshots|broker\..*|command\.lock|\.gitignore"
    r"|(options|private|declared|last-.*)\.json.*|checkout-.*"
)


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
    version: str = ""
    started: float | None = None  # in seconds since 1970
    identity: tuple[int, ...] = ()  # of the checkout
    pulse_port: int = 0  # its event loop closes each connection to this port
    client_files: str | None = None  # their directory with --tls or --user, in the same form as `directories`
    conflict: str | None = None  # why the start has left out a schema or a topic


class Folder:
    """The folder of a checkout, which need not exist yet. The methods raise OSError.

    `project` is None on a branch without the file. The default of `checkout` is the project's directory.
    """

    def __init__(self, project: str | None, checkout: str | None = None, *, is_named: bool = False) -> None:
        if checkout is None and project is not None:
            checkout = os.path.realpath(os.path.dirname(project))
        self.project, self.checkout = project, checkout
        self.is_default = checkout is None
        self.is_named = is_named  # an option has selected it
        self.path = default_folder() if checkout is None else folder_in(checkout)
        self.parent = os.path.dirname(self.path)
        self.broker_lock = self.file("broker.lock")
        self.log = self.file("broker.log")
        self._has_created = False

    @property
    def exists(self) -> bool:
        return os.path.isdir(self.path) if self.is_default else is_broker_folder(self.path)

    def moved(self, checkout: str) -> Folder:
        return Folder(self.project and os.path.join(checkout, os.path.basename(self.project)), checkout)

    @property
    def option(self) -> str | None:
        """The option that has selected this folder, for the shell."""
        if not self.is_named:
            return None
        if self.is_default:
            return "--no-project"
        is_usual = self.project is None or os.path.basename(self.project) == FILE_NAME
        return f"--project {shown(self.parent if is_usual else self.project or '')}"

    def command(self, name: str) -> str:
        """Returns the command line for this folder, with the option that has selected it."""
        return " ".join(filter(None, ["pykbroker", name, self.option]))

    def target(self, state: State | None = None) -> Target:
        """Returns what the commands in a message need to reach this folder's broker, which has `state` if it runs."""
        if not (self.is_named and state and state.addresses):
            return Target(project=self.option)
        data_dir = self.absolute(state.directories[0]) if state.directories else None
        return Target(state.addresses[0], data_dir=data_dir, project=self.option)

    def foreign_names(self) -> list[str]:
        """Returns the user's own files in the folder, which release 0.6.0 took over whatever it held."""
        names = sorted(os.listdir(self.path))
        return [name for name in names if not (re.fullmatch(_OWN_NAMES, name) or is_desktop_file(name))]

    @property
    def is_new(self) -> bool:
        """True if the folder has only what exclusively() has just created."""
        return self._has_created and not os.path.exists(self.log) and not os.path.exists(self.broker_lock)

    @property
    def broker_name(self) -> str:
        """The broker's name in messages, without a capital letter."""
        return "the background broker" if self.is_default else f"the broker of {shown(self.parent)}"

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
        except ValueError, TypeError, RecursionError:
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

    def has_running_command(self) -> bool:
        """Returns whether another process is inside exclusively(). A process that is inside must not call this."""
        return is_locked(self.file(_COMMAND_LOCK))

    def state(self) -> State | None:
        """Returns the state of the running broker, or None if none runs.

        Waits for the broker to write a missing or damaged file. One that does not counts as starting.
        """
        deadline = time.monotonic() + 1.5 * REPAIR_INTERVAL
        while self.is_running():
            if (state := self.last_state() or State()).pid or time.monotonic() > deadline:
                return state
            time.sleep(POLL_INTERVAL)
        return None

    def last_state(self) -> State | None:
        """Returns the state that the running broker has stored, or one that has ended abruptly.

        A damaged file gives a state without a pid.
        """
        try:
            fields = self.read(_STATE)
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise
            return State()
        if not fields.keys() >= {"pid", "run_id"}:  # every broker writes them, so any other content is damage
            return State() if fields else None
        return State(**{name: value for name, value in fields.items() if name in State._fields})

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

    def forget_declarations(self) -> None:
        with suppress(FileNotFoundError):
            os.unlink(self.file(DECLARED))

    @property
    def has_unfinished_reset(self) -> bool:
        return os.path.exists(self.file(_UNFINISHED_RESET))

    def note_reset(self, *, is_finished: bool) -> None:
        """Raises OSError."""
        if not is_finished:
            os.close(os.open(self.file(_UNFINISHED_RESET), os.O_WRONLY | os.O_CREAT, 0o666))
        elif self.has_unfinished_reset:
            os.unlink(self.file(_UNFINISHED_RESET))

    def note_restore(self, step: str, snapshot: str, undo: str | None) -> None:
        """Notes an unfinished restore durably, with the paths of its snapshot and of the one that undoes it."""
        paths = {"snapshot": self.relative(snapshot), "undo": undo and self.relative(undo)}
        self.write(_UNFINISHED_RESET, {"step": step, **paths})
        system.sync_directory(self.path)

    def unfinished(self) -> dict[str, Any]:
        """Returns the arguments of note_restore(), if that restore is unfinished."""
        is_restore = self.has_unfinished_reset and os.path.getsize(self.file(_UNFINISHED_RESET))
        note = self.read(_UNFINISHED_RESET) if is_restore else {}
        return note | {name: self.absolute(note[name]) for name in ("snapshot", "undo") if note.get(name)}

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

        # The locks go last, so that other commands recognize the folder until then.
        order = {"broker.lock": 1, _COMMAND_LOCK: 2}
        for entry in sorted(os.scandir(self.path), key=lambda entry: order.get(entry.name, 0)):
            if entry.is_dir(follow_symlinks=False):
                rmtree(entry.path)
            else:
                os.unlink(entry.path)
        with suppress(OSError):  # a waiting command has already created its lock
            os.rmdir(self.path)


def find_folder(choice: str | bool = True, notify: Callable[[str], object] = lambda _: None) -> Folder:
    """Returns the folder that a command acts on. `choice` is the value of --project. Raises ConfigError."""
    return Folder(*find_checkout(choice, notify), is_named=choice is not True)


def _when_free[T](action: Callable[[], T]) -> T:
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
    except FileNotFoundError, NotADirectoryError:
        return False
    try:
        return not _try_lock(fd, is_shared=True)
    finally:
        os.close(fd)


def _try_lock(fd: int, *, is_shared: bool = False) -> bool:
    """Returns false if another process holds the lock. Raises OSError if the file system has no locks."""
    try:
        system.lock(fd, is_shared=is_shared)
    except BlockingIOError, PermissionError:
        return False
    return True


def hash_of(path: str) -> int:
    """Returns a checksum of the project file, which shows whether it has been edited. Raises OSError."""
    from zlib import crc32

    if not os.path.isfile(path):  # a pipe can be read only once
        return 0
    with open(path, "rb") as file:
        return crc32(file.read())
