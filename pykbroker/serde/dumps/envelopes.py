"""Unpacks the JSON objects that tools print for a record."""

from base64 import b64decode
from collections.abc import Callable, Container, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple, TypeAlias

from pykbroker.serde.dumps import formats
from pykbroker.serde.dumps.formats import Fields, Format
from pykbroker.serde.json_bytes import bytes_from_json, bytes_to_json
from pykbroker.serde.record import NewRecord, name_bytes
from pykbroker.text.json_text import pairs_of

_Headers: TypeAlias = list[tuple[str | bytes, bytes | None]]

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_NO_TIMESTAMP = "there is no timestamp, so the current time is used"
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


class Envelope(NamedTuple):
    """A record and its offset. `doubts` say how the record may differ from the original."""

    offset: int
    record: NewRecord
    doubts: tuple[str, ...] = ()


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
    return _of_export(fields) if form is formats.UI_EXPORT else _of_api(fields)


def omissions(tool: str, names: Container[str]) -> Iterator[str]:
    """Yields a warning for each part that the tool prints only on request, and that is in none of a dump's fields."""
    for name, part in (("Key", "keys"), ("Headers", "headers")) if tool == formats.KAFKACTL.tool else ():
        if name not in names:
            yield f"the dump has no {part}, which kafkactl prints only with --print-{part}"


# kcat


def _of_kcat(fields: Fields) -> Envelope:
    for name, (schema_id, error) in formats.KCAT_DECODING.items():
        # If decoding fails, kcat prints null, which is no tombstone.
        if schema_id in fields or error in fields or not isinstance(fields[name], str | None):
            raise _decoded(name, "dump the topic again without -s, and leave the field a string")
    record = NewRecord(
        _raw(fields["payload"]),
        _raw(fields["key"]),
        [_header(_raw(name), _raw(value)) for name, value in _kcat_headers(fields.get("headers"))],
        _partition(fields, "partition"),
        None if "ts" not in fields or fields.get("tstype") == "unknown" else _number(fields, "ts", -1),
    )
    doubt = _NO_TIMESTAMP if record.timestamp is None else ""
    if fields.keys() == formats.KCAT.required:
        doubt += ". kafkacat before 1.4 also leaves out headers, and prints null keys and tombstones as empty text"
    return Envelope(_number(fields, "offset"), record, (doubt,) if doubt else ())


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
    for name in ("key", "value"):
        if f"{name}_schema" in fields:
            raise _decoded(name, "dump the topic again with --no-decode, or use `pykbroker save`")
    pairs = fields["headers"]
    if not isinstance(pairs, list) or not all(isinstance(pair, list) and len(pair) == 2 for pair in pairs):
        raise _invalid_headers()
    record = NewRecord(
        _text_or_base64(fields["value"]),
        _text_or_base64(fields["key"]),
        [_header(_text_or_base64(name), _text_or_base64(value)) for name, value in pairs],
        _partition(fields, "partition"),
        _number(fields, "timestamp", -1),
    )
    return Envelope(_number(fields, "offset"), record)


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
    doubt = "kafka-ui exports the text that it shows, so data that it had decoded, such as Avro, is loaded as text"
    return Envelope(_number(fields, "Offset"), record, (doubt,))


def _of_api(event: Fields) -> Envelope:
    fields = formats.message_in(event)
    headers = _ui_headers(fields["headers"])
    record = NewRecord(
        _serialized(fields, "value", fields.get("value", fields.get("content"))),
        _serialized(fields, "key", fields.get("key")),
        headers,
        _partition(fields, "partition"),
        _milliseconds(fields["timestamp"]),
    )
    is_whole = fields.get("headersSize") in (None, sum(len(name_bytes(name) + (data or b"")) for name, data in headers))
    doubt = "the headers do not match headersSize, because kafka-ui loses repeated and binary ones"
    return Envelope(_number(fields, "offset"), record, () if is_whole else (doubt,))


def _serialized(fields: Fields, name: str, text: Any) -> bytes | None:
    """Reverses the serde of a key or value, and compares the result with the original's size."""
    remedy = f"request the messages again with {name}Serde=Base64"
    serde, size = str(fields.get(f"{name}Serde") or "String"), fields.get(f"{name}Size")
    if (data := _utf8(text)) is not None:
        if serde not in _SERDES or fields.get(f"{name}SchemaId"):
            raise _decoded(name, remedy)
        try:
            data = _SERDES[serde](text)
        except (ValueError, OverflowError):
            raise ValueError(f"the {name} is not valid {serde}: {remedy}") from None
    if isinstance(size, int) and max(size, 0) != len(data or b""):
        problem = f"the size of the {name} is {len(data or b'')}, but {name}Size is {size}"
        raise ValueError(f"{problem}, so it was decoded, masked or edited: {remedy}, or remove {name}Size")
    return data


def _ui_headers(headers: Any) -> _Headers:
    return [_header(_utf8(name), _utf8(value)) for name, value in _header_members(headers)]


def _milliseconds(text: Any) -> int:
    try:
        return (datetime.fromisoformat(text) - _EPOCH) // timedelta(milliseconds=1)
    except (TypeError, ValueError):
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
    doubts = [
        "rpk prints an empty key as none and a null header as empty, "
        "and data that it had decoded (--use-schema-registry) is loaded as text"
    ]
    if record.value is None:
        doubts.append("a record without a value is loaded as a tombstone, but older rpk also leaves out an empty value")
    return Envelope(_number(fields, "offset"), record, tuple(doubts))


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
    doubts = [
        "kafkactl does not mark data that it prints as base64 or hex, as it does all binary data, or that it had "
        "decoded, such as Avro. Such data is loaded as that text: use `pykbroker save` to keep the bytes"
    ]
    if record.headers:
        doubts.append("kafkactl sorts headers, keeps only the last of a repeated name, and prints null as empty")
    if not has_time:
        doubts.append(f"{_NO_TIMESTAMP}. kafkactl prints it only with --print-timestamps")
    return Envelope(_number(fields, "Offset"), record, tuple(doubts))


# All tools


def _utf8(text: Any) -> bytes | None:
    if not isinstance(text, str | None):
        raise ValueError(f"a key, value or header must be a string or null, not {text!r:.40}")
    try:
        return None if text is None else text.encode()
    except UnicodeEncodeError:
        raise ValueError("the text is not valid UTF-8: save the file again as UTF-8") from None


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
