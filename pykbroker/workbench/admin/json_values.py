"""Arguments and results as JSON, checked and described by their annotations."""

import inspect
import math
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from enum import Enum
from functools import cache
from types import NoneType, UnionType
from typing import Any, Literal, NamedTuple, Union, get_args, get_origin, get_type_hints

from pykbroker.text import json_text
from pykbroker.workbench.serde.json_bytes import bytes_from_json, bytes_to_json
from pykbroker.workbench.serde.record import Record, SentBytes
from pykbroker.workbench.serde.temporary.spool import Spool

Schema = dict[str, Any]
_PLAIN = {NoneType: "null", bool: "boolean", int: "integer", float: "number", str: "string"}
_BYTES = {"description": 'Bytes: a string for UTF-8, else {"base64": "..."}. Other JSON is written as its text.'}
_DECODED = {
    "decoded": {"description": "The value, decoded with its schema. Absent if it has none."},
    "decoded_key": {"description": "The key, decoded with its schema. Absent if it has none."},
    "decoded_error": {"type": "string", "description": "Why the value's schema could not be applied."},
    "decoded_key_error": {"type": "string", "description": "Why the key's schema could not be applied."},
    "decoded_warning": {"type": "string", "description": "Why the value may fit its declared type only by chance."},
    "decoded_key_warning": {"type": "string", "description": "Why the key may fit its declared type only by chance."},
}


class Shape(NamedTuple):
    """The JSON form of a type. `read(value, name)` returns the Python value, or raises ValueError naming `name`.

    For the arguments of a request, `name` may be empty. An error then names only the argument.
    """

    schema: Schema
    read: Callable[[Any, str], Any]


def to_json(value: Any) -> Any:
    if type(value) in _PLAIN:
        return value
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes_to_json(value)
    if isinstance(value, frozenset):
        value = sorted(value)
    if hasattr(value, "_asdict"):
        return {name: item if type(item) in _PLAIN else to_json(item) for name, item in value._asdict().items()}
    if isinstance(value, Mapping):
        return {str(key): to_json(item) for key, item in value.items()}
    return [to_json(item) for item in value] if isinstance(value, (list, tuple)) else value


@cache
def shape_of(kind: Any) -> Shape:
    """Returns the JSON schema and parser for a type annotation. Raises TypeError if it has no JSON form."""
    origin, inner = get_origin(kind), get_args(kind)
    if kind is Any:
        return Shape({}, lambda value, _: value)
    if kind is bytes:
        return Shape(_BYTES, _read_bytes)
    if kind is SentBytes:
        return Shape(_BYTES, _read_sent_bytes)
    if kind == bytes | Spool:  # an upload's file is not part of its JSON
        return Shape(_BYTES, lambda value, name: value if isinstance(value, Spool) else _read_bytes(value, name))
    if kind in _PLAIN:
        return _plain(kind)
    if origin in (Union, UnionType):
        return _union(inner)
    if origin is Literal:
        return _choice(inner)
    if origin in (list, Sequence) or (origin is tuple and inner[-1] is ...):
        return _list(shape_of(inner[0]), tuple if origin is tuple else list)
    if origin is frozenset:
        return _list(shape_of(inner[0]), frozenset)
    if origin is tuple:
        return _tuple([shape_of(member) for member in inner])
    if origin in (dict, Mapping) and inner[0] in (str, int):
        return _dict(*inner)
    if hasattr(kind, "_fields"):
        fields = parameters_of(kind)
        schema = {"title": kind.__name__, **fields.schema}
        if (text := inspect.getdoc(kind)) and not text.startswith(f"{kind.__name__}("):
            schema["description"] = text
        if kind is Record:  # The HTTP API adds the decoded key and value to each record.
            schema["properties"] = schema["properties"] | _DECODED
        return Shape(schema, lambda value, name: kind(**fields.read(value, name)))
    if isinstance(kind, type) and issubclass(kind, Enum):
        return Shape({"enum": [member.value for member in kind]}, lambda value, _: kind(value))
    raise TypeError(f"{kind} cannot be converted to JSON")


def parameters_of(function: Callable[..., Any], skip: int = 0) -> Shape:
    """Returns the shape of a JSON object that holds the arguments of `function`, except the first `skip`."""
    hints = get_type_hints(function)
    parameters = list(inspect.signature(function).parameters.values())[skip:]
    shapes = {parameter.name: shape_of(hints[parameter.name]) for parameter in parameters}
    defaults = {
        parameter.name: {"default": to_json(parameter.default)}
        for parameter in parameters
        if parameter.default is not parameter.empty
    }
    required = [field for field in shapes if field not in defaults]

    def read(value: Any, name: str) -> dict[str, Any]:
        subject, prefix = (name, f"{name}.") if name else ("the request", "")
        if not isinstance(value, dict):
            raise _wrong(subject, "object", value)
        if value.keys() != shapes.keys():
            if unknown := [field for field in value if field not in shapes]:
                raise ValueError(f"{subject} has no {unknown[0]!r}: it takes {', '.join(shapes) or 'nothing'}")
            if missing := [field for field in required if field not in value]:
                raise ValueError(f"{subject} needs {', '.join(missing)}")
        return {field: shapes[field].read(item, prefix + field) for field, item in value.items()}

    properties = {field: shape.schema | defaults.get(field, {}) for field, shape in shapes.items()}
    schema = {"type": "object", "properties": properties, "required": required, "additionalProperties": False}
    return Shape(schema, read)


def result_of(function: Callable[..., Any]) -> Shape:
    return shape_of(get_type_hints(function)["return"])


def _wrong(name: str, expected: str, value: Any) -> ValueError:
    return ValueError(f"{name}: expected {expected}, got {json_text.dumps(value).decode():.80}")


def _plain(kind: type) -> Shape:
    def read(value: Any, name: str) -> Any:
        if kind in (int, float) and isinstance(value, float):
            value = _number(kind, value, name)
        if type(value) is not kind and not (kind is float and type(value) is int):
            raise _wrong(name, _PLAIN[kind], value)
        if type(value) is int and not -(2**63) <= value < 2**63:
            raise _wrong(name, "at most 64 bits", value)
        if type(value) is str:
            _read_bytes(value, name)
        return value

    return Shape({"type": _PLAIN[kind]}, read)


def _number(kind: type, value: float, name: str) -> float:
    """Accepts 5.0 as an integer, because some languages have one type of number."""
    if not math.isfinite(value):
        raise _wrong(name, "a finite number", value)
    if kind is int and value.is_integer():
        text = json_text.dumps(value).decode().lower()
        exact = Decimal(text if value else text.partition("e")[0])  # a zero may have an exponent too large for Decimal
        if exact == int(exact) and bool(exact) == bool(value):
            return int(exact)
    return float(value)


def _read_bytes(value: Any, name: str) -> bytes | None:
    if value is None:
        raise _wrong(name, "bytes", value)
    if type(value) is dict and list(value) == ["base64"]:
        try:
            return bytes_from_json(value)
        except ValueError:
            raise _wrong(name, "base64", value["base64"]) from None
    try:
        return json_text.to_bytes(value)
    except UnicodeEncodeError:
        raise _wrong(name, "text without half a surrogate pair", value) from None


def _read_sent_bytes(value: Any, name: str) -> SentBytes:
    data = SentBytes(_read_bytes(value, name) or b"")
    data.sent = value
    return data


def _choice(choices: Sequence[str]) -> Shape:
    def read(value: Any, name: str) -> Any:
        if value not in choices:
            raise _wrong(name, f"one of {', '.join(choices)}", value)
        return value

    return Shape({"type": "string", "enum": list(choices)}, read)


def _union(kinds: Sequence[Any]) -> Shape:
    shapes, is_optional = [shape_of(kind) for kind in kinds], NoneType in kinds

    def read(value: Any, name: str) -> Any:
        if value is None and is_optional:  # each shape that is tried in vain would build a message
            return None
        errors = []
        for shape in shapes:
            try:
                return shape.read(value, name)
            except ValueError as error:
                errors.append(str(error))
        raise ValueError(errors[0])

    return Shape({"anyOf": list({id(shape.schema): shape.schema for shape in shapes}.values())}, read)


def _list(item: Shape, make: Callable[[Any], Any]) -> Shape:
    def read(value: Any, name: str) -> Any:
        if isinstance(value, dict) and item.schema.get("maxItems") == 2:  # headers may be given as an object
            value = [list(pair) for pair in json_text.pairs_of(value)]
        if not isinstance(value, list):
            raise _wrong(name, "array", value)
        return make(item.read(element, f"{name}[{at}]") for at, element in enumerate(value))

    return Shape({"type": "array", "items": item.schema}, read)


def _tuple(items: Sequence[Shape]) -> Shape:
    size = len(items)

    def read(value: Any, name: str) -> Any:
        if not isinstance(value, list) or len(value) != size:
            raise _wrong(name, f"array of {size}", value)
        return tuple(item.read(value[at], f"{name}[{at}]") for at, item in enumerate(items))

    schemas = [item.schema for item in items]
    return Shape({"type": "array", "prefixItems": schemas, "minItems": size, "maxItems": size}, read)


def _dict(key_kind: type, kind: Any) -> Shape:
    item = shape_of(kind)

    def read(value: Any, name: str) -> Any:
        if not isinstance(value, dict):
            raise _wrong(name, "object", value)
        result = {}
        for key, element in value.items():
            if key_kind is int and not key.removeprefix("-").isdecimal():
                raise _wrong(name, "integers as keys", key)
            # A setting may be given as a number, as in {"retention.ms": 1000}. It is converted to a string.
            is_setting = kind is str and isinstance(element, (int, float))
            result[key_kind(key)] = item.read(
                json_text.dumps(element).decode() if is_setting else element, f"{name}.{key}"
            )
        return result

    return Shape({"type": "object", "additionalProperties": item.schema}, read)
