"""Starts the broker of a pytest fixture from its project file."""

from collections.abc import Callable, Mapping
from os import PathLike, fspath
from typing import Any

import pytest

from pykbroker.config.errors import ConfigError
from pykbroker.testing.kafka_broker import KafkaBroker, wants_process
from pykbroker.testing.remote.queries import check_project, locate_project, run_query


def start_broker(
    request: pytest.FixtureRequest, options: Mapping[str, Any], of_session: str | bool, notices: list[str]
) -> KafkaBroker:
    """`of_session` is the choice of the command line. New lines about the project are added to `notices`.

    A mistake in the session's file stops the session, because it would fail every test.
    """
    choice = options.get("project", True)
    in_child = wants_process(options.get("process"))
    is_about_file = True

    def notify(*lines: str) -> None:
        notices.extend([line for line in lines if line not in notices])

    try:
        if path := find_file(request.config, of_session if choice is True else choice, notify, in_child=in_child):
            notify(*run_query(check_project, path, in_child=in_child))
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
    config: pytest.Config,
    choice: str | PathLike[str] | bool | None,
    notify: Callable[[str], object] = lambda _: None,
    *,
    in_child: bool = False,
) -> str | None:
    """Returns the project file. `notify` gets the lines about ignored files, which start_broker() shows."""
    if choice is None or choice is False:
        return None
    # A test may have changed the working directory.
    start, root = str(config.invocation_params.dir), str(config.rootpath)
    path, notices = run_query(locate_project, choice is True or fspath(choice), start, root, in_child=in_child)
    for notice in notices:
        notify(notice)
    return path
