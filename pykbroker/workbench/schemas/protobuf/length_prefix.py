"""Recognizes messages that follow their length, as writeDelimitedTo() and gRPC write them.

A length is often a valid tag too, so such bytes can fit the message as they are, with wrong values. The two readings
are therefore compared by how much each looks like the output of a serializer.
"""

from collections.abc import Sequence
from enum import IntEnum
from itertools import pairwise
from typing import Any, Final, Literal

from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.protobuf import wire
from pykbroker.workbench.schemas.protobuf.catalog import Catalog
from pykbroker.workbench.schemas.protobuf.decoder import Converter, Decoder
from pykbroker.workbench.schemas.protobuf.special_types import InvalidString
from pykbroker.workbench.schemas.protobuf.tree import Enum, Field, Message

_MAX_MESSAGES: Final = 1000  # in one value
_FIXED_PREFIXES: Final = (4, 5)  # a big-endian length, and the same after gRPC's zero byte

Likelihood = Literal["likely", "possible", "unlikely"]


class _Fit(IntEnum):
    """How well bytes fit a message."""

    NONE = 0
    UNKNOWN_PARTS = 1  # it has an unknown field or enum value, or a string that is not UTF-8
    UNORDERED = 2  # its fields are not in the order of their numbers, or a singular one occurs twice
    EXACT = 3


def likelihood(catalog: Catalog, message: Message, data: bytes) -> Likelihood:
    """Returns whether `data` is one or more messages that each follow their length, instead of a plain message."""
    view = memoryview(data)
    parts = _after_fixed_length(view) or _after_varints(view)
    if not parts or (prefixed := _fit(catalog, message, parts)) is _Fit.NONE:
        return "unlikely"
    plain = _fit(catalog, message, [view])
    if prefixed > plain:
        return "likely"
    return "unlikely" if prefixed is _Fit.UNKNOWN_PARTS and plain > prefixed else "possible"


def _after_fixed_length(data: memoryview) -> list[memoryview]:
    return [data[size:] for size in _FIXED_PREFIXES if int.from_bytes(data[:size]) == len(data) - size > 0][:1]


def _after_varints(data: memoryview) -> list[memoryview]:
    """Returns the messages if they fill `data` exactly."""
    parts: list[memoryview] = []
    at = 0
    while at < len(data) and len(parts) < _MAX_MESSAGES:
        try:
            size, start = wire.read_varint(data, at)
        except DataError:
            return []
        if not size and len(data) > 1:  # zero bytes are common, and would pass for any number of empty messages
            return []
        at = start + size
        parts.append(data[start:at])
    return parts if at == len(data) else []


def _fit(catalog: Catalog, message: Message, parts: list[memoryview]) -> _Fit:
    try:
        return _Survey(catalog).fit_of(message, parts)
    except DataError:
        return _Fit.NONE


class _Survey(Decoder):
    """Notes the worst fit of the messages that it decodes."""

    fit = _Fit.EXACT

    def fit_of(self, message: Message, parts: list[memoryview]) -> _Fit:
        budget = wire.Budget()
        for part in parts:
            self._reader(message)([part], budget, 0)
        return self.fit

    def _split(
        self, message: Message, by_tag: dict[int, Field], chunks: Sequence[wire.Data], budget: wire.Budget
    ) -> tuple[wire.Payloads, dict[int, list[Any]]]:
        payloads, unknown = super()._split(message, by_tag, chunks, budget)
        if unknown:
            self.fit = _Fit.UNKNOWN_PARTS
        elif any(one.number > other.number for one, other in pairwise(payloads)) or any(
            len(items) > 1 and not field.is_repeated for field, items in payloads.items()
        ):
            self.fit = min(self.fit, _Fit.UNORDERED)
        return payloads, unknown

    def _converter(self, field: Field) -> Converter:
        convert = super()._converter(field)

        def note(payload: Any) -> Any:
            value = convert(payload)
            if isinstance(value, InvalidString) or (isinstance(field.target, Enum) and isinstance(value, int)):
                self.fit = _Fit.UNKNOWN_PARTS
            return value

        return note
