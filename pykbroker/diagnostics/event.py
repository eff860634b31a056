"""The public form of a diagnosed problem."""

from typing import NamedTuple

BUG_RULE = "unexpected_exception"
OUT_OF_SYNC_RULE = "out_of_sync"
BROKEN_BROKER_RULES = (BUG_RULE, OUT_OF_SYNC_RULE)  # their problems may affect any group, topic or client


class Event(NamedTuple):
    """A diagnosed problem. `time` is when it began, in seconds since 1970. `id` is 0 until it is confirmed."""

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
