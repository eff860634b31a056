"""Unpacks the JSON objects that tools print for a record."""

import json
import re
from base64 import b64decode
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple, TypeAlias, TypeGuard

from pykbroker.text.json_text import dumps, pairs_of, to_bytes
from pykbroker.workbench.serde.dumps import formats, long_numbers
from pykbroker.workbench.serde.dumps.formats import Fields, Format
from pykbroker.workbench.serde.framing import FRAME_BYTES
from pykbroker.workbench.serde.json_bytes import bytes_from_json, bytes_to_json
from pykbroker.workbench.serde.record import NewRecord, name_bytes

_Headers: TypeAlias = list[tuple[str | bytes, bytes | None]]

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
COPY_AGAIN = "copy the topic with `pykbroker save` instead"
REPLACED = "the data has U+FFFD, with which jq and most tools replace binary bytes"
REPLACEMENT = "\ufffd".encode()
# Many words are valid base64, so this needs padding, or the start of a schema id or of a JSON object.
_BASE64 = re.compile(r"(?=AAAA|eyJ|.*=$)(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{2}==)?")
_BINARY = re.compile(rb"[^\t\n\r -~]")  # random bytes can be valid UTF-8
# The serdes of kafka-ui whose text gives the bytes back.
_SERDES: dict[str, Callable[[str], bytes]] = {
    "String": str.encode,
    "Fallback": str.encode,
    "Base64": lambda text: b64decode(text, validate=True),
    "Hex": lambda text: bytes.fromhex(text.replace(":", "")),
    "Int32": lambda text: int(text).to_bytes(4, signed=True),
    "Int64": lambda text: int(text).to_bytes(8, signed=True),
    "UInt32": lambda text: int(text).to_bytes(4),
    "UInt64": lambda text: int(text).to_bytes(8),
}
# The encodings of Redpanda Console that leave the data as it is, and those that need a schema.
_PLAIN_ENCODINGS = (None, "text", "utf8WithControlChars", "json")
_SCHEMA_ENCODINGS = ("avro", "protobuf", "protobufSchema", "protobufBSR", "jsonSchema")
_MAX_EMPTY_BYTES = 32  # an empty string with a schema id
_INCLUDE_RAW = f'save the messages again with "Include raw data", or {COPY_AGAIN}'


class Shown(NamedTuple):
    """Marks a key or value that a tool may have decoded. If it surely has, the data is JSON, and there is a `remedy`.

    `is_string` says that the data is the content of a JSON string. `size` and `schema_id` are those of the original,
    as far as the tool prints them."""

    remedy: str = ""
    is_string: bool = False
    size: int | None = None
    schema_id: object = None


_UNMARKED, _UNMARKED_STRING = Shown(), Shown(is_string=True)
_Part: TypeAlias = tuple[bytes | None, Shown | None]


class Envelope(NamedTuple):
    """`is_exact` says that the tool cannot have replaced bytes that are not UTF-8. `doubt` is a likely loss."""

    offset: int
    record: NewRecord
    is_exact: bool = False
    value: Shown | None = None
    key: Shown | None = None
    doubt: str | None = None


def unpack(form: Format, fields: Fields) -> Envelope:
    """Raises ValueError."""
    if form is formats.KCAT:
        return _of_kcat(fields)
    if form is formats.CONSUME:
        return _of_consume(fields)
    if form is formats.RPK:
        return _of_rpk(fields)
    if form is formats.KAFKACTL:
        return _of_kafkactl(fields)
    if form is formats.REDPANDA:
        return _of_redpanda(fields)
    if form is formats.CONFLUENT:
        return _of_confluent(fields)
    return _of_export(fields) if form is formats.UI_EXPORT else _of_api(fields)


def doubt_error(doubt: str, settling: str, remedy: str = COPY_AGAIN) -> ValueError:
    return ValueError(f"{doubt}. To load the text as it is, set {settling}. Otherwise {remedy}")


def base64_doubt(form: Format, fields: Fields) -> str | None:
    """Returns the problem if a key, value or header may be base64 that the tool has not marked."""
    if form is formats.KAFKACTL:  # it prints binary data as base64
        headers = (("header", text) for _, text in _header_members(fields.get("Headers")))
        for name, text in ("key", fields.get("Key")), ("value", fields["Value"]), *headers:
            if _is_base64(text) and _BINARY.search(b64decode(text)):
                return _base64_or_text(name, text)
    elif form is formats.CONFLUENT and "exceededFields" not in fields and "__confluent_index" not in fields:
        for name in ("key", "value"):  # the events of AWS Lambda have the same fields, with base64
            if _is_base64(text := fields.get(name)):
                return _base64_or_text(name, text)
    return None


def _base64_or_text(name: str, text: str) -> str:
    return f"the dump does not show whether the {name} {text!r:.40} is text or base64"


# kcat


def _of_kcat(fields: Fields) -> Envelope:
    (key, shown_key), (value, shown_value) = _kcat_part(fields, "key"), _kcat_part(fields, "payload")
    record = NewRecord(
        value,
        key,
        [_header(_raw(name), _raw(value)) for name, value in _kcat_headers(fields.get("headers"))],
        _partition(fields, "partition"),
        None if "ts" not in fields or fields.get("tstype") == "unknown" else _number(fields, "ts", -1),
    )
    return Envelope(_number(fields, "offset"), record, False, shown_value, shown_key)


def _kcat_part(fields: Fields, name: str) -> _Part:
    (schema_id, error), shown = formats.KCAT_DECODING[name], fields[name]
    remedy = "dump the topic again without -s, and leave the field a string"
    if error in fields:  # kcat then prints null, which is no tombstone
        raise ValueError(f"kcat could not decode the {name}, so the dump does not have it: {remedy}")
    if schema_id in fields or not isinstance(shown, str | None):
        return dumps(shown), Shown(remedy, schema_id=fields.get(schema_id))
    return _raw(shown), None


def _kcat_headers(headers: Any) -> list[tuple[Any, Any]]:
    """Reads a list of alternating names and values, or an object with a value or a list of values for each name."""
    if isinstance(headers, list) and len(headers) % 2 == 0:
        return list(zip(headers[::2], headers[1::2], strict=True))
    members = _header_members(headers)
    return [(name, value) for name, values in members for value in (values if isinstance(values, list) else [values])]


def _raw(text: Any) -> bytes | None:
    """Returns the bytes of a string, into which kcat has copied them even if they are not UTF-8."""
    return text.encode(errors="surrogateescape") if isinstance(text, str) else _utf8(text)


# consume --json


def _of_consume(fields: Fields) -> Envelope:
    (key, shown_key), (value, shown_value) = _consume_part(fields, "key"), _consume_part(fields, "value")
    pairs = fields["headers"]
    if not isinstance(pairs, list) or not all(isinstance(pair, list) and len(pair) == 2 for pair in pairs):
        raise _invalid_headers()
    record = NewRecord(
        value,
        key,
        [_header(_text_or_base64(name), _text_or_base64(value)) for name, value in pairs],
        _partition(fields, "partition"),
        _number(fields, "timestamp", -1),
    )
    return Envelope(_number(fields, "offset"), record, True, shown_value, shown_key)


def _consume_part(fields: Fields, name: str) -> _Part:
    if f"{name}_schema" in fields:
        remedy = "dump the topic again with --no-decode, or use `pykbroker save`"
        return dumps(fields[name]), Shown(remedy, schema_id=fields[f"{name}_schema"])
    return _text_or_base64(fields[name]), None


def _text_or_base64(value: Any) -> bytes | None:
    return bytes_from_json(value) if isinstance(value, dict) and value.keys() == {"base64"} else _utf8(value)


# kafka-ui, whose earlier releases call the value "content"


def _of_export(fields: Fields) -> Envelope:
    record = NewRecord(
        _utf8(fields.get("Value", fields.get("Content"))),
        _utf8(fields.get("Key")),
        _ui_headers(fields.get("Headers")),
        _partition(fields, "Partition"),
        _milliseconds(fields["Timestamp"]),
    )
    return Envelope(_number(fields, "Offset"), record, False, _UNMARKED, _UNMARKED)


def _of_api(event: Fields) -> Envelope:
    fields = formats.message_in(event)
    headers = _ui_headers(fields["headers"])
    value, shown_value = _serialized(fields, "value", fields.get("value", fields.get("content")))
    key, shown_key = _serialized(fields, "key", fields.get("key"))
    record = NewRecord(value, key, headers, _partition(fields, "partition"), _milliseconds(fields["timestamp"]))
    if fields.get("headersSize") not in (None, sum(len(name_bytes(name) + (data or b"")) for name, data in headers)):
        problem = "the headers do not match headersSize, because kafka-ui loses repeated and binary ones"
        raise ValueError(f"{problem}: {COPY_AGAIN}, or remove headersSize to load the others")
    is_exact = isinstance(fields.get("valueSize"), int) or fields.get("valueSerde") in ("Base64", "Hex")
    return Envelope(_number(fields, "offset"), record, is_exact, shown_value, shown_key)


def _serialized(fields: Fields, name: str, text: Any) -> _Part:
    """Reverses the serde of a key or value, and compares the result with the original's size."""
    remedy = f"request the messages again with {name}Serde=Base64"
    serde, size = str(fields.get(f"{name}Serde") or "String"), fields.get(f"{name}Size")
    if (data := _utf8(text)) is not None:
        if serde in ("SchemaRegistry", "ProtobufFile") or fields.get(f"{name}SchemaId"):
            details = fields.get(f"{name}DeserializeProperties")
            stated = (details.get("id") or details.get("schemaId")) if isinstance(details, dict) else None
            return data, Shown(remedy, schema_id=stated or fields.get(f"{name}SchemaId"))
        if serde not in _SERDES:
            raise _decoded(name, remedy)
        try:
            data = _SERDES[serde](text)
        except ValueError, OverflowError:
            raise ValueError(f"the {name} is not valid {serde}: {remedy}") from None
    if isinstance(size, int) and max(size, 0) != len(data or b""):
        problem = f"the size of the {name} is {len(data or b'')}, but {name}Size is {size}"
        raise ValueError(f"{problem}, so it was decoded, masked or edited: {remedy}, or remove {name}Size")
    return data, None


def _ui_headers(headers: Any) -> _Headers:
    return [_header(_utf8(name), _utf8(value)) for name, value in _header_members(headers)]


def _milliseconds(text: Any) -> int:
    try:
        return (datetime.fromisoformat(text) - _EPOCH) // timedelta(milliseconds=1)
    except TypeError, ValueError:
        raise ValueError(f"the timestamp must be like 2024-05-01T12:00:00Z, with a zone, not {text!r:.40}") from None


# rpk topic consume and kafkactl consume, whose types format_of() has checked


def _of_rpk(fields: Fields) -> Envelope:
    record = NewRecord(
        _utf8(fields.get("value")),
        _utf8(fields.get("key")),
        [_header(_utf8(header["key"]), _utf8(header["value"])) for header in fields.get("headers", ())],
        _partition(fields, "partition"),
        _number(fields, "timestamp", -1),
    )
    return Envelope(_number(fields, "offset"), record, False, _UNMARKED, _UNMARKED)


def _of_kafkactl(fields: Fields) -> Envelope:
    # For a record without a timestamp, --print-all prints the year 1.
    has_time = "Timestamp" in fields and not fields["Timestamp"].startswith("0001-")
    record = NewRecord(
        _utf8(fields["Value"]),
        _utf8(fields.get("Key")),
        _ui_headers(fields.get("Headers")),
        _partition(fields, "Partition"),
        _milliseconds(fields["Timestamp"]) if has_time else None,
    )
    value = Shown(COPY_AGAIN) if "valueSchemaId" in fields else _UNMARKED
    key = Shown(COPY_AGAIN, schema_id=fields["keySchemaId"]) if "keySchemaId" in fields else _UNMARKED
    return Envelope(_number(fields, "Offset"), record, False, value, key)


# The exports of Redpanda Console and Confluent's console. They have parsed JSON, whose white space is lost.


def _of_redpanda(fields: Fields) -> Envelope:
    parts = fields.get("key", {}), fields.get("value", {})
    (key, shown_key), (value, shown_value) = _payload(parts[0], "key"), _payload(parts[1], "value")
    headers = [_header(_utf8(own["key"]), _redpanda_header(own.get("value"))) for own in _header_objects(fields)]
    record = NewRecord(value, key, headers, _partition(fields, "partitionID"), _number(fields, "timestamp", -1))
    is_exact = bool(parts[0].get("rawPayload") or parts[1].get("rawPayload"))
    # The raw data does not cover the headers.
    doubt = REPLACED if headers and any(REPLACEMENT in (data or b"") for _, data in headers) else None
    return Envelope(_number(fields, "offset"), record, is_exact, shown_value, shown_key, doubt)


def _payload(part: Fields, name: str) -> _Part:
    payload, encoding, size = part.get("payload"), part.get("encoding"), part.get("size")
    if part.get("isPayloadNull") or encoding in ("null", "none"):
        return None, None
    if raw := part.get("rawPayload"):  # it is empty if the page had not fetched it
        return bytes_from_json({"base64": raw}), None
    if payload in ("", None) and isinstance(size, int) and size > _MAX_EMPTY_BYTES:
        raise ValueError(f"the export has left out the {name}, which has {size:,} bytes: {_INCLUDE_RAW}")
    if part.get("schemaId") or encoding in _SCHEMA_ENCODINGS:
        data = dumps(payload)
        if str(encoding).startswith("json") and isinstance(size, int):
            _check_numbers(data, size - FRAME_BYTES, name)
        return data, Shown(_INCLUDE_RAW, size=size, schema_id=part.get("schemaId"))
    if encoding == "uint" and size in (1, 2, 4, 8):
        with suppress(ValueError, OverflowError):
            return int(str(payload)).to_bytes(int(size)), None
    if encoding not in _PLAIN_ENCODINGS:
        raise _decoded(name, _INCLUDE_RAW)
    return _plain_payload(payload, size, name), None


def _plain_payload(payload: Any, size: object, name: str) -> bytes | None:
    """The console parses any text that is valid JSON. The original's size shows how it was spelled."""
    data = _text_or_json(payload)
    if isinstance(payload, dict | list):
        _check_numbers(data or b"", size, name)
        if name == "value":  # a key needs its white space, because its bytes choose the partition
            return data
    if size is None or size == len(data or b""):
        return data
    if size == len(spaced := dumps(payload, is_spaced=True)):
        return spaced
    problem = f"the export has changed the {name}, whose size was {size}"
    raise ValueError(f"{problem}: {_INCLUDE_RAW}. If you have edited it, remove its size")


def _check_numbers(data: bytes, size: object, name: str) -> None:
    if long_numbers.has_any(data) and long_numbers.may_be_quoted(data, size):
        raise ValueError(f"the export may have put a long number of the {name} in quotes: {_INCLUDE_RAW}")


def _redpanda_header(part: Any) -> bytes | None:
    if not isinstance(part, dict):
        return _utf8(part)
    text = part.get("payload")
    if isinstance(text, str) and text.startswith('"') and part.get("size") != len(_utf8(text) or b""):
        with suppress(ValueError):  # newer releases quote the text a second time
            part = part | {"payload": json.loads(text)}
    is_replaced = isinstance(text, str) and "\ufffd" in text  # the caller reports that
    data, shown = _payload(part | {"size": None} if is_replaced else part, "header")
    if shown:
        raise _decoded("header", COPY_AGAIN)
    return data


def _of_confluent(fields: Fields) -> Envelope:
    exceeded = fields.get("exceededFields")
    if any(exceeded.values()) if isinstance(exceeded, dict) else exceeded:
        raise ValueError(f"the record was too large for the export, which has only a part of it: {COPY_AGAIN}")
    objects = _header_objects(fields)
    record = NewRecord(
        _text_or_json(fields.get("value")),
        _text_or_json(fields.get("key")),
        [_header(_utf8(own["key"]), _text_or_json(own.get("value", own.get("stringValue")))) for own in objects],
        _partition(fields, "partition"),
        _number(fields, "timestamp", -1),
    )
    value = _UNMARKED_STRING if isinstance(fields.get("value"), str) else _UNMARKED
    key = _UNMARKED_STRING if isinstance(fields.get("key"), str) else _UNMARKED
    return Envelope(_number(fields, "offset"), record, False, value, key)


def large_integers(envelope: Envelope) -> list[str]:
    """Returns the integers of a record from Confluent's console that it may have rounded."""
    if not (long_numbers.has_any(envelope.record.value) or long_numbers.has_any(envelope.record.key)):
        return []
    parts = (envelope.record.key, envelope.key), (envelope.record.value, envelope.value)
    return [text for data, shown in parts if data and shown is _UNMARKED for text in long_numbers.large_integers(data)]


def _header_objects(fields: Fields) -> list[Fields]:
    headers = fields.get("headers") or []
    if not isinstance(headers, list) or not all(isinstance(own, dict) and "key" in own for own in headers):
        raise _invalid_headers()
    return headers


def _text_or_json(value: Any) -> bytes | None:
    return _utf8(value) if isinstance(value, str) else to_bytes(value)


# All tools


def _utf8(text: Any) -> bytes | None:
    if not isinstance(text, str | None):
        raise ValueError(f"a key, value or header must be a string or null, not {text!r:.40}")
    try:
        return None if text is None else text.encode()
    except UnicodeEncodeError:
        raise ValueError("the text is not valid UTF-8: save the file again as UTF-8") from None


def _is_base64(text: Any) -> TypeGuard[str]:
    return isinstance(text, str) and _BASE64.fullmatch(text) is not None


def _header_members(headers: Any) -> list[tuple[str, Any]]:
    if not isinstance(headers, dict | None):
        raise _invalid_headers()
    return pairs_of(headers or {})


def _header(name: bytes | None, value: bytes | None) -> tuple[str | bytes, bytes | None]:
    if name is None:
        raise _invalid_headers()
    text = bytes_to_json(name)
    return text if isinstance(text, str) else name, value


def _partition(fields: Fields, name: str) -> int:
    return _number(fields, name, limit=2**31 - 1)


def _number(fields: Fields, name: str, minimum: int = 0, limit: int = 2**63) -> int:
    number = fields[name]
    if type(number) is not int or not minimum <= number < limit:
        raise ValueError(f"{number!r:.40} is not a valid {name}")
    return number


def _invalid_headers() -> ValueError:
    return ValueError("the headers are not pairs of a name and a value")


def _decoded(name: str, remedy: str) -> ValueError:
    return ValueError(f"the {name} was decoded, so the dump does not have its bytes: {remedy}")
