"""Checks defaults as Java's Avro does: a default may fit any branch of a union, and any string fits an enum."""

from collections.abc import Iterable
from typing import Any

from pykbroker.workbench.schemas.avro.model import (
    INTEGER_RANGES,
    NO_DEFAULT,
    Collection,
    Node,
    RecordSchema,
    Union,
    describe,
    shorten,
)
from pykbroker.workbench.schemas.avro.printer import json_text
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH, MAX_VALUE_ITEMS, SchemaError

_JSON_TYPES = {"null": (type(None),), "boolean": (bool,), "float": (int, float), "double": (int, float)}


def check_defaults(records: Iterable[RecordSchema]) -> None:
    """Raises SchemaError for the first default that does not fit its field."""
    checker = _Checker()
    for record in records:
        for field in record.fields.values():
            if field.default is not NO_DEFAULT and not checker.fits(field.type, field.default, 0):
                raise SchemaError(
                    f"Invalid default for field {shorten(field.name)} of the record {shorten(record.full_name)}: "
                    f"{shorten(json_text(field.default))} is not a value of {describe(field.type)}. "
                    "Change the default or the type. To keep a schema that an older registry has accepted, send "
                    '{"validateNewSchemas": false} to PUT /config of the registry. Then register the schema with a '
                    "client or the REST API, because pykbroker always checks schema files."
                )


class _Checker:
    def __init__(self) -> None:
        self._steps = 0
        self._verdicts: dict[
            tuple[RecordSchema, int], bool
        ] = {}  # whether a value fits a record, by (record, id(value))

    def fits(self, node: Node, value: Any, depth: int) -> bool:
        self._steps += 1
        if self._steps > MAX_VALUE_ITEMS or depth > MAX_VALUE_DEPTH:
            raise SchemaError("A default is too large, is nested too deeply, or contains itself. Simplify it.")
        if isinstance(node, Union):
            return any(self.fits(branch, value, depth) for branch in node.branches)
        if isinstance(node, RecordSchema):
            if (node, id(value)) not in self._verdicts:
                self._verdicts[node, id(value)] = isinstance(value, dict) and all(
                    self.fits(field.type, value.get(name, field.default), depth + 1)
                    for name, field in node.fields.items()
                )
            return self._verdicts[node, id(value)]
        if isinstance(node, Collection):
            if not isinstance(value, list if node.kind == "array" else dict):
                return False
            items = value.values() if isinstance(value, dict) else value
            return all(self.fits(node.item, item, depth + 1) for item in items)
        if node.kind in INTEGER_RANGES:
            return type(value) is int and value in INTEGER_RANGES[node.kind]
        return type(value) in _JSON_TYPES.get(node.kind, (str,))
