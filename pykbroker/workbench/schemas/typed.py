"""The values of Schema.decode_typed(), which keep what the schema says about them. They are the same for all formats.

Null, booleans, integers, doubles, strings, UUIDs, arrays and maps are plain Python values.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum
from typing import Any


class TimeKind(Enum):
    """The meaning of Time.nanos. Each value is the name for messages."""

    INSTANT = "a timestamp"  # since 1970 in UTC
    LOCAL = "a timestamp without a time zone"  # since 1970 on the same wall clock
    DATE = "a date"  # from 1970 to the start of the day
    CLOCK = "a time of day"  # since midnight
    DURATION = "a duration"


@dataclass(slots=True)
class Scalar:
    """A value whose JSON form, which is `shown`, does not say what it is."""

    shown: Any


@dataclass(slots=True)
class Time(Scalar):
    """`unit` is the nanoseconds per unit of the stored integer, or 0 if the value is not stored as one integer."""

    kind: TimeKind
    nanos: int
    unit: int = 0


@dataclass(slots=True)
class ExactNumber(Scalar):
    number: Decimal


@dataclass(slots=True)
class Float32(Scalar):
    number: float


@dataclass(slots=True)
class Binary(Scalar):
    data: bytes


@dataclass(slots=True)
class Symbol(Scalar):
    """A value of an enum. `numbers` gives the order of all symbols. `is_numbered` is true if the schema states them."""

    number: int
    numbers: Mapping[str, int]
    is_numbered: bool


@dataclass(slots=True)
class Branch:
    """The value of a union or a oneof. `names` are the names of the selected branch."""

    names: Collection[str]
    value: Any


class Fields(dict[str, Any]):
    """A message. `implied` has the values of further names: JSON names, oneofs, and fields that are not set."""

    implied: dict[str, Any]
