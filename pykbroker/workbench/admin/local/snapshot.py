"""Starts kits from a snapshot. The functions raise ConfigError."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.snapshot.file import Snapshot
from pykbroker.text import words


def find_snapshot(path: str) -> tuple[str, int]:
    """Returns the absolute path, and the number of brokers."""
    with _reading(path := os.path.abspath(os.path.expanduser(path))):
        return path, Snapshot(path).brokers or 1


def unpack(path: str, brokers: int, folder: str) -> bool:
    """Fills the folder of a kit. Returns whether the data needs a separate controller, as for `--brokers 1`."""
    with _reading(path):
        snapshot = Snapshot(path)
        if brokers != (saved := snapshot.brokers or 1):
            problem = f"{path} is a snapshot of {words.count(saved, 'broker')}, but the kit is to have {brokers!r}"
            raise ConfigError(f"{problem}: leave out `brokers`, or give {saved}")
        snapshot.unpack(folder if snapshot.brokers else os.path.join(folder, "1"))
    return snapshot.brokers > 0


@contextmanager
def _reading(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise ConfigError(f"cannot start from {path}: {error}") from error
