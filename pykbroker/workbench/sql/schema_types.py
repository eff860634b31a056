"""The types of Avro, Protobuf and declared types, for the values that decoding returns without `as_json`."""

import json
from contextlib import suppress
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import TYPE_CHECKING, Any, Final, cast

from pykbroker.workbench.schemas.base import AVRO, DataError, Schema
from pykbroker.workbench.schemas.base import JSON as JSON_SCHEMA
from pykbroker.workbench.serde.data_types import DataType
from pykbroker.workbench.serde.type_codecs import Codec
from pykbroker.workbench.serde.type_codecs.windows import STRING, Layout, WindowCodec
from pykbroker.workbench.sql.types import JSON, TEXT, DecimalType, Field, ListOf, MapOf, Scalar, Struct, Type, Union

if TYPE_CHECKING:
    from pykbroker.workbench.schemas.avro import model as avro
    from pykbroker.workbench.schemas.avro.schema import AvroSchema
    from pykbroker.workbench.schemas.protobuf import tree as protobuf
    from pykbroker.workbench.schemas.protobuf.schema import ProtobufSchema

# Types that refer to each other can have any number of paths. Structs below the deepest level that fits are JSON.
_DEPTHS, _MAX_FIELDS = (16, 4, 2), 10_000
_ESCAPES: Final = [f"\\x{byte:02X}" for byte in range(256)]


def _time(value: Any) -> str:
    if isinstance(value, int):  # it is outside the years 1 to 9999, as Long.MAX_VALUE is for "never"
        return "infinity" if value > 0 else "-infinity"
    if isinstance(value, str):  # it has nanoseconds
        return f"{value[:-4]}Z"
    return _iso(value)


def _iso(value: Any) -> str:
    if not isinstance(value, date | time):
        raise DataError("a time is out of range")
    return value.isoformat()


def _nanos(value: int) -> str:
    return (_EPOCH + timedelta(microseconds=value // 1000)).isoformat()


def _duration(value: Any) -> str:
    if isinstance(value, str):  # it has nanoseconds
        return f"{int(Decimal(value[:-1]).scaleb(6))} microseconds"
    if not isinstance(value, timedelta):
        raise DataError("a duration is out of range")
    return f"{value // timedelta(microseconds=1)} microseconds"


_EPOCH: Final = datetime(1970, 1, 1)
_INSTANT, _INTEGER, _BIGINT = Scalar("TIMESTAMPTZ", _time), Scalar("INTEGER"), Scalar("BIGINT")
_BOOLEAN, _FLOAT, _DOUBLE = Scalar("BOOLEAN"), Scalar("FLOAT"), Scalar("DOUBLE")
_BLOB: Final = Scalar("BLOB", lambda data: "".join(map(_ESCAPES.__getitem__, data)))
_AVRO: Final[dict[str, Type]] = {
    "null": Union([]),
    "boolean": _BOOLEAN,
    "int": _INTEGER,
    "long": _BIGINT,
    "float": _FLOAT,
    "double": _DOUBLE,
    **dict.fromkeys(("string", "enum", "uuid"), TEXT),
    **dict.fromkeys(("bytes", "fixed"), _BLOB),
    "date": Scalar("DATE", _time),
    **dict.fromkeys(("time-millis", "time-micros"), Scalar("TIME", _iso)),
    **dict.fromkeys(("timestamp-millis", "timestamp-micros"), _INSTANT),
    **dict.fromkeys(("local-timestamp-millis", "local-timestamp-micros"), Scalar("TIMESTAMP", _time)),
    "timestamp-nanos": Scalar("TIMESTAMPTZ", _nanos),
    "local-timestamp-nanos": Scalar("TIMESTAMP", _nanos),
}
_PROTOBUF: Final = {
    "bool": _BOOLEAN,
    "float": _FLOAT,
    "double": _DOUBLE,
    "string": TEXT,
    "bytes": _BLOB,
    **dict.fromkeys(("int32", "sint32", "sfixed32"), _INTEGER),
    **dict.fromkeys(("int64", "sint64", "sfixed64", "uint32", "fixed32"), _BIGINT),
    **dict.fromkeys(("uint64", "fixed64"), Scalar("HUGEINT")),
}
_PROTOBUF_ZEROS: Final = {"string": "", "bytes": b"", "bool": False}
_PROTOBUF_FORMS: Final[dict[str, Type]] = {
    "Timestamp": _INSTANT,
    "Duration": Scalar("INTERVAL", _duration),
    "Decimal": DecimalType(),
    "FieldMask": TEXT,
    **dict.fromkeys(("Struct", "Value", "ListValue", "Any"), JSON),
}
_JSON_SCHEMA: Final = {"string": TEXT, "integer": _BIGINT, "number": _DOUBLE, "boolean": _BOOLEAN}


def type_of(schema: Schema, message: str | None) -> Type:
    """Returns the type of a schema's values. That of a JSON Schema has only its outermost properties."""
    if schema.TYPE == JSON_SCHEMA:
        return _json_schema(json.loads(schema.text))
    for depth in (*_DEPTHS, 1):
        walk = _Walk(depth)
        if schema.TYPE == AVRO:
            result = walk.avro(cast("AvroSchema", schema).root, ())
        else:
            result = walk.message(cast("ProtobufSchema", schema).message(message), ())
        if walk.fields <= _MAX_FIELDS:
            break
    return result


def declared_type(declared: DataType) -> Type:
    """Returns the type of a declared type whose values name no schema. Raises SchemaError."""
    codec = declared.codec()
    inner = codec.inner if isinstance(codec, WindowCodec) else codec
    own = type_of(inner.schema, inner.message) if isinstance(inner, Codec) else TEXT if inner == STRING else JSON
    return windowed(own, declared.window)


def windowed(key: Type, layout: Layout | None) -> Type:
    if layout is None:
        return key
    numbers = {name: _INTEGER if name == "sequence" else _INSTANT for name in layout.fields}
    return Struct("", [Field(name, own, (name,)) for name, own in {"key": key, **numbers}.items()])


def _json_schema(document: Any) -> Type:
    properties = document.get("properties") if isinstance(document, dict) else None
    if not isinstance(properties, dict):
        return TEXT
    kinds = {name: own.get("type") if isinstance(own, dict) else None for name, own in properties.items()}
    return Struct("", [Field(name, _JSON_SCHEMA.get(str(kind), JSON), (name,)) for name, kind in kinds.items()])


class _Walk:
    """`path` has the structs around a type. One that contains itself is JSON from there on."""

    def __init__(self, max_depth: int) -> None:
        self._max_depth = max_depth
        self.fields = 0

    def _enters(self, struct: Any, path: tuple[object, ...]) -> bool:
        if struct in path or len(path) >= self._max_depth or self.fields > _MAX_FIELDS:
            return False
        self.fields += len(struct.fields)
        return True

    def avro(self, node: avro.Node, path: tuple[object, ...]) -> Type:
        from pykbroker.workbench.schemas.avro.model import Collection, RecordSchema
        from pykbroker.workbench.schemas.avro.model import Union as AvroUnion

        if isinstance(node, AvroUnion):
            return Union([self.avro(branch, path) for branch in node.branches if branch.kind != "null"])
        if isinstance(node, Collection):
            return (MapOf if node.kind == "map" else ListOf)(self.avro(node.item, path))
        if isinstance(node, RecordSchema):
            if not self._enters(node, path):
                return JSON
            fields = [
                Field(name, self.avro(field.type, (*path, node)), (name, *field.aliases), _avro_default(field))
                for name, field in node.fields.items()
            ]
            return Struct(node.name, fields)
        if node.logical and node.logical.name == "decimal":
            return DecimalType(node.logical.precision - node.logical.scale, node.logical.scale)
        return _AVRO.get(node.logical.name if node.logical else "", _AVRO[node.kind])

    def message(self, message: protobuf.Message, path: tuple[object, ...]) -> Type:
        from pykbroker.workbench.schemas.protobuf.special_types import Forms

        if form := Forms()[message]:
            return _PROTOBUF_FORMS[form] if form in _PROTOBUF_FORMS else _PROTOBUF[message.fields[0].type_name]
        if not self._enters(message, path):
            return JSON
        return Struct(message.full_name, [self._field(field, (*path, message)) for field in message.fields])

    def _field(self, field: protobuf.Field, path: tuple[object, ...]) -> Field:
        from pykbroker.workbench.schemas.protobuf.tree import Enum, Message

        own: Type
        zero: Any
        if field.entry:
            key, value = field.entry.by_number.values()
            own, zero = MapOf(self._field(value, path).type, _PROTOBUF[key.type_name].name), {}
            return Field(field.name, own, (field.number,), zero)
        if isinstance(field.target, Message):
            own, zero = self.message(field.target, path), None
        elif isinstance(field.target, Enum):
            own, zero = TEXT, field.target.values[0].name
        else:
            own, zero = _PROTOBUF[field.type_name], _PROTOBUF_ZEROS.get(field.type_name, 0)
        if field.is_repeated:
            return Field(field.name, ListOf(own), (field.number,), [])
        return Field(field.name, own, (field.number,), None if field.has_presence else zero)


def _avro_default(field: avro.Field) -> Any:
    from pykbroker.workbench.schemas.avro import decoder, encoder, model, scalars

    if field.default is not model.NO_DEFAULT:
        with suppress(DataError):  # a registry may have accepted an invalid default
            return decoder.Decoder(encoder.encode(field.type, field.default, scalars.Form.DEFAULT)).read_all(field.type)
    return None
