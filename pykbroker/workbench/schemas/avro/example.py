"""Makes an example value of an Avro schema."""

from datetime import UTC, datetime
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

from pykbroker.workbench.schemas.avro.logical import family
from pykbroker.workbench.schemas.avro.model import Collection, Enum, Fixed, Node, RecordSchema, Union
from pykbroker.workbench.schemas.avro.schema import AvroSchema
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH
from pykbroker.workbench.schemas.example import FULL_DEPTH, FULL_PARTS, MAX_PARTS, TEXT, NoExample

_NOON: Final = datetime(2026, 1, 31, 12)
_SCALARS: Final[dict[str, Any]] = {
    "null": None,
    "boolean": True,
    "int": 1,
    "long": 1,
    "float": 1.5,
    "double": 1.5,
    "bytes": TEXT.encode(),
    "string": TEXT,
    "date": _NOON.date(),
    "time": _NOON.time(),
    "timestamp": _NOON.replace(tzinfo=UTC),
    "local-timestamp": _NOON,
    "uuid": UUID(int=1, version=4),
}
_BIG_DECIMAL_ONE: Final = b"\x02\x01\x00"  # the length, the unscaled number and the scale
_ENDLESS: Final = object()  # the result for a type that has no value without repeating an enclosing record


def example(schema: AvroSchema, _: str | None) -> Any:
    """Returns a value for encode(). Raises NoExample."""
    if (value := _Maker().value(schema.root, ())) is _ENDLESS:
        raise NoExample
    return value


class _Maker:
    def __init__(self) -> None:
        self._parts = 0

    def value(self, node: Node, outer: tuple[Node, ...]) -> Any:
        self._parts += 1 + (node.size // 10 if isinstance(node, Fixed) else 0)
        if self._parts > MAX_PARTS:
            raise NoExample
        is_full = len(outer) < FULL_DEPTH and self._parts < FULL_PARTS
        if isinstance(node, Union):
            return self._union(node, outer, is_full=is_full)
        if isinstance(node, RecordSchema):
            return self._record(node, outer)
        if isinstance(node, Collection):
            item = self.value(node.item, (*outer, node)) if is_full else _ENDLESS
            items = [] if item is _ENDLESS else [item]
            return items if node.kind == "array" else dict(zip(["key"], items, strict=False))
        return scalar_example(node)

    def _union(self, union: Union, outer: tuple[Node, ...], *, is_full: bool) -> Any:
        def rank(branch: Node) -> tuple[bool, bool]:
            return (
                (branch.kind == "null", False) if is_full else (branch.kind != "null", isinstance(branch, RecordSchema))
            )

        for branch in sorted(union.branches, key=rank):
            if (value := self.value(branch, outer)) is not _ENDLESS:
                return branch.label, value
        return _ENDLESS

    def _record(self, record: RecordSchema, outer: tuple[Node, ...]) -> Any:
        if record in outer or len(outer) >= MAX_VALUE_DEPTH:
            return _ENDLESS
        members = {}
        for name, field in record.fields.items():
            members[name] = self.value(field.type, (*outer, record))
            if members[name] is _ENDLESS:
                return _ENDLESS
        return members


def scalar_example(node: Node) -> Any:
    logical, kind = node.logical, family(node) or node.kind
    if isinstance(node, Enum):
        return node.symbols[0] if node.symbols else _ENDLESS
    if logical and kind == "decimal":
        return Decimal(1 if logical.precision > logical.scale else 0)
    if logical and logical.name == "big-decimal":
        return _BIG_DECIMAL_ONE
    if isinstance(node, Fixed) and kind == "fixed":
        return bytes(node.size) if logical else b"x" * node.size
    return _SCALARS[kind]
