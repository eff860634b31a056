"""The exact JSON and the text of the values in a result. This module does not import DuckDB."""

import json
import math
from base64 import b64encode
from collections.abc import Callable, Sequence
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

from pykbroker.workbench.sql.model import Column

_encode: Final = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode


def json_value(value: Any) -> Any:
    """Returns the JSON form. Decimals and times become strings, and bytes base64. Integers keep all their digits."""
    convert = _JSON_FORMS.get(type(value))
    return convert(value) if convert else value


def json_row(columns: Sequence[Column], row: Sequence[Any]) -> str:
    return _encode({column.name: json_value(value) for column, value in zip(columns, row, strict=True)})


def text_of(value: Any) -> str:
    """Returns the text of a cell, which is empty for null."""
    shown = json_value(value)
    return shown if isinstance(shown, str) else "" if shown is None else _encode(shown)


def _float(number: float) -> float | str:
    return number if math.isfinite(number) else _encode(number)


def _time(value: datetime | time) -> str:
    digits = "microseconds" if value.microsecond % 1000 else "milliseconds" if value.microsecond else "seconds"
    return value.isoformat(timespec=digits).replace("+00:00", "Z")


def _duration(value: timedelta) -> str:
    return f"{Decimal(value // timedelta(microseconds=1)).scaleb(-6).normalize():f}s"


_JSON_FORMS: Final[dict[type, Callable[[Any], Any]]] = {
    dict: lambda members: {text_of(name): json_value(member) for name, member in members.items()},
    **dict.fromkeys((list, tuple), lambda items: list(map(json_value, items))),
    float: _float,
    Decimal: "{:f}".format,
    bytes: lambda data: b64encode(data).decode(),
    **dict.fromkeys((datetime, time), _time),
    date: date.isoformat,
    timedelta: _duration,
    UUID: str,
}
