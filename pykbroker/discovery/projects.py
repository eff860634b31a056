"""Files next to the discovery files that show which project a running pykbroker serves."""

import os
import re
from contextlib import AbstractContextManager
from typing import Any, NamedTuple

from pykbroker.discovery.running import publish, read_published
from pykbroker.system import terminal

_SUFFIX = ".project"


class ProjectBroker(NamedTuple):
    """`folder` had the project file at the start. `is_owned` means that the broker has locked its .pykbroker."""

    folder: str
    identity: list[int]  # the folder's device and inode, which stay when it is moved
    pid: int
    addresses: list[str]
    ports: list[int]  # also those for HTTP
    is_owned: bool
    lock: str = ""  # the file that the broker keeps locked

    def serves(self, folder: str) -> bool:
        return self.identity == identity_of(folder) if self.identity else self.folder == folder


def identity_of(folder: str) -> list[int]:
    """Returns the folder's device and inode, or nothing if it does not exist or its file system has no inodes."""
    try:
        status = os.stat(folder)
    except OSError:
        return []
    return [status.st_dev, status.st_ino] if status.st_ino else []


def published_project(broker: ProjectBroker) -> AbstractContextManager[str]:
    """Publishes the file for the duration of a block, and yields its lock. Raises OSError."""
    return publish(broker._asdict(), _SUFFIX)


def project_brokers() -> list[ProjectBroker]:
    """Returns the running brokers that have a project."""
    try:
        return read_published(_build, _SUFFIX)
    except OSError:  # no broker can publish in an unusable runtime folder
        return []


def _build(lock: str, fields: dict[str, Any]) -> ProjectBroker:
    known = {name: value for name, value in fields.items() if name in ProjectBroker._fields}
    return ProjectBroker(**known)._replace(lock=lock)


def with_port_holder(message: str) -> str:
    """Adds the project to a message about a port in use, if a project's broker has that port."""
    match = re.match(r"(\S+:(\d+) is in use by .*); ", message)
    for broker in project_brokers() if match else ():
        if match and int(match[2]) in broker.ports:
            folder = terminal.for_shell(broker.folder)
            is_there = broker.is_owned and broker.serves(broker.folder)
            stop = (
                f"stop it with `pykbroker down --project {folder}`"
                if is_there
                else f"stop that broker (pid {broker.pid})"
            )
            return f"{match[1]}, for the project in {folder}; {stop}, or choose another port, such as --port 0"
    return message
