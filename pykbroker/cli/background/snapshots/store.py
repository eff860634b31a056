"""The files in .pykbroker/snapshots: their names, the automatic ones, and `pykbroker snapshot list`."""

import os
import re
import time
from argparse import Namespace
from pathlib import Path

from pykbroker import system
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.node.snapshot.file import Snapshot
from pykbroker.cli.background.folder import Folder
from pykbroker.cli.client.screen import UsageError, remark, table
from pykbroker.cli.common.output import as_json
from pykbroker.cli.serve.directories import shown
from pykbroker.text import words
from pykbroker.workbench.project.location import SNAPSHOTS, is_snapshot_name, saved_snapshot

MAX_AUTOMATIC = 10
_AUTOMATIC = r"before-restore-([0-9]+)\.zip"


def path_of(folder: Folder, name: str) -> str:
    """Returns the file that a NAME on the command line means. Raises UsageError."""
    if name.lower().endswith(".zip"):
        return os.path.abspath(name)
    if not is_snapshot_name(name):
        raise UsageError("give a NAME of letters, digits, dots and dashes, or a file that ends in .zip")
    return saved_snapshot(folder.path, name)


def name_of(folder: Folder, path: str) -> str:
    """Returns the NAME of the file, for a shell."""
    name = Path(path).stem
    return name if is_snapshot_name(name) and path_of(folder, name) == path else shown(path)


def restore_command(folder: Folder, path: str) -> str:
    return folder.command(f"snapshot restore {name_of(folder, path)}")


def is_automatic(folder: Folder, path: str) -> bool:
    parent, name = os.path.split(path)
    is_stored = os.path.realpath(parent) == os.path.realpath(folder.file(SNAPSHOTS))
    return is_stored and bool(re.fullmatch(_AUTOMATIC, name.lower()))


def next_automatic(folder: Folder) -> str:
    return path_of(folder, f"before-restore-{max(_automatic(folder), default=0) + 1}")


def delete_oldest(folder: Folder, restored: str) -> None:
    """Deletes the automatic snapshots beyond MAX_AUTOMATIC, except the file `restored`."""
    files = [file for _, file in sorted(_automatic(folder).items())]
    others = [file for file in files if not os.path.samefile(file, restored)]
    for file in others[: max(len(files) - MAX_AUTOMATIC, 0)]:
        system.delete(str(file))
        remark(f"Deleted {file.stem}, because only {MAX_AUTOMATIC} automatic snapshots are kept.")


def _automatic(folder: Folder) -> dict[int, Path]:
    return {int(match[1]): file for file in _files(folder) if (match := re.fullmatch(_AUTOMATIC, file.name))}


def _files(folder: Folder) -> list[Path]:
    return sorted(Path(folder.file(SNAPSHOTS)).glob("*.zip"))


def show(folder: Folder, options: Namespace) -> None:
    snapshots = []
    for file in _files(folder):
        try:
            snapshots.append(Snapshot(str(file)))
        except ConfigError as error:
            remark(str(error))
    rows = [
        (Path(each.path).stem, each.time, os.path.getsize(each.path), each.path)
        for each in sorted(snapshots, key=lambda each: each.time)
    ]
    if options.json:
        print(as_json([{"name": name, "time": at, "bytes": size, "file": path} for name, at, size, path in rows]))
    elif rows:
        cells = [(name, age_of(saved), words.size(size), shown(path)) for name, saved, size, path in rows]
        table([("NAME", "AGE", "SIZE", "FILE"), *cells])
    else:
        remark(f"There are no snapshots. `{folder.command('snapshot save NAME')}` saves one.")


def age_of(saved: float) -> str:
    return words.duration(max(time.time() - saved, 0))
