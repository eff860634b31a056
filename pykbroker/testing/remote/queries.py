"""Reads projects and snapshots in the kit's process, because the test may have patched its own file access."""

import os
from collections.abc import Callable
from contextlib import closing
from typing import Any, cast

from pykbroker.testing.remote.lease import lease_child
from pykbroker.workbench.project.location import find_project


def locate_project(choice: str | bool, *starts: str | None) -> tuple[str | None, list[str]]:
    """Returns the first project file that is found from one of `starts`, and the notices about ignored files."""
    notices: list[str] = []
    paths = (find_project(choice, start, notices.append) for start in dict.fromkeys(starts))
    return next(filter(None, paths), None), notices


def check_project(path: str) -> tuple[list[str], list[str], list[str]]:
    """Returns a project's notices, all its files and folders, and the files that it reads. Raises ConfigError."""
    from pykbroker.workbench.admin.local.options import Options
    from pykbroker.workbench.admin.local.project import kit_project

    project = kit_project(path)
    _, state = project.start_of(Options())
    read = map(str, (path, *state.schema_files, *(records.file.path for records in state.files.values())))
    return project.notices, project.files, [file for file in read if not os.path.isdir(file)]


def locate_snapshot(choice: str, project: str | None, *folders: str) -> tuple[str, int]:
    """Returns a snapshot's absolute path, and its number of brokers. Raises ConfigError.

    The search begins at the working directory, and continues with `folders`.
    """
    from pykbroker.workbench.admin.local.snapshot import count_brokers, find_snapshot

    return (path := find_snapshot(choice, project, [os.curdir, *folders])), count_brokers(path)


QUERIES: dict[str, Callable[..., Any]] = {
    "find_project": find_project,
    "locate_project": locate_project,
    "check_project": check_project,
    "locate_snapshot": locate_snapshot,
}


def run_query[T](query: Callable[..., T], *arguments: str | bool | None, in_child: bool) -> T:
    """Calls one of QUERIES. A child returns a tuple as a list, and logs as this process would."""
    if not in_child:
        return query(*arguments)
    with closing(lease_child(forwards_all_logs=True)) as lease:
        return cast("T", lease.request(query=query.__name__, arguments=arguments))
