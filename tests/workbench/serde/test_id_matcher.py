"""Where a record has an id, and that the search of its bytes never changes that."""

import json
import uuid
import zlib
from random import Random

import pytest

from pykbroker.record.batch import HEADER_SIZE
from pykbroker.record.builder import build_batch
from pykbroker.workbench.schemas.base import AVRO, PROTOBUF
from pykbroker.workbench.schemas.formats import schema_class
from pykbroker.workbench.serde.decoding import decode
from pykbroker.workbench.serde.filtering.byte_search import ByteSearch
from pykbroker.workbench.serde.filtering.id_matcher import IdMatcher
from pykbroker.workbench.serde.record import Record
from tests.support import traced_records
from tests.support.seeds import seeds

UUID = "7f3c2a10-9b4e-4d6a-8c21-5e0f1a2b3c4d"
SCHEMAS = {
    1: schema_class(AVRO).parse(json.dumps(traced_records.AVRO), {}),
    2: schema_class(PROTOBUF).parse(traced_records.PROTOBUF, {}),
    3: schema_class(AVRO).parse('{"type": "string", "logicalType": "uuid"}', {}),
    4: schema_class(AVRO).parse('{"type": "record", "name": "E", "fields": [{"name": "b", "type": "bytes"}]}', {}),
    5: schema_class(AVRO).parse('{"type": "long", "logicalType": "timestamp-millis"}', {}),
}


def decode_part(record, is_key, is_typed):
    data = record.key if is_key else record.value
    return decode(data, record.headers, SCHEMAS.__getitem__, is_key=is_key, is_typed=is_typed)


def match(matcher, key=None, value=None, headers=()):
    return matcher.match(Record("t", 0, 0, key, value, list(headers), 0), decode_part)


def matcher_of(text, *names, exact=False):
    matcher = IdMatcher(text, names, exact=exact)
    if matcher.search.needs_schemas:
        matcher.search.add_schemas([SCHEMAS[1].text, SCHEMAS[2].text])
    return matcher


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_the_matcher_and_the_search_of_the_bytes_agree_with_the_naive_definition(seed):
    random, skipped = Random(seed), 0
    for wanted in traced_records.ids(random):
        maker = traced_records.Maker(random, wanted, 1, 2)
        matchers = {exact: matcher_of(wanted, exact=exact) for exact in (False, True)}
        for _ in range(150):
            made = maker.record()
            for exact, matcher in matchers.items():
                places, problem, is_whole = match(matcher, *made[:3])
                assert (set(places), is_whole, problem) == (*made.truth(wanted, exact=exact), None), (wanted, made)
            search, payload = matchers[False].search, bytes(build_batch([(*made[:3], 0)]))[HEADER_SIZE:]
            if not (search.may_be_in(payload) and search.may_be_in_record(*made[:3])):
                assert not made.truth(wanted)[0], (wanted, made)
                skipped += 1
    assert skipped


@pytest.mark.parametrize("text", ["ord-8f3a", UUID, "1042", "ORD1042", "заказ"])
def test_a_rare_id_rules_out_data_although_its_schema_has_enums_and_decimals(text):
    assert not matcher_of(text).search.may_be_in(b"\0\0\0\0\1\0\x0aother")


@pytest.mark.parametrize(
    ("text", "value", "places", "is_whole"),
    [
        (" Q-77\n", b'"q-77"', ["value"], True),
        ("1042", b'{"padded":"1042  "}', ["padded"], True),
        ("Ann Lee", b'{"name":"Ann  Lee"}', ["name"], False),
        ('"id": 4', b'{"id":4,"n":1}', ["text"], False),
        ('"id": 4', b'{"id":41}', [], False),
        ('"ref": "x"', b"\0\0\0\0\1\0\2x", ["text"], False),
        ("4", b'{"id":4,"id":5}', ["id"], True),
        ("10423456", b'{"id":1.0423456E7}', ["id"], True),
        ("7", b'{"id":"007"}', [], False),
        ("007", b'{"id":7}', [], False),
        ("//79", b"\0\0\0\0\2\0\x2a\3\xff\xfe\xfd", ["raw"], True),  # Protobuf's bytes are shown as base64
        ("\xff\xfe\xfd", b"\0\0\0\0\4\6\xff\xfe\xfd", ["b"], True),  # and Avro's as Latin-1
        ("2023-11-14T23:13:20+01:00", b"\0\0\0\0\5" + traced_records.varint(2 * 17 * 10**11), ["value"], True),
        ("2023-11-14 22:13:20+00:00", b"\0\0\0\0\5" + traced_records.varint(2 * 17 * 10**11), ["value"], True),
        ("2023-11-14", b"\0\0\0\0\5" + traced_records.varint(2 * 17 * 10**11), [], False),
        ("70412", b"\x82\xa2id\xa570412\xaacustomerId\xa3bob", ["text"], False),  # MessagePack
    ],
)
def test_an_id_is_found_as_it_is_shown_or_pasted(text, value, places, is_whole):
    assert match(matcher_of(text), value=value) == (places, None, is_whole)


def test_an_escape_of_another_character_does_not_need_parsing():
    assert not ByteSearch(UUID).may_be_in(rb'{"city": "M\u00fcnchen \u003c\n"}')


@pytest.mark.parametrize(
    ("value", "has_problem"),
    [
        (b"\0\0\0\0\x63\x48" + UUID.encode(), True),  # an unknown schema
        (b"\0\0\0\0\x01\x48" + UUID.encode(), True),  # it does not fit its schema
        (b"\x02\x48" + UUID.encode(), True),  # Avro without a schema id, which is valid UTF-8 by chance
        (b"\xff" + uuid.UUID(UUID).bytes, True),
        (b"\0\0\0\0\x63other", False),
    ],
)
def test_undecodable_data_is_reported_if_it_has_the_bytes(value, has_problem):
    for found in match(IdMatcher(UUID), value=value), match(IdMatcher(UUID), key=value):
        assert (found.places, bool(found.problem)) == ([], has_problem)


@pytest.mark.parametrize(
    ("text", "data", "has_problem"),
    [
        (UUID, b"\0\0\0\0\x01\x48" + UUID.encode(), True),
        (UUID, b"\xa1\x24" + UUID.encode(), True),
        (UUID, b"\x98" + uuid.UUID(UUID).bytes, True),
        ("123456789", b"\1" + traced_records.varint(2 * 123456789), True),
        (UUID, f"text about {UUID}".encode(), False),
        ("4", bytes(range(256)) + (4).to_bytes(8), False),
        ("-4", bytes(range(256)) + (-4).to_bytes(8, signed=True), False),
    ],
)
def test_nested_binary_data_is_reported_unless_chance_explains_it(text, data, has_problem):
    outbox = b"\0\0\0\0\4" + traced_records.varint(2 * len(data)) + data
    matcher = IdMatcher(text, exact=True)
    for found in match(matcher, value=outbox), match(matcher, headers=[("h", data)]):
        assert (found.places, bool(found.problem)) == ([], has_problem)
    assert match(IdMatcher(text, ["key"]), value=outbox, headers=[("h", data)]) == ([], None, False)


@pytest.mark.parametrize(
    ("text", "data"), [("70412", b"\x82\xa2id\xa570412\xaacustomerId\xa3bob"), ("4", b"\x81\xa5sizes\x914")]
)
def test_message_pack_may_hide_a_whole_value(text, data):
    found = match(IdMatcher(text, exact=True), value=data)
    assert (found.places, bool(found.problem)) == ([], True)


def test_avros_uuid_is_found():
    assert match(IdMatcher(UUID), value=b"\0\0\0\0\x03\x48" + UUID.encode()).places == ["value"]


def test_a_compressed_avro_container_is_searched():
    def sized(data):
        return traced_records.varint(2 * len(data)) + data

    block = zlib.compress(sized(UUID.encode()), wbits=-15)
    head = b"".join(map(sized, [b"avro.schema", b'"string"', b"avro.codec", b"deflate"]))
    value = b"Obj\1\4" + head + b"\0" + bytes(16) + b"\2" + sized(block) + bytes(16)
    assert UUID.encode() not in value
    assert match(IdMatcher(UUID), value=value).places == ["value"]


@pytest.mark.parametrize("arguments", [("",), (" ",), (4,), ("4", "id")])
def test_wrong_arguments_are_rejected(arguments):
    with pytest.raises(ValueError, match="must be a"):
        IdMatcher(*arguments)


def test_a_place_is_always_valid_text():
    assert match(IdMatcher("4"), value=rb'{"\ud800":4}').places == [r"\ud800"]


@pytest.mark.parametrize(
    ("value", "places"),
    [(b'{"orderId":{"long":4}}', ["orderId.long"]), (b'{"orderId":4,"no', ["text"]), (b'{"n":4}', [])],
)
def test_a_name_includes_what_is_below_it_and_values_without_fields(value, places):
    assert match(IdMatcher("4", ["orderId"]), b"4", value).places == places
    assert match(IdMatcher("4", ["key"]), None, value).places == []


def test_a_name_matches_in_any_case():
    assert match(IdMatcher("4", ["orderId"]), None, b'{"OrderID":4}').places == ["OrderID"]


def test_a_value_without_the_named_field_is_no_whole_hit():
    matches = [match(IdMatcher("4", [name]), None, b"4") for name in ("orderId", "value")]
    assert [(each.places, each.is_whole) for each in matches] == [(["value"], False), (["value"], True)]


def test_undecodable_bytes_in_another_case_raise_a_doubt_only_for_a_uuid():
    assert match(IdMatcher(UUID), None, b"\x48" + UUID.upper().encode() + b"\xd8\x04").problem
    assert match(IdMatcher("bob"), None, b"\x0a\x05Bobby\x10\x96\x01").problem is None


@pytest.mark.parametrize("text", ["1045", "MONDAY"])
def test_the_search_knows_the_built_in_imports_of_protobuf(text):
    imports = 'import "google/protobuf/struct.proto"; import "google/type/dayofweek.proto";'
    fields = "google.protobuf.Struct data = 1; google.type.DayOfWeek day = 2;"
    schema = schema_class(PROTOBUF).parse(f'syntax = "proto3"; {imports} message E {{ {fields} }}', {})
    (search := IdMatcher(text).search).add_schemas([schema.text])
    assert search.may_be_in(schema.encode({"data": {"n": 1045}, "day": "MONDAY"}))


@pytest.mark.parametrize(
    ("names", "places"),
    [(["key"], ["key"]), (["id"], ["key", "a.id"]), (["a.id"], ["a.id"]), (["x.y", "n"], ["n", "x.y"]), (["y"], [])],
)
def test_names_narrow_the_places(names, places):
    assert match(IdMatcher("4", names), b'{"id":4}', b'{"a":{"id":4},"n":4}', [("x.y", b"4")]).places == places
