"""Reads text as a number, a time or a UUID. This serves the literals of a filter and the strings in records."""

import re
from datetime import date
from decimal import Decimal, InvalidOperation
from functools import lru_cache
from typing import NamedTuple

from pykbroker.text.duration import milliseconds
from pykbroker.text.iso_duration import parse_duration
from pykbroker.workbench.schemas.typed import TimeKind

NUMBER = re.compile(r"[-+]?(?:[0-9]++\.?[0-9]*+|\.[0-9]++)(?:[eE][-+]?[0-9]++)?")
JSON_NUMBER = re.compile(r"-?(0|[1-9][0-9]*+)(\.[0-9]++)?([eE][-+]?[0-9]++)?")
_NOT_FINITE = re.compile(r"[-+]?inf(inity)?|nan", re.IGNORECASE | re.ASCII)
_UUID = re.compile(r"[0-9a-f]{8}(-?)(?:[0-9a-f]{4}\1){3}[0-9a-f]{12}", re.IGNORECASE | re.ASCII)
_CLOCK = r"(?P<hour>\d\d?)(?::(?P<minute>[0-5]\d)(?::(?P<second>[0-5]\d)(?:[.,](?P<fraction>\d{1,9})0*)?)?)?"
_ZONE = r" ?(?P<zone>Z|UTC|(?P<sign>[-+])(?P<hours>[01]\d)(?::?(?P<minutes>[0-5]\d))?)(?:\[[\w/+-]+\])?"
_TIMESTAMP = re.compile(rf"(?ai)(?P<year>\d{{4}})-(?P<month>\d\d)(?:-(?P<day>\d\d)(?:[T ]{_CLOCK}(?:{_ZONE})?)?)?")
_TIME_OF_DAY = re.compile(rf"(?a)(?=\d+:){_CLOCK}")
_SECONDS = re.compile(r"-?[0-9]{1,12}(\.[0-9]{1,9})?s")
_MAX_TIME_LENGTH = 80
_SECOND = 10**9
_DAY = 86_400 * _SECOND
_EPOCH = date(1970, 1, 1)


class WrittenTime(NamedTuple):
    """A time in text. A day, a month or a year lasts `length` nanoseconds. `offset` is that of its time zone."""

    kind: TimeKind
    nanos: int
    length: int = 1
    offset: int = 0


class Literal:
    """The text after an operator, with each of its readings or None. The field's type selects the reading.

    Text in quotes is no number, Boolean or null. It may be a time or a UUID, because JSON writes those in quotes too.
    """

    def __init__(self, text: str, *, is_quoted: bool) -> None:
        self.text, self.is_quoted = text, is_quoted
        bare = "" if is_quoted else text
        self.is_null = bare.lower() in ("null", "none", "nil")
        self.boolean = {"true": True, "false": False}.get(bare.lower())
        self.number = Decimal(bare) if _NOT_FINITE.fullmatch(bare) else number_of(bare.replace("\N{MINUS SIGN}", "-"))
        self.time = time_of(text) or (_days(bare) if re.fullmatch(r"[1-9][0-9]{3}", bare) else None)
        self.duration = duration_of(text)
        self.uuid = uuid_of(text)


def number_of(text: str) -> Decimal | None:
    try:
        return Decimal(text) if NUMBER.fullmatch(text) else None
    except InvalidOperation:  # the exponent is out of range
        return None


def uuid_of(text: str) -> bytes | None:
    return bytes.fromhex(text.replace("-", "")) if _UUID.fullmatch(text) else None


def duration_of(text: str) -> int | None:
    """Returns the nanoseconds of a duration such as 1.5s, 1h30m or PT2M."""
    if len(text) > _MAX_TIME_LENGTH:
        return None
    if _SECONDS.fullmatch(text):
        return int(Decimal(text[:-1]) * _SECOND)
    if (millis := milliseconds(text)) is not None:
        return millis * 1_000_000
    try:
        return parse_duration(text)
    except ValueError:
        return None


def time_of(text: str) -> WrittenTime | None:
    """Reads a month, a date, a timestamp or a time of day in the format of ISO 8601."""
    if len(text) > _MAX_TIME_LENGTH or not text[:1].isdigit():
        return None
    try:
        if match := _TIME_OF_DAY.fullmatch(text):
            return WrittenTime(TimeKind.CLOCK, _clock_nanos(match))
        if not (match := _TIMESTAMP.fullmatch(text)):
            return None
        days = _days(*match.group("year", "month", "day"))
        if not match["hour"]:
            return days
        offset = 0
        if sign := match["sign"]:
            offset = (int(sign + match["hours"]) * 60 + int(sign + (match["minutes"] or "0"))) * 60 * _SECOND
        kind = TimeKind.INSTANT if match["zone"] else TimeKind.LOCAL
        return WrittenTime(kind, days.nanos + _clock_nanos(match) - offset, 1, offset)
    except ValueError:  # there is no such day or hour
        return None


@lru_cache(maxsize=1024)  # the records of a topic have few different days
def _days(year: str, month: str | None = None, day: str | None = None) -> WrittenTime:
    """Returns a day, or a whole month or year. Raises ValueError."""
    first = date(int(year), int(month or 1), int(day or 1))
    if day is not None:
        count = 1
    elif month in (None, "12"):
        count = (date(first.year, 12, 31) - first).days + 1
    else:
        count = (first.replace(month=first.month + 1) - first).days
    return WrittenTime(TimeKind.DATE, (first - _EPOCH).days * _DAY, count * _DAY)


def _clock_nanos(match: re.Match[str]) -> int:
    hour, minute, second, fraction = match.group("hour", "minute", "second", "fraction")
    if (hours := int(hour)) > 23:
        raise ValueError(f"there is no hour {hours}")
    seconds = (hours * 60 + int(minute or 0)) * 60 + int(second or 0)
    return seconds * _SECOND + (int(fraction.ljust(9, "0")) if fraction else 0)
