"""Parses and writes JSON so that numbers keep their digits and objects keep repeated names."""

import json
import re
from collections.abc import Callable
from typing import Any

# Longer numbers are not passed to int(), which needs quadratic time and may be limited to 640 digits.
_MAX_INT_DIGITS = 600
_TOKEN = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"|[^" \t\r\n]+')
_encode = json.JSONEncoder(ensure_ascii=False).encode


class Number(float):
    """A number that Python would write differently, such as 1.10, -0 or 1e400. `text` is its spelling."""

    text: str

    def __new__(cls, text: str) -> "Number":
        number = super().__new__(cls, text)
        number.text = text
        return number


class RepeatedNames(dict[str, Any]):
    """An object in which a name occurs more than once. The dict has the last value, and `pairs` has all."""

    def __init__(self, pairs: list[tuple[str, Any]]) -> None:
        super().__init__(pairs)
        self.pairs = pairs


def decoder(parse_constant: Callable[[str], Any] | None = None) -> json.JSONDecoder:
    """Returns a decoder that keeps duplicate keys and the exact digits of numbers, for dumps() to restore."""
    return json.JSONDecoder(
        parse_float=_float, parse_int=_int, parse_constant=parse_constant, object_pairs_hook=_object
    )


def loads(data: bytes) -> Any:
    """Parses strict JSON, which has no NaN or Infinity. Raises ValueError, RecursionError."""
    return _STRICT.decode(data.decode(json.detect_encoding(data)))


def pairs_of(value: dict[str, Any]) -> list[tuple[str, Any]]:
    return value.pairs if isinstance(value, RepeatedNames) else list(value.items())


def dumps(value: Any, *, is_spaced: bool = False, max_bytes: int | None = None) -> bytes:
    """Writes a decoded value as UTF-8. It does not recurse, so it writes any depth that was parsed.

    `is_spaced` puts a space after each comma and colon. Raises ValueError if the text exceeds `max_bytes`.
    """
    comma, colon = (b", ", b": ") if is_spaced else (b",", b":")
    text = bytearray()
    stack = [value]  # bytes on the stack are finished output
    while stack:
        value = stack.pop()
        if isinstance(value, bytes):
            text += value
        elif isinstance(value, Number):
            text += value.text.encode()
        elif isinstance(value, dict):
            members = [part for name, member in pairs_of(value) for part in (comma, name, colon, member)]
            stack += reversed([b"{", *members[1:], b"}"])
        elif isinstance(value, list):
            items = [part for item in value for part in (comma, item)]
            stack += reversed([b"[", *items[1:], b"]"])
        else:
            # backslashreplace escapes an unpaired surrogate, which UTF-8 cannot encode.
            text += _encode(value).encode(errors="backslashreplace")
        if max_bytes is not None and len(text) > max_bytes:
            raise ValueError(f"its JSON text has more than {max_bytes:,} bytes")
    return bytes(text)


def to_bytes(value: Any) -> bytes | None:
    """Returns a string as UTF-8, null as None, and any other value as JSON. Raises UnicodeEncodeError."""
    if value is None:
        return None
    return value.encode() if isinstance(value, str) else dumps(value)


def compact(text: str) -> str:
    """Removes the white space between the tokens of valid JSON."""
    return "".join(_TOKEN.findall(text))


def _float(text: str) -> float:
    number = float(text)
    return number if repr(number) == text else Number(text)


def _int(text: str) -> int | Number:
    return Number(text) if text == "-0" or len(text) > _MAX_INT_DIGITS else int(text)


def _object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    members = dict(pairs)
    return members if len(members) == len(pairs) else RepeatedNames(pairs)


def _reject_constant(text: str) -> None:
    raise ValueError(f"{text} is not a finite number")


_STRICT = decoder(_reject_constant)
