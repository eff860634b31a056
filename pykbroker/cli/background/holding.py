"""The broker's side: holds the lock of its checkout's folder, and publishes its addresses when it is ready."""

import logging
import os
import socket
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING

import trio

from pykbroker import __version__
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.log.directory import log_dir
from pykbroker.broker.node.shared_server import StartError
from pykbroker.cli.background import last_stop, private, remembered
from pykbroker.cli.background.folder import DECLARED, REPAIR_INTERVAL, Folder, State, hash_of
from pykbroker.cli.background.interruption import unfinished_change
from pykbroker.cli.background.last_stop import Cause
from pykbroker.cli.serve.config import Start
from pykbroker.cli.serve.directories import is_broker_data
from pykbroker.cli.serve.http_port import DEFAULT_PORT
from pykbroker.system.background import accept_stop_requests
from pykbroker.system.exit_codes import BROKEN
from pykbroker.text.addresses import port_of
from pykbroker.workbench.discovery.projects import identity_of

if TYPE_CHECKING:
    from pykbroker.workbench.web.port import Page

LOG = logging.getLogger("pykbroker.project")


class Holder(logging.Handler):
    """The process that holds a folder's lock. It handles log records to learn the error that stops the broker."""

    def __init__(self, start: Start, directories: Sequence[str]) -> None:
        super().__init__(logging.ERROR)
        self._start, self._directories = start, directories
        project = None if start.project is None else str(start.project.path)
        self._folder = Folder(project, start.checkout, is_named=start.options.project is not True)
        self._identity = identity_of(self._folder.parent)
        self._state = State()
        self._error: str | None = None
        self._has_early_options = False  # saved before the start has shown that they work
        self._pulse: socket.socket
        self._lock: os.stat_result
        self.exit_code = BROKEN

    @property
    def folder(self) -> Folder:
        """The folder where it is now. The working directory follows a checkout that is moved."""
        with suppress(OSError):  # the checkout was deleted
            if self._identity and identity_of(os.curdir) == self._identity and os.getcwd() != self._folder.parent:
                self._folder = self._folder.moved(os.getcwd())
        return self._folder

    def emit(self, record: logging.LogRecord) -> None:
        error = record.exc_info[1] if record.exc_info else None
        self._error = record.getMessage() + (f": {error!r}" if error else "")

    @contextmanager
    def holding(self) -> Iterator[None]:
        """Holds the broker's lock, and records why the block has ended. Raises StartError."""
        with ExitStack() as held:
            try:
                self._claim(held)
            except OSError as error:
                raise StartError(f"{error.filename or self.folder.path}: {error.strerror}") from error
            logging.getLogger("pykbroker").addHandler(self)
            held.callback(logging.getLogger("pykbroker").removeHandler, self)
            try:
                yield
            except (StartError, ConfigError) as error:
                self._record(Cause.FAILED_START, str(error))
                raise
            self._record(*((Cause.FAILURE, self._error) if self.exit_code else (Cause.SIGNAL, None)))

    def _claim(self, held: ExitStack) -> None:
        folder, start = self.folder, self._start
        if (lock := folder.lock_for_broker()) is None:
            status, down = map(folder.command, ("status", "down"))
            raise StartError(f"{folder.broker_name} is already running: `{status}` shows it, and `{down}` stops it")
        held.callback(os.close, lock)
        if problem := unfinished_change(folder):
            raise StartError(problem)
        self._lock = os.fstat(lock)
        accept_stop_requests(folder.broker_lock)
        self._pulse = held.enter_context(socket.create_server(("127.0.0.1", 0)))
        self._state = State(
            pid=os.getpid(),
            run_id=os.urandom(8).hex(),
            options=None if start.remembered is None else remembered.redacted(start.remembered.arguments),
            project_name=folder.project and os.path.basename(folder.project),
            project_hash=None if folder.project is None else hash_of(folder.project),
            directories=tuple(map(folder.relative, self._directories)),
            is_cluster=start.options.brokers is not None,
            version=__version__,
            started=time.time(),
            identity=tuple(self._identity),
            pulse_port=self._pulse.getsockname()[1],
        )
        folder.ignore_in_git()
        folder.publish(self._state)
        if start.remembered is not None:
            _mark_new(self._directories)
            # If the first start is killed, its data stays, and the next one must have the same options.
            if not remembered.is_saved(folder):
                remembered.save_without_secrets(folder, self._with_environment(start.remembered))
                self._has_early_options = True

    def _with_environment(self, known: remembered.Remembered) -> remembered.Remembered:
        return known._replace(environment=remembered.environment_of(self._start.options, self.folder.project))

    def _is_in_place(self) -> bool:
        """Returns False if the folder was deleted. Another broker may have made a new one since."""
        try:
            return os.path.samestat(self._lock, os.stat(self.folder.broker_lock))
        except OSError:
            return False

    def _record(self, cause: Cause, message: str | None) -> None:
        if self._is_in_place():
            if self._has_early_options:
                with suppress(OSError):  # the next start then reports the same mistake, with these options
                    remembered.forget(self.folder)
            last_stop.record(self.folder, cause, message)

    def publish(
        self, addresses: Sequence[str], page: Page | None, registry: str | None, client_files: str | None
    ) -> None:
        folder, start, url = self.folder, self._start, None if page is None else page.url
        if start.remembered is not None:
            remembered.save(folder, self._with_environment(_with_ports(start, addresses, url, registry)))
            self._has_early_options = False
        if start.project is not None:
            from pykbroker.cli.background import last_project

            last_project.save(folder, start.project)
        for directory in self._state.directories[:1]:
            if not folder.is_default and not os.path.isabs(directory):
                private.move_out(folder, folder.absolute(directory))
        self._state = self._state._replace(
            addresses=tuple(addresses),
            page=url,
            registry=registry or (url and f"{url}/registry"),
            needs_token=page is not None and page.token is not None,
            client_files=client_files and folder.relative(client_files),
        )
        folder.publish(self._state)

    def note_conflict(self, problem: str) -> None:
        LOG.info("The start continues without a part of the project: %s", problem)
        self._state = self._state._replace(conflict=self._state.conflict or problem)

    async def watch(self) -> None:
        """Closes each connection to the pulse port, which shows that the event loop runs. Repairs the state file."""
        self._pulse.setblocking(False)
        while True:
            with trio.move_on_after(REPAIR_INTERVAL):
                await trio.lowlevel.wait_readable(self._pulse)
            try:
                self._pulse.accept()[0].close()
            except (BlockingIOError, ConnectionError):
                self._repair()
            except OSError:  # no file descriptor is free
                await trio.sleep(REPAIR_INTERVAL)

    def _repair(self) -> None:
        with suppress(OSError):  # the next turn tries again
            if self._is_in_place() and (self.folder.last_state() or State()).run_id != self._state.run_id:
                self.folder.publish(self._state)

    # The names that the project has declared

    def load(self) -> dict[str, list[str]]:
        try:
            fields = self.folder.read(DECLARED)
        except OSError as error:
            LOG.warning("Topics and subjects that are no longer declared will not be reported: %s", error)
            return {}
        return {kind: list(map(str, names)) for kind, names in fields.items() if isinstance(names, list)}

    def save(self, names: Mapping[str, list[str]]) -> None:
        try:
            self.folder.write(DECLARED, names)
        except OSError as error:
            LOG.warning("Cannot note which topics and subjects the project declares: %s", error)


def _mark_new(directories: Sequence[str]) -> None:
    """Marks each directory that has no broker's data yet, so that `reset` knows who has made that data."""
    for path in directories:
        try:
            log_dir.prepare(path)
        except log_dir.LogDirError as error:
            raise StartError(str(error)) from error
        if not any(is_broker_data(path, name) for name in os.listdir(path)):
            os.close(os.open(os.path.join(path, log_dir.MADE_BY_UP), os.O_WRONLY | os.O_CREAT, 0o644))


def _with_ports(
    start: Start, addresses: Sequence[str], page: str | None, registry: str | None
) -> remembered.Remembered:
    """Returns what to remember, with each port that was chosen because it was free."""
    assert start.remembered is not None
    port, http_port, registry_port = start.requested_ports
    kept_http_port = None if page is None or http_port or port_of(page) == DEFAULT_PORT else port_of(page)
    if kept_http_port and start.options.http_port is None and port != 0:
        LOG.warning("The page and the registry are at %s, because port %d is in use", page, DEFAULT_PORT)
    return start.remembered._replace(
        kafka_ports=[*map(port_of, addresses), *start.remembered.kafka_ports[len(addresses) :]] if port == 0 else (),
        http_port=kept_http_port,
        registry_port=port_of(registry) if registry and registry_port == 0 else None,
    )
