"""The public form of a diagnosed problem."""

from typing import NamedTuple

BUG_RULE = "unexpected_exception"
_FULL_DISK_RULE = "full_disk"
PERMISSION_RULE = "missing_permission"
UNKNOWN_TOPIC_RULE = "unknown_topic"
OUT_OF_SYNC_RULE = "out_of_sync"
BROKEN_BROKER_RULES = (BUG_RULE, OUT_OF_SYNC_RULE)  # their problems may affect any group, topic or client


class Event(NamedTuple):
    """A diagnosed problem. `time` is when it began, in seconds since 1970. `id` is 0 until it is confirmed.

    `ended` is true if the problem is no longer seen, for example because its client has left. `resolved` is true if
    the broker has also seen its cure. An event of the level "info" is a note, which may need no action.
    """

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
    resolved: bool = False


def ending_line(text: str, *, is_resolved: bool) -> str:
    """Returns the line for the log and for `pykbroker watch` that reports the end of a problem."""
    return f"{'Over' if is_resolved else 'No longer seen'}: {first_sentence(text)}"


def first_sentence(text: str) -> str:
    return text.partition(". ")[0].removesuffix(".")


def has_stopped_broker(event: Event) -> bool:
    return (event.rule, event.level) == (_FULL_DISK_RULE, "error")
