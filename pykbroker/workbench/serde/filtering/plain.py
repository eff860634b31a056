"""Decodes a key or value without a schema, for comparisons only.

It is several times as fast as without_schema(), because the JSON parser calls no Python code. The result loses what
no comparison needs: the spelling of a number, and all values of a repeated name except the last.
"""

import json
import re
from decimal import Decimal, InvalidOperation
from typing import Any

from pykbroker.text import json_text
from pykbroker.workbench.serde.decoding import NULL, PLAIN_JSON, Decoded, without_schema

_parse = json.JSONDecoder(parse_float=Decimal, parse_constant=json_text.reject_constant).raw_decode
# A log line such as "[INFO] started" is not meant as JSON.
_MEANT_AS_JSON = re.compile(rb'\s*(\{|\[\s*[\[{"]|\[[-+.,\deE\s]*(NaN|Infinity))')


def decode_plain(data: bytes | None) -> Decoded:
    """Returns the data as without_schema() does, except that a number in an object or array may be a Decimal."""
    if data is None:
        return Decoded(None, NULL)
    fields = parse_fields(data)
    return without_schema(data) if fields is None else Decoded(fields, PLAIN_JSON)


def parse_fields(data: bytes) -> Any:
    """Returns a JSON object or array. Returns None for other data, and for rare JSON, such as with a leading space."""
    if not data.startswith((b"{", b"[")):
        return None
    try:
        text = data.decode()
        fields, end = _parse(text)
    except (ValueError, InvalidOperation, RecursionError):
        return None
    return fields if end == len(text) or not text[end:].strip(" \t\r\n") else None


def json_fault(data: bytes) -> str | None:
    """Returns what is wrong with data that starts like a JSON object or array, as the predicate of a sentence."""
    if not _MEANT_AS_JSON.match(data):
        return None
    constants: list[str] = []
    try:
        json.JSONDecoder(parse_constant=constants.append, parse_int=str).decode(data.decode())
    except UnicodeDecodeError:
        return "is not UTF-8"
    except json.JSONDecodeError as error:
        return f"has a syntax error at character {error.pos + 1}"
    except RecursionError:
        return "is nested too deeply"
    return f"has {constants[0]}, which JSON does not allow" if constants else None
