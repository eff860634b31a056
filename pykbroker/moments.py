"""Positions in a partition as people type them: start, end, 1200, -10, 5m, 14:00, 2026-03-01T14:00."""

import re
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Literal, NamedTuple

FORMS = "start, end, an offset (1200), the last records (-10), an age (5m), a time (14:00) or a date (2026-03-01T14:00)"
_MILLISECONDS = {
    1: "ms millisecond milliseconds",
    1000: "s sec secs second seconds",
    60_000: "m min mins minute minutes",
    3_600_000: "h hr hrs hour hours",
    86_400_000: "d day days",
    604_800_000: "w week weeks",
}
_UNITS = {word: size for size, words in _MILLISECONDS.items() for word in words.split()}
_SPAN = r"([0-9]{1,15}(?:\.[0-9]{1,9})?) ?([a-z]+) ?"
_NUMBER = r"(-?)([0-9]{1,18}|[0-9]{1,3}(?:[,_][0-9]{3}){1,5})"
_CLOCK = r"(?:(today|yesterday) ?)?(?:([0-9]{1,2}):([0-9]{2})(?::([0-9]{2}))? ?(am|pm)?)?"


class Position(NamedTuple):
    """`number`: the offset, how many offsets before the end, or milliseconds since 1970."""

    kind: Literal["start", "end", "offset", "last", "time"]
    number: int = 0

    def within(self, start: int, end: int) -> int:
        """The offset in a partition with these bounds. A time has to be looked up in the log instead."""
        wanted = {"start": start, "end": end, "offset": self.number, "last": end - self.number}[self.kind]
        return max(start, min(wanted, end))


def parse(text: str, now: float, utc_offset: int | None) -> Position:
    """`now`: seconds since 1970. `utc_offset`: seconds east of UTC; None for this machine's zone. Raises ValueError."""
    word = " ".join(text.lower().replace("\N{MINUS SIGN}", "-").split())
    if word in ("start", "beginning", "earliest", "oldest"):
        return Position("start")
    if word in ("end", "latest", "newest", "now"):
        return Position("end")
    if number := re.fullmatch(_NUMBER, word):
        return Position("last" if number[1] else "offset", int(number[2].replace(",", "")))
    if stamp := re.fullmatch(r"s?@([0-9]{1,18})", word):  # as kcat and rpk take it; ten digits are seconds
        return Position("time", int(stamp[1]) * (1000 if len(stamp[1]) == 10 else 1))
    word = word.removeprefix("@")
    if (age := milliseconds(word.removeprefix("-").removesuffix(" ago"))) is not None:
        return Position("time", max(0, round(now * 1000) - age))
    zone = None if utc_offset is None else timezone(timedelta(seconds=utc_offset))
    try:
        return Position("time", max(0, round(_moment(word, datetime.fromtimestamp(now, zone)).timestamp() * 1000)))
    except (ValueError, OverflowError, OSError):
        raise ValueError(f"{text!r} is not a position: give {FORMS}") from None


def milliseconds(text: str) -> int | None:
    """Of a duration such as 1d, 10 min or 1h30m; None for any other text."""
    word = text.strip().lower()
    if not re.fullmatch(f"(?:{_SPAN})+", word):
        return None
    spans = re.findall(_SPAN, word)
    if any(unit not in _UNITS for _, unit in spans):
        return None
    return int(sum(Decimal(number) * _UNITS[unit] for number, unit in spans))


def _moment(word: str, now: datetime) -> datetime:
    """A time of day that is still to come means yesterday's. Raises ValueError."""
    clock = re.fullmatch(_CLOCK, word)
    if not (word and clock):
        moment = datetime.fromisoformat(word.upper().replace(" UTC", "Z"))
        return moment if moment.tzinfo else moment.replace(tzinfo=now.tzinfo)
    day, *figures, half = clock.groups()
    hour, minute, second = (int(figure or 0) for figure in figures)
    if half and hour <= 12:
        hour = hour % 12 + (12 if half == "pm" else 0)
    moment = now.replace(hour=hour, minute=minute, second=second, microsecond=0)
    return moment - timedelta(days=1) if day == "yesterday" or (moment > now and not day) else moment
