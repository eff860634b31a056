"""Prints the startup banner on a terminal: where to connect, where data is stored and how to stop."""

import logging
import os
import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pykbroker import __version__
from pykbroker.broker.config.sources.environment import SETTINGS_REPORTED_VARIABLE
from pykbroker.broker.log.records import walk
from pykbroker.broker.observability.line_writer import say
from pykbroker.cli.serve.directories import shown, wipe_command
from pykbroker.protocol import LATEST_KAFKA
from pykbroker.text.advice import directed
from pykbroker.workbench.web.port import Page

if TYPE_CHECKING:
    from pykbroker.protocol.releases.release import Release

_TEMPORARY = "a temporary directory, deleted on exit (--ephemeral)"


def kafka_name(release: Release | None) -> str:
    if release is None:
        return f"Kafka {LATEST_KAFKA}"
    return f"Kafka {release.name if release.also else release}"


def log_release(release: Release) -> None:
    """Logs which release is served, unless the supervisor has done so."""
    if SETTINGS_REPORTED_VARIABLE not in os.environ:
        also = f", and also as Kafka {release.also} for older clients and settings" if release.also else ""
        logging.getLogger("pykbroker.config").info("Serving as %s%s", kafka_name(release), also)


def log_build() -> None:
    """Logs which build runs, unless the supervisor does so. On a terminal, the banner has this line instead."""
    if SETTINGS_REPORTED_VARIABLE not in os.environ:
        level = logging.WARNING if walk.load_error else logging.INFO
        logging.getLogger("pykbroker.broker").log(level, "pykbroker %s, %s", __version__, _build())


def log_directories_in_use(directories: Sequence[str] | None) -> None:
    """Logs where the data is, unless the supervisor does so. `directories` is None with --ephemeral."""
    if SETTINGS_REPORTED_VARIABLE not in os.environ:
        places = _TEMPORARY if directories is None else ", ".join(map(os.path.abspath, directories))
        logging.getLogger("pykbroker.broker").info("Data in %s", places)


def _build() -> str:
    if walk.IS_COMPILED:
        return 'build "records": the loops over records are compiled'
    if walk.load_error:
        return (
            'build "plain": the loops over records run as plain Python, which is slower, because their compiled '
            f"module cannot be loaded ({walk.load_error}). To fix that, install pykbroker again"
        )
    return 'build "plain": nothing is compiled'


def greet(
    title: str,
    addresses: str,
    directories: Sequence[str] | None,
    for_clients: Sequence[str] = (),
    page: Page | None = None,
    registry_url: str | None = None,
) -> None:
    """Prints the banner. `directories` is None with --ephemeral. `for_clients` has extra lines about TLS and SASL."""
    stop = f"Ctrl-C stops {'them' if ',' in addresses else 'it'}"
    if directories is None:
        data = f"data in {_TEMPORARY}"
    else:
        data = f"data in {', '.join(map(shown, directories))}"
        stop += _and_then(directories)
    where = [f"bootstrap.servers={addresses}"]
    if page is not None:
        where.append(f"the page: {page.url}{', with the token that `pykbroker open` prints' if page.token else ''}")
    if registry_url is not None:
        where.append(f"schema.registry.url={registry_url}")
    for line in (f"{title}, pykbroker {__version__}", *where, data, _build(), stop, *for_clients):
        say(f"  {directed(line)}", sys.stderr)


def show_commands(path: str) -> None:
    """Prints the commands that read the copy of --snapshot."""
    say(f"This is a temporary copy of {shown(path)}, in which nothing expires. To look into it:", sys.stderr)
    for line in ("trace ID", "sql", "groups"):
        say(f"  {directed(f'`pykbroker {line}`').strip('`')}", sys.stderr)


def _and_then(directories: Sequence[str]) -> str:
    try:
        command = wipe_command(directories)
    except OSError:  # a disk has failed, and the broker has already logged that
        return ""
    return "" if command is None else f"; {command} then wipes the data"
