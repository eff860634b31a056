"""ProtobufSchema: a .proto file with its imports."""

import base64
import re
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final, Self

from pykbroker.workbench.schemas.base import (
    MAX_REFERENCE_DEPTH,
    MAX_SCHEMA_LENGTH,
    PROTOBUF,
    DataError,
    Incompatibility,
    Schema,
    SchemaError,
    UnknownType,
)
from pykbroker.workbench.schemas.columns import Columns
from pykbroker.workbench.schemas.protobuf import (
    checks,
    columns,
    descriptor_reader,
    descriptor_writer,
    hazards,
    length_prefix,
    linker,
    options,
    parser,
    special_types,
    well_known,
    wire,
)
from pykbroker.workbench.schemas.protobuf.catalog import Catalog
from pykbroker.workbench.schemas.protobuf.compatibility import Comparison
from pykbroker.workbench.schemas.protobuf.decoder import Decoder, StandardDecoder
from pykbroker.workbench.schemas.protobuf.encoder import Encoder
from pykbroker.workbench.schemas.protobuf.printer import MAX_PRINTED_LENGTH, print_file
from pykbroker.workbench.schemas.protobuf.tree import File, Message, SourceError
from pykbroker.workbench.schemas.protobuf.typed_decoder import TypedDecoder

# Matches a descriptor in base64. No valid .proto text matches, because every statement has a semicolon or braces. The
# first character must not be a slash, because a slash starts a comment.
_BASE64: Final = re.compile(r"[A-Za-z0-9+][A-Za-z0-9+/]+={0,2}")

_MAX_LISTED_MESSAGES = 30


class ProtobufSchema(Schema):
    """A Protobuf schema, parsed from text or from a FileDescriptorProto in base64."""

    TYPE = PROTOBUF

    def __init__(self, file: File, reference_depth: int) -> None:
        self.file = file
        self.reference_depth = reference_depth
        self.text = print_file(file)
        self._catalog = Catalog(file)
        self._encoder = Encoder(self._catalog)
        self._standard_encoder = Encoder(self._catalog, is_standard=True)
        self._decoder = Decoder(self._catalog)
        self._typed_decoder = TypedDecoder(self._catalog)
        self._standard_decoders = {keeps: StandardDecoder(self._catalog, keeps_names=keeps) for keeps in (False, True)}

    @classmethod
    def parse(cls, text: str, references: Mapping[str, Schema], *, is_new: bool = True) -> Self:
        """Parses `text`. As in Confluent's registry, an import needs a reference only if one of its types is used."""
        schemas = {}
        for name, reference in references.items():
            if not isinstance(reference, ProtobufSchema):
                raise SchemaError(f"The reference {name[:200]!r} is a schema of type {reference.TYPE}, not {PROTOBUF}")
            schemas[name] = reference
        depth = max((schema.reference_depth + 1 for schema in schemas.values()), default=0)
        if depth > MAX_REFERENCE_DEPTH:
            raise SchemaError(f"The chain of references is longer than {MAX_REFERENCE_DEPTH} schemas")
        with _explaining_errors(text):
            files = {name: schema.file for name, schema in schemas.items()}
            file = _read(text, MAX_SCHEMA_LENGTH if is_new else MAX_PRINTED_LENGTH)
            try:
                _add_imports(file, files)
                linker.link(file, linker.imported_files(file, is_public_only=True))
            except linker.UnknownTypeError:
                file = _read(text, MAX_PRINTED_LENGTH)
                _link_without_imports(file, files)
            checks.check_usable(file)
            _decode_options(file)
            if is_new:
                checks.check_new(file)
        schema = cls(file, depth)
        if is_new:
            schema.normalized()  # raises SchemaError now if the normalized text would be too long
        return schema

    @classmethod
    def imports(cls, text: str) -> list[str]:
        """Returns the imported paths, except those of the well-known files."""
        with _explaining_errors(text):
            file = _read(text, MAX_PRINTED_LENGTH)
        return list(dict.fromkeys(path for path, _ in file.imports if path not in well_known.PATHS))

    @staticmethod
    def top_level_names(text: str) -> list[str]:
        """Returns the full names of the outermost messages. Unlike names(), it needs no imports."""
        with _explaining_errors(text):
            file = _read(text, MAX_PRINTED_LENGTH)
        return [f"{file.full_name}.{message.name}".lstrip(".") for message in file.messages]

    def names(self) -> list[str]:
        """Returns the full names of the messages, each before its nested ones."""
        return [message.full_name for message in self._catalog.root.walk() if not message.is_entry]

    def may_make_up(self, text: str) -> bool:
        """Returns whether a decoded value can show `text` without storing it, as an enum's symbol or a field mask."""
        return text in self._catalog.enum_symbols or "google.protobuf.FieldMask" in self._catalog.symbols

    @property
    def has_custom_options(self) -> bool:
        return any(option.path[0].startswith("(") for node, _ in self.file.nodes() for option in node.options)

    def normalized(self) -> str:
        """Returns the text with full type names and sorted fields.

        A .proto text and its descriptor give the same result.
        """
        return print_file(self.file, is_normalized=True)

    def formatted(self, form: str | None) -> str:
        """Returns the descriptor in base64 for "serialized", and omits custom options for "ignore_extensions"."""
        form = (form or "").lower()
        if form == "serialized":
            return base64.b64encode(descriptor_writer.write(self.file)).decode()
        return print_file(self.file, has_extensions=False) if form == "ignore_extensions" else self.text

    def incompatibilities(self, writer: Self, *, is_lenient: bool = False) -> list[Incompatibility]:
        """Returns why this schema cannot read data of `writer`. The policy makes no difference for Protobuf."""
        return Comparison(self.file, writer.file).problems

    def hazards(self, previous: Self) -> list[str]:
        """Returns a sentence for each compatible change that loses or distorts data, such as a renumbered field."""
        return hazards.find(self.file, previous.file)

    def encode(self, value: Any, *, message: str | None = None) -> bytes:
        """Returns the message indexes and the message. `message` is a full or short name (default: the first)."""
        selected, indexes = self._catalog.select(message)
        return indexes + self._encoder.encode(selected, value)

    def columns(self, header: Collection[str], *, message: str | None = None) -> Columns:
        return columns.columns(self._catalog.select(message)[0])

    def decode(self, data: bytes, *, as_json: bool = False) -> Any:
        """Decodes the message that the indexes select. An unknown field has its number as its key."""
        value = self._decoder.decode(data)
        return special_types.to_json(value) if as_json else value

    def decode_typed(self, data: bytes) -> Any:
        return self._typed_decoder.decode(data)

    def encode_standard(self, value: Any, *, message: str | None = None) -> bytes:
        selected, indexes = self._catalog.select(message)
        return indexes + self._standard_encoder.encode(selected, value)

    def decode_standard(self, data: bytes, *, keeps_names: bool = False) -> Any:
        return special_types.to_json(self._standard_decoders[keeps_names].decode(data))

    def encode_bare(self, value: Any, *, message: str | None = None) -> bytes:
        return self._encoder.encode(self._catalog.select(message)[0], value)

    def decode_bare(self, data: bytes, *, message: str | None = None, as_json: bool, is_typed: bool) -> Any:
        indexed = self._catalog.select(message)[1] + data
        return super().decode_bare(indexed, as_json=as_json, is_typed=is_typed)

    def length_prefix_in(self, data: bytes, message: str | None) -> length_prefix.Likelihood:
        """Returns whether the input of decode_bare() starts with its length."""
        return length_prefix.likelihood(self._catalog, self._catalog.select(message)[0], data)

    def chosen_message(self, name: str | None) -> str:
        """Returns the full name of the message `name`, or of the only one that is not nested. Raises DataError."""
        if name is None and (names := self._choices("#")):
            raise DataError(f"the schema has several messages, and the bytes do not say which: add one of {names}")
        return self._catalog.select(name)[0].full_name

    def require_message(self, message: str | None, option: str) -> None:
        # A value does not show its message, because two messages can have the same fields.
        if message is None and (names := self._choices("")):
            raise DataError(f"the schema has several messages: set {option} to one of {names}")

    def _choices(self, prefix: str) -> str:
        """Lists the top-level messages. Returns an empty string if there is no choice."""
        messages = self._catalog.root.messages
        names = ", ".join(prefix + message.name for message in messages[:_MAX_LISTED_MESSAGES])
        if len(messages) > _MAX_LISTED_MESSAGES:
            names += f", or of the {len(messages) - _MAX_LISTED_MESSAGES:,} others"
        return names if len(messages) > 1 else ""

    def message(self, name: str | None) -> Message:
        """Returns the declaration with this full or short name (default: the first). Raises DataError."""
        return self._catalog.select(name)[0]

    def message_name(self, data: bytes) -> str:
        """Returns the full name of the message in `data`, which encode() needs to write the same one again."""
        return self._catalog.read_indexes(data)[0].full_name


def _read(text: str, max_length: int) -> File:
    if len(text) > max_length:
        raise SchemaError(f"The schema is longer than {max_length:,} characters: split it into several files")
    stripped = text.strip()
    if not stripped:
        raise SchemaError("The schema is empty")
    digits = stripped.rstrip("=")
    if _BASE64.fullmatch(stripped) and len(digits) % 4 != 1:
        return descriptor_reader.read(base64.b64decode(digits + "=="))
    return parser.parse(text)


def _add_imports(file: File, references: Mapping[str, File]) -> None:
    for path, _ in file.imports:
        if path in references or path in well_known.PATHS:
            file.dependencies[path] = references.get(path) or well_known.load(path)


def _link_without_imports(file: File, references: Mapping[str, File]) -> None:
    """Links a file that lacks an import. Confluent's registry finds types in all well-known and referenced files."""
    _add_imports(file, references)
    candidates = {path: well_known.load(path) for path in sorted(well_known.PATHS)}
    for referenced in linker.imported_files(File(dependencies=dict(references)), is_public_only=False):
        candidates |= referenced.dependencies
    candidates |= references
    linker.link(file, [*candidates.values(), *linker.imported_files(file, is_public_only=True)])
    used = linker.used_types(file)
    for path, candidate in candidates.items():
        if candidate not in file.dependencies.values() and not used.isdisjoint(candidate.symbols.values()):
            file.dependencies[path] = candidate


def _decode_options(file: File) -> None:
    """Decodes the raw options of a descriptor. The file must be linked first, because options can be extensions."""
    budget = wire.Budget()
    pending = [(node, scope) for node, scope in file.nodes() if node.raw_options]
    for node, scope in pending:
        node.options, node.raw_options = options.decode(file, node, scope, budget), b""
    if pending:
        linker.apply_features(file)


@contextmanager
def _explaining_errors(text: str) -> Iterator[None]:
    """Adds the line and the column to errors in `text`."""
    try:
        yield
    except SourceError as error:
        if error.at < 0:
            raise
        line, column = text.count("\n", 0, error.at) + 1, error.at - text.rfind("\n", 0, error.at)
        located = f"Line {line}, column {column}: {error}"
        if isinstance(error, linker.UnknownTypeError):
            raise UnknownType(located, error.name) from None
        raise SchemaError(located) from None
    except DataError as error:
        raise SchemaError(
            f"The schema is neither the text of a .proto file nor a descriptor in base64: {error}"
        ) from None
