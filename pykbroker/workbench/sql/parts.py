"""Decodes the keys or the values of one topic, whose records may have many schemas."""

from collections.abc import Hashable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from pykbroker.text import json_text
from pykbroker.workbench.schemas.base import AVRO, JSON, PROTOBUF, DataError, Schema, SchemaError
from pykbroker.workbench.serde.decoding import Decoded, decode, without_schema
from pykbroker.workbench.serde.framing import FRAME_BYTES, Headers, SchemaKey, frame_of
from pykbroker.workbench.sql import types
from pykbroker.workbench.sql.model import Source
from pykbroker.workbench.sql.schema_types import declared_type, type_of, windowed

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

_MAX_UNKNOWN_IDS: Final = 100  # binary data may look like any number of schema ids, and each costs a request

_Writer = tuple[SchemaKey | None, str | None]  # a schema's id or GUID, and its message


class Part:
    """Call noted() for all data, then combine(), and then typed() for each.

    `type` stays None if no data has a schema or a declared type. `doubt` is the first one of decoding.
    """

    def __init__(self, source: Source, topic: str, *, is_key: bool) -> None:
        self.type: types.Type | None = None
        self.doubt: str | None = None
        self.declared = declared = source.types(topic).of(is_key=is_key)
        self._source, self._is_key = source, is_key
        self._subject = f"{topic}-{'key' if is_key else 'value'}"
        self._decode = partial(decode, lookup=self._schema, is_key=is_key, declared=declared)
        self._schemas: dict[SchemaKey, Schema] = {}
        self._unknown: dict[SchemaKey, str] = {}  # with the reason
        self._writers: dict[_Writer, types.Type] = {}  # in the order of their first records
        self._names: dict[SchemaKey, tuple[str, ...]] = {}  # of the type that each of them declares first
        self._prefixes: dict[bytes, tuple[Schema, _Writer]] = {}
        self._prefix_bytes = FRAME_BYTES
        self.properties: dict[str, None] = {}  # those that JSON Schemas declare
        self._converters: dict[_Writer, types.Converter] = {}
        if declared and not declared.has_schema_id:
            try:
                self._writers[None, declared.codec().message] = declared_type(declared)
            except SchemaError:
                self._writers[None, None] = types.TEXT  # decoding reports the error for each record

    def noted(self, data: bytes | None, headers: Headers) -> bytes | None:
        """Notes the data's schema, and returns the data. That of a JSON Schema is returned as plain JSON."""
        declared = self.declared
        if (declared and not declared.has_schema_id) or not (frame := frame_of(data, headers, is_key=self._is_key)):
            return data
        try:
            schema = self._schema(frame.key)
            if schema.TYPE == JSON and not declared:
                return json_text.to_bytes(json_text.loads(frame.payload)) if self._is_key else frame.payload
            message = cast("ProtobufSchema", schema).message_name(frame.payload) if schema.TYPE == PROTOBUF else None
        except LookupError, ValueError, RecursionError:
            return data  # decoding reports it
        # Other binary data may name a schema by chance, so a schema counts once it has decoded something.
        if (frame.key, message) not in self._writers and self._decode(data, headers, as_json=False).has_schema:
            own = types.JSON if schema.TYPE == JSON else type_of(schema, message)
            if not (declared or frame.is_in_header or isinstance(frame.key, str)) and data:
                self._note_prefix(data, schema, (frame.key, message))
            self._names[frame.key] = tuple(schema.names()[:1])
            self._writers[frame.key, message] = windowed(own, declared and declared.window)
        return data

    def _note_prefix(self, data: bytes, schema: Schema, writer: _Writer) -> None:
        """Lets most data skip the search for its schema. In Protobuf, a zero byte selects the first message."""
        if schema.TYPE == AVRO or data[FRAME_BYTES] == 0:
            self._prefix_bytes = FRAME_BYTES + (schema.TYPE == PROTOBUF)
            self._prefixes[data[: self._prefix_bytes]] = schema, writer

    def may_have_new_schema(self, values: Sequence[bytes]) -> bool:
        """Returns whether values without a header for their schema need noted(). A schema id starts with 0 or 1."""
        return min(values) < b"\2" and not {value[: self._prefix_bytes] for value in values} <= self._prefixes.keys()

    def note_latest_schema(self) -> None:
        """Takes the type from the subject, for a topic without records."""
        if not self.declared and (schema := self._source.latest_schema(self._subject)):
            try:
                self._writers[None, None] = type_of(schema, None)
            except DataError:
                return  # it is a Protobuf schema without a message

    def combine(self, choose: types.Choose = types.all_fields) -> None:
        writers = sorted(self._writers, key=self._age)[::-1] if len(self._writers) > 1 else list(self._writers)
        if writers:
            self.type, converters = types.combine([self._writers[writer] for writer in writers], choose)
            self._converters = dict(zip(writers, converters, strict=True))

    def _age(self, writer: _Writer) -> tuple[int, int]:
        """Orders schemas by their version in the topic's subject, by their id, or else by their first records."""
        key = writer[0]
        return (self._source.version(self._subject, key), key) if isinstance(key, int) else (0, 0)

    def identity(self, key: bytes, headers: Headers) -> Hashable:
        """Returns what makes two keys the same. A new version of a key's schema changes the id in its bytes."""
        if (key >= b"\2" and not headers) or (plain := self.noted(key, headers)) is None:
            return key
        if plain is key and (frame := frame_of(key, headers, is_key=True)) and frame.key in self._names:
            return self._names[frame.key], frame.payload
        return plain

    def decoded(self, data: bytes, headers: Headers, *, as_json: bool = False) -> Decoded:
        """Raises DataError."""
        decoded = self._decode(data, headers, as_json=as_json)
        if decoded.problem:
            raise DataError(decoded.problem)
        if decoded.doubt and not self.declared:  # a window was guessed
            raise DataError(decoded.doubt)
        self.doubt = self.doubt or decoded.doubt
        return without_schema(data, as_json=as_json) if decoded.format == JSON and not self.declared else decoded

    def typed(self, data: bytes, headers: Headers) -> Any:
        """Returns the value that DuckDB casts to `type`. Raises DataError."""
        value, writer = self._read(data, headers)
        try:
            convert = self._converters[writer]
        except KeyError:
            raise DataError("It has no schema id, unlike the others.") from None
        return convert(value) if convert and value is not None else value

    def _read(self, data: bytes, headers: Headers) -> tuple[Any, _Writer]:
        if not headers and (known := self._prefixes.get(data[: self._prefix_bytes])):
            try:
                return known[0].decode(data[FRAME_BYTES:]), known[1]
            except DataError:
                pass  # decoded() gives the whole message
        decoded = self.decoded(data, headers)
        return decoded.value, (decoded.key, decoded.message)

    def _schema(self, key: SchemaKey) -> Schema:
        if (schema := self._schemas.get(key)) is not None:
            return schema
        if key not in self._unknown and len(self._unknown) < _MAX_UNKNOWN_IDS and key != 0:
            try:
                schema = self._schemas[key] = self._source.schema(self._subject, key)
            except (LookupError, ValueError) as error:
                self._unknown[key] = str(error)
            else:
                if schema.TYPE == JSON and isinstance(declared := type_of(schema, None), types.Struct):
                    self.properties |= {field.name: None for field in declared.fields}
                return schema
        raise LookupError(self._unknown.get(key, "the data seems to have another binary format"))
