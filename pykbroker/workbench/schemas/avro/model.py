"""The types of a parsed Avro schema. They form a graph, which has cycles if a record refers to itself."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

PRIMITIVES: Final = frozenset({"null", "boolean", "int", "long", "float", "double", "bytes", "string"})
INTEGER_RANGES: Final = {"int": range(-(2**31), 2**31), "long": range(-(2**63), 2**63)}
NO_DEFAULT: Final = object()

_UNPREPARED: Final[Mapping[object, Any]] = {}
_UNITS = ("millis", "micros", "nanos")
_BASE_OF_LOGICAL = {
    "date": "int",
    "time-millis": "int",
    "time-micros": "long",
    "uuid": "string",
    "big-decimal": "bytes",
    **{f"{prefix}timestamp-{unit}": "long" for prefix in ("", "local-") for unit in _UNITS},
}
_SIZE_OF_LOGICAL = {"uuid": 16, "duration": 12}


class Logical(NamedTuple):
    """A valid logical type. Only a decimal has `precision` and `scale`."""

    name: str
    precision: int = 0
    scale: int = 0

    def __str__(self) -> str:
        return f"decimal({self.precision}, {self.scale})" if self.name == "decimal" else self.name


@dataclass(eq=False, repr=False, slots=True)
class Node:
    """A type, which is primitive unless it has a subclass. `properties` has the user's own attributes.

    `prepared` has the functions that read and write the type's values, at most one for each form of value. They are
    added at their first use. The mapping is replaced and never changed, so that unused types can share an empty one.

    If the schema calls bytes a decimal in a way that Avro ignores, `decimal_mistake` says what is wrong.
    """

    kind: str
    properties: dict[str, Any] = field(default_factory=dict)
    logical: Logical | None = None
    decimal_mistake: str | None = field(default=None, init=False)
    prepared: Mapping[object, Any] = field(default_factory=lambda: _UNPREPARED, init=False)

    @property
    def label(self) -> str:
        """Returns the name that identifies this type in a union."""
        return self.kind


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class Collection(Node):
    """An array or a map."""

    item: Node


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class Union(Node):
    branches: list[Node]
    positions: dict[str, int]  # by label


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class Named(Node):
    name: str
    namespace: str
    doc: str | None = None
    aliases: tuple[str, ...] = ()  # full names
    full_name: str = field(init=False)

    def __post_init__(self) -> None:
        self.full_name = f"{self.namespace}.{self.name}" if self.namespace else self.name

    @property
    def label(self) -> str:
        return self.full_name


@dataclass(eq=False, repr=False, slots=True)
class Field:
    name: str
    type: Node
    default: Any  # as JSON, or NO_DEFAULT
    doc: str | None
    order: str
    aliases: tuple[str, ...]
    properties: dict[str, Any]


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class RecordSchema(Named):
    fields: dict[str, Field] = field(default_factory=dict)
    is_error: bool = False


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class Enum(Named):
    symbols: list[str]
    positions: dict[str, int]  # by symbol
    default: str | None


@dataclass(eq=False, repr=False, slots=True, kw_only=True)
class Fixed(Named):
    size: int


def logical_type(kind: str, properties: dict[str, Any], size: int | None = None) -> Logical | None:
    """Returns the logical type that `properties` declare. Avro ignores one that is unknown or invalid."""
    name = properties.get("logicalType")
    if not isinstance(name, str):
        return None
    if name == "decimal" and kind in ("bytes", "fixed"):
        is_valid = decimal_mistake(properties, size) is None
        return Logical(name, properties["precision"], properties.get("scale", 0)) if is_valid else None
    fits = _BASE_OF_LOGICAL.get(name) == kind if size is None else _SIZE_OF_LOGICAL.get(name) == size
    return Logical(name) if fits else None


def mentions_decimal(properties: dict[str, Any]) -> bool:
    """Returns whether the attributes are meant to declare a decimal, even if they are misspelled."""
    return any(
        isinstance(value, str) and value.lower() == "decimal" and key.lower().replace("_", "") == "logicaltype"
        for key, value in properties.items()
    )


def decimal_mistake(properties: dict[str, Any], size: int | None = None) -> str | None:
    """Returns why Avro ignores the decimal that the attributes of bytes or fixed mention, or None."""
    if not mentions_decimal(properties):
        return None
    if properties.get("logicalType") != "decimal":
        return 'it is not spelled "logicalType": "decimal"'
    precision, scale = properties.get("precision"), properties.get("scale", 0)
    if precision is None:
        return 'it has no "precision"'
    max_precision = 2**31 - 1 if size is None else math.floor(math.log10(2) * (8 * size - 1))
    if type(precision) is not int or not 0 < precision <= max_precision:
        return f'its "precision" is not a number from 1 to {max_precision}'
    if type(scale) is not int or not 0 <= scale <= precision:
        return f'its "scale" is not a number from 0 to its "precision", {precision}'
    return None


def shorten(text: str, limit: int = 200) -> str:
    """Cuts a user's text to a length that suits a message."""
    return text if len(text) <= limit else text[:limit] + "..."


def describe(node: Node) -> str:
    """Returns a short description of a type for a message, such as `record shop.Order` or `[null, int]`."""
    if isinstance(node, Union):
        labels = [shorten(branch.label) for branch in node.branches[:10]]
        return f"[{', '.join(labels)}{', ...' if len(node.branches) > len(labels) else ''}]"
    return f"{node.kind} {shorten(node.full_name)}" if isinstance(node, Named) else node.kind
