"""Chooses the include folders for the schema files that a command reads."""

import os
from argparse import Namespace
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TypeVar

from pykbroker.cli.client.screen import warn
from pykbroker.config.errors import ConfigError
from pykbroker.project.location import find_project
from pykbroker.registry.transfer.files import FileError
from pykbroker.registry.transfer.proto_path import ProtoPath

T = TypeVar("T")


def with_include_folders(options: Namespace, names: Iterable[str], read: Callable[[ProtoPath], T]) -> T:
    """Reads with the folders of -I. Without -I, files that fail are read again with their project's `proto_path`.

    That path is not tried first, because it could change the imports of a file that an earlier release has registered.
    """
    try:
        return read(ProtoPath(options.proto_path or ()))
    except FileError:
        if options.proto_path or not (folders := _project_folders(names)):
            raise
    return read(ProtoPath(folders))


def _project_folders(names: Iterable[str]) -> list[Path]:
    starts = dict.fromkeys(name if os.path.isdir(name) else os.path.dirname(name) for name in names)
    folders: list[Path] = []
    try:
        for path in filter(None, dict.fromkeys(find_project(True, start, lambda _: None) for start in starts)):
            from pykbroker.project.reader import read_project

            folders += read_project(path).proto_path
    except ConfigError as error:
        warn(f"the project's proto_path is not used: {error}")
    return folders
