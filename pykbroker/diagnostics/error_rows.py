"""The errors in an answer of any API."""

from functools import cache, lru_cache
from typing import NamedTuple

from pykbroker.diagnostics.requests import Answered
from pykbroker.diagnostics.view import View
from pykbroker.ids import Uuid
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.message import Struct

AFTER_LOGIN = tuple(set(API_TABLE) - {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE})


class ErrorRow(NamedTuple):
    """`within`: the part of the answer that is about one topic."""

    code: int
    within: Struct | None

    def topic(self, view: View) -> str | None:
        name = next(filter(None, (getattr(self.within, one, None) for one in ("name", "topic", "topic_name"))), None)
        topic_id: Uuid | None = getattr(self.within, "topic_id", None)
        return name if topic_id is None else view.topic_name(name, topic_id)


@lru_cache(maxsize=1)  # several rules ask about the same answer
def error_rows(answered: Answered) -> tuple[ErrorRow, ...]:
    """The first row for each error code."""
    found: dict[int, ErrorRow] = {}
    if answered.response is not None:
        _collect(answered.response, None, found)
    return tuple(found.values())


def _collect(row: Struct, within: Struct | None, found: dict[int, ErrorRow]) -> None:
    if within is None and "Topic" in type(row).__name__ and not hasattr(row, "API_KEY"):
        within = row
    for field in _error_fields(row.__slots__):
        if (code := getattr(row, field)) and code not in found:
            found[code] = ErrorRow(code, within)
    for field in row.__slots__:
        if type(rows := getattr(row, field)) is list and rows and isinstance(rows[0], Struct):
            for one in rows:
                _collect(one, within, found)


@cache
def _error_fields(fields: tuple[str, ...]) -> list[str]:
    return [field for field in fields if field.endswith("error_code")]
