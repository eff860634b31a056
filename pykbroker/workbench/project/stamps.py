"""Lists the files that a project names, and stamps them, so that they are read again only after a change."""

import os
from collections.abc import Iterator

from pykbroker.workbench.project.model import Project

Stamp = tuple[int, ...] | None  # ends with the time of the last change, in nanoseconds


def named_files(project: Project, schemas: str | None) -> Iterator[str]:
    """Yields the records files, and the files and folders of the schemas. `schemas` replaces the project's."""
    yield from (str(topic.records.path) for topic in project.topics.values() if topic.records)
    yield from map(str, project.subjects.values())
    if root := schemas or project.schemas:
        path = os.path.abspath(root)
        # A single schema file may import its neighbours.
        for folder, folders, names in os.walk(os.path.dirname(path) if os.path.isfile(path) else path):
            folders[:] = [name for name in folders if not name.startswith(".")]
            yield folder
            yield from map(os.path.join(folder, "").__add__, names)


def stamp_of(path: str) -> Stamp:
    try:
        status = os.stat(path)
    except OSError:  # the file's reader reports it
        return None
    return (
        status.st_ino,
        status.st_size,
        status.st_mtime_ns,
        status.st_ctime_ns,
        max(status.st_mtime_ns, status.st_ctime_ns),
    )
