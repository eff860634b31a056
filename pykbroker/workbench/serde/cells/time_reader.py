"""Reads the dates and times of one column, and chooses their order, calendar, unit and time zone.

Without evidence or an option, these are errors: 01/03/2026, the year 2569 outside an ISO date, `listopada`, a zone such
as CST, a time of day for a date, a time that daylight saving repeats or skips, and a two-digit year that would be more
than ten years ahead. 02.03.2026 has the day first.

A named zone accepts only its English abbreviation for that season. An offset applies to any one abbreviation.
"""

import re
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from functools import partial
from typing import Final

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.columns import CellType, Kind
from pykbroker.workbench.serde.cells import units
from pykbroker.workbench.serde.cells.context import EXPECTED, Context, Mismatch
from pykbroker.workbench.serde.cells.conventions import AmbiguousError, CellError, Convention, OptionNeeded
from pykbroker.workbench.serde.cells.number_reader import NumberReader
from pykbroker.workbench.serde.cells.times import Clock, Moment, clock_of, moment_of, rounded
from pykbroker.workbench.serde.options import (
    CALENDARS,
    COMPACT_DATES,
    COMPACT_TIMES,
    MONTH_LANGUAGES,
    TIME_UNITS,
    offset_of,
)

ISO_TIME: Final = re.compile(r"\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?", re.ASCII)
ISO_MOMENT: Final = re.compile(
    r"(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d(?:[.,]\d{1,9})?)?(?:(Z)|([-+]\d\d):?(\d\d)?)?)?", re.ASCII
)
# The spelling of most programs. It needs no completion, and no unit has to round it.
_COMPLETE_TIMESTAMP: Final = re.compile(
    r"\d{4}-\d\d-(?!00)\d\dT\d\d:\d\d:\d\d(?:\.\d{1,3})?(?:Z|[-+]\d\d:\d\d)", re.ASCII
)
_DATE_WITH_POINTS: Final = re.compile(r"(?:\D+ )?\d\d?\. ?\d\d?\.")
_FRACTION_DIGITS: Final = {"millis": 3, "micros": 6}
_MAX_YEARS_AHEAD = 10


class _HasTimeOfDay(OptionNeeded, DataError):
    """A date cannot hold the cell, but another type of the field may."""


class TimeReader:
    """Its methods raise Mismatch or ValueError."""

    def __init__(self, context: Context, numbers: NumberReader) -> None:
        self._context, self._options, self._numbers = context, context.options, numbers
        setting = partial(self._options.setting, "date_order")
        self.order = Convention(self._options.date_order, setting, context.evidence, context.evidence.orders)
        self.unit, self._calendar = context.given_unit(TIME_UNITS), context.given_unit(CALENDARS)
        self._possible_units = set(TIME_UNITS)  # the other units that fit all counts so far
        self._last_year = datetime.now(UTC).year + _MAX_YEARS_AHEAD  # the last that two digits clearly mean

    def read(self, cell_type: CellType, cell: str) -> str | int:
        """Returns ISO text, or a number in the field's unit."""
        context = self._context
        if cell_type.kind == "timestamp" and self._calendar != "buddhist" and _COMPLETE_TIMESTAMP.fullmatch(cell):
            return cell
        value = self.unrounded(cell_type, cell)
        digits = _FRACTION_DIGITS.get(cell_type.unit)
        if digits and isinstance(value, str) and context.has_one_type and (result := rounded(value, digits)) != value:
            context.allow_rounding(cell, result)
            return result
        return value

    def unrounded(self, cell_type: CellType, cell: str) -> str | int:
        """Works like read(), but keeps the digits that the field cannot hold."""
        kind = cell_type.kind
        if text := self._from_iso(kind, cell):
            return text
        if kind == "time":
            # 14.30 is a time, but 0.25 may be a quarter of a day.
            is_number = self.unit and ":" not in cell
            if not is_number and (clock := clock_of(cell)) and not clock.zone:
                if cell[:2] == "0." and len(cell) == 4:
                    readings = {"a colon in the file": clock, self._context.unit("excel"): "a fraction of a day"}
                    raise AmbiguousError(cell, readings)
                return str(clock)
        elif moment := self._moment(cell):
            day = self._day(cell, moment.days)
            if moment.has_short_year and day.year > self._last_year and not self._options.has_first_year:
                years = {self._last_year - 99: day.year - 100, self._last_year - 59: day.year}
                setting = partial(self._options.setting, "first_year")
                raise AmbiguousError(cell, {setting(first): f"{year}-{day:%m-%d}" for first, year in years.items()})
            return self._iso(kind, cell, units.Reading(day, moment.clock, False))
        if self._context.is_string and not cell.isdigit():
            raise Mismatch
        return self.of_number(
            cell_type, cell, Decimal(self._numbers.digits(cell, None if self.unit else 0, is_exact=not self.unit))
        )

    def _moment(self, cell: str) -> Moment | None:
        """Parses a date. Raises AmbiguousError if it depends on a calendar or a language that the user has not set."""
        options = self._options
        parse = partial(moment_of, cell, options.first_year)
        moment = parse(options.month_language, self._calendar)
        if moment is None and not options.month_language and not cell.isdigit():
            by_language = {each: found for each in MONTH_LANGUAGES if (found := parse(each, self._calendar))}
            if by_language:
                setting = partial(options.setting, "month_language")
                raise AmbiguousError(cell, {setting(each): _first_day(found) for each, found in by_language.items()})
        if self._calendar or cell.isdigit() or (moment and _first_day(moment).year in units.LIKELY_YEARS):
            return moment
        thai = parse(options.month_language, "buddhist")
        if thai and not thai.has_short_year and _first_day(thai).year in units.LIKELY_YEARS:
            days = {each: _first_day(found) for each, found in zip(CALENDARS, (moment, thai), strict=True) if found}
            raise AmbiguousError(cell, {self._context.unit(each): day for each, day in days.items()})
        return moment

    def _from_iso(self, kind: Kind, cell: str) -> str | None:
        """Completes the usual spellings quickly, and returns None for others. The schema's encoder validates them."""
        if kind == "time":
            return cell if ISO_TIME.fullmatch(cell) else None
        if (match := ISO_MOMENT.fullmatch(cell)) is None:
            return None
        day, minutes, seconds, utc, offset_hours, offset_minutes = match.groups()
        if self._calendar == "buddhist" or day.endswith("-00"):  # MySQL writes 0000-00-00 for no date
            return None
        zone = f"{offset_hours}:{offset_minutes or '00'}" if offset_hours else utc
        if kind == "timestamp" and not zone and self._options.time_zone:
            return None
        if self._context.may_be_text and not self._context.is_string:
            return cell
        if kind == "date":
            return None if minutes else cell
        text = f"{day}T{minutes or '00:00'}{seconds or ':00'}".replace(",", ".")
        return text + (zone or "Z") if kind == "timestamp" else None if zone else text

    def _day(self, cell: str, days: dict[str, date]) -> date:
        if "" in days or (len(days) > 1 and len(set(days.values())) == 1):
            return next(iter(days.values()))
        order = self.order
        if len(days) == 1 or order.is_settled or "dmy" not in days or not _DATE_WITH_POINTS.match(cell):
            return order.choose(cell, days)
        shown = [name for name in order.in_file if name in days]
        if len(shown) == 1 and (other := shown[0]) != "dmy" and not _DATE_WITH_POINTS.match(order.in_file[other]):
            note = f"Another column has {order.in_file[other]!r}, and all dates must have one order"
            raise order.conflict(cell, {name: days[name] for name in ("dmy", other)}, note, other)
        return order.choose(cell, days, None if len(shown) == 1 else "dmy")

    def of_number(self, cell_type: CellType, cell: str, number: Decimal) -> str | int:
        """Reads a number. Without an option, a count is never converted from another unit."""
        kind, first_year = cell_type.kind, self._options.first_year
        is_count = bool(cell_type.unit) and number.adjusted() < 20 and number == int(number)
        if unit := self.unit:
            if is_count and unit == cell_type.unit:
                return int(number)
            reading = units.reading_in(unit, number, first_year)
            if reading is None or (reading.day not in units.DAYS_ZERO if kind == "time" else unit in COMPACT_TIMES):
                advice = f"give each column its unit, as in {self._context.unit('UNIT')}"
                raise ValueError(f"{cell!r} is not a valid {kind} in the unit {unit}: {advice}")
            return self._iso(kind, cell, reading)
        is_padded = cell[0] == "0" and cell.isdigit() and (kind == "time" or len(cell) >= len("yymmdd"))
        readings = units.likely_readings(cell_type, number, first_year, is_padded=is_padded)
        if is_count and not is_padded:
            readings = self._rivals(cell_type, number, readings)
        if is_count and not readings:
            return int(number)
        if self._context.may_be_text and not is_count:
            readings = {unit: each for unit, each in readings.items() if unit not in ("yyyymm", "yyyy")}
        if not readings:
            if self._context.may_be_text:
                raise Mismatch
            advice = f". If it is a count or a code, set {self._context.unit('UNIT')}, with one of "
            raise CellError(f"expected {EXPECTED[kind]}, but got {cell[:60]!r}", advice + ", ".join(TIME_UNITS))
        if is_count and (own := units.reading_in(cell_type.unit, number, first_year)):
            readings = {cell_type.unit: own} | readings
        shown = {self._context.unit(unit): _shown(cell_type, each) for unit, each in readings.items()}
        if len(readings) > 1:
            raise AmbiguousError(cell, shown)
        ((unit, reading),) = readings.items()
        # Any large number is a date after 1973 in some unit, so only a recent date shows the unit.
        if unit not in COMPACT_DATES if is_count else (unit in ("micros", "nanos") and reading.day.year <= 2001):
            advice = f". If it means {reading}, set {self._context.unit(unit)}"
            raise CellError(f"{cell} is out of range for a {kind} in {cell_type.unit or 'millis'}", advice)
        return self._iso(kind, cell, reading)

    def of_json_number(self, cell_type: CellType, text: str) -> str | int:
        """Works like of_number(). Programs write JSON, so only a date that is unlikely by itself may be Excel's."""
        if cell_type.kind == "date":
            self._possible_units.discard("excel")
        return self.of_number(cell_type, text, Decimal(text))

    def _rivals(
        self, cell_type: CellType, number: Decimal, likely: dict[str, units.Reading]
    ) -> dict[str, units.Reading]:
        """Returns the `likely` readings of a count, or else those that fit the whole column, as 1400 for 14:00."""
        readings = likely
        if not likely and self._possible_units and (possible := self._possible_readings(cell_type, number)) is not None:
            self._possible_units &= possible.keys()
            readings = {unit: each for unit, each in possible.items() if unit in self._possible_units}
        if readings:
            readings = {unit: each for unit, each in readings.items() if not units.is_ordinary(cell_type, number, unit)}
            self._context.evidence.is_wanted = bool(readings) and not likely
        return readings

    def _possible_readings(self, cell_type: CellType, number: Decimal) -> dict[str, units.Reading] | None:
        """Returns None if the count shows nothing about its column. 0 is also written for no date."""
        return units.possible_readings(cell_type, number, self._options.first_year) if number else None

    def _iso(self, kind: Kind, cell: str, reading: units.Reading) -> str:
        day, clock, is_utc = reading
        if kind == "time":
            return str(clock)
        if kind == "date":
            if clock._replace(zone="") != Clock() and "rounded" not in self._context.units:
                advice = f". Set {self._context.unit('rounded')} to store {day}"
                raise _HasTimeOfDay(f"{cell!r} has the time of day {clock}, which a date cannot hold", advice)
            return str(day)
        if kind == "local-timestamp":
            if clock.zone:
                raise Mismatch
            return f"{day}T{clock}"
        return f"{day}T{clock}{'Z' if is_utc else self.offset(cell, datetime.combine(day, clock.seconds), clock.zone)}"

    def offset(self, cell: str, wall: datetime, name: str) -> str:
        """Returns the UTC offset of a wall time. `name` is what the cell says about its time zone."""
        zone, setting = self._options.time_zone, partial(self._options.setting, "time_zone")
        if name in ("Z", "UTC", "GMT") or not (name or zone):
            return "Z"
        if name.startswith(("+", "-")):
            if (zone := offset_of(name)) is None:
                raise Mismatch
            name = ""
        folds = [wall.replace(tzinfo=zone, fold=fold) for fold in (0, 1)] if zone else []
        is_fixed = isinstance(zone, timezone)
        offsets = [each.utcoffset() or timedelta() for each in folds if is_fixed or name in ("", each.tzname())]
        texts = list(dict.fromkeys(map(_offset_text, sorted(offsets, reverse=True))))
        if is_fixed and name:
            self._reject_second_name(cell, name, texts[0])
        if folds and not texts:
            used = " or ".join(dict.fromkeys(str(each.tzname()) for each in folds))
            problem = f"{cell!r} has the abbreviation {name}, but {zone} uses {used} at that time"
            advice = f"If all times have one offset, set {setting('+HH:MM')} instead"
            raise ValueError(f"{problem}. Replace {name} in the file by its offset. {advice}")
        if not texts:
            advice = f": set the zone that uses it, as in {setting('Europe/Berlin')}, or its offset"
            raise CellError(f"{cell!r} has the abbreviation {name}, which does not identify a time zone", advice)
        if len(texts) == 1:
            return texts[0]
        choices = dict(zip(("earlier", "later"), texts, strict=True))
        if self._options.clock_change:
            return choices[self._options.clock_change]
        readings = {self._options.setting("clock_change", each): f"{wall}{text}" for each, text in choices.items()}
        raise AmbiguousError(cell, readings, f"Daylight saving time skips or repeats it in {zone}. ")

    def _reject_second_name(self, cell: str, name: str, offset: str) -> None:
        evidence = self._context.evidence
        first = evidence.zone_name = evidence.zone_name or name
        if name != first:
            problem = f"the file has both {first} and {name}, as in {cell!r}, but only the offset {offset} is given"
            raise ValueError(f"{problem}. Replace the abbreviations in the file by their offsets")


def _first_day(moment: Moment) -> date:
    return next(iter(moment.days.values()))


def _shown(cell_type: CellType, reading: units.Reading) -> str:
    return str(reading.clock if cell_type.kind == "time" else reading)


def _offset_text(offset: timedelta) -> str:
    minutes = round(offset.total_seconds() / 60)
    return f"{'-' if minutes < 0 else '+'}{abs(minutes) // 60:02}:{abs(minutes) % 60:02}"
