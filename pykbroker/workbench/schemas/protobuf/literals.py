"""Reads and writes the strings and numbers of a schema's text."""

import math
import re
from decimal import Decimal
from typing import Final

from pykbroker.workbench.schemas.protobuf.tree import SourceError

_LETTERS: Final = dict(zip("abfnrtv\\'\"", "\a\b\f\n\r\t\v\\'\"", strict=True))
_ESCAPES: Final = {
    **{code: f"\\{code:03o}" for code in range(32)},
    **{0xDC00 + code: f"\\{code:03o}" for code in range(128, 256)},
    **{ord(character): f"\\{letter}" for letter, character in _LETTERS.items()},
}
_ESCAPE: Final = re.compile(rb"\\(?:([0-7]{1,3})|[xX]([0-9a-fA-F]{1,2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|(.))", re.S)
_INTEGER: Final = re.compile(r"-?(?:(0[xX][0-9a-fA-F]{1,32})|(0[0-7]{0,32})|[1-9][0-9]{0,31})")
_REAL: Final = re.compile(r"(-?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][-+]?[0-9]+)?)[fF]?")


def to_bytes(text: str) -> bytes:
    """Returns the bytes of a string constant."""
    return text.encode("utf-8", "surrogateescape")


def from_bytes(data: bytes | memoryview) -> str:
    """Returns the string constant with these bytes."""
    return str(data, "utf-8", "surrogateescape")


def quote(text: str) -> str:
    """Returns a string constant as it is written in a schema."""
    return f'"{text.translate(_ESCAPES)}"'


def escape_bytes(data: bytes) -> str:
    """Returns bytes with C's escapes, as a descriptor stores a default."""
    return data.decode("ascii", "surrogateescape").translate(_ESCAPES)


def unescape(data: bytes, at: int = -1) -> bytes:
    """Replaces the escapes in the content of a string literal."""

    def replace(match: re.Match[bytes]) -> bytes:
        octal, hexadecimal, short, long, letter = match.groups()
        if octal or hexadecimal:
            return bytes([int(octal, 8) & 0xFF if octal else int(hexadecimal, 16)])
        if letter in (b"x", b"X", b"u", b"U") or (long and int(long, 16) > 0x10FFFF):
            raise SourceError("A string has an invalid escape sequence", at)
        if letter:
            return _LETTERS.get(chr(letter[0]), chr(letter[0])).encode("latin-1")
        return chr(int(short or long, 16)).encode("utf-8", "surrogatepass")

    def join_surrogates(match: re.Match[bytes]) -> bytes:
        return match[0].decode("utf-8", "surrogatepass").encode("utf-16", "surrogatepass").decode("utf-16").encode()

    if b"\\" not in data:
        return data
    result = _ESCAPE.sub(replace, data)
    return (
        re.sub(rb"\xed[\xa0-\xaf][\x80-\xbf]\xed[\xb0-\xbf][\x80-\xbf]", join_surrogates, result)
        if b"\\u" in data
        else result
    )


def to_integer(text: str) -> int | None:
    """Returns the value of a decimal, octal or hexadecimal literal, or None for any other text."""
    match = _INTEGER.fullmatch(text)
    return int(text, 16 if match[1] else 8 if match[2] else 10) if match else None


def to_real(text: str) -> float | None:
    """Returns the value of any numeric literal, or None for any other text."""
    if text.lower().removeprefix("-") in ("inf", "infinity", "nan"):
        return float(text)
    if integer := to_integer(text):
        return float(integer)
    match = _REAL.fullmatch(text)
    return float(match[1]) if match else None if integer is None else 0.0


def normalize_number(text: str) -> str:
    """Returns a numeric literal in decimal notation, without needless digits."""
    integer, real = to_integer(text), to_real(text)
    if integer is not None:
        return str(integer)
    if real is None or not math.isfinite(real):
        return text
    return format(Decimal(repr(real)).normalize(), "f") if 1e-20 < abs(real) < 1e20 else repr(real or 0)
