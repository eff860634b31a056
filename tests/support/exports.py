"""Draws records, and writes them as other tools export them. It shares no code with pykbroker's encoders."""

import json
import struct
from base64 import b64encode
from collections import namedtuple
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from fractions import Fraction

SCHEMA_ID = 7
FRAME = b"\0" + SCHEMA_ID.to_bytes(4)
AVRO_FIELDS = [
    {"name": "id", "type": "long"},
    {"name": "note", "type": ["string", "null"], "default": "none"},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "blob", "type": "bytes"},
    {"name": "ratio", "type": "double"},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "at", "type": ["null", {"type": "long", "logicalType": "timestamp-micros"}]},
    {"name": "home", "type": ["null", {"type": "record", "name": "Home", "fields": [{"name": "zip", "type": "int"}]}]},
]
SCHEMAS = {
    "AVRO": json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": AVRO_FIELDS}),
    "PROTOBUF": 'syntax = "proto3"; message Order { int64 order_id = 1; string the_note = 2; bytes blob = 3; }',
    "JSON": '{"type": "object"}',
}
WORDS = ["tea", "Jörg", "5 €", "сад", "a\nb", 'say "hi"', "", "007", "1.50", "42", "true", "null", '"quoted"', " x "]
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)

# `kind` is a format of SCHEMAS, or else text, json, binary, xml or long. `fields` is what a decoder finds.
# Every tool can export a datum that `is_ordinary`, so its export must load.
Datum = namedtuple("Datum", "kind data fields is_ordinary")
Stored = namedtuple("Stored", "value key headers partition timestamp")


# The records


def draw(rng, kind, *, is_ordinary):
    """Returns a key or a value. Unless it `is_ordinary`, it may have what some tool loses."""
    words = WORDS[:6] if is_ordinary else [*WORDS, "x" * 21_000]
    number = rng.randrange(1, 10**6) if is_ordinary or rng.random() < 0.5 else rng.randrange(2**53, 2**63)
    ratio = rng.randrange(1000) / 8 if is_ordinary else rng.random()
    word, blob = rng.choice(words), b"\xff" + rng.randbytes(rng.randrange(4))
    if kind == "text":
        return Datum(kind, word.encode(), None, is_ordinary)
    if kind in ("json", "JSON"):
        fields = {"id": number, "name": word, "card": "4111", "tags": [ratio + 0.0625, None, True]}
        text = json.dumps(fields, ensure_ascii=False, separators=rng.choice([(",", ":"), (", ", ": ")]))
        return Datum(kind, FRAME * (kind == "JSON") + text.encode(), fields, is_ordinary)
    if kind == "PROTOBUF":
        parts = [b"\0\x08", _varint(number), (b"\x12" + _sized(word.encode())) * bool(word), b"\x1a", _sized(blob)]
        fields = {"orderId": str(number), "theNote": word, "blob": b64encode(blob).decode()}
        return Datum(kind, FRAME + b"".join(parts), fields, is_ordinary)
    if kind == "AVRO":
        cents = rng.randrange(1, 10**4) if is_ordinary else rng.choice([0x31, 0x3132, 1200, rng.randrange(10**6)])
        fields = {"id": number, "note": rng.choice([word, None]), "price": cents * 100 + 1 if is_ordinary else cents}
        fields |= {"blob": blob if is_ordinary else rng.choice([blob, b"abcd"]), "ratio": ratio}
        fields |= {"day": rng.randrange(20_000), "at": rng.choice([None, rng.randrange(10**15, 2 * 10**15)])}
        fields |= {"home": rng.choice([None, {"zip": rng.randrange(99_999)}])}
        return Datum(kind, FRAME + _avro_bytes(fields), fields, is_ordinary)
    # kafkactl prints binary data as base64. Without padding, nothing could tell that from a word.
    data = {"binary": (blob + b"\0\xfe" * 5)[:10], "xml": b"<a>1</a>", "long": number.to_bytes(8)}[kind]
    return Datum(kind, data, None, False)


def _varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _sized(data, factor=1):
    return _varint(factor * len(data)) + data


def _unscaled(cents):
    return cents.to_bytes(cents.bit_length() // 8 + 1)


def _avro_bytes(fields):
    note, at, home = fields["note"], fields["at"], fields["home"]
    parts = [_varint(2 * fields["id"]), b"\2" if note is None else b"\0" + _sized(note.encode(), 2)]
    parts += _sized(_unscaled(fields["price"]), 2), _sized(fields["blob"], 2), struct.pack("<d", fields["ratio"])
    parts += _varint(2 * fields["day"]), b"\0" if at is None else b"\2" + _varint(2 * at)
    return b"".join([*parts, b"\0" if home is None else b"\2" + _varint(2 * home["zip"])])


# What the decoders print


def _iso(micros):
    return (_EPOCH + timedelta(microseconds=micros)).isoformat().replace("+00:00", "Z")


def avro_json(fields, library):
    """Returns the JSON value that a tool's Avro library gives."""
    shown = fields | {"price": _unscaled(fields["price"]).decode("latin-1"), "blob": fields["blob"].decode("latin-1")}
    labels = {"note": "string", "at": "long", "home": "shop.Home"}
    day = (date(1970, 1, 1) + timedelta(fields["day"])).isoformat()
    if library in ("kafka-ui", "twmb"):
        shown["price"] = float(Decimal(fields["price"]) / 100)
    if library in ("kafka-ui", "hamba"):
        shown |= {"day": day, "at": fields["at"] and _iso(fields["at"])}
    if library == "hamba":
        shown |= {"price": str(Fraction(fields["price"], 100)), "blob": b64encode(fields["blob"]).decode()}
        shown["day"] += "T00:00:00Z"
    if library in ("goavro", "hamba"):
        labels["at"] = "long.timestamp-micros"
    if library == "kafka-ui":
        labels["home"] = "Home"
        shown = {name: value for name, value in shown.items() if value is not None}
    if library in ("twmb", "bare goavro"):
        return shown
    return shown | {name: {label: shown[name]} for name, label in labels.items() if shown.get(name) is not None}


def _text(datum, library):
    """Returns what a tool shows. Without a `library`, it has no registry."""
    if datum is None:
        return None
    if library and datum.kind in SCHEMAS:
        return json.dumps(avro_json(datum.fields, library) if datum.kind == "AVRO" else datum.fields)
    return datum.data.decode(errors="replace")


def _in_browser(text, *, quotes_long_numbers):
    """Returns what is left of a text that JavaScript parses if it is JSON, and then writes again."""

    def number(spelling):
        if quotes_long_numbers and len(spelling) > 15:
            return spelling
        return int(Decimal(repr(float(spelling)))) if float(spelling).is_integer() else float(spelling)

    try:
        return json.loads(text, parse_int=number, parse_float=number)
    except ValueError:
        return text


# The exports


def redpanda(records, library, raw):
    """`raw` is "none", "all", or "empty" for records that the page fetched without their bytes."""

    def payload(datum):
        if datum is None:
            return {"payload": "", "encoding": "null", "isPayloadNull": True, "schemaId": 0, "size": 0}
        text, data = _text(datum, library), datum.data
        encoding = {"JSON": "json", "long": "uint"}.get(datum.kind, datum.kind.lower())
        if datum.kind in ("text", "long") and text.encode() == data:
            encoding = "utf8WithControlChars" if any(byte < 32 or 127 <= byte < 160 for byte in data) else "text"
        text = {"xml": '{"a": "1"}', "uint": str(int.from_bytes(data[:8]))}.get(encoding, text)
        if datum.kind == "JSON":
            text = data[len(FRAME) :].decode()
        part = {"payload": _in_browser(text if len(data) <= 20_480 else "", quotes_long_numbers=True)}
        part |= {} if raw == "none" else {"rawPayload": b64encode(data).decode() * (raw == "all")}
        schema_id = SCHEMA_ID * (datum.kind in SCHEMAS)
        return part | {"encoding": encoding, "isPayloadNull": False, "schemaId": schema_id, "size": len(data)}

    def header(name, data):
        text = json.dumps(data.decode(errors="replace"), ensure_ascii=False)
        return {"key": name, "value": {"payload": text, "encoding": "text", "schemaId": 0, "size": len(data)}}

    return [
        {"partitionID": record.partition, "offset": offset, "timestamp": record.timestamp, "compression": "none"}
        | {"headers": [header(*each) for each in record.headers]}
        | {"key": payload(record.key), "value": payload(record.value)}
        for offset, record in enumerate(records)
    ]


def _header_texts(record):
    return {name: data.decode(errors="replace") for name, data in record.headers}


def confluent(records, library):
    def shown(datum):
        text = _text(datum, library)
        return _in_browser(text, quotes_long_numbers=False) if datum and datum.fields else text

    return [
        {"topic": "t", "partition": record.partition, "offset": offset, "timestamp": record.timestamp}
        | {"timestampType": "CREATE_TIME"}
        | {"headers": [{"key": name, "stringValue": text} for name, text in _header_texts(record).items()]}
        | {"key": shown(record.key), "value": shown(record.value), "__confluent_index": offset}
        for offset, record in enumerate(records)
    ]


def kafka_ui(records, library):
    return [
        {"Value": _text(record.value, library), "Offset": offset, "Key": _text(record.key, library)}
        | {"Partition": record.partition, "Headers": _header_texts(record), "Timestamp": _iso(1000 * record.timestamp)}
        for offset, record in enumerate(records)
    ]


def kafkactl(records, library):
    def is_binary(data):
        return data.decode(errors="ignore").encode() != data

    def text(data):
        # kafkactl prints base64 only for bytes that are not valid UTF-8.
        return (b64encode(data) if is_binary(data) else data).decode()

    def shown(datum):
        is_base64 = datum and datum.kind not in SCHEMAS and is_binary(datum.data)
        return text(datum.data) if is_base64 else _text(datum, library)

    return [
        {"Partition": record.partition, "Offset": offset}
        | {"Headers": {name: text(data) for name, data in record.headers}}
        | ({"Key": shown(record.key)} if record.key else {})
        | {"Value": shown(record.value), "Timestamp": _iso(1000 * record.timestamp)}
        for offset, record in enumerate(records)
    ]


def rpk(records, library):
    def envelope(offset, record):
        headers = [{"key": name, "value": text} for name, text in _header_texts(record).items()]
        parts = {"key": _text(record.key, library), "value": _text(record.value, library), "headers": headers or None}
        place = {"timestamp": record.timestamp, "partition": record.partition, "offset": offset}
        return {"topic": "t"} | {name: part for name, part in parts.items() if part is not None} | place

    return [envelope(*each) for each in enumerate(records)]
