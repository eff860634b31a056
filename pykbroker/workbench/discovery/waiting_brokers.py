"""The files by which commands find a broker that is not ready, because its project waits for other brokers."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import NamedTuple

from pykbroker.workbench.discovery.running import Publication, publish, read_published

_SUFFIX = ".waiting"


class WaitingBroker(NamedTuple):
    """`note` is what `why` prints, which cannot query such a broker."""

    pid: int
    addresses: list[str]
    note: str | None


def published_as_waiting(current: Callable[[], WaitingBroker]) -> AbstractContextManager[Publication]:
    """Publishes the file for the duration of a block. Raises OSError."""
    return publish(lambda: current()._asdict(), _SUFFIX)


def waiting_brokers() -> list[WaitingBroker]:
    try:
        return read_published(lambda _, fields: WaitingBroker(**fields), _SUFFIX)
    except OSError:  # no broker can publish in an unusable runtime folder
        return []
