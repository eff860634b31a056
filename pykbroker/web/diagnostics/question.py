"""What brokers are asked. Questions and reports are JSON, since a console's brokers are other processes."""

from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple


class Question(NamedTuple):
    """`sweep`: let the rules look first. `name`: a group, topic or client. `topics`: whose offsets are wanted.
    `watcher`: an id, which gets the requests since its last question."""

    sweep: bool = False
    name: str | None = None
    topics: tuple[str, ...] = ()
    watcher: str | None = None


Report = dict[str, Any]  # see report.py; only "broker" and "serves" are always there
Source = Callable[[Question], Awaitable[list[Report]]]
