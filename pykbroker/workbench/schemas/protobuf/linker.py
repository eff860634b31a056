"""Resolves the names in a file, and derives how each field is encoded."""

from collections.abc import Iterable
from typing import Final

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH
from pykbroker.workbench.schemas.protobuf.tree import (
    MAX_NAME_LENGTH,
    SCALAR_TYPES,
    TRUE,
    Constant,
    Enum,
    Field,
    File,
    Message,
    Method,
    Node,
    Option,
    Scope,
    SourceError,
    camel_case,
    entry_name,
    join,
)

_EDITION_FEATURES: Final = {
    "field_presence": "EXPLICIT",
    "enum_type": "OPEN",
    "repeated_field_encoding": "PACKED",
    "message_encoding": "LENGTH_PREFIXED",
    "utf8_validation": "VERIFY",
}
_PROTO2_FEATURES: Final = _EDITION_FEATURES | {
    "enum_type": "CLOSED",
    "repeated_field_encoding": "EXPANDED",
    "utf8_validation": "NONE",
}
_FEATURES: Final = {
    "": _PROTO2_FEATURES,
    "proto2": _PROTO2_FEATURES,
    "proto3": _EDITION_FEATURES | {"field_presence": "IMPLICIT"},
}


class UnknownTypeError(SourceError):
    """No imported file declares a type that the file uses."""

    def __init__(self, message: str, at: int, name: str) -> None:
        super().__init__(message, at)
        self.name = name


def imported_files(file: File, *, is_public_only: bool) -> list[File]:
    """Returns the direct imports of `file` and theirs, each once. `is_public_only` applies to the indirect ones."""
    files = list(dict.fromkeys(file.dependencies.values()))
    seen = set(files)
    for importer in files:
        public = {path for path, kind in importer.imports if kind == "public"}
        for path, imported in importer.dependencies.items():
            if imported not in seen and (path in public or not is_public_only):
                seen.add(imported)
                files.append(imported)
    return files


def link(file: File, imported: Iterable[File]) -> None:
    """Resolves the type names in `file`, which can use the declarations of `imported`. Raises SourceError."""
    if file.full_name.count(".") >= MAX_SCHEMA_DEPTH:
        raise SourceError(f"The package has more than {MAX_SCHEMA_DEPTH} parts", file.at)
    _declare_scope(file, file)
    for service in file.services:
        _declare(file, service, file.full_name)
        for method in service.methods:
            _declare(file, method, service.full_name)
    for other in imported:
        file.visible |= other.symbols
        file.extension_fields |= {
            key: field for key, field in other.extension_fields.items() if field.full_name in other.symbols
        }
    file.visible |= file.symbols
    for scope in (file, *file.walk()):
        _resolve_scope(file, scope)
    for service in file.services:
        for method in service.methods:
            method.targets = [_find_message(file, name, file.full_name, method) for name in method.type_names]
    apply_features(file)


def used_types(file: File) -> set[Node | None]:
    """Returns the messages and enums that the fields and rpcs of a linked file use."""
    used: set[Node | None] = set()
    for node, _ in file.nodes():
        if isinstance(node, Field):
            used.update((node.target, node.extendee))
        elif isinstance(node, Method):
            used.update(node.targets)
    return used


def _declare(file: File, node: Node, scope: str) -> None:
    node.full_name = join(scope, node.name)
    if len(node.full_name) > MAX_NAME_LENGTH:
        raise SourceError(f"The full name of {node.name[:50]} is longer than {MAX_NAME_LENGTH} characters", node.at)
    earlier = file.symbols.setdefault(node.full_name, node)
    if earlier is not node:
        raise SourceError(f"{node.full_name} is declared twice: rename one of them", max(node.at, earlier.at))


def _declare_scope(file: File, scope: Scope) -> None:
    fields = [field for extend in scope.extends for field in extend.fields]
    if isinstance(scope, Message):
        scope.local_name = scope.full_name.removeprefix(f"{file.full_name}.")
        scope.by_number = {field.number: field for field in sorted(scope.fields, key=lambda field: field.number)}
        scope.by_name = {field.json_name or camel_case(field.name): field for field in scope.fields}
        scope.by_name |= {field.name: field for field in scope.fields}
        if scope.is_entry and [(field.number, field.name) for field in scope.by_number.values()] != [
            (1, "key"),
            (2, "value"),
        ]:
            raise SourceError(f"The map entry {scope.full_name} must have the fields key = 1 and value = 2", scope.at)
        fields = scope.fields + fields
        for oneof in scope.oneofs:
            _declare(file, oneof, scope.full_name)
    for field in fields:
        _declare(file, field, scope.full_name)
        if implied := _map_entry(field) if field.key_type else field.group:
            field.target = implied
            scope.implied.append(implied)
    for enum in scope.enums:
        _declare(file, enum, scope.full_name)
        enum.names = {value.number: value.name for value in reversed(enum.values)}
        enum.numbers = {value.name: value.number for value in enum.values}
        for value in enum.values:
            _declare(file, value, scope.full_name)  # as in C++, the values are siblings of their enum
    for message in scope.messages + scope.implied:
        _declare(file, message, scope.full_name)
        _declare_scope(file, message)


def _map_entry(field: Field) -> Message:
    fields = [
        Field("key", field.at, number=1, type_name=field.key_type),
        Field("value", field.at, number=2, type_name=field.type_name),
    ]
    return Message(entry_name(field.name), field.at, [Option(("map_entry",), TRUE)], fields=fields, is_entry=True)


def _resolve_scope(file: File, scope: Scope) -> None:
    fields = list(scope.fields) if isinstance(scope, Message) else []
    for extend in scope.extends:
        extend.target = _find_message(file, extend.name, scope.full_name, extend)
        for field in extend.fields:
            field.extendee = extend.target
            file.extension_fields[extend.target.full_name, field.number] = field
        fields += extend.fields
    for field in fields:
        if field.target is None and field.type_name not in SCALAR_TYPES:
            field.target = _find_type(file, field.type_name, scope.full_name, field)
        if field.entry and isinstance(scope, Message) and scope.is_entry:
            raise SourceError(f"The map entry {scope.full_name} cannot contain a map: wrap it in a message", field.at)


def _find_type(file: File, name: str, scope: str, user: Node) -> Message | Enum:
    target = file.find(name, scope, (Message, Enum))
    if isinstance(target, Message | Enum):
        return target
    missing = [path[:200] for path, _ in file.imports if path not in file.dependencies]
    remedy = f"add a reference for the import {missing[0]!r}" if missing else "declare it, or import its file"
    raise UnknownTypeError(f"Unknown type {name} in {user.full_name or 'extend'}: {remedy}", user.at, name)


def _find_message(file: File, name: str, scope: str, user: Node) -> Message:
    target = _find_type(file, name, scope, user)
    if not isinstance(target, Message):
        raise SourceError(f"{name} is an enum, but a message is needed here", user.at)
    return target


def apply_features(file: File) -> None:
    """Derives the presence and the encoding of all fields from the syntax and the options."""
    _apply_features(file, _FEATURES.get(file.syntax, _EDITION_FEATURES))


def _features(node: Node | None, inherited: dict[str, str]) -> dict[str, str]:
    features = inherited
    for path, value in node.options if node else ():
        members = {path[1]: value} if len(path) == 2 else value
        if path[0] == "features" and len(path) <= 2 and isinstance(members, dict):
            features = features | {
                name: member.text
                for name, member in members.items()
                if name in inherited and isinstance(member, Constant)
            }
    return features


def _apply_features(scope: Scope, inherited: dict[str, str]) -> None:
    features = _features(scope, inherited)
    fields = [field for extend in scope.extends for field in extend.fields]
    oneofs, is_entry = {}, False
    if isinstance(scope, Message):
        fields += scope.fields
        oneofs, is_entry = {oneof: _features(oneof, features) for oneof in scope.oneofs}, scope.is_entry
    for field in fields:
        own = _features(field, oneofs[field.oneof] if field.oneof else features)
        is_message, packed = isinstance(field.target, Message), field.option("packed")
        field.is_repeated = field.label == "repeated" or field.entry is not None
        field.is_required = field.label == "required" or own["field_presence"] == "LEGACY_REQUIRED"
        field.has_presence = not field.is_repeated and bool(
            is_message or field.label or field.oneof or field.extendee or own["field_presence"] != "IMPLICIT"
        )
        field.needs_utf8 = own["utf8_validation"] == "VERIFY"
        field.is_packed = (
            field.is_repeated
            and _is_packable(field)
            and (packed == TRUE if packed else own["repeated_field_encoding"] == "PACKED")
        )
        field.is_delimited = field.group is not None or (
            is_message and not field.entry and not is_entry and own["message_encoding"] == "DELIMITED"
        )
    for enum in scope.enums:
        enum.is_closed = _features(enum, features)["enum_type"] == "CLOSED"
    for message in scope.messages + scope.implied:
        _apply_features(message, features)
    for field in fields:
        for part in field.entry.fields if field.entry else ():
            part.needs_utf8 = field.needs_utf8


def _is_packable(field: Field) -> bool:
    """Returns whether the field's type is a number, a bool or an enum."""
    return isinstance(field.target, Enum) or (field.target is None and field.type_name not in ("string", "bytes"))
