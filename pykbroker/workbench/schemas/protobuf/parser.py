"""Parses the text of a .proto file: proto2, proto3 or an edition."""

from collections.abc import Iterator
from contextlib import contextmanager

from pykbroker.workbench.schemas.base import MAX_SCHEMA_DEPTH
from pykbroker.workbench.schemas.protobuf import literals
from pykbroker.workbench.schemas.protobuf.tokens import Tokens
from pykbroker.workbench.schemas.protobuf.tree import (
    EDITIONS,
    MAX_ENUM_NUMBER,
    MAX_FIELD_NUMBER,
    TRUE,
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
    Node,
    Oneof,
    Option,
    Scope,
    Service,
    SourceError,
    Span,
    Value,
)


def parse(text: str) -> File:
    """Returns the declarations in `text`, not yet linked. Raises SourceError."""
    return _Parser(text).parse()


class _Parser:
    def __init__(self, text: str) -> None:
        self._tokens = Tokens(text)
        self._file = File(at=0)
        self._depth = 0

    def parse(self) -> File:
        tokens, file = self._tokens, self._file
        if tokens.text in ("syntax", "edition"):
            self._syntax()
        while tokens.kind != "end":
            at = tokens.at
            if tokens.accept("package"):
                if file.full_name or tokens.text == ".":
                    raise SourceError("A file can have one package, whose name starts with a letter", at)
                file.full_name = tokens.dotted_name()
                tokens.expect(";")
            elif tokens.accept("import"):
                kind = tokens.take() if tokens.text in ("public", "weak", "option") else ""
                file.imports.append(Import(tokens.string(), kind))
                tokens.expect(";")
            elif tokens.accept("service"):
                file.services.append(self._service())
            elif tokens.text in ("syntax", "edition"):
                raise SourceError(f"'{tokens.text}' must be the first statement", at)
            elif not (tokens.accept(";") or self._option_statement(file) or self._declaration(file)):
                raise tokens.unexpected("message, enum, import, package, option, extend or service")
        return file

    def _syntax(self) -> None:
        tokens = self._tokens
        keyword = tokens.take()
        tokens.expect("=")
        at, known = tokens.at, ("proto2", "proto3") if keyword == "syntax" else tuple(EDITIONS)
        self._file.syntax = tokens.string()
        if self._file.syntax not in known:
            raise SourceError(f"Unknown {keyword} {self._file.syntax[:50]!r}: use {' or '.join(known)}", at)
        tokens.expect(";")

    @contextmanager
    def _nested(self) -> Iterator[None]:
        self._depth += 1
        if self._depth > MAX_SCHEMA_DEPTH:
            raise SourceError(f"The schema is nested more than {MAX_SCHEMA_DEPTH} levels deep", self._tokens.at)
        yield
        self._depth -= 1

    def _statements(self, owner: Node | None) -> Iterator[None]:
        """Reads a block. Yields at each statement that is neither empty nor an option of `owner`."""
        tokens = self._tokens
        tokens.expect("{")
        while not tokens.accept("}"):
            if tokens.kind == "end":
                raise tokens.unexpected("'}'")
            if not (tokens.accept(";") or (owner and self._option_statement(owner))):
                yield

    def _declaration(self, scope: Scope) -> bool:
        """Reads a message, an enum or an `extend` block, and returns whether there was one."""
        tokens, visibility = self._tokens, ""
        if tokens.text in ("export", "local") and self._file.syntax == "2024" and tokens.peek() in ("message", "enum"):
            visibility = tokens.take()
        if tokens.accept("message"):
            scope.messages.append(self._body(Message(at=tokens.at, name=tokens.name(), visibility=visibility)))
        elif tokens.accept("enum"):
            scope.enums.append(self._enum(Enum(at=tokens.at, name=tokens.name(), visibility=visibility)))
        elif tokens.accept("extend"):
            extend = Extend(at=tokens.at, name=tokens.dotted_name())
            for _ in self._statements(None):
                extend.fields.append(self._field(None))
            scope.extends.append(extend)
        else:
            return False
        return True

    def _body(self, message: Message) -> Message:
        tokens = self._tokens
        with self._nested():
            for _ in self._statements(message):
                if tokens.accept("reserved"):
                    message.reserved.append(self._reserved(MAX_FIELD_NUMBER))
                elif tokens.accept("extensions"):
                    message.extensions.append(self._extensions())
                elif tokens.accept("oneof"):
                    oneof = Oneof(at=tokens.at, name=tokens.name())
                    for _ in self._statements(oneof):
                        oneof.fields.append(self._field(oneof))
                    message.oneofs.append(oneof)
                    message.fields += oneof.fields
                elif not self._declaration(message):
                    message.fields.append(self._field(None))
        message.is_entry = message.option("map_entry") == TRUE
        return message

    def _field(self, oneof: Oneof | None) -> Field:
        tokens = self._tokens
        field = Field(at=tokens.at, oneof=oneof)
        if tokens.text in ("optional", "required", "repeated"):
            field.label = tokens.take()
        field.type_name = tokens.dotted_name("a field's type")
        if field.type_name == "map" and tokens.accept("<"):
            field.key_type = tokens.dotted_name("the type of the keys")
            tokens.expect(",")
            field.type_name = tokens.dotted_name("the type of the values")
            tokens.expect(">")
        field.name = tokens.name("a field's name")
        tokens.expect("=")
        field.number = tokens.integer()
        for option in self._option_list():
            if option.path not in (("default",), ("json_name",)):
                field.options.append(option)
            elif not isinstance(option.value, Constant):
                raise SourceError(f"The {option.path[0]} of {field.name} must be a single value", field.at)
            elif option.path == ("default",):
                field.default = option.value
            else:
                field.json_name = option.value.text
        if field.type_name == "group" and not field.key_type and tokens.text == "{":
            field.group = self._body(Message(at=field.at, name=field.name))
            field.type_name, field.name = field.name, field.name.lower()
        else:
            tokens.expect(";")
        return field

    def _span(self, maximum: int) -> Span:
        tokens = self._tokens
        first = tokens.integer()
        if not tokens.accept("to"):
            return Span(first, first, True)
        return Span(first, maximum if tokens.accept("max") else tokens.integer(), False)

    def _reserved(self, maximum: int) -> list[Span | str]:
        tokens = self._tokens
        items: list[Span | str] = []
        while not items or tokens.accept(","):
            if tokens.kind == "name" and self._file.syntax in EDITIONS:
                items.append(tokens.name())
            else:
                items.append(tokens.string() if tokens.kind == "string" else self._span(maximum))
        tokens.expect(";")
        return items

    def _extensions(self) -> Extensions:
        extensions = Extensions(at=self._tokens.at)
        while not extensions.spans or self._tokens.accept(","):
            extensions.spans.append(self._span(MAX_FIELD_NUMBER))
        extensions.options = self._option_list()
        self._tokens.expect(";")
        return extensions

    def _enum(self, enum: Enum) -> Enum:
        tokens = self._tokens
        for _ in self._statements(enum):
            if tokens.text == "reserved" and tokens.peek() != "=":
                tokens.take()
                enum.reserved.append(self._reserved(MAX_ENUM_NUMBER))
                continue
            value = EnumValue(at=tokens.at, name=tokens.name())
            tokens.expect("=")
            value.number = tokens.integer()
            value.options = self._option_list()
            tokens.expect(";")
            enum.values.append(value)
        return enum

    def _service(self) -> Service:
        tokens = self._tokens
        service = Service(at=tokens.at, name=tokens.name())
        for _ in self._statements(service):
            tokens.expect("rpc")
            method = Method(at=tokens.at, name=tokens.name())
            self._method_type(method)
            tokens.expect("returns")
            self._method_type(method)
            if not tokens.accept(";"):
                for _ in self._statements(method):
                    raise tokens.unexpected("an option")
            service.methods.append(method)
        return service

    def _method_type(self, method: Method) -> None:
        tokens = self._tokens
        tokens.expect("(")
        method.streams.append(tokens.text == "stream" and tokens.peek() != ")" and tokens.accept("stream"))
        method.type_names.append(tokens.dotted_name("a message's name"))
        tokens.expect(")")

    def _option_statement(self, owner: Node) -> bool:
        if not self._tokens.accept("option"):
            return False
        owner.options.append(self._option())
        self._tokens.expect(";")
        return True

    def _option_list(self) -> list[Option]:
        tokens = self._tokens
        options = []
        if tokens.accept("["):
            while not tokens.accept("]"):
                options.append(self._option())
                if tokens.text != "]":
                    tokens.expect(",")
        return options

    def _option(self) -> Option:
        tokens = self._tokens
        path: list[str] = []
        depth = self._depth
        while not path or tokens.accept("."):
            if tokens.accept("("):
                path.append(f"({tokens.dotted_name()})")
                tokens.expect(")")
            else:
                path.append(tokens.name("an option's name"))
        tokens.expect("=")
        self._depth += len(path) - 1  # normalization turns the path into nested values
        with self._nested():
            option = Option(tuple(path), self._value())
        self._depth = depth
        return option

    def _value(self) -> Value:
        tokens = self._tokens
        if tokens.text in ("{", "<"):
            with self._nested():
                return self._aggregate("}" if tokens.take() == "{" else ">")
        if tokens.accept("["):
            items = []
            while not tokens.accept("]"):
                if tokens.text == "[":
                    raise tokens.unexpected("a value that is not a list")
                items.append(self._value())
                if tokens.text != "]":
                    tokens.expect(",")
            return items
        if tokens.kind == "string":
            return Constant("string", tokens.string())
        sign = tokens.take().strip("+") if tokens.text in ("-", "+") else ""
        if tokens.kind == "name" and not sign:
            return Constant("name", tokens.dotted_name())
        if literals.to_real(tokens.text) is None:
            raise tokens.unexpected("a value")
        return Constant("number", sign + tokens.take())

    def _aggregate(self, closer: str) -> dict[str, Value]:
        tokens = self._tokens
        members: dict[str, Value] = {}
        while not tokens.accept(closer):
            if tokens.accept("["):
                key = tokens.dotted_name()
                key = f"[{key}/{tokens.dotted_name()}]" if tokens.accept("/") else f"[{key}]"
                tokens.expect("]")
            else:
                key = tokens.name(f"a field's name or '{closer}'")
            if tokens.text not in ("{", "<", "["):
                tokens.expect(":")
            add_member(members, key, self._value())
            if tokens.text in (",", ";"):
                tokens.take()
        return members


def add_member(members: dict[str, Value], key: str, value: Value) -> None:
    """Adds a member to an aggregate option. The values of a repeated key become one list."""
    if key not in members:
        members[key] = value
        return
    earlier = members[key]
    items = members[key] = earlier if isinstance(earlier, list) else [earlier]
    items += value if isinstance(value, list) else [value]
