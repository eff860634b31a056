"""The first words to a person at a terminal, on standard error: where to connect, where the data lie, how to stop."""

import sys
from collections.abc import Sequence

from pykbroker import __version__
from pykbroker.cli.directories import shown, wiping
from pykbroker.observability.line_writer import say
from pykbroker.web.port import Page


def greet(
    title: str,
    addresses: str,
    directories: Sequence[str] | None,
    for_clients: Sequence[str] = (),
    page: Page | None = None,
) -> None:
    """`directories`: None when the data go with the broker. `for_clients`: how they come in where it is not plain."""
    stop = f"Ctrl-C stops {'them' if ',' in addresses else 'it'}"
    if directories is None:
        data = "data in a temporary directory, deleted on exit (--ephemeral)"
    else:
        data = f"data in {', '.join(map(shown, directories))}"
        stop += _and_then(directories)
    where = [f"bootstrap.servers={addresses}"]
    if page is not None:
        where.append(f"the page: {page.url}{', with the token that `pykbroker open` prints' if page.token else ''}")
    for line in (f"{title}, pykbroker {__version__}", *where, data, stop, *for_clients):
        say(f"  {line}", sys.stderr)


def _and_then(directories: Sequence[str]) -> str:
    try:
        command = wiping(directories)
    except OSError:  # one of several disks is broken, as the log says
        return ""
    return "" if command is None else f"; {command} then wipes the data"
