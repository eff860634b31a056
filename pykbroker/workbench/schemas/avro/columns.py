"""Describes an Avro schema as the columns of a table."""

from collections.abc import Collection as Names
from functools import partial
from typing import Any, Final

from pykbroker.workbench.schemas.avro import encoder
from pykbroker.workbench.schemas.avro.logical import family
from pykbroker.workbench.schemas.avro.model import NO_DEFAULT, Collection, Enum, Named, Node, RecordSchema, Union
from pykbroker.workbench.schemas.avro.scalars import Form, ScalarEncoder, mismatch, scalar_encoder
from pykbroker.workbench.schemas.avro.typed_decoder import time_of
from pykbroker.workbench.schemas.columns import ABSENT, INVALID, CellType, Column, Columns, Kind, plain_name
from pykbroker.workbench.schemas.typed import TimeKind

# The kind of cell for each type or logical type. A union prefers the earlier ones.
_KINDS: Final[dict[str, Kind]] = {
    "null": "null", "enum": "enum", "int": "integer", "long": "integer", "boolean": "boolean", "decimal": "decimal",
    "double": "number", "float": "number", "date": "date", "time": "time", "timestamp": "timestamp",
    "local-timestamp": "local-timestamp", "array": "array", "record": "object", "map": "object",
    "uuid": "text", "string": "text", "fixed": "text", "bytes": "text",
}  # fmt: skip
_RANKS: Final = {name: rank for rank, name in enumerate(_KINDS)}


def columns(root: Node, header: Names[str]) -> Columns:
    """Returns the columns. Of a union of records, it uses those that share the most names with `header`."""
    names = set(map(plain_name, header))
    branches = _branches(root)
    shared = {
        branch: sum(plain_name(name) in names for name in branch.fields)
        for branch in branches
        if isinstance(branch, RecordSchema)
    }
    most = max(shared.values(), default=0)
    maps = [branch for branch in branches if isinstance(branch, Collection) and branch.kind == "map"]
    other = _column(_branches(maps[0].item)) if maps else None
    fields: dict[str, Column] = {}
    if other is None or most >= len(names):
        declared = [field for record, count in shared.items() if count == most for field in record.fields.values()]
        types: dict[str, dict[str, Node]] = {}
        for field in declared:
            types.setdefault(field.name, {}).update((branch.label, branch) for branch in _branches(field.type))
        for field in declared:
            if field.name not in fields:
                column = _column(list(types[field.name].values()), has_default=field.default is not NO_DEFAULT)
                fields[field.name] = column._replace(aliases=field.aliases)
    return Columns(_column(branches), fields, lambda _: other)


def _branches(node: Node) -> list[Node]:
    return node.branches if isinstance(node, Union) else [node]


def _column(branches: list[Node], *, has_default: bool = False) -> Column:
    ordered = sorted(branches, key=lambda branch: _RANKS[family(branch) or branch.kind])
    choices = sum(branch.kind != "null" for branch in branches)
    has_string = any(branch.kind == "string" for branch in branches)
    types = tuple(_cell_type(branch, is_choice=choices > 1, must_be_exact=has_string) for branch in ordered)
    if len(branches) > 1:
        types = tuple(each._replace(labels=_labels(branch)) for each, branch in zip(types, ordered, strict=True))
    if choices < len(branches):
        return Column(types, None)
    if any(branch.kind in ("string", "bytes") and branch.logical is None for branch in branches):
        return Column(types, "")
    return Column(types, ABSENT if has_default else "" if has_string else INVALID)


def _labels(branch: Node) -> tuple[str, ...]:
    return (branch.label, branch.name) if isinstance(branch, Named) else (branch.label,)


def _cell_type(node: Node, *, is_choice: bool, must_be_exact: bool) -> CellType:
    kind = _KINDS[family(node) or node.kind]
    unit = "days" if kind == "date" else node.logical.name.rpartition("-")[2] if node.logical and "time" in kind else ""
    encode_scalar = None if isinstance(node, RecordSchema | Collection) else scalar_encoder(node, Form.VALUE)
    adapt = partial(_if_it_fits, node, encode_scalar, must_be_exact) if is_choice else None
    scale = node.logical.scale if node.logical and kind == "decimal" else None
    inner = node.item if isinstance(node, Collection) and kind == "array" else node
    symbols = node.positions if isinstance(node, Enum) else ()
    time = time_of(node) if kind == "integer" else None
    nanos = time[1] if time and time[0] is not TimeKind.CLOCK else 0
    return CellType(kind, unit, symbols, adapt, scale, partial(columns, inner, ()), nanos=nanos)


def _if_it_fits(branch: Node, encode_scalar: ScalarEncoder | None, must_be_exact: bool, value: Any) -> Any:
    """Returns the value, which the encoder then writes as its best branch. Raises DataError."""
    if encode_scalar is None:
        encoder.encode(branch, value, Form.VALUE)
    elif not encode_scalar(value)[1] and must_be_exact:
        raise mismatch(branch, value)
    # The encoder would prefer a string or bytes for the text of a time, and for NaN.
    return (
        (branch.label, value) if isinstance(value, str) and branch.kind in ("int", "long", "float", "double") else value
    )
