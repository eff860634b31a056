"""Files next to the discovery files that describe the process of each `pykbroker serve` and `up`, from its start on."""

import os
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

from pykbroker.system import terminal
from pykbroker.workbench.discovery.running import Publication, RunningBroker, publish, read_published

_PROCESS, _RUN = ".process", ".run"


class BrokerProcess(NamedTuple):
    """`folder` is its checkout, or empty. `is_owned` means that it has locked a folder of `up`."""

    folder: str
    identity: list[int]  # the folder's device and inode, which stay when it is moved
    pid: int
    addresses: list[str]  # empty until it is ready
    ports: list[int]  # also those for HTTP
    is_owned: bool
    version: str = ""
    package: str = ""  # the directory of its code
    directories: tuple[str, ...] = ()  # of its data
    lock: str = ""  # the file that the broker keeps locked
    is_container_service: bool = False  # it starts and stops with its container
    python_file: str = ""  # a file of its standard library
    is_copy: bool = False  # it serves --snapshot

    def missing_code(self) -> str | None:
        """Returns why it can no longer import its modules, or None if it can."""
        from pykbroker.system.installation import replacement

        if self.python_file and not os.path.exists(self.python_file):
            return f"its Python has been replaced or deleted ({self.python_file} is missing)"
        return replacement(self.package, self.version) if self.package else None

    def serves(self, folder: str) -> bool:
        return self.identity == identity_of(folder) if self.identity else self.folder == folder

    @property
    def kill_command(self) -> str:
        return f"{terminal.KILL_COMMAND} {self.pid}"


def identity_of(folder: str) -> list[int]:
    """Returns the folder's device and inode, or nothing if it does not exist or its file system has no inodes."""
    try:
        status = os.stat(folder)
    except OSError:
        return []
    return [status.st_dev, status.st_ino] if status.st_ino else []


def published_process(current: Callable[[], BrokerProcess]) -> AbstractContextManager[Publication]:
    """Publishes the file for the duration of a block. Raises OSError."""
    return publish(lambda: current()._asdict(), _PROCESS)


def published_run(project: str, addresses: list[str]) -> AbstractContextManager[Publication]:
    """Publishes which project file the brokers of a `pykbroker run` serve, for a block. Raises OSError."""
    folder = os.path.realpath(os.path.dirname(project))
    return publish(BrokerProcess(folder, identity_of(folder), os.getpid(), addresses, [], False)._asdict, _RUN)


def broker_processes() -> list[BrokerProcess]:
    return _read(_PROCESS)


def project_runs() -> list[BrokerProcess]:
    """Returns each `pykbroker run` that has a project."""
    return _read(_RUN)


def _read(suffix: str) -> list[BrokerProcess]:
    try:
        return read_published(_build, suffix)
    except OSError:  # no broker can publish in an unusable runtime folder
        return []


def project_brokers() -> list[BrokerProcess]:
    """Returns the brokers that have a checkout and are ready."""
    return [process for process in broker_processes() if process.folder and process.addresses]


def default_candidates(brokers: list[RunningBroker]) -> list[RunningBroker]:
    """Returns those that a command without an address may choose, so no snapshot's copy. Raises OSError."""
    copies = [process.addresses for process in broker_processes() if process.is_copy]
    return [broker for broker in brokers if broker.addresses not in copies]


def _build(lock: str, fields: dict[str, Any]) -> BrokerProcess:
    known = {name: value for name, value in fields.items() if name in BrokerProcess._fields}
    return BrokerProcess(**known)._replace(lock=lock)


def broker_with_port(port: int | None) -> BrokerProcess | None:
    """Returns this user's broker that listens on the port, if it has a checkout or `up` has started it."""
    return next((each for each in broker_processes() if port in each.ports and (each.folder or each.is_owned)), None)
