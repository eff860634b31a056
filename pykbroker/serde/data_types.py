"""The types of keys and values that have no schema id, as users declare them for all front ends.

  long, integer           Java's LongSerializer and IntegerSerializer
  FILE.avsc, FILE.proto   Avro or Protobuf by a file
  subject:NAME            the same by the latest version of a subject
  none                    no type

A Protobuf schema with several messages needs one of them after a #, as in `shop.proto#Order`.
"""

import re
from functools import lru_cache
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple, cast

from pykbroker.schemas.base import AVRO, JSON, PROTOBUF, DataError, Schema, SchemaError
from pykbroker.schemas.formats import schema_class
from pykbroker.serde.schema_cache import SchemaTexts

if TYPE_CHECKING:
    from pykbroker.schemas.protobuf.schema import ProtobufSchema

FORMS: Final = "long, integer, FILE.avsc, FILE.proto[#MESSAGE], subject:NAME[#MESSAGE] or none"
LONG, INTEGER = "Long", "Integer"  # formats, like AVRO and PROTOBUF
_NUMBERS: Final = {"long": LONG, "integer": INTEGER, "int": INTEGER}
_SIZES: Final = {LONG: 8, INTEGER: 4}
_SUBJECT: Final = "subject:"
_DIGITS: Final = re.compile(r"-?[0-9]{1,30}")


class DataType(NamedTuple):
    """`text` is the user's spelling. `name` is a number's format, a path or a subject.

    A file or a subject needs `texts`, whose first schema is its own, before codec() works.
    """

    text: str
    kind: Literal["number", "file", "subject"]
    name: str
    message: str | None = None
    texts: SchemaTexts = SchemaTexts()

    def codec(self) -> "Codec":
        """Returns the encoder and decoder. Raises SchemaError."""
        return _codec_of(self)

    def encode(self, value: Any, role: str) -> bytes:
        """Returns the bytes. `role` is "key" or "value", for the message. Raises ValueError."""
        try:
            return self.codec().encode(value)
        except DataError as error:
            raise DataError(f"the {role} does not fit the type {self.text}: {error}") from None


class TopicTypes(NamedTuple):
    key: DataType | None = None
    value: DataType | None = None

    def of(self, *, is_key: bool) -> DataType | None:
        return self.key if is_key else self.value


NO_TYPES: Final = TopicTypes()


def parse_type(text: str) -> DataType | None:
    """Returns the type without its schema, or None for `none`. Raises ValueError."""
    if text.lower() == "none":
        return None
    if text.lower() in _NUMBERS:
        return DataType(text, "number", _NUMBERS[text.lower()])
    match = re.fullmatch(r"(.+)#([\w.]+)", text)
    name, message = match.groups() if match else (text, None)
    if name.startswith(_SUBJECT) and name != _SUBJECT:
        return DataType(text, "subject", name.removeprefix(_SUBJECT), message)
    if name.lower().endswith((".avsc", ".proto")) and "\0" not in name:
        return DataType(text, "file", name, message)
    raise ValueError(f"{text!r:.80} is not a type: use {FORMS}")


class Codec:
    """Encodes and decodes the values of one type. Raises ValueError."""

    def __init__(self, schema: Schema, message: str | None = None) -> None:
        if schema.TYPE == JSON:
            raise SchemaError("it is a JSON Schema, and plain JSON needs no type")
        if schema.TYPE == PROTOBUF:
            message = cast("ProtobufSchema", schema).chosen_message(message)
        elif message is not None:
            raise SchemaError(f"it is Avro, which has no messages: leave out #{message}")
        self.schema, self.message, self.format = schema, message, schema.TYPE

    def encode(self, value: Any) -> bytes:
        return self.schema.encode_bare(value, message=self.message)

    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Any:
        return self.schema.decode_bare(data, message=self.message, as_json=as_json, is_typed=is_typed)


class _NumberCodec(Codec):
    """A signed big-endian number. Avro's type with the same range checks the values, and converts CSV cells."""

    def __init__(self, name: str) -> None:
        super().__init__(schema_class(AVRO).parse('"long"' if name == LONG else '"int"', {}))
        self.format, self._size = name, _SIZES[name]

    def encode(self, value: Any) -> bytes:
        if isinstance(value, str) and _DIGITS.fullmatch(value):  # JavaScript has no exact number for most longs
            value = int(value)
        return int(self.schema.decode(self.schema.encode(value))).to_bytes(self._size, signed=True)

    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Any:
        if len(data) != self._size:
            raise DataError(f"their length is {len(data):,}, not {self._size}")
        return int.from_bytes(data, signed=True)


@lru_cache(maxsize=64)
def _codec_of(declared: DataType) -> Codec:
    if declared.kind == "number":
        return _NumberCodec(declared.name)
    try:
        if not (texts := declared.texts).schemas:
            raise SchemaError(texts.problem or "its schema was not read")
        return Codec(texts.cache().schema(texts.schemas[0][0]), declared.message)
    except (SchemaError, DataError) as error:
        raise SchemaError(f"the type {declared.text} cannot be used: {error}") from None
