"""Starts the broker of a pytest fixture from its project file."""

from collections.abc import Callable, Mapping
from typing import Any

import pytest

from pykbroker.config.errors import ConfigError
from pykbroker.project.location import find_project
from pykbroker.testing.kafka_broker import KafkaBroker


def start_broker(
    request: pytest.FixtureRequest, options: Mapping[str, Any], of_session: str | bool, notices: list[str]
) -> KafkaBroker:
    """`of_session` is the choice of the command line. New lines about the project are added to `notices`.

    A mistake in the session's file stops the session, because it would fail every test.
    """
    choice = options.get("project", True)
    is_about_file = True

    def notify(*lines: str) -> None:
        notices.extend([line for line in lines if line not in notices])

    try:
        if path := find_file(request.config, of_session if choice is True else choice, notify):
            from pykbroker.admin.local.project import kit_project

            notify(*kit_project(path).notices)
        # From here on, the cause may be an option of this test, or one release of --kafka-versions.
        is_about_file = bool(path) and not options and not request.config.pluginmanager.has_plugin("kafka-versions")
        return KafkaBroker(**{**options, "project": path}).start()
    except ConfigError as error:
        if not is_about_file:
            raise
        message = str(error)
    if choice is True:
        request.session.shouldfail = "pykbroker: fix the project file, or ignore it with --kafka-no-project"
    pytest.fail(message, pytrace=False)


def find_file(
    config: pytest.Config, choice: str | bool | None, notify: Callable[[str], object] = lambda _: None
) -> str | None:
    """Returns the project file. `notify` gets the lines about ignored files, which start_broker() shows."""
    if choice is None:
        return None
    # A test may have changed the working directory.
    start, root = str(config.invocation_params.dir), str(config.rootpath)
    return find_project(choice, start, notify) or (None if root == start else find_project(choice, root, notify))
