"""AvroSchema, the Avro implementation of Schema."""

from collections.abc import Collection, Mapping
from functools import cached_property
from typing import Any, Self

from pykbroker.workbench.schemas.avro import columns, compatibility, encoder, readings, single_object
from pykbroker.workbench.schemas.avro.decoder import Decoder
from pykbroker.workbench.schemas.avro.json_decoder import JsonDecoder, StandardDecoder
from pykbroker.workbench.schemas.avro.model import Named, Node, shorten
from pykbroker.workbench.schemas.avro.parser import Parser
from pykbroker.workbench.schemas.avro.printer import definition, schema_text
from pykbroker.workbench.schemas.avro.scalars import Form, bytes_of
from pykbroker.workbench.schemas.avro.typed_decoder import TypedDecoder
from pykbroker.workbench.schemas.base import AVRO, MAX_REFERENCE_DEPTH, DataError, Incompatibility, Schema, SchemaError
from pykbroker.workbench.schemas.columns import Columns


class AvroSchema(Schema):
    """An Avro schema. `root` is its type, and `types` has its named types and those of its references."""

    TYPE = AVRO

    def __init__(self, root: Node, declared: dict[str, Named], imported: dict[str, Named], depth: int) -> None:
        self.root = root
        self.types = imported | declared
        self.reference_depth = depth
        self._declared = list(declared)
        self._imported = imported.keys() - declared.keys()
        self.text = schema_text(root, self.types, self._imported)

    @classmethod
    def parse(cls, text: str, references: Mapping[str, Schema], *, is_new: bool = True) -> Self:
        imported: dict[str, Named] = {}
        depth = 0
        for name, reference in references.items():
            if not isinstance(reference, AvroSchema):
                raise SchemaError(f"The reference {shorten(name)} is a {reference.TYPE} schema. Refer to an Avro one.")
            depth = max(depth, reference.reference_depth + 1)
            for full_name, named in reference.types.items():
                earlier = imported.setdefault(full_name, named)
                if is_new and earlier is not named and definition(earlier) != definition(named):
                    raise SchemaError(
                        f"Can't redefine: {shorten(full_name)}. The references define it in two ways. "
                        "Refer to versions that agree."
                    )
        if depth > MAX_REFERENCE_DEPTH:
            raise SchemaError(f"The chain of references has more than {MAX_REFERENCE_DEPTH} schemas. Shorten it.")
        parser = Parser(text, imported, is_new=is_new)
        schema = cls(parser.parse(), parser.declared, imported, depth)
        if is_new and (parser.has_forward_names or len(schema.text) > len(text)):
            # Check that the canonical text parses too. It is what gets stored, and it can be deeper or longer than
            # `text`.
            Parser(schema.text, imported, is_new=False)
        return schema

    @classmethod
    def imports(cls, text: str) -> list[str]:
        return Parser(text, {}, is_new=False).undefined_names()

    def names(self) -> list[str]:
        return list(self._declared)

    def normalized(self) -> str:
        return schema_text(self.root, self.types, self._imported, normalize=True)

    def formatted(self, form: str | None) -> str:
        return schema_text(self.root, self.types) if form and form.lower() == "resolved" else self.text

    def incompatibilities(self, writer: Self, *, is_lenient: bool = False) -> list[Incompatibility]:
        return compatibility.incompatibilities(self.root, writer.root)

    def hazards(self, previous: Self) -> list[str]:
        return compatibility.hazards(self.root, previous.root)

    def encode(self, value: Any, *, message: str | None = None) -> bytes:
        if message is not None:
            raise DataError("only a Protobuf schema has messages; do not select one for an Avro schema")
        return (bytes_of if self._is_plain_bytes else encoder.encode)(self.root, value, Form.VALUE)

    def columns(self, header: Collection[str], *, message: str | None = None) -> Columns:
        return columns.columns(self.root, header)

    def decode(self, data: bytes, *, as_json: bool = False) -> Any:
        return self._read(JsonDecoder(data) if as_json else Decoder(data), data)

    def decode_typed(self, data: bytes) -> Any:
        return self._read(TypedDecoder(data), data)

    def encode_standard(self, value: Any, *, message: str | None = None) -> bytes:
        return (bytes_of if self.root.kind == "bytes" else encoder.encode)(self.root, value, Form.STANDARD)

    def decode_standard(self, data: bytes, *, keeps_names: bool = False) -> Any:
        return str(data, "latin-1") if self.root.kind == "bytes" else StandardDecoder(data).read_all(self.root)

    def encode_bare(self, value: Any, *, message: str | None = None) -> bytes:
        """Encodes plain Avro. Unlike in Confluent's payload, a value of the schema "bytes" starts with its length."""
        return encoder.encode(self.root, value, Form.VALUE)

    def decode_bare(self, data: bytes, *, message: str | None = None, as_json: bool, is_typed: bool) -> Any:
        return (TypedDecoder if is_typed else JsonDecoder if as_json else Decoder)(data).read_all(self.root)

    split_single_object = staticmethod(single_object.split)

    @cached_property
    def single_object_header(self) -> bytes:
        """Returns the bytes that precede this schema's values in the single-object encoding."""
        return single_object.header_of(self.root)

    def always_agrees(self, other: Self) -> bool:
        """Returns true only if no plain bytes have one value with this schema and another with `other`."""
        return readings.always_agree(self.root, other.root)

    def differing_field(self, other: Self, data: bytes) -> str | None:
        """Returns the path at which the two schemas read plain bytes differently, or None. Raises DataError."""
        theirs = JsonDecoder(data).read_all(other.root)
        return readings.differing_field(JsonDecoder(data).read_all(self.root), theirs)

    def _read(self, decoder: Decoder, data: bytes) -> Any:
        if not self._is_plain_bytes:
            try:
                return decoder.read_all(self.root)
            except DataError:
                # Java's serializer writes a top-level decimal without its length, and Python's writes it with its
                # length. So data for a "bytes" type that fails to decode is read again as having no length.
                if self.root.kind != "bytes":
                    raise
        convert = decoder.converter(self.root)
        return convert(bytes(data)) if convert else bytes(data)

    @cached_property
    def _is_plain_bytes(self) -> bool:
        """Returns whether the schema is "bytes", whose values Confluent's serializers write without a length."""
        return self.root.kind == "bytes" and self.root.logical is None
