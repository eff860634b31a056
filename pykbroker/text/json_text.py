"""Parses and writes JSON so that numbers keep their digits and objects keep repeated names."""

import json
import math
import re
from _json import make_encoder
from collections.abc import Callable, Iterable, Iterator
from json.encoder import encode_basestring as _quote
from operator import attrgetter
from typing import Any

from pykbroker.text.files import encoding_of

# Longer numbers are not passed to int(), which needs quadratic time and may be limited to 640 digits.
_MAX_INT_DIGITS = 600
_TOKEN = re.compile(r'"[^"\\]*(?:\\.[^"\\]*)*"|[^" \t\r\n]+')
_ENCODER = json.JSONEncoder(ensure_ascii=False)
_encode = _ENCODER.encode


class Number(float):
    """A number that Python would write differently, such as 1.10, -0 or 1e400. `text` is its spelling."""

    text: str

    def __new__(cls, text: str) -> Number:
        number = super().__new__(cls, text)
        number.text = text
        return number


class RepeatedNames(dict[str, Any]):
    """An object in which a name occurs more than once. The dict has the last value, and `pairs` has all."""

    def __init__(self, pairs: list[tuple[str, Any]]) -> None:
        super().__init__(pairs)
        self.pairs = pairs


_CONTAINERS = (dict, list)
# The common types bypass _encode, which needs several times as long for one value.
_WRITERS: dict[type, Callable[[Any], str]] = {
    str: _quote,
    int: repr,
    float: lambda number: repr(number) if math.isfinite(number) else _encode(number),
    Number: attrgetter("text"),
    bytes: bytes.decode,
    **dict.fromkeys((bool, type(None)), {True: "true", False: "false", None: "null"}.__getitem__),
}


def decoder(parse_constant: Callable[[str], Any] | None = None) -> json.JSONDecoder:
    """Returns a decoder that keeps duplicate keys and the exact digits of numbers, for dumps() to restore."""
    return json.JSONDecoder(
        parse_float=_float, parse_int=_int, parse_constant=parse_constant, object_pairs_hook=_object
    )


def verbatim_decoder() -> json.JSONDecoder:
    """Returns a faster decoder for values that are only written again. A number stays its text, as bytes."""
    return json.JSONDecoder(parse_float=str.encode, parse_int=str.encode, object_pairs_hook=_object)


def checking_decoder() -> json.JSONDecoder:
    """Returns the fastest decoder, for checking the syntax. It puts other values in place of numbers and objects."""
    return json.JSONDecoder(parse_float=len, parse_int=len, object_pairs_hook=len)


def loads(data: bytes) -> Any:
    """Parses strict JSON, which has no NaN or Infinity. Raises ValueError, RecursionError."""
    return _STRICT.decode(data.decode(encoding_of(data)))


def pairs_of(value: dict[str, Any]) -> list[tuple[str, Any]]:
    return value.pairs if isinstance(value, RepeatedNames) else list(value.items())


def dumps(value: Any, *, is_spaced: bool = False, max_bytes: int | None = None) -> bytes:
    """Writes a decoded value as UTF-8. It does not recurse, so it writes any depth that was parsed.

    Bytes in the value are finished JSON, and are inserted unchanged. `is_spaced` puts a space after each comma and
    colon. Raises ValueError if the text exceeds `max_bytes`.
    """
    comma, colon = (", ", ": ") if is_spaced else (",", ":")
    parts: list[str] = []
    length = 0
    stack: list[tuple[Iterator[tuple[Any, Any]], str]] = []  # the unfinished containers around the current one
    members: Iterator[tuple[Any, Any]] = iter([(None, value)])
    closing = separator = ""
    while True:
        for name, member in members:
            if closing == "}":
                separator = f"{separator}{_quote(name) if type(name) is str else _encode(name)}{colon}"
            write = _WRITERS.get(type(member))
            is_container = write is None and isinstance(member, _CONTAINERS)
            part = separator + ("[{"[isinstance(member, dict)] if is_container else (write or _encode)(member))
            parts.append(part)
            if max_bytes is not None and (length := length + len(part)) > max_bytes:
                raise _too_large(max_bytes)
            if is_container:
                stack.append((members, closing))
                members, closing = (
                    (iter(pairs_of(member)), "}") if isinstance(member, dict) else (enumerate(member), "]")
                )
                separator = ""
                break
            separator = comma
        else:
            if not stack:
                break
            parts.append(closing)
            (members, closing), separator = stack.pop(), comma
    return _joined(parts, max_bytes)


def dumps_plain(value: Any, *, is_spaced: bool, max_bytes: int) -> bytes:
    """Works like dumps(), but faster, for a value of limited depth without a Number, RepeatedNames or bytes."""
    length = 0

    def quote(text: str) -> str:
        # A small value can have one long name many times, so the limit must apply before the text is complete.
        # JSONEncoder has no hook for that, but make_encoder(), which does its work, has.
        nonlocal length
        quoted = _quote(text)
        length += len(quoted)
        if length > max_bytes:
            raise _too_large(max_bytes)
        return quoted

    comma, colon = (", ", ": ") if is_spaced else (",", ":")
    encode = make_encoder(None, _ENCODER.default, quote, None, colon, comma, False, False, True)
    return _joined(encode(value, 0), max_bytes)


def _joined(parts: Iterable[str], max_bytes: int | None) -> bytes:
    # backslashreplace escapes an unpaired surrogate, which UTF-8 cannot encode.
    data = "".join(parts).encode("utf-8", "backslashreplace")
    if max_bytes is not None and len(data) > max_bytes:
        raise _too_large(max_bytes)
    return data


def _too_large(max_bytes: int) -> ValueError:
    return ValueError(f"its JSON text has more than {max_bytes:,} bytes")


def to_bytes(value: Any) -> bytes | None:
    """Returns a string as UTF-8, null as None, and any other value as JSON. Raises UnicodeEncodeError."""
    if isinstance(value, str):
        return value.encode()
    return value if value is None or isinstance(value, bytes) else dumps(value)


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


def reject_constant(text: str) -> None:
    raise ValueError(f"{text} is not a finite number")


_STRICT = decoder(reject_constant)
