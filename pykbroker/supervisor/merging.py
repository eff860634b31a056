"""Makes one event of those that several brokers tell by the same rule about the same names. Without I/O."""

from collections import defaultdict
from collections.abc import Hashable, Sequence
from typing import Any

EventFields = dict[str, Any]  # the fields of why.event.Event
_Parts = dict[Hashable, EventFields]  # by teller, the first one first
_SAME_TIME = 60.0  # seconds between the beginnings of ended events that count as one


def _has_ended(parts: _Parts) -> bool:
    return all(one["ended"] for one in parts.values())


def _whole(parts: _Parts) -> EventFields:
    first = next(iter(parts.values()))
    text = next((one for one in parts.values() if not one["ended"]), first)["text"]
    return first | {"text": text, "count": sum(one["count"] for one in parts.values()), "ended": _has_ended(parts)}


def _subject(event: EventFields) -> Hashable:
    return event["rule"], event["group"], event["topic"], event["client"]


class Merger:
    """A teller is one run of one broker. Two events of the same teller always stay two."""

    def __init__(self) -> None:
        self._known: dict[tuple[Hashable, int], _Parts] = {}
        self._alike: dict[Hashable, list[_Parts]] = defaultdict(list)

    def events(self) -> list[EventFields]:
        return sorted((_whole(one) for alike in self._alike.values() for one in alike), key=lambda one: one["time"])

    def take(self, teller: Hashable, event: EventFields) -> EventFields | None:
        """The merged event, if it is new or has just ended."""
        parts = self._known.get((teller, event["id"]))
        if parts is None:
            parts = self._known[teller, event["id"]] = self._place(teller, event)
        before = _has_ended(parts) if parts else None
        parts[teller] = event
        return None if _has_ended(parts) == before else _whole(parts)

    def take_all(self, rows: Sequence[tuple[Hashable, EventFields]]) -> list[EventFields]:
        """As take() for each; an event that is missing from `rows` has ended."""
        news = [self.take(*row) for row in rows]
        news += [self.forget(*key) for key in self._known.keys() - {(teller, one["id"]) for teller, one in rows}]
        return list(filter(None, news))

    def forget(self, teller: Hashable, number: int) -> EventFields | None:
        """Ends the teller's event; the merged event, if that has ended with it."""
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
