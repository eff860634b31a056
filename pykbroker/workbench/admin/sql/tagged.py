"""JSON text that keeps Python's types, for the parameters and the rows of the Python kit. Each value has a tag."""

import json
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

# For each type, the functions that write and read its values. A subclass comes before its base.
_FORMS: Final[dict[type, tuple[Callable[[Any], Any], Callable[[Any], Any]]]] = {
    dict: (lambda members: list(map(_tagged, members.items())), lambda pairs: dict(map(_value, pairs))),
    list: (lambda items: list(map(_tagged, items)), lambda items: list(map(_value, items))),
    tuple: (lambda items: list(map(_tagged, items)), lambda items: tuple(map(_value, items))),
    bytes: (bytes.hex, bytes.fromhex),
    Decimal: (str, Decimal),
    UUID: (str, UUID),
    datetime: (datetime.isoformat, datetime.fromisoformat),
    date: (date.isoformat, date.fromisoformat),
    time: (time.isoformat, time.fromisoformat),
    timedelta: (lambda span: (span.days, span.seconds, span.microseconds), lambda parts: timedelta(*parts)),
}
_READERS: Final = {kind.__name__: read for kind, (_, read) in _FORMS.items()}


def dumps(value: Any) -> str:
    return json.dumps(_tagged(value))


def loads(text: str) -> Any:
    return _value(json.loads(text))


def _tagged(value: Any) -> Any:
    if isinstance(value, str | int | float | None):
        return value
    kind = next(kind for kind in _FORMS if isinstance(value, kind))
    return kind.__name__, _FORMS[kind][0](value)


def _value(tagged: Any) -> Any:
    return _READERS[tagged[0]](tagged[1]) if isinstance(tagged, list) else tagged
