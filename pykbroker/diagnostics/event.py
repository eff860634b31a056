"""An episode as people and programs get it."""

from typing import NamedTuple


class Event(NamedTuple):
    """`time`: when the episode began, in seconds since 1970. `id` is 0 while the broker is not certain yet."""

    id: int
    rule: str
    text: str
    time: float
    level: str
    count: int  # type: ignore[assignment]  # the public name hides tuple.count
    ended: bool
    group: str | None
    topic: str | None
    client: str | None
