"""Turns the text of an Avro schema into JSON values, within the limits. Like Java's parser, it allows comments."""

import json
import re
from typing import Any, Final

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH, MAX_SCHEMA_LENGTH, SchemaError

TOO_DEEP: Final = f"The schema is nested more than {MAX_SCHEMA_DEPTH} levels deep. Flatten it, or use references."

# One schema level takes at most four JSON levels: a union, a record, its list of fields, and a field.
_MAX_JSON_DEPTH = 4 * MAX_SCHEMA_DEPTH + 4
_MAX_INTEGER_DIGITS = 600  # int() needs quadratic time, and a program may limit it to 640 digits
_STRING = r'"(?:[^"\\]++|\\.)*+"?'
_STRING_OR_COMMENT = re.compile(rf"{_STRING}|(//[^\r\n]*+|/\*.*?\*/)|/\*.*", re.DOTALL)
_STRING_OR_BRACKET = re.compile(rf"{_STRING}|[][{{}}]", re.DOTALL)


def load(text: str) -> Any:
    """Returns the JSON value of `text`. Raises SchemaError."""
    if len(text) > MAX_SCHEMA_LENGTH:
        raise SchemaError(
            f"The schema has more than {MAX_SCHEMA_LENGTH:,} characters. Move some of its types into references."
        )
    if "//" in text or "/*" in text:
        text = _STRING_OR_COMMENT.sub(_blank_comment, text)
    if text.count("[") + text.count("{") > _MAX_JSON_DEPTH:
        _check_depth(text)
    try:
        return _DECODER.decode(text)
    except json.JSONDecodeError as error:
        raise SchemaError(f"The schema is not JSON: {error}") from None


def _blank_comment(match: re.Match[str]) -> str:
    """Replaces a comment with white space, so that errors keep their lines and columns."""
    return match[0] if match[1] is None else re.sub(r"[^\n]", " ", match[0])


def _check_depth(text: str) -> None:
    depth = 0
    for token in _STRING_OR_BRACKET.findall(text):
        if token in ("[", "{"):
            depth += 1
            if depth > _MAX_JSON_DEPTH:
                raise SchemaError(TOO_DEEP)
        elif token in ("]", "}"):
            depth -= 1


def _integer(text: str) -> int:
    if len(text) > _MAX_INTEGER_DIGITS:
        raise SchemaError(f"The schema has a number of more than {_MAX_INTEGER_DIGITS} digits. Use a string.")
    return int(text)


def _reject_constant(text: str) -> None:
    raise SchemaError(f'The schema is not JSON: write "{text}" with quotes.')


_DECODER = json.JSONDecoder(parse_int=_integer, parse_constant=_reject_constant)
