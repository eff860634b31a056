"""Draws the values of an Avro schema."""

from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from functools import lru_cache, partial
from operator import add, itemgetter
from typing import Any
from uuid import UUID

from pykbroker.workbench.generating.draws import (
    DAY_MS,
    MAX_DEPTH,
    MAX_PARTS,
    Draw,
    Draws,
    Ruled,
    constant,
    converted,
    for_items,
    objects,
)
from pykbroker.workbench.schemas.avro.encoder import encode
from pykbroker.workbench.schemas.avro.example import scalar_example
from pykbroker.workbench.schemas.avro.logical import family
from pykbroker.workbench.schemas.avro.model import INTEGER_RANGES, Collection, Enum, Fixed, Node, RecordSchema, Union
from pykbroker.workbench.schemas.avro.scalars import FLOAT_FORMATS, Form, scalar_encoder, varint
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.avro.typed_decoder import time_of
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH
from pykbroker.workbench.schemas.example import MAX_PARTS as PARTS_LIMIT
from pykbroker.workbench.schemas.typed import TimeKind
from pykbroker.workbench.serde.framing import framed
from pykbroker.workbench.serde.schema_records import Encoder

_MILLISECOND = 1_000_000  # in nanoseconds
_CACHED_VALUES = 1024  # of a field
_length = lru_cache(_CACHED_VALUES)(varint)


def draw_of(schema: AvroSchema, _: str | None, ruled: Ruled, draws: Draws) -> Draw | None:
    """Returns None if no value has all the fields that have rules."""
    return _Walk(draws).draw(schema.root, "", ruled, ())


def block_encoder(encoder: Encoder) -> Callable[[list[Any]], list[bytes]] | None:
    """Returns a function that encodes drawn records a field at a time, which is faster. That raises DataError."""
    assert isinstance(encoder.schema, AvroSchema)
    root, prefix = encoder.schema.root, framed(encoder.id, b"")
    if encoder.codec or not isinstance(root, RecordSchema):
        return None
    columns = [(itemgetter(name), _column_encoder(field.type)) for name, field in root.fields.items()]

    def encode_all(rows: list[Any]) -> list[bytes]:
        parts = [encode_column(list(map(field_of, rows))) for field_of, encode_column in columns]
        return list(map(b"".join, zip([prefix] * len(rows), *parts, strict=True)))

    return encode_all


def _column_encoder(node: Node) -> Callable[[list[Any]], Iterable[bytes]]:
    if isinstance(node, Union | RecordSchema | Collection | Fixed) or node.kind == "bytes":  # these may be unhashable
        return lambda values: [encode(node, value, Form.VALUE) for value in values]
    encode_scalar = lru_cache(_CACHED_VALUES, typed=True)(scalar_encoder(node, Form.VALUE))
    kind = None if node.logical else node.kind

    def encode_column(values: list[Any]) -> Iterable[bytes]:
        types = set(map(type, values))  # the most common columns need no check of each value
        if kind == "string" and types == {str} and all(map(str.isascii, values)):
            return map(add, map(_length, map(len, values)), map(str.encode, values))
        if kind == "double" and types == {float}:
            return map(FLOAT_FORMATS[kind].pack, values)
        if kind in ("int", "long") and types == {int} and max(map(abs, values)) in INTEGER_RANGES[kind]:
            return map(varint, values)
        return map(itemgetter(0), map(encode_scalar, values))

    return encode_column


class _Walk:
    """`outer` has the types around a part. A part that would contain itself has no draw."""

    def __init__(self, draws: Draws) -> None:
        self._draws, self._parts = draws, 0

    def draw(self, node: Node, name: str, ruled: Ruled, outer: tuple[Node, ...]) -> Draw | None:
        if callable(ruled):
            return ruled
        self._parts += 1
        is_wanted = ruled is not None or (len(outer) < MAX_DEPTH and self._parts < MAX_PARTS)
        if isinstance(node, Union):
            return self._union(node, name, ruled, outer, is_wanted=is_wanted)
        if isinstance(node, RecordSchema):
            if not ruled and (node in outer or len(outer) >= MAX_VALUE_DEPTH or self._parts > PARTS_LIMIT):
                return None
            if not node.fields.keys() >= (ruled or {}).keys():
                return None
            return self._object({name: field.type for name, field in node.fields.items()}, ruled or {}, (*outer, node))
        if isinstance(node, Collection):
            if ruled and node.kind == "map":
                return self._object(dict.fromkeys(ruled, node.item), ruled, (*outer, node))
            if not is_wanted or not (item := self.draw(node.item, name, for_items(ruled), (*outer, node))):
                return None if ruled else constant([] if node.kind == "array" else {})
            if node.kind == "array":
                return self._draws.lists(item, len(outer))
            return self._draws.maps(self._draws.texts("key"), item, len(outer))
        return None if ruled else self._scalar(node, name)

    def _object(self, fields: dict[str, Node], ruled: Mapping[str, Ruled], outer: tuple[Node, ...]) -> Draw | None:
        members = {}
        for name, node in fields.items():
            with self._draws.within(name):
                if (draw := self.draw(node, name, ruled.get(name), outer)) is None:
                    return None
            members[name] = draw
        return objects(members)

    def _union(self, union: Union, name: str, ruled: Ruled, outer: tuple[Node, ...], *, is_wanted: bool) -> Draw | None:
        branches = [branch for branch in union.branches if branch.kind != "null"]
        may_be_null = len(branches) < len(union.branches) and not ruled
        options = []
        for branch in branches if is_wanted or not may_be_null else ():
            if draw := self.draw(branch, name, ruled, outer):
                options.append(converted(draw, partial(_labelled, branch.label)) if branches[1:] else draw)
                if not is_wanted:
                    break
        if not options:
            return constant(None) if may_be_null else None
        draw = self._draws.one_of(options)
        return self._draws.sometimes_null(draw) if may_be_null and ruled is None and outer else draw

    def _scalar(self, node: Node, name: str) -> Draw | None:
        draws, kind = self._draws, family(node) or node.kind
        if isinstance(node, Enum):
            return draws.choice(node.symbols) if node.symbols else None
        if time := time_of(node):
            meaning, unit = time
            if meaning is TimeKind.CLOCK:
                return converted(draws.integers(0, DAY_MS - 1), lambda ms: ms * _MILLISECOND // unit)
            return draws.days() if meaning is TimeKind.DATE else draws.moments(lambda ms: ms * _MILLISECOND // unit)
        if node.logical and kind == "decimal":
            _, precision, scale = node.logical
            decimals = min(scale, 2)
            digits = min(precision - scale, 2) + decimals
            return converted(draws.integers(0, 10**digits - 1), lambda units: Decimal(units).scaleb(-decimals))
        if kind == "uuid":
            return converted(draws.uuids(), UUID) if isinstance(node, Fixed) else draws.uuids()
        if node.logical or kind == "null":
            return constant(scalar_example(node))
        if isinstance(node, Fixed):
            return converted(draws.integers(), lambda number: str(number).zfill(node.size).encode()[: node.size])
        if kind in ("string", "bytes"):
            return draws.texts(name) if kind == "string" else converted(draws.texts(name), str.encode)
        return (
            draws.choice([True, False])
            if kind == "boolean"
            else draws.integers()
            if kind in ("int", "long")
            else draws.reals()
        )


def _labelled(label: str, value: Any) -> tuple[str, Any]:
    return label, value
