"""Reads a FileDescriptorProto. The numbers are those of google/protobuf/descriptor.proto."""

import re
from typing import Any, Final

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH
from pykbroker.workbench.schemas.protobuf import literals, wire
from pykbroker.workbench.schemas.protobuf.tree import (
    EDITIONS,
    GROUP_TYPE,
    MAX_FIELD_NUMBER,
    MAX_NAME_LENGTH,
    SCALAR_TYPES,
    Constant,
    Enum,
    EnumValue,
    Extend,
    Extensions,
    Field,
    File,
    Import,
    Message,
    Method,
    Oneof,
    Scope,
    Service,
    SourceError,
    Span,
    join,
)

_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
_PACKAGE: Final = re.compile(rf"{_NAME.pattern}(?:\.{_NAME.pattern})*")
_TYPE_NAME: Final = re.compile(rf"\.?{_PACKAGE.pattern}")
_SCALAR_NAMES: Final = {number: name for name, number in SCALAR_TYPES.items()}
_EDITION_NAMES: Final = {number: name for name, number in EDITIONS.items()}
_VISIBILITIES: Final = {1: "local", 2: "export"}


class _Record:
    """The fields of one message of the descriptor, by number."""

    def __init__(self, data: memoryview, budget: wire.Budget) -> None:
        self._budget = budget
        self._payloads: dict[tuple[int, int], list[Any]] = {}
        for number, kind, payload in wire.read_fields(data, budget, {}, {}):
            self._payloads.setdefault((number, kind), []).append(payload)

    def _chunks(self, number: int) -> list[memoryview]:
        return self._payloads.get((number, wire.LENGTH), [])

    def integers(self, number: int) -> list[int]:
        values = list(self._payloads.get((number, wire.VARINT), []))
        for chunk in self._chunks(number):
            at = 0
            while at < len(chunk):
                value, at = wire.read_varint(chunk, at)
                values.append(value)
        return [wire.unpack("int32", value) for value in values]

    def integer(self, number: int) -> int:
        return [0, *self.integers(number)][-1]

    def texts(self, number: int) -> list[str]:
        return [literals.from_bytes(chunk) for chunk in self._chunks(number)]

    def text(self, number: int) -> str | None:
        return [None, *self.texts(number)][-1]

    def name(self, number: int = 1, pattern: re.Pattern[str] = _NAME) -> str:
        name = self.text(number) or ""
        if len(name.removeprefix(".")) > MAX_NAME_LENGTH or not pattern.fullmatch(name):
            raise SourceError(f"The descriptor has the invalid name {name[:50]!r}")
        return name

    def raw(self, number: int) -> bytes:
        return b"".join(self._chunks(number))

    def records(self, number: int) -> list[_Record]:
        return [_Record(chunk, self._budget) for chunk in self._chunks(number)]


def read(data: bytes) -> File:
    """Returns the declarations of a descriptor, not yet linked. Raises SourceError or DataError."""
    record = _Record(memoryview(data), wire.Budget())
    file = File(raw_options=record.raw(8), syntax=record.text(12) or "")
    if file.syntax == "editions" and record.integer(14) in _EDITION_NAMES:
        file.syntax = _EDITION_NAMES[record.integer(14)]
    elif file.syntax not in ("", "proto2", "proto3"):
        raise SourceError("The descriptor has an unknown syntax or edition")
    file.full_name = record.name(2, _PACKAGE) if record.text(2) else ""
    kinds = dict.fromkeys(record.integers(11), "weak") | dict.fromkeys(record.integers(10), "public")
    file.imports = [Import(path, kinds.get(index, "")) for index, path in enumerate(record.texts(3))]
    file.imports += [Import(path, "option") for path in record.texts(15)]
    file.messages = [_message(nested, file.syntax, file.full_name, 1) for nested in record.records(4)]
    file.enums = [_enum(enum, file.syntax) for enum in record.records(5)]
    file.services = [
        Service(service.name(), raw_options=service.raw(3), methods=list(map(_method, service.records(2))))
        for service in record.records(6)
    ]
    file.extends = _extends(record.records(7), file.syntax)
    _attach_groups(file, file.full_name, [])
    if not (file.messages or file.enums or file.imports or file.services or file.extends or record.text(1)):
        raise SourceError("The descriptor is empty")
    return file


def _message(record: _Record, syntax: str, scope: str, depth: int) -> Message:
    if depth > MAX_SCHEMA_DEPTH:
        raise SourceError(f"The schema is nested more than {MAX_SCHEMA_DEPTH} levels deep")
    message = Message(record.name(), raw_options=record.raw(7), visibility=_visibility(record, 11, syntax))
    full_name = join(scope, message.name)[: MAX_NAME_LENGTH + 1]
    message.is_entry = any(options.integer(7) for options in record.records(7))
    oneofs = [Oneof(oneof.name(), raw_options=oneof.raw(2)) for oneof in record.records(8)]
    for member in record.records(2):
        field = _field(member, syntax)
        if member.integers(9) and not member.integer(17):
            if not 0 <= member.integer(9) < len(oneofs):
                raise SourceError(f"The field {field.name} is in a oneof that does not exist")
            field.label, field.oneof = "", oneofs[member.integer(9)]
            field.oneof.fields.append(field)
        message.fields.append(field)
    message.oneofs = [oneof for oneof in oneofs if oneof.fields]
    message.messages = [_message(nested, syntax, full_name, depth + 1) for nested in record.records(3)]
    message.enums = [_enum(enum, syntax) for enum in record.records(4)]
    message.extensions = [Extensions(raw_options=span.raw(3), spans=[_span(span, 1)]) for span in record.records(5)]
    message.extends = _extends(record.records(6), syntax)
    message.reserved = [[_span(span, 1)] for span in record.records(9)]
    message.reserved += [[name] for name in record.texts(10)]
    _attach_groups(message, full_name, message.fields)
    return message


def _visibility(record: _Record, number: int, syntax: str) -> str:
    return _VISIBILITIES.get(record.integer(number), "") if syntax == "2024" else ""


def _span(record: _Record, end_offset: int) -> Span:
    first, last = record.integer(1), record.integer(2) - end_offset
    return Span(first, min(last, MAX_FIELD_NUMBER) if end_offset else last, first == last)


def _field(record: _Record, syntax: str) -> Field:
    field = Field(record.name(), raw_options=record.raw(8), number=record.integer(3), json_name=record.text(10))
    kind, label, default = record.integer(5), record.integer(4), record.text(7)
    field.type_name = _SCALAR_NAMES.get(kind) or record.name(6, _TYPE_NAME)
    field.is_delimited = kind == GROUP_TYPE
    if label in (2, 3):
        field.label = "required" if label == 2 else "repeated"
    elif syntax in ("", "proto2") or record.integer(17):
        field.label = "optional"
    if default is None or syntax == "proto3":
        return field
    if field.type_name == "bytes":
        default = literals.from_bytes(literals.unescape(literals.to_bytes(default)))
    if field.type_name in ("string", "bytes"):
        field.default = Constant("string", default)
    elif _NAME.fullmatch(default) and len(default) <= MAX_NAME_LENGTH:
        field.default = Constant("name", default)
    elif literals.to_real(default) is not None:
        field.default = Constant("number", default)
    else:
        raise SourceError(f"The field {field.name} has the invalid default {default[:50]!r}")
    return field


def _attach_groups(scope: Scope, full_name: str, fields: list[Field]) -> None:
    """Moves the message of each group into its field, because only that can be written as text."""
    messages = {f".{join(full_name, message.name)}": message for message in scope.messages}
    groups = set()
    for field in fields + [field for extend in scope.extends for field in extend.fields]:
        if field.is_delimited:
            field.group = messages.pop(field.type_name, None)
            if field.group is None or field.group.name.lower() != field.name:
                raise SourceError(f"The group {field.name} needs a message of its name in the same scope")
            groups.add(field.group)
    scope.messages = [message for message in scope.messages if message not in groups]


def _extends(records: list[_Record], syntax: str) -> list[Extend]:
    blocks: dict[str, Extend] = {}
    for record in records:
        name = record.name(2, _TYPE_NAME)
        blocks.setdefault(name, Extend(name)).fields.append(_field(record, syntax))
    return list(blocks.values())


def _enum(record: _Record, syntax: str) -> Enum:
    enum = Enum(record.name(), raw_options=record.raw(3), visibility=_visibility(record, 6, syntax))
    enum.values = [
        EnumValue(value.name(), raw_options=value.raw(3), number=value.integer(2)) for value in record.records(2)
    ]
    enum.reserved = [[_span(span, 0)] for span in record.records(4)]
    enum.reserved += [[name] for name in record.texts(5)]
    return enum


def _method(record: _Record) -> Method:
    type_names = [record.name(2, _TYPE_NAME), record.name(3, _TYPE_NAME)]
    streams = [bool(record.integer(5)), bool(record.integer(6))]
    return Method(record.name(), raw_options=record.raw(4), type_names=type_names, streams=streams)
