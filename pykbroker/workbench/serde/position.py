"""Positions in a partition as people type them: start, end, 1200, -10, 5m, 14:00, 2026-03-01T14:00.

A local time that daylight saving skips or repeats gets the UTC offset from before the change, with a warning.
"""

import re
import time
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta, timezone
from typing import Literal, NamedTuple

from pykbroker.text.duration import milliseconds

TIME_FORMS = "an age (5m), a time (14:00) or a date (2026-03-01T14:00)"
FORMS = f"start, end, an offset (1200), the last records (-10), {TIME_FORMS}"
_NUMBER = r"(-?)([0-9]{1,18}|[0-9]{1,3}(?:[,_][0-9]{3}){1,5})"
_CLOCK = r"(?:(today|yesterday) ?)?(?:([0-9]{1,2}):([0-9]{2})(?::([0-9]{2})(?:[.,]([0-9]{1,6}))?)? ?(am|pm)?)?"
_DAY = 86_400

# Each entry is a time in seconds since 1970, and the UTC offset from then on.
OffsetChanges = Sequence[tuple[int, int]]
# Returns the UTC offset at a time in seconds since 1970.
Zone = Callable[[float], int]
Warn = Callable[[str], object]


class Position(NamedTuple):
    """A position in a partition. By `kind`, `number` is an offset, a count before the end, or ms since 1970."""

    kind: Literal["start", "end", "offset", "last", "time"]
    number: int = 0

    def within(self, start: int, end: int) -> int:
        """Returns the offset, clamped to `start` and `end`. Not for the kind "time", which needs a log lookup."""
        wanted = {"start": start, "end": end, "offset": self.number, "last": end - self.number}[self.kind]
        return max(start, min(wanted, end))

    def is_after(self, other: Position) -> bool:
        """Returns whether this position follows `other` in any partition. False if their kinds differ."""
        return self.kind == other.kind and (self < other if self.kind == "last" else self > other)


def parse(
    text: str, now: float, utc_offset: int | None, changes: OffsetChanges = (), warn: Warn = lambda _: None
) -> Position:
    """Reads a position. Calls `warn` for a local time that is skipped or repeated. Raises ValueError.

    `now` is in seconds since 1970. `utc_offset` is in seconds east of UTC and applies until the first of `changes`.
    If it is None, this machine's time zone applies.
    """
    zone = _zone(utc_offset, changes)
    word = " ".join(text.lower().replace("\N{MINUS SIGN}", "-").split())
    if word in ("start", "beginning", "earliest", "oldest"):
        return Position("start")
    if word in ("end", "latest", "newest", "now"):
        return Position("end")
    if number := re.fullmatch(_NUMBER, word):
        return Position("last" if number[1] else "offset", int(number[2].replace(",", "")))
    if stamp := re.fullmatch(r"s?@([0-9]{1,18})", word):  # the syntax of kcat and rpk; ten digits mean seconds
        return Position("time", int(stamp[1]) * (1000 if len(stamp[1]) == 10 else 1))
    word = word.removeprefix("@")
    if (age := milliseconds(word.removeprefix("-").removesuffix(" ago"))) is not None:
        return Position("time", max(0, round(now * 1000) - age))
    try:
        return Position("time", max(0, round(_moment(word, now, zone, warn).timestamp() * 1000)))
    except (ValueError, OverflowError, OSError):
        raise ValueError(f"{text!r} is not a position: give {FORMS}") from None


def _zone(utc_offset: int | None, changes: OffsetChanges) -> Zone:
    if utc_offset is None:
        return lambda seconds: time.localtime(max(0, seconds)).tm_gmtoff
    if any(abs(offset) >= _DAY for _, offset in [(0, utc_offset), *changes]):
        raise ValueError("utc_offset must be less than a day, in seconds")
    newest_first = sorted(changes, reverse=True)
    return lambda seconds: next((offset for since, offset in newest_first if since <= seconds), utc_offset)


def _moment(word: str, now: float, zone: Zone, warn: Warn) -> datetime:
    """Returns the time with its UTC offset. A time of day that is still to come means yesterday's."""
    clock = re.fullmatch(_CLOCK, word)
    if word and clock:
        local, has_time = _time_of_day(clock, now, zone), clock[2] is not None
    else:
        # A date followed directly by a UTC offset is rejected, because fromisoformat() would read it as a time of day.
        if re.match(r"[0-9w-]+\+", word):
            raise ValueError(word)
        local, has_time = datetime.fromisoformat(word.upper().replace(" UTC", "Z")), len(word) > len("2026-03-01")
        if local.tzinfo:
            return local
    readings = _readings(local, zone)
    valid = _valid(readings, zone)
    moment = valid[0] if valid else readings[-1]  # Java and Python also use the offset from before a change
    if len(valid) != 1 and has_time:  # a date means the start of that day, even if the clocks change at midnight
        problem, direction = ("occurs twice", "back") if valid else ("does not exist", "forward")
        choices = " or ".join(reading.isoformat() for reading in readings)
        warn(
            f"{local} {problem}, because the clocks go {direction}. It is read as {moment.isoformat()}. "
            f"To choose, give the UTC offset too: {choices}"
        )
    return moment


def _time_of_day(clock: re.Match[str], now: float, zone: Zone) -> datetime:
    day, *figures, fraction, half = clock.groups()
    hour, minute, second = (int(figure or 0) for figure in figures)
    if half and hour <= 12:
        hour = hour % 12 + (12 if half == "pm" else 0)
    local_now = datetime.fromtimestamp(now + zone(now), UTC).replace(tzinfo=None)
    local = local_now.replace(hour=hour, minute=minute, second=second, microsecond=int((fraction or "").ljust(6, "0")))
    # After the clocks have gone back, a later time of day may have passed once already.
    has_passed = local <= local_now or any(at.timestamp() <= now for at in _valid(_readings(local, zone), zone))
    return local - timedelta(days=1) if day == "yesterday" or not (day or has_passed) else local


def _readings(local: datetime, zone: Zone) -> list[datetime]:
    """Returns `local` once for each UTC offset that the zone uses within a day of it, the earliest first."""
    seconds = local.replace(tzinfo=UTC).timestamp()
    offsets = {zone(seconds + shift) for shift in (-_DAY, 0, _DAY)}
    return sorted(local.replace(tzinfo=timezone(timedelta(seconds=offset))) for offset in offsets)


def _valid(readings: list[datetime], zone: Zone) -> list[datetime]:
    return [reading for reading in readings if reading.utcoffset() == timedelta(seconds=zone(reading.timestamp()))]
