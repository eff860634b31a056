"""Finds the numbers that a web console may have changed, because JavaScript keeps every number as a double."""

import re

from pykbroker.text import json_text

# Redpanda Console puts a number in quotes if it has more than 15 characters.
QUOTED = re.compile(r"(?=.{16,400}$)-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]{1,3})?")
_LONG_STRING = re.compile(rb'(?<!\\)"([-+.0-9eE]{16,})"(?!:)')
_AS_ZEROS = bytes.maketrans(b"123456789-+.eE", b"0" * 14)
_TOKEN = re.compile(rb'"(?:[^"\\]++|\\.)*+"|[-+.0-9eE]+')


def has_any(data: bytes | None) -> bool:
    """Returns false if the data has no long number. It is much faster than the functions that find them."""
    return data is not None and b"0000000000000000" in data.translate(_AS_ZEROS)


def may_be_quoted(data: bytes, size: object) -> bool:
    """Returns whether a string in Redpanda Console's compact JSON may have been a number. `size` is the original's."""
    texts = [text for text in map(bytes.decode, _LONG_STRING.findall(data)) if QUOTED.fullmatch(text)]
    if not texts or size is None:
        return False
    # The size cannot settle a printed double, because 1.0 beside it shrinks by as much as the quotes add.
    if any("." in text and is_printed_double(text) for text in texts):
        return True
    spaced = len(json_text.dumps(json_text.loads(data), is_spaced=True))
    return size not in (len(data), spaced) or size in range(spaced - 2 * len(texts), spaced, 2)


def large_integers(data: bytes) -> list[str]:
    """Returns the integers in JSON text that are so large that a double may round them."""
    tokens = (token.decode() for token in _TOKEN.findall(data) if token.lstrip(b"-").isdigit())
    return [text for text in tokens if abs(float(text)) >= 2**53]


def is_printed_double(number: str) -> bool:
    """Returns whether a number has the digits with which programs print a double. Zeros may follow in an integer."""
    return _digits(number, keeps_zeros="." in number) == _digits(repr(float(number)), keeps_zeros=False)


def _digits(number: str, *, keeps_zeros: bool) -> str:
    digits = number.lower().partition("e")[0].replace(".", "").lstrip("-0")
    return digits if keeps_zeros else digits.rstrip("0")
