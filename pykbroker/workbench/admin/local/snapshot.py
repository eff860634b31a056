"""Starts kits from a snapshot. The functions raise ConfigError."""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.snapshot.file import Snapshot
from pykbroker.text import words
from pykbroker.workbench.project.location import folder_in, folders_above, is_snapshot_name, saved_snapshot


def find_snapshot(choice: str, project: str | None, folders: Sequence[str]) -> str:
    """Returns the absolute path for the option `snapshot`.

    A relative path begins at the first of `folders` that has the file. A name is looked for in the checkout of the
    project file, or without one, in the checkouts that `folders` are in.
    """
    if is_snapshot_name(choice):
        own = [folder_in(os.path.dirname(project))] if project else folders_above(*folders)
        paths = [saved_snapshot(folder, choice) for folder in own]
        advice = ". `pykbroker snapshot list` shows the saved snapshots, and a path must end in .zip"
    else:
        paths, advice = [os.path.join(folder, os.path.expanduser(choice)) for folder in folders], ""
    paths = list(dict.fromkeys(map(os.path.abspath, paths)))
    for path in filter(os.path.exists, paths):
        return path
    raise ConfigError(f"there is no file {' or '.join(paths)}{advice}")


def count_brokers(path: str) -> int:
    with reading(path) as snapshot:
        return snapshot.brokers or 1


def unpack(path: str, brokers: int, folder: str) -> int | None:
    """Fills the folder of a kit. Returns the id of a single broker, or None if the data has a separate controller."""
    with reading(path) as snapshot:
        if brokers != (saved := snapshot.brokers or 1):
            problem = f"{path} is a snapshot of {words.count(saved, 'broker')}, but the kit is to have {brokers!r}"
            raise ConfigError(f"{problem}: leave out `brokers`, or give {saved}")
        if snapshot.brokers:
            snapshot.unpack(folder)
            return None
        number = ids.node_id if (ids := snapshot.ids()) else 1
        snapshot.unpack(os.path.join(folder, str(number)))
        return number


@contextmanager
def reading(path: str) -> Iterator[Snapshot]:
    try:
        yield Snapshot(path)
    except OSError as error:
        raise ConfigError(f"cannot start from {path}: {error}") from error
