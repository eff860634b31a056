"""Starts the broker of a pytest fixture from its project file."""

import os
from collections.abc import Callable, Mapping
from os import PathLike, fspath
from typing import Any

import pytest

from pykbroker.config.errors import ConfigError
from pykbroker.project.location import FILE_NAME, PROJECT_VARIABLE
from pykbroker.testing import unpatched
from pykbroker.testing.kafka_broker import KafkaBroker, wants_process
from pykbroker.testing.remote.queries import check_project, locate_project, run_query


class FixtureProject:
    """The project of one fixture's broker. `of_session` is the choice of the command line."""

    def __init__(self, config: pytest.Config, options: Mapping[str, Any], of_session: str | bool) -> None:
        self._config = config
        self._choice = of_session if (choice := options.get("project", True)) is True else choice
        self._in_child = wants_process(options.get("process"))
        self._path: str | None = None
        self._files: list[str] = []  # includes the folders in which a new file may matter
        self._read: list[str] = []
        self._watched: tuple[str | None, set[object]] = None, set()  # the variable, and the stamps of `_read`
        self._checked_inputs: object = None

    def resolve(self, notify: Callable[[str], object]) -> str | None:
        """Finds and checks the project file, and returns its path. Raises ConfigError."""
        path = find_file(self._config, self._choice, notify, in_child=self._in_child)
        for notice in self._check(path):
            notify(notice)
        return path

    def watch(self) -> None:
        self._watched = os.environ.get(PROJECT_VARIABLE), set(map(_stamp, self._read))
        self._checked_inputs = self._inputs()

    def has_changed(self) -> bool:
        """Returns whether a change since the last call has led to another project than at watch()."""
        if self._inputs() == self._checked_inputs:  # the search would call the test's mocks of the file system
            return False
        variable, stamps = self._watched
        # If pytest's own variable is gone too, a fixture has cleared the environment, which chooses no project.
        if self._choice is True and variable and not os.environ.keys() & {PROJECT_VARIABLE, "PYTEST_CURRENT_TEST"}:
            return False
        try:
            path = find_file(self._config, self._choice, in_child=self._in_child)
        except ConfigError:
            # A fixture that only leaves the directory of a relative name has chosen no project. A later one may.
            if os.environ.get(PROJECT_VARIABLE) == variable:
                return False
            self._path, self._checked_inputs = None, self._inputs()
            return True
        try:
            self._check(path)
        except ConfigError:  # the next start reports it
            return True
        finally:
            self._checked_inputs = self._inputs()
        return set(map(_stamp, self._read)) != stamps

    def has_same_file(self) -> bool:
        """Returns whether has_changed() has found the project file as it was, so only records or schemas differ."""
        return self._path is not None and _stamp(self._path) in self._watched[1]

    def _check(self, path: str | None) -> list[str]:
        self._path = path
        result = run_query(check_project, path, in_child=self._in_child) if path else ([], [], [])
        notices, self._files, self._read = result
        return notices

    def _inputs(self) -> object:
        variable = os.environ.get(PROJECT_VARIABLE)
        files = (*self._files, *(f"{folder}/{FILE_NAME}" for folder in _starts(self._config)))
        return variable, variable and unpatched.working_directory(), list(map(_stamp, files))


def start_broker(
    request: pytest.FixtureRequest,
    options: Mapping[str, Any],
    project: FixtureProject,
    notices: list[str],
    *,
    is_attempt: bool,
) -> KafkaBroker:
    """New lines about the project are added to `notices`.

    A mistake in the session's file stops the session, because it would fail every test. An attempt only fails.
    """
    is_about_file = True

    def notify(line: str) -> None:
        if line not in notices:
            notices.append(line)

    try:
        path = project.resolve(notify)
        # From here on, the cause may be an option of this test, or one release of --kafka-versions.
        is_about_file = bool(path) and not options and not request.config.pluginmanager.has_plugin("kafka-versions")
        return KafkaBroker(**{**options, "project": path}).start()
    except ConfigError as error:
        if is_attempt or not is_about_file:
            raise
        message = str(error)
    if options.get("project", True) is True:
        request.session.shouldfail = "pykbroker: fix the project file, or ignore it with --kafka-no-project"
    pytest.fail(message, pytrace=False)


def find_file(
    config: pytest.Config,
    choice: str | PathLike[str] | bool | None,
    notify: Callable[[str], object] = lambda _: None,
    *,
    in_child: bool = False,
) -> str | None:
    """Returns the project file. `notify` gets the lines about ignored files, which start_broker() shows."""
    if choice is None or choice is False:
        return None
    path, notices = run_query(locate_project, choice is True or fspath(choice), *_starts(config), in_child=in_child)
    for notice in notices:
        notify(notice)
    return path


def _starts(config: pytest.Config) -> tuple[str, str]:
    """Returns where the search for the project file begins. A test may have changed the working directory."""
    return str(config.invocation_params.dir), str(config.rootpath)


def _stamp(file: str) -> object:
    try:
        status = unpatched.os.stat(file)
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns
