"""Decodes Avro into JSON forms, which the encoder turns back into the same value and union branches."""

import json
import math
from base64 import b64encode
from decimal import Decimal
from functools import cached_property, partial
from typing import Any

from pykbroker.workbench.schemas.avro.branches import Branches, reading_steps
from pykbroker.workbench.schemas.avro.decoder import CHARACTERS_PER_ITEM, Converter, Decoder
from pykbroker.workbench.schemas.avro.logical import family, is_unconverted_decimal, looks_like_number, raw_converter
from pykbroker.workbench.schemas.avro.model import Collection, Node, RecordSchema, Union
from pykbroker.workbench.schemas.avro.scalars import Form, scalar_encoder
from pykbroker.workbench.schemas.base import DataError
from pykbroker.workbench.schemas.floats import shorten_float

_WIDE_NUMBERS = ("double", "decimal")


class JsonDecoder(Decoder):
    CONVERTS_BRANCHES = True
    _steps = 0

    @classmethod
    def converter(cls, node: Node) -> Converter | None:
        if node.kind == "string":
            return None  # a UUID's text is returned as it was written
        if node.kind in ("float", "double"):
            return _float if node.kind == "float" else _double
        if family(node) and (convert := raw_converter(node)):
            return partial(_logical, convert)
        if is_unconverted_decimal(node):
            return _characters_unless_number
        return _characters if node.kind in ("bytes", "fixed") else None

    @classmethod
    def invalid_string(cls, raw: bytes) -> Any:
        return _invalid(raw)

    def branch(self, union: Union, position: int, value: Any) -> Any:
        has_choice = len(union.branches) - ("null" in union.positions) > 1
        if not has_choice and type(value) is not dict:
            return value
        branch = union.branches[position]
        if branch.kind == "float" and isinstance(value, float) and self._has_wider_number(union):
            return {branch.label: value}  # the encoder would store the short form in the wider branch
        may_look_named = type(value) is dict and len(value) == 1
        if (may_look_named and self._branches.named(union, value)) or (
            has_choice and self._needs_name(union, position, value)
        ):
            self.count(len(branch.label) // CHARACTERS_PER_ITEM)
            return {branch.label: value}
        return value

    @cached_property
    def _branches(self) -> Branches:
        return Branches(self._spend)

    @cached_property
    def _wide_unions(self) -> dict[Union, bool]:
        return {}

    def _has_wider_number(self, union: Union) -> bool:
        """Returns whether the encoder prefers another branch for a number that a 32-bit float does not hold exactly."""
        if union not in self._wide_unions:
            self._wide_unions[union] = any((family(each) or each.kind) in _WIDE_NUMBERS for each in union.branches)
        return self._wide_unions[union]

    def _spend(self, steps: int) -> None:
        self._steps += steps

    def _needs_name(self, union: Union, position: int, value: Any) -> bool:
        """Returns whether the JSON form of `value` must name its union branch.

        It must if the encoder could otherwise select another branch, which would change the value or its type.
        """
        if self._steps > self._max_items:
            return True  # the work limit is reached, and naming the branch is always correct
        for candidate in self._branches.candidates(union, value, Form.VALUE):
            if candidate == position:
                return False
            self._spend(1 + reading_steps(value))
            other = union.branches[candidate]
            if self._steps > self._max_items or isinstance(other, RecordSchema | Collection) or _takes(other, value):
                return True
        return True


class StandardDecoder(JsonDecoder):
    """Decodes into Avro's JSON encoding, which names each branch and has the raw values of logical types."""

    @classmethod
    def converter(cls, node: Node) -> Converter | None:
        return super().converter(Node(node.kind))

    def branch(self, union: Union, position: int, value: Any) -> Any:
        return {union.branches[position].label: value}


def _takes(node: Node, value: Any) -> bool:
    try:
        scalar_encoder(node, Form.VALUE)(value)
    except DataError:
        return False
    return True


def _characters(raw: bytes) -> str:
    return raw.decode("latin-1")


def _characters_unless_number(raw: bytes) -> str | dict[str, str]:
    return _invalid(raw) if looks_like_number(text := _characters(raw)) else text


def _double(raw: float) -> float | str:
    return raw if math.isfinite(raw) else json.dumps(raw)


def _float(raw: float) -> float | str:
    return _double(shorten_float(raw))


def _logical(convert: Converter, raw: Any) -> Any:
    value = convert(raw)
    if value is raw:
        return _invalid(raw) if isinstance(raw, bytes) else raw
    return f"{value:f}" if isinstance(value, Decimal) else str(value)


def _invalid(raw: bytes) -> dict[str, str]:
    """Returns bytes that are invalid for their type in base64. As a string they would look like a valid value."""
    return {"base64": b64encode(raw).decode()}
