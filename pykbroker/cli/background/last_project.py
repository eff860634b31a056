"""Keeps the settings and ports of a checkout's last project, for a start on a branch without the project file.

Kafka's default retention would otherwise delete records that the project keeps.
"""

import os
from contextlib import suppress
from logging import getLogger
from pathlib import Path

from pykbroker.broker.config.errors import ConfigError
from pykbroker.cli.background.folder import LAST_PROJECT, Folder
from pykbroker.cli.background.remembered import with_moved_paths
from pykbroker.cli.serve.directories import shown
from pykbroker.workbench.project.model import Project


def save(folder: Folder, project: Project) -> None:
    """Raises OSError."""
    fields = {"kafka_version": project.kafka_version, "settings": project.settings, "ports": project.ports}
    if any(fields.values()):
        folder.write(LAST_PROJECT, {**fields, "name": project.path.name, "saved_in": folder.parent})
    else:
        forget(folder)


def is_in_use(folder: Folder) -> bool:
    return os.path.lexists(folder.file(LAST_PROJECT)) and not (folder.project and os.path.lexists(folder.project))


def forget(folder: Folder) -> None:
    with suppress(FileNotFoundError):
        os.unlink(folder.file(LAST_PROJECT))


def load(checkout: str) -> Project | None:
    """Returns a project without topics or schemas, whose file is missing. Raises ConfigError."""
    folder = Folder(None, checkout, is_named=True)
    try:
        if not (fields := folder.read(LAST_PROJECT)):
            return None
        old = fields["saved_in"]
        settings = {name: with_moved_paths(text, old, folder.parent) for name, text in fields["settings"].items()}
        path = Path(folder.absolute(fields["name"]))
        project = Project(path, fields["kafka_version"], None, settings, {}, ports=dict(fields["ports"]))
    except (OSError, LookupError, TypeError, ValueError, AttributeError):
        raise ConfigError(
            f"cannot read the last project's settings in {shown(folder.file(LAST_PROJECT))}. "
            f"`{folder.command('up --forget')}` starts without them"
        ) from None
    getLogger("pykbroker.project").warning(
        "This checkout has no %s now, so the broker keeps the settings and ports that the file had. "
        "`%s` starts without them",
        path.name,
        folder.command("up --forget"),
    )
    return project
