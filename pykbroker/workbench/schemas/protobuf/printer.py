"""Prints a file in the layout of Confluent's registry, which compares schemas by this text."""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from pykbroker.workbench.schemas.base import MAX_SCHEMA_LENGTH, SchemaError
from pykbroker.workbench.schemas.protobuf import options
from pykbroker.workbench.schemas.protobuf.literals import quote
from pykbroker.workbench.schemas.protobuf.tree import (
    EDITIONS,
    MAX_ENUM_NUMBER,
    MAX_FIELD_NUMBER,
    Constant,
    Enum,
    Extend,
    Field,
    File,
    Message,
    Node,
    Oneof,
    Option,
    Scope,
    Service,
    Span,
    Value,
)

MAX_PRINTED_LENGTH: Final = 4 * MAX_SCHEMA_LENGTH  # indentation and full names make a text longer


def print_file(file: File, *, is_normalized: bool = False, has_extensions: bool = True) -> str:
    """Returns the text of a linked file. Raises SchemaError if it is too long."""
    return _Printer(file, is_normalized, has_extensions).print()


class _Printer:
    def __init__(self, file: File, is_normalized: bool, has_extensions: bool) -> None:
        self._file = file
        self._is_normalized = is_normalized
        self._has_extensions = has_extensions
        self._scope = file.full_name
        self._lines: list[str] = []
        self._indent = ""
        self._length = 0

    def print(self) -> str:
        file = self._file
        if file.syntax and not (self._is_normalized and file.syntax == "proto2"):
            self._line(f'{"edition" if file.syntax in EDITIONS else "syntax"} = "{file.syntax}";')
        if file.full_name:
            self._line(f"package {file.full_name};")
        imports = sorted(set(file.imports)) if self._is_normalized else file.imports
        self._section(
            sorted(imports, key=lambda entry: ("", "public", "weak", "option").index(entry.kind)),
            lambda entry: self._line(f"import {entry.kind} ".rstrip() + f" {quote(entry.path)};"),
        )
        self._section(self._options(file), self._option_statement)
        self._types(file)
        self._section(self._extends(file), self._extend)
        self._section(file.services, self._service)
        return "".join(f"{line}\n" for line in self._lines)

    def _line(self, text: str) -> None:
        self._lines.append(self._indent + text)
        self._length += len(self._lines[-1]) + 1
        if self._length > MAX_PRINTED_LENGTH - 100:
            raise SchemaError(f"The formatted schema is longer than {MAX_PRINTED_LENGTH:,} characters: split it")

    def _append(self, text: str) -> None:
        self._length -= len(self._lines[-1]) + 1
        self._line((self._lines.pop() + text)[len(self._indent) :])

    def _section[Item](self, items: Sequence[Item], print_item: Callable[[Item], None]) -> None:
        """Prints `items` after an empty line, which is left out at the start of a block."""
        if items and not (self._lines and self._lines[-1].endswith("{")):
            # Confluent indents an empty line by one level less than the lines around it.
            self._lines.append(self._indent[2:])
            self._length += len(self._indent) + 1
        for item in items:
            print_item(item)

    def _open(self) -> int:
        self._indent += "  "
        return len(self._lines)

    def _close(self, start: int, closer: str = "}") -> None:
        self._indent = self._indent[2:]
        if len(self._lines) == start:
            self._append(closer)
        else:
            self._line(closer)

    def _types(self, scope: Scope) -> None:
        messages = [message for message in scope.messages if not (self._is_normalized and message.is_entry)]
        types: list[Message | Enum] = [*messages, *scope.enums]
        self._section(types, self._type)

    def _type(self, node: Message | Enum) -> None:
        self._line(f"{node.visibility} {'enum' if isinstance(node, Enum) else 'message'} {node.name} {{".lstrip())
        if isinstance(node, Enum):
            self._enum_body(node)
        else:
            self._message_body(node)

    def _message_body(self, message: Message) -> None:
        start, own_options = self._open(), self._options(message)
        outer, self._scope = self._scope, message.full_name
        fields = self._sorted(field for field in message.fields if not field.oneof)
        oneofs = message.oneofs
        if self._is_normalized:
            oneofs = [oneof for oneof in oneofs if oneof.fields]
            oneofs.sort(key=lambda oneof: min(field.number for field in oneof.fields))
        self._section(self._reserved(message, MAX_FIELD_NUMBER), self._line)
        self._section(own_options, self._option_statement)
        self._section([field for field in fields if not field.group], self._field)
        self._section(oneofs, self._oneof)
        self._section([field for field in fields if field.group], self._field)
        ranges = [(statement.spans, statement) for statement in message.extensions if self._has_extensions]
        if self._is_normalized:
            ranges = sorted((([span], node) for spans, node in ranges for span in spans), key=lambda pair: pair[0])
        self._section(ranges, lambda pair: self._extensions(*pair))
        self._section(self._extends(message), self._extend)
        self._types(message)
        self._scope = outer
        self._close(start)

    def _enum_body(self, enum: Enum) -> None:
        start = self._open()
        self._section(self._reserved(enum, MAX_ENUM_NUMBER), self._line)
        for option in self._options(enum):
            self._option_statement(option)
        values = sorted(enum.values, key=lambda value: (value.number, value.name))
        for value in values if self._is_normalized else enum.values:
            self._line(f"{value.name} = {value.number}")
            self._option_list(self._options(value))
            self._append(";")
        self._close(start)

    def _sorted(self, fields: Iterable[Field]) -> list[Field]:
        return sorted(fields, key=lambda field: field.number) if self._is_normalized else list(fields)

    def _oneof(self, oneof: Oneof) -> None:
        self._line(f"oneof {oneof.name} {{")
        start, fields = self._open(), self._sorted(oneof.fields)
        self._section(self._options(oneof), self._option_statement)
        self._section([field for field in fields if not field.group], self._field)
        self._section([field for field in fields if field.group], self._field)
        self._close(start)

    def _field(self, field: Field) -> None:
        label, type_name, name = field.label, field.type_name, field.name
        if field.group:
            type_name, name = "group", field.group.name
        elif self._is_normalized and field.entry:
            label, type_name = "", "map<{}, {}>".format(*map(_full_type, field.entry.by_number.values()))
        elif self._is_normalized:
            type_name = _full_type(field)
        elif field.key_type:
            type_name = f"map<{field.key_type}, {type_name}>"
        self._line(f"{label} {type_name} {name} = {field.number}".lstrip())
        special = [Option(("default",), field.default)] if field.default else []
        if field.json_name is not None:
            special.append(Option(("json_name",), Constant("string", field.json_name)))
        self._option_list(self._options(field, special))
        self._append(" {" if field.group else ";")
        if field.group:
            self._message_body(field.group)

    def _span(self, span: Span, maximum: int) -> str:
        if span.is_single or (self._is_normalized and span.first == span.last):
            return str(span.first)
        return f"{span.first} to {'max' if span.last == maximum else span.last}"

    def _reserved(self, node: Message | Enum, maximum: int) -> list[str]:
        statements = node.reserved
        if self._is_normalized:
            items = [item for statement in statements for item in statement]
            statements = [[span] for span in sorted(item for item in items if isinstance(item, Span))]
            statements += [[name] for name in sorted(item for item in items if isinstance(item, str))]

        def text(item: Span | str) -> str:
            if isinstance(item, Span):
                return self._span(item, maximum)
            return item if self._file.syntax in EDITIONS and item.isascii() and item.isidentifier() else quote(item)

        return [f"reserved {', '.join(map(text, statement))};" for statement in statements]

    def _extensions(self, spans: list[Span], statement: Node) -> None:
        self._line(f"extensions {', '.join(self._span(span, MAX_FIELD_NUMBER) for span in spans)}")
        self._option_list(self._options(statement))
        self._append(";")

    def _extends(self, scope: Scope) -> list[Extend]:
        if not self._is_normalized:
            return scope.extends if self._has_extensions else []
        blocks: dict[str, Extend] = {}
        for extend in scope.extends:
            if extend.target and extend.fields:
                name = f".{extend.target.full_name}"
                blocks.setdefault(name, Extend(name)).fields += extend.fields
        return list(blocks.values())

    def _extend(self, extend: Extend) -> None:
        self._line(f"extend {extend.name} {{")
        start = self._open()
        self._section(self._sorted(extend.fields), self._field)
        self._close(start)

    def _service(self, service: Service) -> None:
        self._line(f"service {service.name} {{")
        start, self._scope = self._open(), service.full_name
        self._section(self._options(service), self._option_statement)
        self._section(service.methods[:1], lambda _: None)
        for method in service.methods:
            names = [f".{target.full_name}" for target in method.targets] if self._is_normalized else method.type_names
            request, response = (
                "stream " * is_stream + name for is_stream, name in zip(method.streams, names, strict=True)
            )
            self._line(f"rpc {method.name} ({request}) returns ({response})")
            if method_options := self._options(method):
                self._append(" {")
                body = self._open()
                self._section(method_options, self._option_statement)
                self._close(body)
            self._append(";")
        self._close(start)

    def _options(self, node: Node, special: Sequence[Option] = ()) -> list[Option]:
        if self._is_normalized:
            merged = [*options.merged(self._file, node, self._scope), *special]
            merged.sort(key=lambda option: option.path[0].strip("()"))
            return [Option(path, options.normalized(self._file, value, self._scope)) for path, value in merged]
        return [
            option
            for option in (*node.options, *special)
            if self._has_extensions or option.path[0][0] != "(" or option.path[0].startswith("(confluent.")
        ]

    def _option_statement(self, option: Option) -> None:
        self._line("option ")
        self._option(option)
        self._append(";")

    def _option(self, option: Option) -> None:
        self._append(f"{'.'.join(option.path)} = ")
        if isinstance(option.value, list) and len(option.value) == 1:
            self._append("[")
            self._value(option.value[0])
            self._append("]")
        else:
            self._value(option.value)

    def _option_list(self, items: list[Option]) -> None:
        if len(items) == 1:
            self._append(" [")
            self._option(items[0])
            self._append("]")
        elif items:
            self._items(" [", items, self._option, "]")

    def _items[Item](self, opener: str, items: Sequence[Item], print_item: Callable[[Item], None], closer: str) -> None:
        """Prints each item on a line of its own, with commas between them."""
        self._append(opener)
        self._open()
        for index, item in enumerate(items):
            if index:
                self._append(",")
            self._line("")
            print_item(item)
        self._close(-1, closer)

    def _value(self, value: Value) -> None:
        if isinstance(value, Constant):
            self._append(quote(value.text) if value.kind == "string" else value.text)
        elif isinstance(value, list):
            self._items("[", value, self._value, "]")
        else:
            self._items("{", list(value.items()), self._member, "}")

    def _member(self, member: tuple[str, Value]) -> None:
        self._append(f"{member[0]}: ")
        self._value(member[1])


def _full_type(field: Field) -> str:
    return f".{field.target.full_name}" if field.target else field.type_name
