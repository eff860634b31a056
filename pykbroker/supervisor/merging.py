"""Merges the events that several brokers report for the same rule, group, topic and client. No I/O."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from typing import Any

EventFields = dict[str, Any]  # the fields of diagnostics.event.Event
_Parts = dict[Hashable, EventFields]  # by reporting broker, in order of arrival
_SAME_TIME = 60.0  # ended events are merged if they began within this many seconds


def _has_ended(parts: _Parts) -> bool:
    return all(one["ended"] for one in parts.values())


def _whole(parts: _Parts) -> EventFields:
    first = next(iter(parts.values()))
    text = next((one for one in parts.values() if not one["ended"]), first)["text"]
    return first | {"text": text, "count": sum(one["count"] for one in parts.values()), "ended": _has_ended(parts)}


def _subject(event: EventFields) -> Hashable:
    return event["rule"], event["group"], event["topic"], event["client"]


class Merger:
    """Merges equal events of different tellers. A `teller` is the broker incarnation that reported the event."""

    def __init__(self) -> None:
        self._known: dict[tuple[Hashable, int], _Parts] = {}
        self._alike: dict[Hashable, list[_Parts]] = defaultdict(list)

    def events(self) -> list[EventFields]:
        return sorted((_whole(one) for alike in self._alike.values() for one in alike), key=lambda one: one["time"])

    def take(self, teller: Hashable, event: EventFields) -> EventFields | None:
        """Adds or updates an event. Returns the merged event if it is new or has just ended."""
        parts = self._known.get((teller, event["id"]))
        if parts is None:
            parts = self._known[teller, event["id"]] = self._place(teller, event)
        before = _has_ended(parts) if parts else None
        parts[teller] = event
        return None if _has_ended(parts) == before else _whole(parts)

    def take_all(self, rows: Sequence[tuple[Hashable, EventFields]]) -> list[EventFields]:
        """Calls take() for each row, and ends the known events that are missing from `rows`."""
        news = [self.take(*row) for row in rows]
        news += [self.forget(*key) for key in self._known.keys() - {(teller, one["id"]) for teller, one in rows}]
        return list(filter(None, news))

    def forget(self, teller: Hashable, number: int) -> EventFields | None:
        """Ends and removes one broker's event. Returns the merged event if that has now ended too."""
        parts = self._known[teller, number]
        news = self.take(teller, parts[teller] | {"ended": True})
        del self._known[teller, number]
        subject = _subject(parts.pop(teller))
        if not parts:
            self._alike[subject].remove(parts)
            if not self._alike[subject]:
                del self._alike[subject]
        return news

    def forget_teller(self, teller: Hashable) -> None:
        for key in [key for key in self._known if key[0] == teller]:
            self.forget(*key)

    def _place(self, teller: Hashable, event: EventFields) -> _Parts:
        alike = self._alike[_subject(event)]
        for parts in alike:
            if teller not in parts and (
                not _has_ended(parts) or (event["ended"] and abs(_whole(parts)["time"] - event["time"]) < _SAME_TIME)
            ):
                return parts
        alike.append({})
        return alike[-1]
