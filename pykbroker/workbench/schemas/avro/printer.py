"""Prints Avro types as Confluent's registry does, down to the order of attributes and the spelling of numbers.

It does not recurse, because a schema with its references resolved can be very deep.
"""

import json
import math
import re
from collections.abc import Callable, Container
from decimal import Decimal
from typing import Any, NamedTuple

from pykbroker.workbench.schemas.avro.model import (
    NO_DEFAULT,
    PRIMITIVES,
    Collection,
    Enum,
    Field,
    Fixed,
    Named,
    Node,
    RecordSchema,
    Union,
)
from pykbroker.workbench.schemas.base import MAX_VALUE_DEPTH

_KINDS = PRIMITIVES | {"record", "enum", "fixed", "array", "map", "union"}
_encode = json.JSONEncoder(ensure_ascii=False).encode
_ESCAPE_OR_SURROGATE = re.compile(r"\\u00(..)|\\.|([\ud800-\udfff])")


class _Use(NamedTuple):
    """A type that is yet to be printed, within a namespace."""

    node: Node
    namespace: str


def schema_text(root: Node, known: Container[str], imported: Container[str] = (), *, normalize: bool = False) -> str:
    """Returns the text of a schema. `known` has all full names, and the types in `imported` are printed by name."""
    return _write(_Use(root, ""), _Printer(known, imported, normalize).expand)


def definition(named: Named) -> str:
    """Returns a text by which two definitions of a type can be compared.

    Other named types appear in it only by name.
    """
    printer = _Printer((), (), is_normalized=True)

    def expand(use: _Use) -> Any:
        return use.node.full_name if isinstance(use.node, Named) else printer.expand(use)

    return _write(printer.expand(_Use(named, "")), expand)


def parsing_form(root: Node) -> str:
    """Returns the specification's Parsing Canonical Form, which has only what determines the binary encoding."""
    printed: set[str] = set()

    def expand(use: _Use) -> Any:
        node = use.node
        if isinstance(node, Union):
            return [_Use(branch, "") for branch in node.branches]
        if isinstance(node, Collection):
            return {"type": node.kind, "items" if node.kind == "array" else "values": _Use(node.item, "")}
        if not isinstance(node, Named) or node.full_name in printed:
            return node.label
        printed.add(node.full_name)
        result: dict[str, Any] = {"name": node.full_name, "type": node.kind}
        if isinstance(node, RecordSchema):
            result["fields"] = [{"name": name, "type": _Use(field.type, "")} for name, field in node.fields.items()]
        elif isinstance(node, Enum):
            result["symbols"] = node.symbols
        elif isinstance(node, Fixed):
            result["size"] = node.size
        return result

    return _write(_Use(root, ""), expand)


def json_text(value: Any) -> str:
    return _write(value, repr)


def quote(text: str) -> str:
    """Returns `text` as a JSON string.

    Escapes are in upper case, as in Java. A lone surrogate is escaped, because UTF-8 cannot encode it.
    """
    quoted = _encode(text)
    return quoted if text.isprintable() else _ESCAPE_OR_SURROGATE.sub(_escape, quoted)


def _escape(match: re.Match[str]) -> str:
    if match[1]:
        return f"\\u00{match[1].upper()}"
    return f"\\u{ord(match[2]):04X}" if match[2] else match[0]


class _Printer:
    def __init__(self, known: Container[str], imported: Container[str], is_normalized: bool) -> None:
        self._known = known
        self._imported = imported
        self._is_normalized = is_normalized
        self._printed: set[str] = set()

    def expand(self, use: _Use) -> Any:
        """Returns the JSON of a type, with a _Use for each inner type."""
        node, namespace = use
        if isinstance(node, Union):
            return [_Use(branch, namespace) for branch in node.branches]
        if isinstance(node, Named):
            if node.full_name in self._printed or node.full_name in self._imported:
                is_shadowed = not node.namespace and f"{namespace}.{node.name}" in self._known
                return f".{node.name}" if is_shadowed else _relative(node.full_name, namespace)
            self._printed.add(node.full_name)
            return self._named(node, namespace)
        if isinstance(node, Collection):
            key = "items" if node.kind == "array" else "values"
            return {"type": node.kind, key: _Use(node.item, namespace)} | self._properties(node)
        return {"type": node.kind} | self._properties(node) if node.properties else node.kind

    def _named(self, node: Named, namespace: str) -> dict[str, Any]:
        is_error = isinstance(node, RecordSchema) and node.is_error and not self._is_normalized
        result: dict[str, Any] = {"type": "error" if is_error else node.kind, "name": node.name}
        if node.namespace != namespace:
            result["namespace"] = node.namespace
        if node.doc or (node.doc is not None and not self._is_normalized):
            result["doc"] = node.doc
        if isinstance(node, RecordSchema):
            result["fields"] = [self._field(field, node.namespace) for field in node.fields.values()]
        elif isinstance(node, Enum):
            result["symbols"] = node.symbols
            if node.default is not None:
                result["default"] = node.default
        elif isinstance(node, Fixed):
            result["size"] = node.size
        result |= self._properties(node)
        if node.aliases:
            result["aliases"] = [
                f".{alias}" if node.namespace and "." not in alias else _relative(alias, node.namespace)
                for alias in (sorted(node.aliases) if self._is_normalized else node.aliases)
            ]
        return result

    def _field(self, field: Field, namespace: str) -> dict[str, Any]:
        result: dict[str, Any] = {"name": field.name, "type": _Use(field.type, namespace)}
        if field.doc is not None:
            result["doc"] = field.doc
        if field.default is not NO_DEFAULT:
            result["default"] = _sorted(_typed(field.type, field.default)) if self._is_normalized else field.default
        if field.order != "ascending":
            result["order"] = field.order
        if field.aliases:
            result["aliases"] = sorted(field.aliases) if self._is_normalized else list(field.aliases)
        return result | (_sorted(field.properties) if self._is_normalized else field.properties)

    def _properties(self, node: Node) -> dict[str, Any]:
        if not self._is_normalized:
            return node.properties
        first: dict[str, Any] = {}
        if logical := node.logical:
            attributes = {"logicalType": logical.name, "precision": logical.precision, "scale": logical.scale}
            first = {key: value for key, value in attributes.items() if value}
        return first | dict(_sorted(node.properties))


def _relative(full_name: str, namespace: str) -> str:
    own_namespace, _, name = full_name.rpartition(".")
    return name if own_namespace == namespace and name not in _KINDS else full_name


def _typed(node: Node, value: Any, depth: int = 0) -> Any:
    """Returns a copy of a default value in which integers are converted to floats where the type is float or double."""
    if isinstance(node, Union) and node.branches:
        node = node.branches[0]
    if depth > MAX_VALUE_DEPTH:
        return value
    if node.kind in ("float", "double") and type(value) is int and abs(value) <= 2**53:
        return float(value)
    if isinstance(node, Collection) and isinstance(value, list):
        return [_typed(node.item, item, depth + 1) for item in value]
    if isinstance(node, Collection) and isinstance(value, dict):
        return {key: _typed(node.item, item, depth + 1) for key, item in value.items()}
    if isinstance(node, RecordSchema) and isinstance(value, dict):
        fields = node.fields
        return {
            key: _typed(fields[key].type, item, depth + 1) if key in fields else item for key, item in value.items()
        }
    return value


def _sorted(value: Any) -> Any:
    """Returns a copy of a JSON value with the keys of all objects sorted."""
    result = [value]
    stack: list[tuple[Any, Any]] = [(result, 0)]
    while stack:
        parent, key = stack.pop()
        if isinstance(inner := parent[key], dict):
            parent[key] = copy = dict(sorted(inner.items()))
            stack += ((copy, name) for name in copy)
        elif isinstance(inner, list):
            parent[key] = items = list(inner)
            stack += ((items, index) for index in range(len(items)))
    return result[0]


def _write(root: Any, expand: Callable[[_Use], Any]) -> str:
    parts: list[str] = []
    # Each entry is an open array or object: its remaining members (each with the text to write before it), and its
    # closing bracket.
    stack = [(iter([("", root)]), "")]
    while stack:
        for before, value in stack[-1][0]:
            parts.append(before)
            if isinstance(value, _Use):
                value = expand(value)
            if isinstance(value, str):
                parts.append(quote(value))
            elif isinstance(value, dict):
                parts.append("{")
                members = [(f"{',' * bool(at)}{quote(key)}:", item) for at, (key, item) in enumerate(value.items())]
                stack.append((iter(members), "}"))
                break
            elif isinstance(value, list):
                parts.append("[")
                stack.append((iter([("," * bool(at), item) for at, item in enumerate(value)]), "]"))
                break
            else:
                parts.append(_java_double(value) if isinstance(value, float) else _encode(value))
        else:
            parts.append(stack.pop()[1])
    return "".join(parts)


def _java_double(number: float) -> str:
    if not math.isfinite(number):
        return f'"{_encode(number)}"'
    if number == 0 or 1e-3 <= abs(number) < 1e7:
        return repr(number)
    exact = Decimal(repr(number))
    digits = "".join(map(str, exact.as_tuple().digits)).rstrip("0")
    return f"{'-' * (number < 0)}{digits[0]}.{digits[1:] or '0'}E{exact.adjusted()}"
