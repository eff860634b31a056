"""Files next to the discovery files that show which project a running pykbroker serves."""

import re
from contextlib import AbstractContextManager
from typing import NamedTuple

from pykbroker.discovery.running import publish, read_published
from pykbroker.system import terminal

_SUFFIX = ".project"


class ProjectBroker(NamedTuple):
    """`folder` has the project file. `is_owned` means that the broker holds the lock in that project's .pykbroker."""

    folder: str
    addresses: list[str]
    ports: list[int]  # also those for HTTP
    is_owned: bool


def published_project(broker: ProjectBroker) -> AbstractContextManager[None]:
    """Publishes the file for the duration of a block. Raises OSError."""
    return publish(broker._asdict(), _SUFFIX)


def project_brokers() -> list[ProjectBroker]:
    """Returns the running brokers that have a project."""
    try:
        return read_published(ProjectBroker, _SUFFIX)
    except OSError:  # no broker can publish in an unusable runtime folder
        return []


def with_port_holder(message: str) -> str:
    """Adds the project to a message about a port in use, if a project's broker has that port."""
    match = re.match(r"(\S+:(\d+) is in use by .*); ", message)
    for broker in project_brokers() if match else ():
        if match and int(match[2]) in broker.ports:
            folder = terminal.for_shell(broker.folder)
            stop = f"stop it with `pykbroker down --project {folder}`" if broker.is_owned else "stop that broker"
            return f"{match[1]}, for the project in {folder}; {stop}, or choose another port, such as --port 0"
    return message
