"""Converts options to and from their bytes in a descriptor, and normalizes them."""

import math
from copy import deepcopy
from typing import Any, Final

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH
from pykbroker.workbench.schemas.floats import FLOAT_OVERFLOW
from pykbroker.workbench.schemas.protobuf import literals, well_known, wire
from pykbroker.workbench.schemas.protobuf.parser import add_member
from pykbroker.workbench.schemas.protobuf.tree import (
    Constant,
    Enum,
    Extensions,
    Field,
    File,
    Message,
    Node,
    Option,
    SourceError,
    Value,
)

_BOOLEANS: Final = {
    "true": True,
    "True": True,
    "t": True,
    "1": True,
    "false": False,
    "False": False,
    "f": False,
    "0": False,
}


def _options_message(node: Node) -> Message:
    kind = "ExtensionRange" if isinstance(node, Extensions) else type(node).__name__
    return well_known.message("google/protobuf/descriptor.proto", f"google.protobuf.{kind}Options")


def _find_extension(file: File, key: str, scope: str) -> Field | None:
    """Returns the extension for a key in parentheses or brackets."""
    field = file.find(key[1:-1], scope, (Field,)) if key[0] in "([" else None
    return field if isinstance(field, Field) and field.extendee else None


def merged(file: File, node: Node, scope: str) -> list[Option]:
    """Returns the node's options with full names, and with paths such as `(a).b` turned into aggregate values."""
    options: list[Option] = []
    aggregates: dict[str, dict[str, Value]] = {}
    for (name, *steps), written in node.options:
        value = deepcopy(written)
        if extension := _find_extension(file, name, scope):
            name = f"({extension.full_name})"
        elif name[0] == "(":
            options.append(Option((name, *steps), value))
            continue
        if not steps:
            options.append(Option((name,), value))
            if isinstance(value, dict):
                aggregates[name] = value
            continue
        if name not in aggregates:
            options.append(Option((name,), aggregates.setdefault(name, {})))
        members = aggregates[name]
        *parents, leaf = (f"[{step[1:-1]}]" if step[0] == "(" else step for step in steps)
        for parent in parents:
            child = members.get(parent)
            if not isinstance(child, dict):
                child = {}
                add_member(members, parent, child)
            members = child
        add_member(members, leaf, value)
    return options


def normalized(file: File, value: Value, scope: str) -> Value:
    """Returns a value with sorted keys, full names of extensions and decimal numbers."""
    if isinstance(value, Constant):
        return Constant("number", literals.normalize_number(value.text)) if value.kind == "number" else value
    if isinstance(value, list):
        items = [normalized(file, item, scope) for item in value]
        return items[0] if len(items) == 1 else items
    members = {}
    for key, member in value.items():
        extension = _find_extension(file, key, scope)
        if member != []:
            members[extension.key if extension else key] = normalized(file, member, scope)
    return dict(sorted(members.items()))


def scalar(field: Field, constant: Value) -> Any:
    """Returns the number, bool or bytes that `constant` means for `field`, or None if it does not fit the type."""
    if not isinstance(constant, Constant) or isinstance(field.target, Message):
        return None
    type_name = wire.scalar_type(field)
    if type_name in ("string", "bytes"):
        return literals.to_bytes(constant.text) if constant.kind == "string" else None
    if isinstance(field.target, Enum) and constant.kind != "number":
        return field.target.numbers.get(constant.text)
    if type_name == "bool":
        return _BOOLEANS.get(constant.text)
    if type_name in wire.INTEGER_RANGES:
        integer = literals.to_integer(constant.text)
        return integer if integer is not None and integer in wire.INTEGER_RANGES[type_name] else None
    real = literals.to_real(constant.text)
    return math.copysign(math.inf, real) if real and type_name == "float" and abs(real) >= FLOAT_OVERFLOW else real


def encode(file: File, node: Node, scope: str) -> bytes:
    """Returns the bytes of the node's options, without those that are undeclared or have a value of another type."""

    def encode_member(message: Message, key: str, value: Value) -> bytes:
        field = _find_extension(file, key, scope) or message.by_name.get(key)
        if not field or (field.extendee and field.extendee.full_name != message.full_name):
            return b""
        encoded = []
        for item in value if isinstance(value, list) else [value]:
            if isinstance(field.target, Message) and isinstance(item, dict):
                payload = b"".join([encode_member(field.target, *member) for member in item.items()])
            elif (plain := scalar(field, item)) is not None:
                payload = plain if isinstance(plain, bytes) else wire.pack(wire.scalar_type(field), plain)
            else:
                continue
            encoded.append(wire.tagged(field.number, wire.wire_type(field), payload))
        return b"".join(encoded)

    parts = [encode_member(_options_message(node), path[0], value) for path, value in merged(file, node, scope)]
    return b"".join(parts)


def decode(file: File, node: Node, scope: str, budget: wire.Budget) -> list[Option]:
    """Returns the options in `node.raw_options`, without those that no imported file declares."""

    def decode_members(message: Message, data: bytes, depth: int) -> dict[Field, list[Value]]:
        if depth >= MAX_SCHEMA_DEPTH:
            raise SourceError(f"An option is nested more than {MAX_SCHEMA_DEPTH} levels deep")
        payloads: dict[Field, list[Any]] = {}
        for number, kind, payload in wire.read_fields(memoryview(data), budget, {}, {}):
            field = message.by_number.get(number) or file.extension_fields.get((message.full_name, number))
            if field and (items := wire.read_items(field, kind, payload, budget)):
                payloads.setdefault(field, []).extend(items)
        members: dict[Field, list[Value]] = {}
        # The standard options are declared in the order in which Confluent prints them.
        for field in sorted(
            payloads,
            key=lambda field: (bool(field.extendee), field.at if not depth and not field.extendee else field.number),
        ):
            items = payloads[field]
            if isinstance(field.target, Message):
                chunks = items if field.is_repeated else [b"".join(items)]
                members[field] = [_aggregate(field, decode_members(field.target, chunk, depth + 1)) for chunk in chunks]
            else:
                members[field] = [_constant(field, item) for item in (items if field.is_repeated else items[-1:])]
        return members

    nesting = scope.removeprefix(file.full_name).count(".")
    options = [
        Option((f"({field.full_name})" if field.extendee else field.name,), value)
        for field, values in decode_members(_options_message(node), node.raw_options, 0).items()
        for value in values
    ]
    if any(
        nesting + _depth(option.value) + 3 > MAX_SCHEMA_DEPTH for option in options if isinstance(option.value, dict)
    ):
        raise SourceError(f"An option is nested more than {MAX_SCHEMA_DEPTH} levels deep")
    return options


def _depth(value: Value) -> int:
    if isinstance(value, Constant):
        return 0
    return max(map(_depth, value), default=0) if isinstance(value, list) else 1 + _depth(list(value.values()))


def _aggregate(owner: Field, members: dict[Field, list[Value]]) -> dict[str, Value]:
    aggregate: dict[str, Value] = {
        field.key: values if field.is_repeated else values[0] for field, values in members.items()
    }
    # Confluent prints a decimal's "precision" and "scale" parameters with the value before the key.
    if owner.full_name == "confluent.Meta.params" and aggregate.get("key") in (
        ("string", "precision"),
        ("string", "scale"),
    ):
        return dict(reversed(aggregate.items()))
    return aggregate


def _constant(field: Field, payload: Any) -> Constant:
    value = wire.unpack(wire.scalar_type(field), payload)
    if isinstance(value, bytes):
        return Constant("string", literals.from_bytes(value))
    if isinstance(field.target, Enum) and value in field.target.names:
        return Constant("name", field.target.names[value])
    return Constant("name" if isinstance(value, bool) else "number", repr(value).lower())
