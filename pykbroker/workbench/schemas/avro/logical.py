"""Converts between the raw values of logical types and Python's types or their text.

The nanosecond timestamps are read as integers, because datetime would lose digits.
"""

import re
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Context, Decimal, InvalidOperation
from functools import partial
from typing import Any, Final
from uuid import UUID

from pykbroker.text.json_text import Number
from pykbroker.workbench.schemas.avro.model import Fixed, Logical, Node
from pykbroker.workbench.schemas.base import UUID_TEXT, DataError

MAX_DECIMAL_BYTES: Final = 500  # converting a decimal takes quadratic time
_MAX_DECIMAL_DIGITS = 1200  # a number with this many digits fits into MAX_DECIMAL_BYTES
_EXACT = Context(prec=2 * _MAX_DECIMAL_DIGITS, Emin=-999_999, Emax=999_999)
_EPOCH = datetime(1970, 1, 1)
_UTC_EPOCH = _EPOCH.replace(tzinfo=UTC)
_MICROSECOND = timedelta(microseconds=1)
_NANOS_PER_UNIT = {"millis": 1_000_000, "micros": 1000, "nanos": 1}
_NANOS_PER_DAY = 86_400 * 10**9
_NUMBER = re.compile(r"[+-]?(?:[0-9]++\.?[0-9]*+|\.[0-9]++)(?:[eE][+-]?[0-9]++)?")
_DATE = r"\d{4}-\d\d-\d\d"
_CLOCK = r"\d\d:\d\d(?::\d\d(?:[.,](?P<fraction>\d{1,9}))?)?"
_TIMESTAMP = re.compile(rf"{_DATE}(?:[T ]{_CLOCK}(?:Z|[+-]\d\d(?::?\d\d)?)?)?", re.ASCII)
_SPELLINGS = {
    "date": re.compile(_DATE),
    "time": re.compile(_CLOCK, re.ASCII),
    "timestamp": _TIMESTAMP,
    "local-timestamp": _TIMESTAMP,
}
_AMOUNT = re.compile(r"(?=[^0-9]*+[0-9])[-+0-9.,'eE()%$£¥€ \xa0]++")  # a number as a spreadsheet may format it
_DAYS = range(-719_162, 2_932_897)  # the years 1 to 9999, counted from 1970
_HAS_ZONE = "it must not have a time zone"


def family(node: Node) -> str | None:
    """Returns the logical type without its unit, or None if values of `node` are not converted."""
    if node.logical is None or node.logical.name in ("duration", "big-decimal"):
        return None
    return node.logical.name.rpartition("-")[0] or node.logical.name


def nanos_per_unit(logical: Logical) -> int:
    """Returns the nanoseconds in one unit of a date, a time or a timestamp."""
    return _NANOS_PER_DAY if logical.name == "date" else _NANOS_PER_UNIT[logical.name.rpartition("-")[2]]


def raw_range(logical: Logical) -> range:
    """Returns the raw values of a date, a time or a timestamp that consumers in every language can read."""
    per_day = _NANOS_PER_DAY // nanos_per_unit(logical)
    return range(per_day) if logical.name.startswith("time-") else range(_DAYS.start * per_day, _DAYS.stop * per_day)


def raw_converter(node: Node) -> Callable[[Any], Any] | None:
    """Returns the function that turns a raw value into Python's, or None if the values stay raw.

    The function returns the raw value itself if that is not valid for the logical type.
    """
    name = family(node)
    if node.logical is None or name is None or node.logical.name.endswith("nanos"):
        return None
    if name == "decimal":
        return partial(_decimal, node.logical.scale)
    if name == "uuid":
        return (lambda raw: UUID(bytes=raw)) if node.kind == "fixed" else (lambda raw: uuid_of(raw) or raw)
    unit = nanos_per_unit(node.logical) // 1000 * _MICROSECOND
    if name == "time":
        per_day = timedelta(days=1) // unit
        return lambda raw: (_EPOCH + raw * unit).time() if 0 <= raw < per_day else raw
    return partial(_after, {"date": _EPOCH.date(), "timestamp": _UTC_EPOCH}.get(name, _EPOCH), unit)


def _decimal(scale: int, raw: bytes) -> Decimal | bytes:
    if not 0 < len(raw) <= MAX_DECIMAL_BYTES or scale > _MAX_DECIMAL_DIGITS:
        return raw
    return Decimal(int.from_bytes(raw, signed=True)).scaleb(-scale, _EXACT)


def _after(start: date, unit: timedelta, raw: int) -> date | int:
    try:
        return start + unit * raw
    except OverflowError:  # outside the years 1 to 9999
        return raw


def exact_number(value: Any) -> Decimal | None:
    """Returns a finite number or its text as a Decimal with the digits that the user wrote. Otherwise returns None."""
    if isinstance(value, float):
        value = value.text if isinstance(value, Number) else repr(float(value))
    if isinstance(value, str):
        try:
            value = Decimal(value) if _NUMBER.fullmatch(value) else None
        except InvalidOperation:  # the exponent is too large
            return None
    elif isinstance(value, int) and not isinstance(value, bool) and value.bit_length() <= 8 * MAX_DECIMAL_BYTES:
        value = Decimal(value)
    return value if isinstance(value, Decimal) and value.is_finite() else None


def decimal_bytes(node: Node, logical: Logical, number: Decimal) -> bytes:
    """Returns the unscaled number in two's complement. It never rounds. Raises DataError."""
    size = node.size if isinstance(node, Fixed) else None
    if logical.scale > _MAX_DECIMAL_DIGITS or (size or 0) > MAX_DECIMAL_BYTES:
        raise DataError(f"the type {logical} is too large to convert to; give the bytes")
    unscaled = 0
    if number:
        length = number.adjusted() + 1 + logical.scale
        max_digits = min(logical.precision, _MAX_DECIMAL_DIGITS)
        if length > max_digits:
            raise DataError(f"{logical} allows only {max_digits - logical.scale} digits before the point")
        if length <= 0 or any(number.as_tuple().digits[length:]):
            raise DataError(f"{logical} allows only {logical.scale} digits after the point; round the number")
        unscaled = int(number.scaleb(logical.scale, _EXACT))
    return unscaled.to_bytes(size or max(unscaled, ~unscaled).bit_length() // 8 + 1, signed=True)


def check_decimal(logical: Logical, data: bytes) -> None:
    """Raises DataError unless the bytes are an unscaled number within the precision."""
    if not data:
        raise DataError(f"{logical} needs at least one byte")
    unscaled = abs(int.from_bytes(data, signed=True))
    # The first test avoids the power for a huge precision.
    if unscaled.bit_length() > 3 * logical.precision and unscaled >= 10**logical.precision:
        raise DataError(
            f"read as bytes, the value has more than the {logical.precision} digits of {logical}. "
            "Give it as a number, which `pykbroker produce --schema` accepts"
        )


def is_unconverted_decimal(node: Node) -> bool:
    """Returns whether bytes are meant as a decimal, although numbers are not converted to them."""
    return node.decimal_mistake is not None or (node.logical is not None and node.logical.name == "big-decimal")


def looks_like_number(value: Any) -> bool:
    return bool(_AMOUNT.fullmatch(value)) if isinstance(value, str) else exact_number(value) is not None


def uuid_of(value: Any) -> UUID | None:
    if isinstance(value, str) and UUID_TEXT.fullmatch(value):
        return UUID(value)
    return value if isinstance(value, UUID) else None


def tick_counter(logical: Logical) -> Callable[[Any], tuple[int, bool] | None]:
    """Returns the function that gives the raw value of a date or time, and whether it is exact.

    The function returns None for another type of value. It cuts a Python object to the unit, so that datetime.now()
    fits. Text must be exact. It raises DataError.
    """
    name, unit = logical.name.rpartition("-")[0] or logical.name, nanos_per_unit(logical)

    def ticks(value: Any) -> tuple[int, bool] | None:
        is_text = isinstance(value, str)
        try:
            nanos = _nanos_of_text(name, value) if is_text else _nanos(name, value)
        except (ValueError, OverflowError, OSError) as error:
            raise DataError(f"the value is not a valid {logical}: {error}") from None
        if nanos is None:
            return None
        count, rest = divmod(nanos, unit)
        if rest and is_text:
            raise DataError(f"{value} is more precise than {logical}; remove the last digits")
        return count, not rest

    return ticks


def _nanos_of_text(name: str, text: str) -> int | None:
    if (match := _SPELLINGS[name].fullmatch(text)) is None:
        return None
    if name == "date":
        return _nanos(name, date.fromisoformat(text))
    moment = datetime.combine(_EPOCH, time.fromisoformat(text)) if name == "time" else datetime.fromisoformat(text)
    if moment.tzinfo and name != "timestamp":
        raise ValueError(_HAS_ZONE)
    # A timestamp without a zone is in UTC, so that a file means the same on every machine.
    elapsed = moment - (_UTC_EPOCH if moment.tzinfo else _EPOCH)
    fraction = match["fraction"]
    return (elapsed.days * 86_400 + elapsed.seconds) * 10**9 + (int(fraction.ljust(9, "0")) if fraction else 0)


def _nanos(name: str, value: Any) -> int | None:
    if name == "date":
        is_date = isinstance(value, date) and not isinstance(value, datetime)
        return (value - _EPOCH.date()).days * _NANOS_PER_DAY if is_date else None
    if not isinstance(value, time if name == "time" else datetime):
        return None
    moment = datetime.combine(_EPOCH, value) if isinstance(value, time) else value
    assert isinstance(moment, datetime)
    if name == "timestamp":
        aware = moment.astimezone() if moment.utcoffset() is None else moment
        return (aware - _UTC_EPOCH) // _MICROSECOND * 1000
    if moment.utcoffset() is not None:
        raise ValueError(_HAS_ZONE)
    return (moment - _EPOCH) // _MICROSECOND * 1000
