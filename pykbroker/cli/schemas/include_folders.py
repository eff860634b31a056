"""Chooses the include folders for the schema files that a command reads."""

import os
from argparse import Namespace
from collections.abc import Iterable
from pathlib import Path

from pykbroker.cli.client.screen import warn
from pykbroker.config.errors import ConfigError
from pykbroker.project.location import find_project
from pykbroker.registry.transfer.proto_path import ProtoPath


def include_folders(options: Namespace, names: Iterable[str]) -> ProtoPath:
    """Returns the folders of -I, or else the `proto_path` of the projects that contain these files or folders."""
    if options.proto_path:
        return ProtoPath(options.proto_path)
    starts = dict.fromkeys(name if os.path.isdir(name) else os.path.dirname(name) for name in names)
    folders: list[Path] = []
    try:
        for path in filter(None, dict.fromkeys(find_project(True, start, lambda _: None) for start in starts)):
            from pykbroker.project.reader import read_project

            folders += read_project(path).proto_path
    except ConfigError as error:
        warn(f"the project's proto_path is not used: {error}")
    return ProtoPath(folders)
