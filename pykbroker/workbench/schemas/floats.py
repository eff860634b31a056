"""Converts between Python's floats and the 32-bit floats of Avro and Protobuf."""

import math
import struct
from typing import Final

FLOAT_OVERFLOW: Final = float(2**128 - 2**103)  # the first number that a 32-bit float rounds to infinity
_LAYOUT: Final = struct.Struct("<f")


def nearest_float(value: float) -> float:
    """Returns the nearest 32-bit float. A number outside its range is returned unchanged."""
    return _LAYOUT.unpack(_LAYOUT.pack(value))[0] if abs(value) < FLOAT_OVERFLOW else value


def shorten_float(value: float) -> float:
    """Returns the shortest decimal number that is the same 32-bit float as `value`."""
    if math.isfinite(value):
        exact = _LAYOUT.pack(value)
        for form in ("%.6g", "%.7g", "%.8g", "%.9g"):
            candidate = float(form % value)
            if abs(candidate) < FLOAT_OVERFLOW and _LAYOUT.pack(candidate) == exact:
                return candidate
    return value
