"""Extracts the error codes from a response of any API."""

from functools import lru_cache
from typing import NamedTuple

from pykbroker.ids import Uuid
from pykbroker.protocol.apis import API_TABLE, ApiKey
from pykbroker.protocol.message import Struct
from pykbroker.protocol.response_errors import errors_in
from pykbroker.workbench.diagnostics.fetch_outcomes import outcomes
from pykbroker.workbench.diagnostics.requests import SampledResponse
from pykbroker.workbench.diagnostics.view import View

APIS_AFTER_AUTHENTICATION = tuple(
    set(API_TABLE) - {ApiKey.API_VERSIONS, ApiKey.SASL_HANDSHAKE, ApiKey.SASL_AUTHENTICATE}
)


class ErrorEntry(NamedTuple):
    """An error code in a response. `within` is the topic entry that contains it, if any."""

    code: int
    within: Struct | None

    def topic(self, view: View) -> str | None:
        name = next(filter(None, (getattr(self.within, key, None) for key in ("name", "topic", "topic_name"))), None)
        topic_id: Uuid | None = getattr(self.within, "topic_id", None)
        return name if topic_id is None else view.topic_name(name, topic_id)


@lru_cache(maxsize=1)  # The result is cached, because several rules read the same response.
def error_rows(sampled: SampledResponse) -> tuple[ErrorEntry, ...]:
    """Returns the first entry for each error code."""
    if sampled.key == ApiKey.FETCH and ((read := outcomes(sampled)) is None or not read.has_errors):
        return ()
    by_code: dict[int, ErrorEntry] = {}
    for code, within in () if sampled.response is None else errors_in(sampled.response):
        by_code.setdefault(code, ErrorEntry(code, within))
    return tuple(by_code.values())
