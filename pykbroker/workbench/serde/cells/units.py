"""Reads a plain number in a date or time field: days or seconds since 1970, Excel's serial date, or 20260301.

Without an option, a number has the field's unit. It is an error if another unit gives a likelier date.
"""

from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Final, NamedTuple

from pykbroker.workbench.schemas.columns import CellType
from pykbroker.workbench.serde.cells.times import Clock, date_of
from pykbroker.workbench.serde.options import COMPACT_DATES, COMPACT_TIMES

NANOS: Final = {"days": 86_400 * 10**9, "seconds": 10**9, "millis": 10**6, "micros": 1000, "nanos": 1}
MILLIS: Final = CellType("timestamp", "millis")
_EPOCH: Final = datetime(1970, 1, 1)
_EXCEL_DAYS_TO_EPOCH = 25_569
DAYS_ZERO: Final = (date(1970, 1, 1), date(1899, 12, 30))  # of Unix time and of Excel
# A number in another unit than its field's is suspected if it then gives a date in these ranges.
_LIKELY_SECONDS = range(10**8, 4_102_444_800)  # from 1973 to 2099, and as far before 1970
LIKELY_EXCEL_DAYS: Final = range(32_874, 73_051)  # from 1990 to 2099; as days since 1970 these are after 2059
_POSSIBLE_EXCEL_DAYS = range(10_000, 73_051)  # from 1927
_INT_LIMITS = (-(2**31), 2**31 - 1)  # programs write them for "no start" and "no end"
LIKELY_YEARS: Final = range(1900, 2100)


class Reading(NamedTuple):
    """A date and a time. If `is_utc` is false, they are the wall time of the file's time zone."""

    day: date
    clock: Clock
    is_utc: bool

    def __str__(self) -> str:
        return str(self.day) if self.clock == Clock() else f"{self.day} {self.clock}"


def reading_in(unit: str, number: Decimal, first_year: int) -> Reading | None:
    """Returns what the number means in `unit`, or None if that is not a date from the year 1 to 9999."""
    if number.adjusted() > 20:
        return None
    if unit in COMPACT_DATES:
        return _compact(unit, number, first_year)
    if unit in COMPACT_TIMES:
        digits = str(int(number)).zfill(len(unit))
        digits = "00" + digits[2:] if digits.rstrip("0") == "24" else digits  # timetables end a day at 2400
        clock = _clock(digits) if number >= 0 and number == int(number) and len(digits) == len(unit) else None
        return clock and Reading(DAYS_ZERO[0], clock, False)
    if unit == "excel":
        nanos = (number - _EXCEL_DAYS_TO_EPOCH) * NANOS["days"]
        # The last digits of a day's fraction are noise: a spreadsheet keeps milliseconds at most.
        step = NANOS["seconds" if int(number.as_tuple().exponent) > -9 else "millis"]
        nanos = round(nanos / step) * Decimal(step)
    else:
        nanos = number * NANOS[unit]
    seconds, rest = divmod(int(nanos), 10**9)
    try:
        moment = _EPOCH + timedelta(seconds=seconds)
    except OverflowError:
        return None
    return Reading(moment.date(), Clock(moment.time(), f"{rest:09}".rstrip("0")), unit != "excel")


def likely_readings(
    cell_type: CellType, number: Decimal, first_year: int, *, is_padded: bool = False
) -> dict[str, Reading]:
    """Returns the readings in other units if the number is an unlikely count. `is_padded` means a leading zero."""
    if number.adjusted() > 20:
        return {}
    if cell_type.kind == "time":
        return _readings(
            ["excel"] if 0 < number < 1 else [*COMPACT_TIMES] * (is_padded and number > 0), number, first_year
        )
    size = abs(int(number))
    if number in _INT_LIMITS if cell_type.unit == "days" else cell_type.unit and _is_likely(size, cell_type.unit):
        return {}
    units = [unit for unit in NANOS if unit != "days" and _is_likely(size, unit)]
    if cell_type.unit and (own := reading_in(cell_type.unit, number, first_year)) and own.day.year == date.max.year:
        return {}  # the usual value for "no end"
    if cell_type.kind == "date":
        units += ["excel", *["days"] * (not cell_type.unit)] * (int(number) in LIKELY_EXCEL_DAYS)
    elif not cell_type.unit or number != int(number):
        units += ["excel"] * (int(number) in LIKELY_EXCEL_DAYS)
    units += COMPACT_DATES if is_padded or (cell_type.kind == "date" and size > 100_000) else ["yyyymmdd"]
    return _readings(units, number, first_year)


def possible_readings(cell_type: CellType, number: Decimal, first_year: int) -> dict[str, Reading]:
    """Returns other readings of an ordinary count. Such a reading is likely only if the whole column has it."""
    if cell_type.kind == "time":
        return _readings([*COMPACT_TIMES, *["seconds"] * (0 <= number < 86_400)], number, first_year)
    units = ["yyyymmdd", "yyyymm", "yyyy", *["excel"] * (int(number) in _POSSIBLE_EXCEL_DAYS)]
    return _readings(units, number, first_year)


def rivals_of_millis(number: Decimal, first_year: int, *, is_padded: bool) -> dict[str, Reading]:
    """Returns the likely readings of a record's timestamp in other units. Test data has all kinds of small counts."""
    readings = likely_readings(MILLIS, number, first_year, is_padded=is_padded)
    if number.adjusted() + 1 == len("yyyymmddhhmm"):  # that is also a likely count, from 1976
        readings |= _readings(["yyyymmdd"], number, first_year)
    return readings and {unit: each for unit, each in readings.items() if not is_ordinary(MILLIS, number, unit)}


def has_no_likely_rival(count: int) -> bool:
    """Returns true for the usual counts for which rivals_of_millis() is empty: small ones, and those since 2001.

    A count below 1000 is left out, because it is evidence about the column's decimal mark."""
    return 1000 <= count < 10**7 or 10**12 <= count < _LIKELY_SECONDS.stop * 1000


def possible_rivals_of_millis(number: Decimal, first_year: int) -> dict[str, Reading]:
    """Works like possible_readings() for a record's timestamp, which test data gives all kinds of small counts."""
    return _readings(["excel"] * (int(number) in LIKELY_EXCEL_DAYS), number, first_year)


def is_ordinary(cell_type: CellType, number: Decimal, unit: str) -> bool:
    """Returns whether a count is too usual in its field to suggest `unit`, although it has that reading."""
    if cell_type.kind == "time":
        return number < (10_000 if unit == "hhmmss" else 100)
    if cell_type.kind == "date":
        return unit == "excel" and number < _EXCEL_DAYS_TO_EPOCH  # as days since 1970 these are before 2040
    return abs(number) <= 10**9 and number % 1000 == 0  # test data counts from 0 in whole seconds


def _is_likely(size: int, unit: str) -> bool:
    return size * NANOS[unit] // 10**9 in _LIKELY_SECONDS


def _readings(units: list[str], number: Decimal, first_year: int) -> dict[str, Reading]:
    readings = {unit: reading for unit in units if (reading := reading_in(unit, number, first_year))}
    return {unit: each for unit, each in readings.items() if unit not in COMPACT_DATES or each.day.year in LIKELY_YEARS}


def _compact(unit: str, number: Decimal, first_year: int) -> Reading | None:
    if number < 0 or number != int(number):
        return None
    digits = str(int(number)).zfill(len(unit))
    day_digits, rest = digits[: len(unit)], digits[len(unit) :]
    year, month, day = (day_digits[unit.index(each) : unit.rindex(each) + 1] if each in unit else "1" for each in "ymd")
    parsed, clock = date_of(year, month, day, first_year), _clock(rest)
    if parsed is None or clock is None or len(rest) not in ((0, 4, 6) if "d" in unit else (0,)):
        return None
    return Reading(parsed, clock, False)


def _clock(digits: str) -> Clock | None:
    hour, minute, second = (int(digits[at : at + 2] or 0) for at in (0, 2, 4))
    return Clock(time(hour, minute, second)) if hour < 24 and minute < 60 and second < 60 else None
