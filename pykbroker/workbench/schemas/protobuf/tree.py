"""The declarations of one .proto file. A parser creates them, the linker completes them, and then nothing changes."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple, TypeAlias

from pykbroker.workbench.schemas.base import SchemaError

MAX_FIELD_NUMBER: Final = 2**29 - 1
MAX_ENUM_NUMBER: Final = 2**31 - 1
MAX_NAME_LENGTH: Final = 1000  # characters of a full name

# The type numbers of FieldDescriptorProto.Type, followed by the numbers of descriptor.proto's enum Edition.
SCALAR_TYPES: Final = {
    "double": 1, "float": 2, "int64": 3, "uint64": 4, "int32": 5, "fixed64": 6, "fixed32": 7, "bool": 8, "string": 9,
    "bytes": 12, "uint32": 13, "sfixed32": 15, "sfixed64": 16, "sint32": 17, "sint64": 18,
}  # fmt: skip
GROUP_TYPE: Final = 10
MESSAGE_TYPE: Final = 11
ENUM_TYPE: Final = 14
EDITIONS: Final = {"2023": 1000, "2024": 1001}


class SourceError(SchemaError):
    """A fault at the offset `at` of the text. The offset is -1 if the schema came from a descriptor."""

    def __init__(self, problem: str, at: int = -1) -> None:
        super().__init__(problem)
        self.at = at


class Constant(NamedTuple):
    """A value of an option. In a string, bytes that are not UTF-8 are surrogates, as with `surrogateescape`."""

    kind: Literal["string", "number", "name"]
    text: str


Value: TypeAlias = "Constant | list[Value] | dict[str, Value]"
TRUE: Final = Constant("name", "true")


class Option(NamedTuple):
    """An option. The `path` of `(a.b).c` is ("(a.b)", "c")."""

    path: tuple[str, ...]
    value: Value


class Span(NamedTuple):
    """The numbers from `first` to `last`. `is_single` tells `5` from `5 to 5`."""

    first: int
    last: int
    is_single: bool


@dataclass(eq=False, repr=False)
class Node:
    """A declaration. `raw_options` holds a descriptor's options until their types are known."""

    name: str = ""
    at: int = -1
    options: list[Option] = field(default_factory=list)
    raw_options: bytes = b""
    full_name: str = ""

    def option(self, name: str) -> Value | None:
        """Returns the value of a standard option."""
        return next((option.value for option in self.options if option.path == (name,)), None)


@dataclass(eq=False, repr=False)
class Field(Node):
    """A field or an extension. For a map, `type_name` is the type of the values."""

    number: int = 0
    label: str = ""  # as written
    type_name: str = ""
    key_type: str = ""
    group: Message | None = None
    default: Constant | None = None
    json_name: str | None = None
    oneof: Oneof | None = None
    # The linker sets these:
    target: Message | Enum | None = None  # for a map, its entry
    extendee: Message | None = None
    is_repeated: bool = False
    is_required: bool = False
    is_packed: bool = False
    is_delimited: bool = False
    has_presence: bool = False
    needs_utf8: bool = False  # proto2 allows any bytes in a string

    @property
    def entry(self) -> Message | None:
        """Returns the message with the key and the value if the field is a map."""
        return self.target if isinstance(self.target, Message) and self.target.is_entry else None

    @property
    def key(self) -> str:
        """Returns the field's key in a value or in an aggregate option."""
        return f"[{self.full_name}]" if self.extendee else self.name

    def describe_type(self) -> str:
        """Returns the field's type as text, such as `map<string, int32>`."""
        if self.entry:
            return "map<{}, {}>".format(*(self.entry.by_number[number].describe_type() for number in (1, 2)))
        name = self.target.full_name if self.target else self.type_name
        return f"group {name}" if self.is_delimited else name


@dataclass(eq=False, repr=False)
class Oneof(Node):
    """A oneof. Its fields are in the message's list too."""

    fields: list[Field] = field(default_factory=list)


@dataclass(eq=False, repr=False)
class Extend(Node):
    """An `extend` block. `name` is the extended message."""

    fields: list[Field] = field(default_factory=list)
    target: Message | None = None


@dataclass(eq=False, repr=False)
class Extensions(Node):
    """An `extensions` statement."""

    spans: list[Span] = field(default_factory=list)


@dataclass(eq=False, repr=False)
class EnumValue(Node):
    """A value of an enum."""

    number: int = 0


@dataclass(eq=False, repr=False)
class Enum(Node):
    """An enum. `reserved` has a list for each statement."""

    visibility: str = ""
    values: list[EnumValue] = field(default_factory=list)
    reserved: list[list[Span | str]] = field(default_factory=list)
    # The linker sets these:
    is_closed: bool = False
    names: dict[int, str] = field(default_factory=dict)
    numbers: dict[str, int] = field(default_factory=dict)


@dataclass(eq=False, repr=False)
class Scope(Node):
    """A file or a message. `implied` has the messages of its groups and maps."""

    messages: list[Message] = field(default_factory=list)
    enums: list[Enum] = field(default_factory=list)
    extends: list[Extend] = field(default_factory=list)
    implied: list[Message] = field(default_factory=list)

    def walk(self) -> Iterator[Message]:
        """Yields all messages in the scope, each before its nested ones."""
        pending = (self.messages + self.implied)[::-1]
        while pending:
            message = pending.pop()
            yield message
            pending += (message.messages + message.implied)[::-1]


@dataclass(eq=False, repr=False)
class Message(Scope):
    """A message. `reserved` has a list for each statement."""

    visibility: str = ""
    fields: list[Field] = field(default_factory=list)
    oneofs: list[Oneof] = field(default_factory=list)
    reserved: list[list[Span | str]] = field(default_factory=list)
    extensions: list[Extensions] = field(default_factory=list)
    is_entry: bool = False
    # The linker sets these:
    local_name: str = ""  # without the package
    by_number: dict[int, Field] = field(default_factory=dict)
    by_name: dict[str, Field] = field(default_factory=dict)  # by field name and by JSON name


@dataclass(eq=False, repr=False)
class Method(Node):
    """An rpc. The lists have the request first and the response second."""

    type_names: list[str] = field(default_factory=list)
    streams: list[bool] = field(default_factory=list)
    targets: list[Message] = field(default_factory=list)


@dataclass(eq=False, repr=False)
class Service(Node):
    """A service."""

    methods: list[Method] = field(default_factory=list)


class Import(NamedTuple):
    """An import. `kind` is empty, "public", "weak" or "option"."""

    path: str
    kind: str


@dataclass(eq=False, repr=False)
class File(Scope):
    """A file. `full_name` is its package, and `syntax` is empty, "proto2", "proto3" or an edition."""

    syntax: str = ""
    imports: list[Import] = field(default_factory=list)
    services: list[Service] = field(default_factory=list)
    # The linker sets these:
    dependencies: dict[str, File] = field(default_factory=dict)
    symbols: dict[str, Node] = field(default_factory=dict)  # declared in this file
    visible: dict[str, Node] = field(default_factory=dict)  # declared in this file or imported
    extension_fields: dict[tuple[str, int], Field] = field(default_factory=dict)  # by message and number

    def nodes(self) -> Iterator[tuple[Node, str]]:
        """Yields each declaration that can have options, with the scope in which their names are resolved."""
        yield self, self.full_name
        for scope in (self, *self.walk()):
            members: list[Node] = [*scope.messages, *scope.implied, *scope.enums]
            members += [value for enum in scope.enums for value in enum.values]
            members += [member for extend in scope.extends for member in extend.fields]
            if isinstance(scope, Message):
                members += [*scope.fields, *scope.oneofs, *scope.extensions]
            yield from ((member, scope.full_name) for member in members)
        for service in self.services:
            yield from ((member, service.full_name) for member in (service, *service.methods))

    def find(self, name: str, scope: str, kinds: tuple[type[Node], ...]) -> Node | None:
        """Returns the declaration of one of the `kinds` that `name` means in `scope`. The innermost one wins."""
        if name.startswith("."):
            name, scope = name[1:], ""
        while True:
            node = self.visible.get(join(scope, name))
            if isinstance(node, kinds):
                return node
            if not scope:
                return None
            scope = scope.rpartition(".")[0]


def join(scope: str, name: str) -> str:
    """Returns the full name of `name` in `scope`."""
    return f"{scope}.{name}" if scope else name


def camel_case(name: str) -> str:
    """Returns the default JSON name of a field."""
    first, *others = name.split("_")
    return first + "".join(part[:1].upper() + part[1:] for part in others)


def entry_name(field_name: str) -> str:
    """Returns the name of the message that holds a key and a value of a map."""
    return camel_case(f"_{field_name}") + "Entry"
