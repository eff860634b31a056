"""Merges the events that several brokers report for the same rule, group, topic and client. No I/O."""

from collections import defaultdict
from collections.abc import Hashable, Mapping, Sequence
from typing import Any

from pykbroker.workbench.diagnostics.event import BUG_RULE, PERMISSION_RULE, UNKNOWN_TOPIC_RULE, Event

EventFields = dict[str, Any]  # the fields of diagnostics.event.Event
_Parts = dict[Hashable, EventFields]  # by reporting broker, in order of arrival
# The field in which brokers differ about one problem. Each names only the latest client of a denied user, and not all
# know the group of a client that looks up a missing topic.
_VARYING = {PERMISSION_RULE: "client", UNKNOWN_TOPIC_RULE: "group"}
_SAME_TIME = 60.0  # ended events are merged if they began within this many seconds


def _has_ended(parts: _Parts) -> bool:
    return all(event["ended"] for event in parts.values())


def _whole(parts: _Parts) -> EventFields:
    first = next(iter(parts.values()))
    text = next((event for event in parts.values() if not event["ended"]), first)["text"]
    return first | {
        "text": text,
        "group": next((event["group"] for event in parts.values() if event["group"] is not None), None),
        "count": sum(event["count"] for event in parts.values()),
        "ended": _has_ended(parts),
        "resolved": all(event["resolved"] for event in parts.values()),
    }


def _subject(event: EventFields) -> Hashable:
    return tuple(event[key] for key in ("rule", "group", "topic", "client") if key != _VARYING.get(event["rule"]))


class Merger:
    """Merges equal events of different brokers. A `reporter` is the broker incarnation that reported an event."""

    def __init__(self) -> None:
        # Each event keeps its first subject, because an update may name another client, group or topic.
        self._known: dict[tuple[Hashable, int], tuple[Hashable, _Parts]] = {}
        self._alike: dict[Hashable, list[_Parts]] = defaultdict(list)

    def events(self) -> list[EventFields]:
        return sorted(
            (_whole(parts) for alike in self._alike.values() for parts in alike), key=lambda parts: parts["time"]
        )

    def take(self, reporter: Hashable, event: EventFields) -> EventFields | None:
        """Adds or updates an event. Returns the merged event if it is new or has just ended."""
        key = reporter, event["id"]
        if key not in self._known:
            self._known[key] = _subject(event), self._place(reporter, event)
        _, parts = self._known[key]
        before = _has_ended(parts) if parts else None
        parts[reporter] = event
        return None if _has_ended(parts) == before else _whole(parts)

    def take_all(self, rows: Sequence[tuple[Hashable, EventFields]]) -> list[EventFields]:
        """Calls take() for each row, and ends the known events that are missing from `rows`."""
        news = [self.take(*row) for row in rows]
        news += [
            self.forget(*key) for key in self._known.keys() - {(reporter, event["id"]) for reporter, event in rows}
        ]
        return list(filter(None, news))

    def forget(self, reporter: Hashable, number: int) -> EventFields | None:
        """Ends and removes one broker's event. Returns the merged event if that has now ended too."""
        subject, parts = self._known[reporter, number]
        news = self.take(reporter, parts[reporter] | {"ended": True})
        del self._known[reporter, number]
        del parts[reporter]
        if not parts:
            self._alike[subject].remove(parts)
            if not self._alike[subject]:
                del self._alike[subject]
        return news

    def forget_reporter(self, reporter: Hashable) -> None:
        for key in [key for key in self._known if key[0] == reporter]:
            self.forget(*key)

    def _place(self, reporter: Hashable, event: EventFields) -> _Parts:
        alike = self._alike[_subject(event)]
        # The exceptions of two brokers may differ, so one must not hide the other.
        for parts in () if event["rule"] == BUG_RULE else alike:
            if reporter not in parts and (
                not _has_ended(parts) or (event["ended"] and abs(_whole(parts)["time"] - event["time"]) < _SAME_TIME)
            ):
                return parts
        alike.append({})
        return alike[-1]


def distinct(by_broker: Mapping[int, Sequence[Event]]) -> list[Event]:
    """Returns one of the open events about each problem: the earliest confirmed one, or else the earliest."""
    merger, rows = Merger(), [(broker, event) for broker, own in by_broker.items() for event in own]
    ranked = sorted(enumerate(rows), key=lambda row: (not row[1][1].id, row[1][1].time))
    # Unconfirmed events all have the id 0.
    kept = [index for index, (broker, event) in ranked if merger.take(broker, event._asdict() | {"id": index})]
    return [rows[index][1] for index in sorted(kept)]
