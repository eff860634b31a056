"""Parses dates and times as spreadsheets write them: 01.03.2026 14:00, 3/1/26 2:00 PM, 1 Mar 2026, 2026年3月1日."""

import re
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from typing import Final, NamedTuple

from pykbroker.workbench.serde.cells.numbers import in_ascii
from pykbroker.workbench.serde.cells.words import month_of

_MAX_LENGTH = 100
_AM, _PM = r"a\.? ?m\.?|上午|午前|오전", r"p\.? ?m\.?|下午|午後|오후"
_CLOCK = (
    rf"(?:(?P<before>{_AM}|{_PM}) ?)?(?P<hour>\d\d?)"
    r"(?:(?P<colon>[:.h])(?P<minute>\d\d)(?:(?P=colon)(?P<second>\d\d)(?:[.,](?P<fraction>\d{1,9}))?)?"
    rf"|(?= ?(?:{_AM}|{_PM})))(?: ?(?P<after>{_AM}|{_PM})| uhr)?"
    r"(?: ?(?:(?:utc|gmt)?(?P<offset>[-+]\d\d?(?::?\d\d)?)"
    r"(?: ?[\[(][\w /+-]+[\])]| [a-z]{3,5})?|(?P<zone>[a-z]{1,5})))?"
)
_WORD = r"[^\W\d_]"
_PART = rf"(?:\d{{1,4}}|{_WORD}{{3,}})"
_BETWEEN = r"(?:(?:st|nd|rd|th|er)?(?: de | of |[-/.,] ?| )|[年月년월] ?)"
_DATE = (
    rf"(?:(?:(?:mon|tue|wed|thu|fri|sat|sun)[a-z]*|{_WORD}+(?:-feira)?\.?,) )?"
    rf"(?P<a>{_PART}){_BETWEEN}(?P<b>{_PART})\.?{_BETWEEN}(?P<c>\d{{1,4}})(?:[.日일]| г\.)?"
)
_TIME: Final = re.compile(_CLOCK, re.IGNORECASE)
_MOMENT: Final = re.compile(rf"{_DATE}(?:(?:T|,? +(?:at |um |à )?){_CLOCK})?", re.IGNORECASE)
_IS_PM: Final = re.compile(_PM, re.IGNORECASE)
_SAS_DATE: Final = re.compile(r"^(\d\d)([A-Za-z]{3})(\d{4}|\d\d)(?::|$)")  # 01MAR2026:14:00:00
_FRACTION: Final = re.compile(r"(.*\d\d:\d\d:\d\d)[.,](\d+)(.*)")
_BUDDHIST_OFFSET = 543  # Thai spreadsheets write 1/3/2569 for 2026-03-01


class Clock(NamedTuple):
    """A time of day. `fraction` has the digits after the whole `seconds`. `zone` is an offset, a name or empty."""

    seconds: time = time()
    fraction: str = ""
    zone: str = ""

    def __str__(self) -> str:
        return f"{self.seconds}.{self.fraction}".removesuffix(".")


class Moment(NamedTuple):
    """`days` has the date for each date order that fits. It has the key "" instead if the order is evident."""

    days: dict[str, date]
    clock: Clock
    has_short_year: bool


def clock_of(cell: str) -> Clock | None:
    match = _TIME.fullmatch(in_ascii(cell)) if len(cell) <= _MAX_LENGTH else None
    return _clock(match) if match else None


def moment_of(cell: str, first_year: int, language: str | None = None, calendar: str | None = None) -> Moment | None:
    """Parses a date with an optional time. A year with two digits is `first_year` or later."""
    if len(cell) > _MAX_LENGTH:
        return None
    match = _MOMENT.fullmatch(in_ascii(cell)) or _MOMENT.fullmatch(_SAS_DATE.sub(r"\1 \2 \3 ", cell).rstrip())
    if match is None or (clock := _clock(match) if match["hour"] else Clock()) is None:
        return None
    a, b, c = match.group("a", "b", "c")
    offset = _BUDDHIST_OFFSET if calendar == "buddhist" else 0
    orders = {"dmy": (c, b, a), "mdy": (c, a, b), "ymd": (a, b, c)}
    days = {order: day for order, parts in orders.items() if (day := date_of(*parts, first_year, language, offset))}
    # With a month's name the first order that fits is right: 01-Mar-26 has the day first.
    if days and (len(a) == 4 or not (a + b).isdigit()):
        days = {"": next(iter(days.values()))}
    return Moment(days, clock, len(a) != 4 != len(c)) if days else None


def rounded(text: str, digits: int) -> str:
    """Rounds the seconds of an ISO time or timestamp to `digits` digits. Returns `text` if it has no more than that."""
    match = _FRACTION.fullmatch(text) if "." in text or "," in text else None
    if match is None or not match[2][digits:].strip("0"):
        return text
    whole, fraction, zone = match.groups()
    carry, kept = divmod(int(fraction[:digits]) + (fraction[digits] >= "5"), 10**digits)
    if carry and whole in ("23:59:59", "9999-12-31T23:59:59"):  # there is no later second
        kept = 10**digits - 1
    elif carry:
        later = datetime.fromisoformat(whole if "T" in whole else f"1970-01-01T{whole}") + timedelta(seconds=1)
        whole = later.isoformat()[-len(whole) :]
    return f"{whole}.{kept:0{digits}}{zone}"


def date_of(
    year: str, month: str, day: str, first_year: int, language: str | None = None, offset: int = 0
) -> date | None:
    """Returns None if there is no such day. `offset` is how many years the calendar is ahead of the Gregorian one."""
    if (
        year.isdigit()
        and day.isdigit()
        and len(year) in (2, 4)
        and len(day) <= 2
        and not (month.isdigit() and len(month) > 2)
    ):
        number = int(year) - offset if len(year) == 4 else first_year + (int(year) - offset - first_year) % 100
        with suppress(ValueError):  # there is no such day
            return date(number, int(month) if month.isdigit() else month_of(month, language) or 0, int(day))
    return None


def _clock(match: re.Match[str]) -> Clock | None:
    hour = int(match["hour"])
    if half := match["before"] or match["after"]:
        if hour > 12:
            return None
        hour = hour % 12 + (12 if _IS_PM.fullmatch(half) else 0)
    try:
        moment = time(hour, int(match["minute"] or 0), int(match["second"] or 0))
    except ValueError:
        return None
    return Clock(moment, (match["fraction"] or "").rstrip("0"), match["offset"] or (match["zone"] or "").upper())
