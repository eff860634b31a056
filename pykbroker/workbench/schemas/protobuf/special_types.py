"""The messages that have a form of their own, such as a datetime for Timestamp, and the JSON forms of all values."""

import base64
import math
import re
from collections.abc import Callable, Mapping
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any, Final

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.protobuf import well_known
from pykbroker.workbench.schemas.protobuf.scalars import MAX_EXACT_DOUBLE, NUMBER, mismatch
from pykbroker.workbench.schemas.protobuf.tree import Message, camel_case

MAX_DECIMAL_DIGITS: Final = 1000

_WRAPPERS: Final = [
    f"{name}Value" for name in ("Double", "Float", "Int64", "UInt64", "Int32", "UInt32", "Bool", "String", "Bytes")
]
_PATHS: Final = {
    **{f"google.protobuf.{name}": "google/protobuf/wrappers.proto" for name in _WRAPPERS},
    **{f"google.protobuf.{name}": "google/protobuf/struct.proto" for name in ("Struct", "Value", "ListValue")},
    **{f"google.protobuf.{name}": f"google/protobuf/{name.lower()}.proto" for name in ("Any", "Duration", "Timestamp")},
    "google.protobuf.FieldMask": "google/protobuf/field_mask.proto",
    "confluent.type.Decimal": "confluent/type/decimal.proto",
}
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_TIMESTAMP_SECONDS: Final = range(-62_135_596_800, 253_402_300_800)  # the years 1 to 9999
_MAX_DURATION_SECONDS: Final = 315_576_000_000
_MICROSECOND: Final = timedelta(microseconds=1)
_NANOS: Final = 10**9
_SECONDS_END: Final = len("2030-01-31T12:00:00")
_TIMESTAMP: Final = re.compile(r"(\d{4}-\d\d-\d\d[Tt ]\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?([Zz]|[-+]\d\d:\d\d)?", re.ASCII)
_STANDARD_TIMESTAMP: Final = re.compile(r"[-0-9]++T[0-9:.]++(?:Z|[-+][0-9:]++)")
_DURATION: Final = re.compile(r"(-?)(\d{1,12})(?:\.(\d{1,9}))?s", re.ASCII)
_MASK_PATH: Final = re.compile(r"(?:[a-z0-9.]|_(?=[a-z]))+")


class InvalidString(bytes):
    """The bytes of a string field that are not UTF-8."""


class Forms(dict[Message, str]):
    """Maps a message to the name of its special form, or to an empty string."""

    def __missing__(self, message: Message) -> str:
        # A user's file can declare another message under a well-known name.
        path = _PATHS.get(message.full_name)
        is_special = path and _shape(message) == _shape(well_known.message(path, message.full_name))
        return self.setdefault(message, message.name if is_special else "")


class StandardForms(Forms):
    """Has only the forms of Protobuf's JSON mapping, in which Confluent's decimal is an ordinary message."""

    def __missing__(self, message: Message) -> str:
        return self.setdefault(message, "") if message.name == "Decimal" else super().__missing__(message)


def _shape(message: Message) -> list[tuple[object, ...]]:
    return [
        (number, field.name, field.describe_type(), field.is_repeated, field.has_presence)
        for number, field in message.by_number.items()
    ]


def simplify(form: str, fields: dict[str, Any]) -> Any:
    """Returns the special form of a message without unknown fields. Returns `fields` if the form cannot hold them."""
    if form == "Timestamp" and _is_in_range(form, seconds := fields["seconds"], nanos := fields["nanos"]):
        moment = _EPOCH + _MICROSECOND * (seconds * 1_000_000 + nanos // 1000)
        return _timestamp_text(moment, nanos) if nanos % 1000 else moment
    if form in _WRAPPERS or form in ("Struct", "ListValue", "Value"):
        return next(iter(fields.values()), None)
    if form == "Duration" and _is_in_range(form, fields["seconds"], fields["nanos"]):
        total = fields["seconds"] * _NANOS + fields["nanos"]
        return _duration_text(total) if total % 1000 else timedelta(microseconds=total // 1000)
    if form == "FieldMask" and all(isinstance(path, str) and _MASK_PATH.fullmatch(path) for path in fields["paths"]):
        return ",".join(map(camel_case, fields["paths"]))
    if form == "Decimal" and len(fields["value"]) * 2 <= MAX_DECIMAL_DIGITS >= abs(fields["scale"]):
        return Decimal(f"{int.from_bytes(fields['value'], signed=True)}E{-fields['scale']}")
    return fields


def check_standard(form: str, value: Any) -> None:
    """Raises DataError for the spellings of a special form that only expand() accepts, and Java's parser does not."""
    if form == "Timestamp" and not (isinstance(value, str) and _STANDARD_TIMESTAMP.fullmatch(value)):
        raise mismatch('a time with a zone, such as "2030-01-31T12:00:00Z"', value)
    if isinstance(value, Mapping):
        if form == "Any" and value and "@type" not in value:
            raise DataError('an Any must have the key "@type"')
        if form in ("Duration", "FieldMask", *_WRAPPERS):
            raise mismatch(f"the plain value of the {form}", value)


def check_range(form: str, seconds: int, nanos: int) -> None:
    """Raises DataError unless the fields make a valid Timestamp or Duration."""
    if not _is_in_range(form, seconds, nanos):
        raise DataError(f"{seconds} seconds and {nanos} nanos are outside the range of a {form}")


def check_date(year: int, month: int, day: int) -> None:
    """Raises DataError unless the fields make a valid google.type.Date, in which 0 leaves a part out."""
    try:
        date(year or 2000, month or 1, day or 1)  # a leap year, for a birthday without a year
    except ValueError:
        raise DataError(f"there is no date with the year {year}, the month {month} and the day {day}") from None


def _is_in_range(form: str, seconds: int, nanos: int) -> bool:
    if form == "Timestamp":
        return seconds in _TIMESTAMP_SECONDS and 0 <= nanos < _NANOS
    return abs(seconds) <= _MAX_DURATION_SECONDS and abs(nanos) < _NANOS and seconds * nanos >= 0


def expand(form: str, value: Any) -> Any:
    """Returns the fields of a message that is given in its special form. Raises DataError."""
    if form == "Value":
        return _any_value(value)
    if form in ("Struct", "ListValue"):
        return {"fields" if form == "Struct" else "values": value}
    if isinstance(value, Mapping) and list(value) != ["base64"]:
        return value
    if form in _WRAPPERS:
        return {"value": value}
    if form == "FieldMask" and isinstance(value, str):
        return {"paths": re.sub("[A-Z]", lambda match: f"_{match[0].lower()}", value).split(",") if value else []}
    return _EXPANSIONS[form](value) if form in _EXPANSIONS else value


def _any_value(value: Any) -> dict[str, Any]:
    if value is None:
        return {"null_value": 0}
    if isinstance(value, bool | str):
        return {"bool_value" if isinstance(value, bool) else "string_value": value}
    if isinstance(value, Mapping | list | tuple):
        return {"struct_value" if isinstance(value, Mapping) else "list_value": value}
    if isinstance(value, int) and abs(value) > MAX_EXACT_DOUBLE:
        raise mismatch("a number that a double holds exactly, or a string", value)
    return {"number_value": value}


def _timestamp(value: Any) -> dict[str, int]:
    seconds, nanos = seconds_and_nanos(value)
    return {"seconds": seconds, "nanos": nanos}


def seconds_and_nanos(value: Any) -> tuple[int, int]:
    """Returns the fields of a Timestamp for a datetime or its text. Raises DataError."""
    moment, nanos = value, 0
    if isinstance(value, str) and (match := _TIMESTAMP.fullmatch(value)):
        try:
            moment = datetime.fromisoformat((match[1] + (match[3] or "")).upper())
        except ValueError as error:
            raise DataError(f"{value!r} is not a valid time: {error}") from None
        nanos = int(match[2].ljust(9, "0")) if match[2] else 0
    if isinstance(moment, datetime):
        has_zone = moment.tzinfo is UTC or moment.utcoffset() is not None
        elapsed = (moment if has_zone else moment.replace(tzinfo=UTC)) - _EPOCH
        if (seconds := elapsed.days * 86400 + elapsed.seconds) in _TIMESTAMP_SECONDS:
            return seconds, nanos + elapsed.microseconds * 1000
    raise mismatch('a time such as "2030-01-31T12:00:00Z"', value)


def _duration(value: Any) -> dict[str, int]:
    total = None
    if isinstance(value, timedelta):
        total = value // timedelta(microseconds=1) * 1000
    elif isinstance(value, str) and (match := _DURATION.fullmatch(value)):
        total = int(match[1] + match[2] + (match[3] or "").ljust(9, "0"))
    if total is None or abs(total) // _NANOS > _MAX_DURATION_SECONDS:
        raise mismatch('a duration such as "1.5s"', value)
    sign, (seconds, nanos) = -1 if total < 0 else 1, divmod(abs(total), _NANOS)
    return {"seconds": sign * seconds, "nanos": sign * nanos}


def _decimal(value: Any) -> dict[str, Any]:
    is_number = isinstance(value, float | Decimal) or (type(value) is int and abs(value) < 10**MAX_DECIMAL_DIGITS)
    text = str(value) if is_number else value
    if isinstance(text, str) and NUMBER.fullmatch(text):
        sign, digits, exponent = Decimal(text).as_tuple()
        unscaled = int(Decimal((sign, digits, 0)))
        size = (unscaled if unscaled >= 0 else ~unscaled).bit_length() // 8 + 1
        return {"value": unscaled.to_bytes(size, signed=True), "precision": len(digits), "scale": -int(exponent)}
    raise mismatch('a decimal number such as "12.50"', value)


_EXPANSIONS: Final = {"Timestamp": _timestamp, "Duration": _duration, "Decimal": _decimal}


def _fraction(nanos: int) -> str:
    return f".{nanos:09}".removesuffix("000").removesuffix("000") if nanos else ""


def _timestamp_text(moment: datetime, nanos: int) -> str:
    return f"{moment.isoformat()[:_SECONDS_END]}{_fraction(nanos)}Z"


def _duration_text(total: int) -> str:
    seconds, nanos = divmod(abs(total), _NANOS)
    return f"{'-' if total < 0 else ''}{seconds}{_fraction(nanos)}s"


def to_json(value: Any) -> Any:
    """Returns the JSON form of a decoded value. An integer becomes a string only if JavaScript would round it."""
    convert = _JSON_FORMS.get(type(value))
    return convert(value) if convert else value


def _json_object(members: dict[Any, Any]) -> dict[str, Any]:
    result = {}
    for key, member in members.items():
        convert = _JSON_FORMS.get(type(member))
        result[key if type(key) is str else json_key(key)] = convert(member) if convert else member
    return result


def _json_float(value: float) -> float | str:
    return value if math.isfinite(value) else "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"


_JSON_FORMS: Final[dict[type, Callable[[Any], Any]]] = {
    dict: _json_object,
    list: lambda items: [to_json(item) for item in items],
    bytes: lambda data: base64.b64encode(data).decode(),
    InvalidString: lambda data: {"base64": base64.b64encode(data).decode()},
    int: lambda number: number if abs(number) < MAX_EXACT_DOUBLE else str(number),
    float: _json_float,
    datetime: lambda moment: _timestamp_text(moment, moment.microsecond * 1000),
    timedelta: lambda time: _duration_text(time // timedelta(microseconds=1) * 1000),
    Decimal: lambda number: format(number, "f") if number.as_tuple().exponent <= 0 else str(number),
}


def json_key(key: str | int | bytes) -> str:
    if isinstance(key, bytes):
        return key.decode("utf-8", "backslashreplace")
    return key if isinstance(key, str) else str(key).lower()
