"""The interface of the three schema formats, with its errors and limits.

All work is bounded by these limits, but can take a second. Callers on an event loop use a thread.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping
from typing import Any, ClassVar, Final, NamedTuple, Self

from pykbroker.workbench.schemas.columns import Columns

AVRO: Final = "AVRO"
JSON: Final = "JSON"
PROTOBUF: Final = "PROTOBUF"

MAX_SCHEMA_LENGTH: Final = 1_000_000  # characters
MAX_SCHEMA_DEPTH: Final = 100  # levels of nesting in one schema
MAX_REFERENCE_DEPTH: Final = 50  # schemas in a chain of references
MAX_VALUE_DEPTH: Final = 100  # levels of nesting in one value
MAX_VALUE_ITEMS: Final = 1_000_000  # fields and items in one value

UUID_TEXT: Final = re.compile(r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")


class SchemaError(ValueError):
    """The schema is invalid, exceeds a limit, or has a reference that cannot be resolved."""


class UnknownType(SchemaError):
    """A Protobuf schema uses the type `name`, which none of its references declares."""

    def __init__(self, message: str, name: str = "") -> None:
        super().__init__(message)
        self.name = name


class DataError(ValueError):
    """A value or its bytes do not fit the schema. `path` is like `customer.phones[2]`, or empty for the whole value."""

    def __init__(self, problem: str, path: str = "", *, is_unknown_field: bool = False) -> None:
        super().__init__(f"{path}: {problem}" if path else problem)
        self.problem = problem
        self.path = path
        self.is_unknown_field = is_unknown_field  # only Protobuf's encoder sets it


class Incompatibility(NamedTuple):
    """A reason why a reader's schema cannot read a writer's data.

    `code` is Confluent's errorType. `problem` and `remedy` are sentences in which {reader} and {writer} stand for the
    two schemas; use describe(), because other braces are literal.
    """

    code: str
    path: str
    problem: str
    remedy: str

    def describe(self, reader: str, writer: str) -> str:
        """Returns both sentences. `reader` and `writer` are names such as "the new schema" and "version 2"."""
        text = f"{self.problem} {self.remedy}".replace("{reader}", reader).replace("{writer}", writer)
        return text[:1].upper() + text[1:]


class Schema(ABC):
    """An immutable, parsed schema. Any thread may use it.

    `text` is the canonical form, which Confluent's registry compares and stores.
    """

    TYPE: ClassVar[str]
    text: str

    @classmethod
    @abstractmethod
    def parse(cls, text: str, references: Mapping[str, Schema], *, is_new: bool = True) -> Self:
        """Parses `text`. `references` has the direct references by name. Raises SchemaError.

        A stored schema is parsed with `is_new` false, which tolerates faults such as a wrong default.
        """

    @classmethod
    @abstractmethod
    def imports(cls, text: str) -> list[str]:
        """Returns the names of the references that `text` needs, in their order. Raises SchemaError."""

    @abstractmethod
    def names(self) -> list[str]:
        """Returns the names that the schema declares, the main one first: Avro's types, a `$id`, or messages."""

    @abstractmethod
    def normalized(self) -> str:
        """Returns the text for `normalize=true`."""

    def formatted(self, form: str | None) -> str:
        """Returns the text for the REST API's `format` parameter. An unknown form gives `text`."""
        return self.text

    @abstractmethod
    def incompatibilities(self, writer: Self, *, is_lenient: bool = False) -> list[Incompatibility]:
        """Returns why this schema cannot read data of `writer`. `is_lenient` is the compatibility policy LENIENT."""

    def hazards(self, previous: Self) -> list[str]:
        """Returns a sentence for each change from `previous` that is compatible but changes the meaning of data."""
        return []

    @abstractmethod
    def encode(self, value: Any, *, message: str | None = None) -> bytes:
        """Returns the bytes that follow the schema id, which for Protobuf start with the message indexes.

        `value` is made of Python's types or their JSON forms. `message` selects a Protobuf message. Raises DataError.
        """

    def require_message(self, message: str | None, option: str) -> None:  # noqa: B027 (only Protobuf has messages)
        """Raises DataError if a user must choose the message to write, and has not. `option` is how to choose it."""

    @abstractmethod
    def columns(self, header: Collection[str], *, message: str | None = None) -> Columns:
        """Describes the value as a table whose columns have the names in `header`. Raises DataError."""

    @abstractmethod
    def decode(self, data: bytes, *, as_json: bool = False) -> Any:
        """Decodes the bytes that follow the schema id. Raises DataError.

        The result has Python's types, such as bytes and datetime. With `as_json` it has their JSON forms instead,
        which encode() turns back into the same value. A value that its type cannot hold is returned raw, and
        encode() rejects it, except the smallest and the largest integer for a date or a timestamp.
        """

    def decode_typed(self, data: bytes) -> Any:
        """Decodes like decode(), but into the values of schemas/typed.py, which filters compare."""
        return self.decode(data, as_json=True)

    def encode_standard(self, value: Any, *, message: str | None = None) -> bytes:
        """Encodes like encode(), but from the JSON that the format's specification defines."""
        return self.encode(value, message=message)

    def decode_standard(self, data: bytes, *, keeps_names: bool = False) -> Any:
        """Reverses encode_standard(). With `keeps_names`, Protobuf's field names do not become camel case."""
        return self.decode(data, as_json=True)

    def encode_bare(self, value: Any, *, message: str | None = None) -> bytes:
        """Encodes like encode(), but as the format's own library does, for data without a schema id."""
        return self.encode(value, message=message)

    def decode_bare(self, data: bytes, *, message: str | None = None, as_json: bool, is_typed: bool) -> Any:
        """Reverses encode_bare(). `is_typed` gives the values of decode_typed(). Raises DataError."""
        return self.decode_typed(data) if is_typed else self.decode(data, as_json=as_json)
