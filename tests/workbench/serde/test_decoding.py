import json
import tracemalloc
import uuid

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pykbroker.workbench.schemas.base import SchemaError
from pykbroker.workbench.serde import schema_cache
from pykbroker.workbench.serde.decoding import BINARY, NULL, PLAIN_JSON, TEXT, decode, encode, encode_like
from pykbroker.workbench.serde.framing import KEY_HEADER, VALUE_HEADER
from pykbroker.workbench.serde.schema_cache import Reference, SchemaCache, SchemaTexts, StoredSchema
from pykbroker.workbench.serde.schema_type import guess_type
from tests.workbench.schemas.protobuf.support import proto3
from tests.workbench.serde.test_avro import record_type

GUID = uuid.UUID("0f0e0d0c-0b0a-0908-0706-050403020100")
PROTO = 'syntax = "proto3"; package p; message A { string a = 1; } message B { int32 id = 1; }'
STORED = {
    1: StoredSchema("AVRO", json.dumps(record_type("R", id="int"))),
    2: StoredSchema("JSON", '{"type": "object"}'),
    3: StoredSchema("PROTOBUF", PROTO),
    str(GUID): StoredSchema("PROTOBUF", PROTO),
}
lookup = SchemaTexts(tuple(STORED.items())).cache().schema
B_INDEXES, B_7 = b"\2\2", b"\x08\7"
FRAMED = {
    "avro": (b"\0\0\0\0\1\x0e", None),
    "json": (b'\0\0\0\0\2{"id":7}', None),
    "protobuf": (b"\0\0\0\0\3" + B_INDEXES + B_7, None),
    "guid in the prefix": (b"\1" + GUID.bytes + B_INDEXES + B_7, None),
    "guid in a header": (B_7, b"\1" + GUID.bytes + B_INDEXES),
    "id in a header": (b"\x0e", b"\0\0\0\0\1"),
}


@pytest.mark.parametrize("is_key", [False, True])
@pytest.mark.parametrize(("data", "header"), FRAMED.values(), ids=FRAMED)
def test_each_schema_id_framing_round_trips(data, header, is_key):
    own, other = (KEY_HEADER, VALUE_HEADER) if is_key else (VALUE_HEADER, KEY_HEADER)
    headers = [(own, header), (other, b"\0\0\0\0\2")]
    assert decode(data, headers, lookup, is_key=is_key).value == {"id": 7}
    assert encode_like({"id": 7}, data, headers, lookup, is_key=is_key) == data
    edited = encode_like({"id": 300}, data, headers, lookup, is_key=is_key)
    assert decode(edited, headers, lookup, is_key=is_key).value == {"id": 300}


def test_the_encoder_writes_the_prefix():
    assert encode({"id": 7}, 3, lookup(3), message="B") == FRAMED["protobuf"][0]
    assert decode(FRAMED["protobuf"][0], [], lookup).message == "p.B"


@pytest.mark.parametrize(
    ("data", "value", "kind"),
    [
        (None, None, NULL),
        (b'{"a": [1]}', {"a": [1]}, PLAIN_JSON),
        (b"hello", "hello", TEXT),
        (b"", "", TEXT),
        (b"1\0", "1\0", TEXT),
        (b"[" * 100_000, "[" * 100_000, TEXT),
        (b"\1" + b"\xff" * 20, b"\1" + b"\xff" * 20, BINARY),
    ],
    ids=range(7),
)
def test_data_without_a_schema_is_decoded_as_json_text_or_binary(data, value, kind):
    assert decode(data, [], lookup)[:4] == (value, kind, None, None)


def test_unknown_guid_in_a_header_is_reported():
    decoded = decode(b"{}", [(VALUE_HEADER, b"\1" + bytes(16))], lookup)
    assert decoded.value == b"{}"
    assert "GUID 00000000-" in decoded.problem


@pytest.mark.slow
@given(st.sampled_from([b"\0\0\0\0\1", b"\0\0\0\0\2", b"\0\0\0\0\3", b"Obj\1", b""]), st.binary(max_size=30))
def test_any_bytes_are_decoded_or_kept(prefix, rest):
    decoded = decode(prefix + rest, [], lookup)
    assert decoded.value == prefix + rest if decoded.format == BINARY else json.loads(f"[{decoded.as_text()}]")


def test_cache_fetches_shared_references_and_missing_schemas_once():
    asked = []

    def source(place):
        asked.append(place)
        if place == 404:
            raise LookupError("not found")
        level = 0 if place == 1 else place[1]
        return StoredSchema("JSON", "{}", tuple(Reference(name, "s", level + 1) for name in "ab" if level < 30))

    cache = SchemaCache(source)
    for _ in range(2):
        cache.schema(1)
        with pytest.raises(SchemaError, match="not found"):
            cache.schema(404)
    assert len(asked) == len(set(asked)) == 32


def test_the_cache_rejects_a_cycle():
    with pytest.raises(SchemaError, match="cycle"):
        SchemaCache(lambda _: StoredSchema("JSON", "{}", (Reference("a", "s", 1),))).schema(1)


def test_the_cache_evicts_the_least_recently_used(monkeypatch):
    monkeypatch.setattr(schema_cache, "MAX_CACHED_CHARACTERS", 2500)
    asked = []
    cache = SchemaCache(lambda place: asked.append(place) or StoredSchema("AVRO", '"int"'))
    for number in (1, 2, 1, 3, 1, 2):
        cache.schema(number)
    assert asked == [1, 2, 3, 2]


GUESSES = {
    "AVRO": ['"string"', '["null", "int"]', '{"type": "string"}', '{"type": "array", "items": "int"}', "{"],
    "JSON": [
        "{}",
        "true",
        '{"type": ["string", "null"]}',
        '{"type": "string", "maxLength": 3}',
        '{"type": "array", "items": {"type": "object"}}',
    ],
    "PROTOBUF": [PROTO],
}


@pytest.mark.parametrize("kind", GUESSES)
def test_the_format_of_a_schema_is_inferred(kind):
    assert {guess_type(text) for text in GUESSES[kind]} == {kind}


def test_the_text_limit_applies_before_a_long_imported_name_is_repeated():
    name, count = "n" * 900, 2000
    imported = proto3(f"message B {{ bool {name} = 1; }}")
    schema = proto3('import "b"; message A { repeated B b = 1; }', {"b": imported})
    decoded = decode(encode({"b": [{}] * count}, 1, schema), [], lambda _: schema)
    assert json.loads(decoded.as_text()) == {"b": [{name: False}] * count}
    tracemalloc.start()
    try:
        with pytest.raises(ValueError, match="more than 10,000 bytes"):
            decoded.as_text(10_000)
        assert tracemalloc.get_traced_memory()[1] < len(name) * count / 10
    finally:
        tracemalloc.stop()
