"""Decodes and encodes keys and values, for all front ends.

Call these functions in a worker thread, because one value can take a second.

The schema is named in the prefix, or in the header `__key_schema_id` or `__value_schema_id`. A field that cannot be
converted is shown raw, and an unknown Protobuf field by its number. Data with a declared type is read only as that.
A key that names a schema may end with a window of Kafka Streams.
"""

import json
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from pykbroker.text import json_text
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, DataError, Schema, SchemaError
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.framing import (
    AVRO_CONTAINER,
    MAX_LIKELY_ID,
    Frame,
    Headers,
    SchemaKey,
    frame_of,
    framed,
    with_payload,
)
from pykbroker.workbench.serde.type_codecs import INTEGER, LONG, codec_of, container_value
from pykbroker.workbench.serde.type_codecs.windows import (
    SCHEMA_ID,
    WINDOWED,
    Layout,
    layout_of,
    read_windowed,
    with_window,
)

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

# Limits the JSON text of a value, because a few bytes of data can expand to many fields with long names.
MAX_TEXT_BYTES = 64_000_000
# The formats of data without a schema. The others are AVRO, JSON, PROTOBUF, LONG, INTEGER and WINDOWED.
NULL, PLAIN_JSON, TEXT, BINARY = "null", "json", "text", "binary"
_NAMES = {
    AVRO: "Avro",
    JSON: "JSON with a schema",
    PROTOBUF: "Protobuf",
    LONG: "a Long",
    INTEGER: "an Integer",
    WINDOWED: "a windowed key",
}
_MAX_PROBLEM_LENGTH = 400

Lookup = Callable[[SchemaKey], Schema]  # raises ValueError or LookupError
_Read = tuple[Any, str | None]  # like a Reading, which takes longer to create


class Decoded(NamedTuple):
    """A decoded key or value. For TEXT `value` is a string, and for BINARY it is the unchanged bytes.

    `key` is the id or GUID that the data names. `problem` is a sentence that says why a schema could not be applied;
    the format is then BINARY. `message` is the full name of a Protobuf message.

    `type` is the declared type, if there is one. `doubt` is a sentence if the data fits it, but perhaps only by chance.
    """

    value: Any
    format: str
    key: SchemaKey | None = None
    problem: str | None = None
    message: str | None = None
    type: str | None = None
    doubt: str | None = None

    @property
    def has_schema(self) -> bool:
        return self.format in _NAMES

    def as_text(self, max_bytes: int = MAX_TEXT_BYTES, *, is_spaced: bool = False) -> str:
        """Returns a value that was decoded with `as_json`, and is not BINARY, as JSON text. Raises ValueError."""
        dumps = json_text.dumps_plain if self.format in (AVRO, PROTOBUF) else json_text.dumps
        return dumps(self.value, is_spaced=is_spaced, max_bytes=max_bytes).decode()


class _Form(NamedTuple):
    """Reads the payload of a frame into one form of values. Its methods return the value and a doubt."""

    as_json: bool
    is_typed: bool

    def read(self, schema: Schema, payload: bytes) -> _Read:
        return schema.decode_typed(payload) if self.is_typed else schema.decode(payload, as_json=self.as_json), None

    def read_windowed(self, layout: Layout, schema: Schema, payload: bytes) -> _Read:
        (inner, _), window = read_windowed(payload, layout, SCHEMA_ID, partial(self.read, schema))
        return with_window(inner, window, as_json=self.as_json, is_typed=self.is_typed), None

    def read_key(self, schema: Schema, payload: bytes) -> _Read:
        try:
            return self.read(schema, payload)
        except DataError:
            if (layout := layout_of(payload, schema.decode)) is None:
                raise
        doubt = (
            f"The key has {layout.numbers.size} more bytes than its schema reads, and they are taken for a window of "
            f"Kafka Streams. If they are one, use the key type {layout.name}:{SCHEMA_ID}."
        )
        return self.read_windowed(layout, schema, payload)[0], doubt


_AS_PYTHON, _AS_JSON, _TYPED = _Form(False, False), _Form(True, False), _Form(True, True)


def decode(
    data: bytes | None,
    headers: Headers,
    lookup: Lookup,
    *,
    is_key: bool = False,
    as_json: bool = True,
    is_typed: bool = False,
    given: Schema | None = None,
    declared: DataType | None = None,
) -> Decoded:
    """Decodes a key or value. Bad data and unknown schemas give a `problem`, and raise nothing.

    It tries the `declared` type or else the schema that the data contains or names, and then the Avro schema `given`.
    Without any, the data is JSON, text or binary. For `as_json`, see Schema.decode(). `is_typed` selects
    Schema.decode_typed() instead.
    """
    if data is None:
        return Decoded(None, NULL)
    frame = frame_of(data, headers, is_key=is_key)
    result: Decoded | None = None
    form = _TYPED if is_typed else _AS_JSON if as_json else _AS_PYTHON
    if declared is not None and declared.has_schema_id and declared.window:
        result = frame and _by_frame(data, frame, lookup, partial(form.read_windowed, declared.window))
        if result is None:
            problem = f"The bytes do not fit the type {declared.text}: they have no schema id."
            result = Decoded(data, BINARY, problem=problem)
        result = result._replace(type=declared.text)
    elif declared is not None:
        result = _by_type(data, frame, lookup, declared, as_json, is_typed)
    elif frame is not None:
        result = _by_frame(data, frame, lookup, form.read_key if is_key else form.read)
    elif data.startswith(AVRO_CONTAINER):
        result = _attempt(data, AVRO, lambda: (container_value(data, as_json=as_json, is_typed=is_typed), None))
    if given is not None and (result is None or result.problem):
        result = _attempt(data, given.TYPE, lambda: codec_of(given).decode(data, as_json=as_json, is_typed=is_typed))
        if result.problem and frame is not None:
            result = _attempt(data, given.TYPE, lambda: form.read(given, frame.payload))
    return result or without_schema(data, as_json=as_json)


def encode(value: Any, number: int, schema: Schema, *, message: str | None = None) -> bytes:
    """Returns the value with the schema id `number` as its prefix. Raises DataError. See Schema.encode()."""
    return framed(number, schema.encode(value, message=message))


def encode_like(value: Any, original: bytes, headers: Headers, lookup: Lookup, *, is_key: bool = False) -> bytes:
    """Encodes a value with the schema, the framing and the Protobuf message of `original`. Raises ValueError."""
    if (frame := frame_of(original, headers, is_key=is_key)) is None:
        raise DataError("the record names no schema")
    schema = lookup(frame.key)
    return with_payload(original, frame, schema.encode(value, message=_message(schema, frame)))


def parse_json(data: bytes) -> Any:
    """Parses the input of encode(), keeping every digit of its numbers. Raises DataError."""
    try:
        return json_text.loads(data)
    except RecursionError:
        raise DataError("the JSON is nested too deeply") from None
    except ValueError as error:
        raise DataError(f"the value is not JSON: {error}") from None


def _by_frame(data: bytes, frame: Frame, lookup: Lookup, read: Callable[[Schema, bytes], _Read]) -> Decoded | None:
    try:
        schema = lookup(frame.key)
    except (LookupError, ValueError) as error:
        if isinstance(frame.key, str) and not frame.is_in_header:
            # An unknown GUID is not reported, because much binary data starts with the GUID marker (1) by chance.
            return None
        name = f"the {'GUID' if isinstance(frame.key, str) else 'id'} {frame.key}"
        return Decoded(data, BINARY, frame.key, _error_message(f"The schema with {name} is not available", error))
    try:
        value, doubt = read(schema, frame.payload)
    except (DataError, SchemaError) as error:
        return _unreadable(data, schema.TYPE, error, frame.key)
    return Decoded(value, schema.TYPE, frame.key, None, _message(schema, frame), None, doubt)


def _by_type(
    data: bytes, frame: Frame | None, lookup: Lookup, declared: DataType, as_json: bool, is_typed: bool
) -> Decoded:
    misfit = f"The bytes do not fit the type {declared.text}"
    if frame and frame.is_in_header:
        return Decoded(data, BINARY, problem=f"{misfit}: a header gives them a schema id.", type=declared.text)
    try:
        codec = declared.codec()
        value, doubt = codec.decode(data, as_json=as_json, is_typed=is_typed)
    except SchemaError as error:
        return Decoded(data, BINARY, problem=_error_message("The bytes are not read", error), type=declared.text)
    except DataError as error:
        problem = _error_message(misfit, error)
        if frame and isinstance(frame.key, int) and 0 < frame.key < MAX_LIKELY_ID:
            problem += f" They start like a record with the schema id {frame.key}."
        return Decoded(data, BINARY, problem=problem, type=declared.text)
    if frame and frame.key and _fits_frame(frame, lookup):
        doubt = f"The bytes are read as {declared.text}, but are also a valid record with the schema id {frame.key}."
    return Decoded(value, codec.format, message=codec.message, type=declared.text, doubt=doubt)


def _fits_frame(frame: Frame, lookup: Lookup) -> bool:
    try:
        lookup(frame.key).decode(frame.payload)
    except (LookupError, ValueError):
        return False
    return True


def _message(schema: Schema, frame: Frame) -> str | None:
    return cast("ProtobufSchema", schema).message_name(frame.payload) if schema.TYPE == PROTOBUF else None


def _attempt(data: bytes, schema_type: str, read: Callable[[], _Read]) -> Decoded:
    try:
        value, doubt = read()
        return Decoded(value, schema_type, doubt=doubt)
    except (DataError, SchemaError) as error:
        return _unreadable(data, schema_type, error)


def _unreadable(data: bytes, schema_type: str, error: Exception, key: SchemaKey | None = None) -> Decoded:
    return Decoded(data, BINARY, key, _error_message(f"The bytes cannot be read as {_NAMES[schema_type]}", error))


def _error_message(start: str, error: Exception) -> str:
    return f"{start}: {str(error)[:_MAX_PROBLEM_LENGTH].rstrip('.')}."


def without_schema(data: bytes, *, as_json: bool = True) -> Decoded:
    """Returns the data as JSON, or else as text, or else as binary."""
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return Decoded(data, BINARY)
    if "\0" in text:  # Text with a zero byte is not parsed, because the JSON parser would take it for UTF-16.
        return Decoded(text, TEXT)
    try:
        return Decoded(json_text.loads(data) if as_json else json.loads(data), PLAIN_JSON)
    except (ValueError, RecursionError):
        return Decoded(text, TEXT)
