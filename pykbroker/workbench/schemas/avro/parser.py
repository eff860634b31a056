"""Turns the JSON of an Avro schema into types, and validates them as Confluent's registry does.

The first pass declares all named types and the second reads their fields, so a name may precede its definition.
"""

import re
from collections.abc import Mapping
from typing import Any

from pykbroker.workbench.schemas.avro.defaults import check_defaults
from pykbroker.workbench.schemas.avro.model import (
    INTEGER_RANGES,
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
    decimal_mistake,
    logical_type,
    mentions_decimal,
    shorten,
)
from pykbroker.workbench.schemas.avro.printer import definition, quote
from pykbroker.workbench.schemas.avro.source import TOO_DEEP, load
from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH, SchemaError

_MAX_NAME_LENGTH = 1000  # every type repeats its namespace, so a long one would multiply the memory
_NAMED_KINDS = frozenset({"record", "error", "enum", "fixed"})
_ITEM_KEYS = {"array": "items", "map": "values"}
_TYPE_KEYS = frozenset({"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"})
_ENUM_KEYS = _TYPE_KEYS | {"default"}
_FIELD_KEYS = frozenset({"name", "type", "doc", "default", "order", "aliases"})
_ORDERS = ("ascending", "descending", "ignore")
_PLAIN = {kind: Node(kind) for kind in PRIMITIVES}
_JAVA_NUMBER = re.compile(r"[+-]?(?:NaN|Infinity|(?:[0-9]++\.?[0-9]*+|\.[0-9]++)(?:[eE][+-]?[0-9]++)?)")


class Parser:
    """Parses one schema. `imported` has the types of its references by full name. All methods raise SchemaError."""

    def __init__(self, text: str, imported: Mapping[str, Named], *, is_new: bool) -> None:
        self.declared: dict[str, Named] = {}
        self.has_forward_names = False
        self._imported = imported
        self._is_new = is_new
        self._json = load(text)
        self._used: dict[tuple[str, str], None] = {}  # names with their enclosing namespaces
        self._definitions: dict[int, Named] = {}  # by the id of their JSON object
        self._records: list[tuple[RecordSchema, list[Any]]] = []
        self._declare_all()

    def undefined_names(self) -> list[str]:
        missing = (_qualify(name, namespace) for name, namespace in self._used if not self._find(name, namespace))
        return list(dict.fromkeys(missing))

    def parse(self) -> Node:
        for record, fields in self._records:
            for source in fields:
                field = self._field(source, record)
                if record.fields.setdefault(field.name, field) is not field:
                    raise SchemaError(f"Duplicate field {_show(field.name)} in {_place(record)}. Rename one of them.")
        root = self._type(self._json, "", "the schema")
        if self._is_new:
            check_defaults(record for record, _ in self._records)
        return root

    def _declare_all(self) -> None:
        stack: list[tuple[Any, str, int]] = [(self._json, "", 1)]
        while stack:
            source, namespace, depth = stack.pop()
            if isinstance(source, list):
                if any(isinstance(branch, list) for branch in source):
                    raise SchemaError("A union contains another union. List all branches in one union.")
                stack += ((branch, namespace, depth) for branch in reversed(source))
                continue
            kind = source.get("type") if isinstance(source, dict) else source
            if not isinstance(kind, str) or kind in PRIMITIVES:
                continue  # nothing is declared here, and the second pass reports an invalid type
            if isinstance(source, str) or (kind not in _NAMED_KINDS and kind not in _ITEM_KEYS):
                self._used[kind, namespace] = None
                self.has_forward_names |= self._find(kind, namespace) is None
            elif depth > MAX_SCHEMA_DEPTH:
                raise SchemaError(TOO_DEEP)
            elif kind in _ITEM_KEYS:
                stack.append((source.get(_ITEM_KEYS[kind]), namespace, depth + 1))
            elif isinstance(named := self._declare(source, namespace), RecordSchema):
                types = [field.get("type") for field in source["fields"] if isinstance(field, dict)]
                stack += ((inner, named.namespace, depth + 1) for inner in reversed(types))

    def _declare(self, source: dict[str, Any], namespace: str) -> Named:
        named = self._named(source, namespace)
        if named.full_name in PRIMITIVES:
            raise SchemaError(f"The name {_show(named.name)} belongs to a primitive type. Choose another name.")
        named.doc = _text(source, "doc")
        named.aliases = tuple(dict.fromkeys(_qualify(alias, named.namespace) for alias in _aliases(source, named.name)))
        named.properties = _properties(source, _ENUM_KEYS if isinstance(named, Enum) else _TYPE_KEYS)
        if isinstance(named, Fixed):
            named.logical = logical_type("fixed", named.properties, named.size)
            named.decimal_mistake = decimal_mistake(named.properties, named.size)
        # The text that Confluent's registry stores can define a type again that a referenced schema already defines.
        earlier = self.declared.get(named.full_name) or (self._imported.get(named.full_name) if self._is_new else None)
        if earlier is None:
            self.declared[named.full_name] = named
        elif isinstance(named, RecordSchema) or definition(named) != definition(earlier):
            raise SchemaError(f"Can't redefine: {shorten(named.full_name)}. Define it once, and then use its name.")
        self._definitions[id(source)] = earlier or named
        if isinstance(named, RecordSchema):
            self._records.append((named, source["fields"]))
        return named

    def _named(self, source: dict[str, Any], namespace: str) -> Named:
        kind, written = source["type"], _text(source, "name")
        if written is None:
            raise SchemaError(f'A type of the kind {kind} has no name. Add "name".')
        own_namespace = _text(source, "namespace")
        full_name = _qualify(written, namespace if own_namespace is None else own_namespace)
        namespace, _, name = full_name.rpartition(".")
        self._check_name(name, f"the name of a type of the kind {kind}")
        place = f"the {kind} {shorten(full_name)}"
        if kind == "enum":
            return self._enum(source, name, namespace, place)
        if kind == "fixed":
            size = source.get("size")
            if type(size) is not int or size < 0 or size not in INTEGER_RANGES["int"]:
                raise SchemaError(f'The "size" of {place} is missing or invalid. Give a number of bytes.')
            return Fixed("fixed", name=name, namespace=namespace, size=size)
        if not isinstance(source.get("fields"), list):
            raise SchemaError(f'The "fields" of {place} are missing. Give them as a list.')
        return RecordSchema("record", name=name, namespace=namespace, is_error=kind == "error")

    def _enum(self, source: dict[str, Any], name: str, namespace: str, place: str) -> Enum:
        symbols, default = source.get("symbols"), _text(source, "default")
        if not isinstance(symbols, list) or not all(isinstance(symbol, str) for symbol in symbols):
            raise SchemaError(f'The "symbols" of {place} are missing or invalid. Give them as a list of strings.')
        positions: dict[str, int] = {}
        for position, symbol in enumerate(symbols):
            self._check_name(symbol, f"a symbol of {place}")
            if positions.setdefault(symbol, position) != position:
                raise SchemaError(f"Duplicate symbol {_show(symbol)} in {place}. Remove one of them.")
        if self._is_new and default is not None and default not in positions:
            raise SchemaError(f"The default {_show(default)} of {place} is invalid. Use one of its symbols.")
        return Enum("enum", name=name, namespace=namespace, symbols=symbols, positions=positions, default=default)

    def _field(self, source: Any, record: RecordSchema) -> Field:
        name = _text(source, "name") if isinstance(source, dict) else None
        if name is None:
            raise SchemaError(f'A field of {_place(record)} has no name. Write it as {{"name": ..., "type": ...}}.')
        place = f"the field {_show(name)} of {_place(record)}"
        self._check_name(name, f"the name of a field of {_place(record)}")
        if "type" not in source:
            raise SchemaError(f'The "type" of {place} is missing. Add it.')
        node = self._type(source["type"], record.namespace, place)
        order = source.get("order", "ascending")
        if not isinstance(order, str) or order.lower() not in _ORDERS:
            raise SchemaError(f'The "order" of {place} is invalid. Use one of {", ".join(_ORDERS)}.')
        default = source.get("default", NO_DEFAULT)
        if node.kind in ("float", "double") and isinstance(default, str) and _JAVA_NUMBER.fullmatch(default.strip()):
            default = float(default.strip())
        aliases, properties = _aliases(source, name), _properties(source, _FIELD_KEYS)
        if properties and mentions_decimal(properties):
            node = self._with_misplaced_decimal(node)
        return Field(name, node, default, _text(source, "doc"), order.lower(), aliases, properties)

    def _with_misplaced_decimal(self, node: Node) -> Node:
        """Marks the bytes of a type whose decimal is declared outside its own definition, where Avro ignores it."""
        if isinstance(node, Union):
            node.branches = [self._with_misplaced_decimal(branch) for branch in node.branches]
        elif isinstance(node, Collection):
            node.item = self._with_misplaced_decimal(node.item)
        elif node.logical is None and (node.kind == "bytes" or (node.kind == "fixed" and node.label in self.declared)):
            node = Node("bytes") if node is _PLAIN["bytes"] else node  # the plain types are shared
            node.decimal_mistake = f'"logicalType" is not inside the object with "type": "{node.kind}"'
        return node

    def _type(self, source: Any, namespace: str, place: str) -> Node:
        if isinstance(source, str):
            return _PLAIN.get(source) or self._resolve(source, namespace, place)
        if isinstance(source, list):
            return _union([self._type(branch, namespace, place) for branch in source], place)
        kind = _text(source, "type") if isinstance(source, dict) else None
        if kind is None:
            raise SchemaError(
                f'The type of {place} is invalid. Use a name, a list, or an object whose "type" is a string.'
            )
        if kind in _NAMED_KINDS:
            return self._definitions[id(source)]
        properties = _properties(source, _TYPE_KEYS)
        if kind in PRIMITIVES:
            node = Node(kind, properties, logical_type(kind, properties))
            node.decimal_mistake = decimal_mistake(properties) if kind == "bytes" else None
            return node
        if kind not in _ITEM_KEYS:
            node = self._resolve(kind, namespace, place)
        elif _ITEM_KEYS[kind] not in source:
            raise SchemaError(f'The {kind} in {place} has no "{_ITEM_KEYS[kind]}". Add their type.')
        else:
            node = Collection(kind, properties, item=self._type(source[_ITEM_KEYS[kind]], namespace, place))
        return self._with_misplaced_decimal(node) if mentions_decimal(properties) else node

    def _find(self, name: str, namespace: str) -> Named | None:
        full_name = _qualify(name, namespace)
        named = self.declared.get(full_name) or self._imported.get(full_name)
        return named or self.declared.get(name) or self._imported.get(name)

    def _resolve(self, name: str, namespace: str, place: str) -> Named:
        if named := self._find(name, namespace):
            return named
        if name in _NAMED_KINDS or name in _ITEM_KEYS:
            raise SchemaError(f'The type of {place} is only the word "{name}". Write it as {{"type": "{name}", ...}}.')
        raise SchemaError(
            f"Undefined name {_show(_qualify(name, namespace))} in {place}. "
            "Correct the name, define the type, or add a reference to a subject that defines it."
        )

    def _check_name(self, name: str, role: str) -> None:
        if self._is_new:
            _check_name(name, role)


def check_namespace(namespace: str) -> None:
    """Raises SchemaError unless each part is a valid name."""
    for part in namespace.split(".") if namespace else ():
        _check_name(part, f"a part of the namespace {_show(namespace)}")


def _check_name(name: str, role: str) -> None:
    if name.isascii() and name.isidentifier():
        return
    if not name or name[0].isdecimal() or not all(c.isalpha() or c.isdecimal() or c == "_" for c in name):
        raise SchemaError(
            f"{_show(name)} is invalid as {role}. Use letters, digits and underscores, and no digit at the start."
        )


def _union(branches: list[Node], place: str) -> Union:
    positions: dict[str, int] = {}
    for position, branch in enumerate(branches):
        if positions.setdefault(branch.label, position) != position:
            raise SchemaError(f"Duplicate in union: {shorten(branch.label)}, in {place}. Remove one of the branches.")
    return Union("union", branches=branches, positions=positions)


def _qualify(name: str, namespace: str) -> str:
    full_name = name if "." in name else f"{namespace}.{name}"
    if len(full_name) > _MAX_NAME_LENGTH:
        raise SchemaError(f"The name {_show(full_name)} has more than {_MAX_NAME_LENGTH:,} characters. Shorten it.")
    return full_name[1:] if full_name.rfind(".") == 0 else full_name


def _aliases(source: dict[str, Any], owner: str) -> tuple[str, ...]:
    if "aliases" not in source:
        return ()
    aliases = source["aliases"]
    if not isinstance(aliases, list) or not all(isinstance(alias, str) for alias in aliases):
        raise SchemaError(f'The "aliases" of {_show(owner)} are invalid. Give them as a list of strings.')
    return tuple(dict.fromkeys(aliases))


def _properties(source: dict[str, Any], reserved: frozenset[str]) -> dict[str, Any]:
    return {key: value for key, value in source.items() if key not in reserved}


def _text(source: dict[str, Any], key: str) -> str | None:
    value = source.get(key)
    return value if isinstance(value, str) else None


def _place(record: RecordSchema) -> str:
    return f"the record {shorten(record.full_name)}"


def _show(name: str) -> str:
    return quote(shorten(name))
