"""Encodes and decodes data without a schema id, and says when its bytes have a second reading.

Avro may be plain, in the single-object encoding, or a container file. Protobuf must have no length prefix.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from pykbroker.text import words
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, DataError, Schema, SchemaError
from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde.framing import AVRO_CONTAINER

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.avro.schema import AvroSchema
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

LONG, INTEGER = "Long", "Integer"  # formats, like AVRO and PROTOBUF
_SIZES: Final = {LONG: 8, INTEGER: 4}
_DIGITS: Final = re.compile(r"-?[0-9]{1,30}")


class Reading(NamedTuple):
    """`doubt` is a sentence if the bytes may mean something else."""

    value: Any
    doubt: str | None = None


class History(NamedTuple):
    """The other versions of a subject whose latest version is `number`. `problem` says why some are missing."""

    subject: str
    number: int
    others: Mapping[int, Schema]
    problem: str | None = None


class Codec:
    """Encodes and decodes the values of one type. Raises ValueError."""

    def __init__(self, schema: Schema, message: str | None = None) -> None:
        self.schema, self.message, self.format = schema, message, schema.TYPE

    def encode(self, value: Any, like: bytes = b"") -> bytes:
        """Returns the bytes. `like` is a stored value whose framing they get."""
        return self.schema.encode_bare(value, message=self.message)

    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Reading:
        return Reading(self.schema.decode_bare(data, message=self.message, as_json=as_json, is_typed=is_typed))


def codec_of(schema: Schema, message: str | None = None, history: History | None = None) -> Codec:
    """Returns the codec of an Avro schema or a Protobuf message. Raises ValueError."""
    if schema.TYPE == JSON:
        raise SchemaError("it is a JSON Schema, and plain JSON needs no type")
    if schema.TYPE == PROTOBUF:
        return _ProtobufCodec(schema, cast("ProtobufSchema", schema).chosen_message(message))
    if message is not None:
        raise SchemaError(f"it is Avro, which has no messages: leave out #{message}")
    return _AvroCodec(cast("AvroSchema", schema), history)


def container_value(data: bytes, *, as_json: bool, is_typed: bool) -> Any:
    """Returns the only value of an Avro container file, or else the list of its values. Raises DataError."""
    from pykbroker.workbench.schemas.avro.container import read_container

    items = read_container(data, as_json=as_json, is_typed=is_typed)
    return items[0] if len(items) == 1 else items


class NumberCodec(Codec):
    """A signed big-endian number. Avro's type with the same range checks the values, and converts CSV cells."""

    def __init__(self, name: str) -> None:
        super().__init__(schema_class(AVRO).parse('"long"' if name == LONG else '"int"', {}))
        self.format, self._size = name, _SIZES[name]

    def encode(self, value: Any, like: bytes = b"") -> bytes:
        if isinstance(value, str) and _DIGITS.fullmatch(value):  # JavaScript has no exact number for most longs
            value = int(value)
        return int(self.schema.decode(self.schema.encode(value))).to_bytes(self._size, signed=True)

    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Reading:
        if len(data) != self._size:
            raise DataError(f"their length is {len(data):,}, not {self._size}")
        return Reading(int.from_bytes(data, signed=True))


class _ProtobufCodec(Codec):
    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Reading:
        prefix = cast("ProtobufSchema", self.schema).length_prefix_in(data, self.message)
        if prefix == "likely":
            raise DataError("they fit only after a length prefix, so they seem to be length-delimited Protobuf")
        value = super().decode(data, as_json=as_json, is_typed=is_typed).value
        if prefix == "possible":
            return Reading(value, f"The bytes are read as a plain {self.message}, but also fit after a length prefix.")
        if isinstance(value, dict) and (numbers := list(filter(str.isdigit, value))):
            lacks = f"which {self.message} lacks or defines with another type"
            return Reading(value, f"The bytes have a field {numbers[0]}, {lacks}.")
        return Reading(value)


class _AvroCodec(Codec):
    """A framing counts only if it is proven: by its fingerprint, or by a whole valid container."""

    schema: AvroSchema

    def __init__(self, schema: AvroSchema, history: History | None) -> None:
        super().__init__(schema)
        self._history = history
        versions = history.others.items() if history else ()
        self._others = {number: cast("AvroSchema", other) for number, other in versions if other.TYPE == AVRO}

    def encode(self, value: Any, like: bytes = b"") -> bytes:
        if like.startswith(AVRO_CONTAINER) and not _fits(self.schema, like):
            raise DataError("an Avro container file cannot be written")
        header, _ = self.schema.split_single_object(like)
        writer = self._writer(header)
        return header + writer.encode_bare(value) if writer else super().encode(value)

    def decode(self, data: bytes, *, as_json: bool, is_typed: bool) -> Reading:
        header, payload = self.schema.split_single_object(data)
        if writer := self._writer(header):
            value = writer.decode_bare(payload, as_json=as_json, is_typed=is_typed)
            return Reading(value, self._other_reading(payload, header) if writer is self.schema else None)
        framing_error = None
        if data.startswith(AVRO_CONTAINER):
            try:
                return Reading(container_value(data, as_json=as_json, is_typed=is_typed))
            except DataError as error:
                framing_error = DataError(f"they start like an Avro container file, but {error}")
        try:
            value = self.schema.decode_bare(data, as_json=as_json, is_typed=is_typed)
        except DataError as error:
            raise framing_error or self._misfit(data, header, error) from None
        if header and _fits(self.schema, payload):
            return Reading(
                value, "The bytes are read as plain Avro, but also fit as a single object of another schema."
            )
        return Reading(value, self._other_reading(data))

    @cached_property
    def _rivals(self) -> dict[int, AvroSchema]:
        """Returns the versions that can read a value differently. Most cannot, and then cost nothing per record."""
        return {number: other for number, other in self._others.items() if not self.schema.always_agrees(other)}

    def _writer(self, header: bytes) -> AvroSchema | None:
        """Returns the version whose single objects start with `header`."""
        if not header:
            return None
        return next(
            (each for each in (self.schema, *self._others.values()) if each.single_object_header == header), None
        )

    def _misfit(self, data: bytes, header: bytes, error: DataError) -> DataError:
        if numbers := [number for number, other in self._others.items() if _fits(other, data)]:
            return DataError(f"{error}. They fit {_versions(numbers)} of the subject: {self._advice(numbers)}")
        if header:
            theirs, own = header[2:].hex(), self.schema.single_object_header[2:].hex()
            return DataError(
                f"they are in Avro's single-object encoding, and another schema wrote them: its fingerprint is {theirs}"
                f", not {own}"
            )
        return error

    def _other_reading(self, data: bytes, header: bytes = b"") -> str | None:
        """Raises SchemaError if another version reads the bytes differently. Returns a doubt if that is unknown.

        Versions with the same `header` can still differ in their logical types.
        """
        if self._history is None:
            return None
        fields: dict[int, str] = {}
        for number, other in self._rivals.items():
            if header and other.single_object_header != header:
                continue
            with suppress(DataError):  # that version has not written the bytes
                if (field := self.schema.differing_field(other, data)) is not None:
                    fields[number] = field
        subject, latest, _, problem = self._history
        if fields:
            part = f"the field {words.name(field)}" if (field := fields[max(fields)]) else "the value"
            raise SchemaError(
                f"they fit {_versions([*fields, latest])} of {words.name(subject)}, which read {part} differently. "
                f"To choose, {self._advice(fields)} or subject@{latest}:{subject}"
            )
        used = f"The bytes are read with version {latest} of {words.name(subject)}"
        return problem and f"{used}, and other versions may read them differently: {words.ended(problem)}"

    def _advice(self, numbers: Iterable[int]) -> str:
        assert self._history is not None
        return f"use a type such as subject@{max(numbers)}:{self._history.subject}"


def _versions(numbers: Collection[int]) -> str:
    return f"version{'s' * (len(numbers) > 1)} {words.listed([str(number) for number in sorted(numbers)])}"


def _fits(schema: Schema, data: bytes) -> bool:
    try:
        schema.decode_bare(data, as_json=False, is_typed=False)
    except DataError:
        return False
    return True
