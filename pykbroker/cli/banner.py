"""Prints the startup banner on a terminal: where to connect, where data is stored and how to stop."""

import sys
from collections.abc import Sequence

from pykbroker import __version__
from pykbroker.cli.directories import shown, wipe_command
from pykbroker.observability.line_writer import say
from pykbroker.web.port import Page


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
        data = "data in a temporary directory, deleted on exit (--ephemeral)"
    else:
        data = f"data in {', '.join(map(shown, directories))}"
        stop += _and_then(directories)
    where = [f"bootstrap.servers={addresses}"]
    if page is not None:
        where.append(f"the page: {page.url}{', with the token that `pykbroker open` prints' if page.token else ''}")
    if registry_url is not None:
        where.append(f"schema.registry.url={registry_url}")
    for line in (f"{title}, pykbroker {__version__}", *where, data, stop, *for_clients):
        say(f"  {line}", sys.stderr)


def _and_then(directories: Sequence[str]) -> str:
    try:
        command = wipe_command(directories)
    except OSError:  # a disk has failed, and the broker has already logged that
        return ""
    return "" if command is None else f"; {command} then wipes the data"
