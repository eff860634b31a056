"""Writes a linked file as a FileDescriptorProto. The numbers are those of google/protobuf/descriptor.proto."""

from collections.abc import Iterable
from typing import Final

from pykbroker.workbench.schemas.protobuf import literals, options, wire
from pykbroker.workbench.schemas.protobuf.tree import (
    EDITIONS,
    ENUM_TYPE,
    GROUP_TYPE,
    MESSAGE_TYPE,
    SCALAR_TYPES,
    Enum,
    Field,
    File,
    Message,
    Method,
    Node,
    Scope,
    Span,
)

_VISIBILITIES: Final = {"local": 1, "export": 2}
_Content = bytes | str | int | None


def write(file: File) -> bytes:
    """Returns the descriptor. It has the name "default", as in Confluent's registry."""
    return _Writer(file).write()


def _encode_field(number: int, content: _Content) -> bytes:
    if content is None:
        return b""
    if isinstance(content, int):
        return wire.tagged(number, wire.VARINT, wire.varint(content))
    return wire.tagged(number, wire.LENGTH, literals.to_bytes(content) if isinstance(content, str) else content)


def _many(number: int, contents: Iterable[_Content]) -> bytes:
    return b"".join([_encode_field(number, content) for content in contents])


class _Writer:
    def __init__(self, file: File) -> None:
        self._file = file
        self._options: dict[Node, bytes | None] = {
            node: options.encode(file, node, scope) or None for node, scope in file.nodes()
        }

    def write(self) -> bytes:
        file = self._file
        # Unresolved imports are left out, because a Protobuf runtime could not load a file that lists them. The file
        # uses none of their types.
        kinds = dict(sorted(file.imports, key=lambda entry: entry.kind == "public"))
        paths = [path for path in file.dependencies if kinds.get(path) != "option"]
        services = (
            _encode_field(1, service.name)
            + _many(2, map(self._method, service.methods))
            + _encode_field(3, self._options[service])
            for service in file.services
        )
        parts = [
            _encode_field(1, "default"),
            _encode_field(2, file.full_name or None),
            _many(3, paths),
            _many(4, map(self._message, file.messages + file.implied)),
            _many(5, map(self._enum, file.enums)),
            _many(6, services),
            _many(7, self._extensions(file)),
            _encode_field(8, self._options[file]),
            _many(10, (index for index, path in enumerate(paths) if kinds.get(path) == "public")),
            _many(11, (index for index, path in enumerate(paths) if kinds.get(path) == "weak")),
            _encode_field(12, "editions" if file.syntax in EDITIONS else file.syntax or None),
            _encode_field(14, EDITIONS.get(file.syntax)),
            _many(15, (path for path in file.dependencies if kinds.get(path) == "option")),
        ]
        return b"".join(parts)

    def _extensions(self, scope: Scope) -> list[bytes]:
        return [self._field(field, None) for extend in scope.extends for field in extend.fields]

    def _message(self, message: Message) -> bytes:
        oneofs = [oneof for oneof in message.oneofs if oneof.fields]
        declarations = [_encode_field(1, oneof.name) + _encode_field(2, self._options[oneof]) for oneof in oneofs]
        indexes = {field: index for index, oneof in enumerate(oneofs) for field in oneof.fields}
        taken: set[str] = set()
        # The fields are in the order of the canonical text, so that equal texts have equal descriptors.
        fields = sorted(
            message.fields, key=lambda field: (bool(field.group and not field.oneof), indexes.get(field, -1))
        )
        for field in filter(self._is_proto3_optional, fields):
            # Each proto3 `optional` field gets a synthetic oneof, which is listed after the declared oneofs.
            name = field.name if field.name.startswith("_") else f"_{field.name}"
            while name in taken or f"{message.full_name}.{name}" in self._file.symbols:
                name = f"X{name}"
            taken.add(name)
            indexes[field] = len(declarations)
            declarations.append(_encode_field(1, name))
        ranges = (
            _encode_field(1, span.first) + _encode_field(2, span.last + 1) + _encode_field(3, self._options[statement])
            for statement in message.extensions
            for span in statement.spans
        )
        parts = [
            _encode_field(1, message.name),
            _many(2, [self._field(field, indexes.get(field)) for field in fields]),
            _many(3, [self._message(nested) for nested in message.messages + message.implied]),
            _many(4, map(self._enum, message.enums)),
            _many(5, ranges),
            _many(6, self._extensions(message)),
            _encode_field(7, self._options[message]),
            _many(8, declarations),
            _reserved(message, 9, 1),
            _encode_field(11, _VISIBILITIES.get(message.visibility)),
        ]
        return b"".join(parts)

    def _is_proto3_optional(self, field: Field) -> bool:
        return field.label == "optional" and self._file.syntax == "proto3"

    def _field(self, field: Field, oneof_index: int | None) -> bytes:
        if field.target is None:
            kind = SCALAR_TYPES[field.type_name]
        else:
            kind = ENUM_TYPE if isinstance(field.target, Enum) else GROUP_TYPE if field.group else MESSAGE_TYPE
        parts = [
            _encode_field(1, field.name),
            _encode_field(2, f".{field.extendee.full_name}" if field.extendee else None),
            _encode_field(3, field.number),
            _encode_field(4, 3 if field.is_repeated else 2 if field.label == "required" else 1),
            _encode_field(5, kind),
            _encode_field(6, f".{field.target.full_name}" if field.target else None),
            _encode_field(7, None if self._file.syntax == "proto3" else _default(field)),
            _encode_field(8, self._options[field]),
            _encode_field(9, oneof_index),
            _encode_field(10, field.json_name),
            _encode_field(17, self._is_proto3_optional(field) or None),
        ]
        return b"".join(parts)

    def _enum(self, enum: Enum) -> bytes:
        # An open enum must start with 0, but normalization puts negative numbers first.
        ordered = sorted(enum.values, key=lambda value: not enum.is_closed and value.number != 0)
        values = (
            _encode_field(1, value.name) + _encode_field(2, value.number) + _encode_field(3, self._options[value])
            for value in ordered
        )
        head = _encode_field(1, enum.name) + _many(2, values) + _encode_field(3, self._options[enum])
        return head + _reserved(enum, 4, 0) + _encode_field(6, _VISIBILITIES.get(enum.visibility))

    def _method(self, method: Method) -> bytes:
        request, response = (f".{target.full_name}" for target in method.targets)
        head = (
            _encode_field(1, method.name)
            + _encode_field(2, request)
            + _encode_field(3, response)
            + _encode_field(4, self._options[method])
        )
        return head + _encode_field(5, method.streams[0] or None) + _encode_field(6, method.streams[1] or None)


def _reserved(node: Message | Enum, number: int, end_offset: int) -> bytes:
    """Writes the reserved ranges as field `number`, and the reserved names as the next field."""
    items = [item for statement in node.reserved for item in statement]
    spans = (
        _encode_field(1, item.first) + _encode_field(2, item.last + end_offset)
        for item in items
        if isinstance(item, Span)
    )
    return _many(number, spans) + _many(number + 1, (item for item in items if isinstance(item, str)))


def _default(field: Field) -> _Content:
    value = options.scalar(field, field.default) if field.default and field.has_presence else None
    if value is None or field.default is None:
        return None
    if isinstance(field.target, Enum):
        return field.target.names.get(value)
    if isinstance(value, bytes):
        return literals.escape_bytes(value) if field.type_name == "bytes" else value
    return repr(value).lower().removesuffix(".0")
