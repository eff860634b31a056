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
}


def decode_part(record, is_key, as_json):
    data = record.key if is_key else record.value
    return decode(data, record.headers, SCHEMAS.__getitem__, is_key=is_key, as_json=as_json)


def match(matcher, key=None, value=None, headers=()):
    return matcher.match(Record("t", 0, 0, key, value, list(headers), 0), decode_part)


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_the_search_of_the_bytes_never_changes_the_result(seed):
    random, skipped = Random(seed), 0
    for wanted in traced_records.ids(random):
        maker = traced_records.Maker(random, wanted, 1, 2)
        matcher, without_search = IdMatcher(str(wanted)), IdMatcher(str(wanted))
        without_search.may_be_in_part = lambda _: True
        for _ in range(150):
            *parts, found_in = maker.record()
            assert match(matcher, *parts) == match(without_search, *parts) == (found_in, None), (wanted, parts)
            if not matcher.search.may_be_in(bytes(build_batch([(*parts, 0)]))[HEADER_SIZE:]):
                assert not found_in, (wanted, parts)
                skipped += 1
    assert skipped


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
    for found in match(IdMatcher(text), value=outbox), match(IdMatcher(text), headers=[("h", data)]):
        assert (found.places, bool(found.problem)) == ([], has_problem)
    assert match(IdMatcher(text, ["key"]), value=outbox, headers=[("h", data)]) == ([], None)


@pytest.mark.parametrize(
    ("text", "data"), [("70412", b"\x82\xa2id\xa570412\xaacustomerId\xa3bob"), ("4", b"\x81\xa5sizes\x914")]
)
def test_message_pack_is_reported_as_undecodable_instead_of_read_as_text(text, data):
    found = match(IdMatcher(text), value=data)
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


@pytest.mark.parametrize("arguments", [("",), (4,), ("4", "id")])
def test_wrong_arguments_are_rejected(arguments):
    with pytest.raises(ValueError, match="must be a"):
        IdMatcher(*arguments)


def test_a_place_is_always_valid_text():
    assert match(IdMatcher("4"), value=rb'{"\ud800":4}').places == [r"\ud800"]


def test_springs_counters_are_not_ids():
    headers = [("kafka_dlt-original-offset", (4).to_bytes(8)), ("kafka_deliveryAttempt", (4).to_bytes(4))]
    assert match(IdMatcher("4"), headers=headers).places == []


@pytest.mark.parametrize(
    ("names", "places"),
    [(["key"], ["key"]), (["id"], ["key", "a.id"]), (["a.id"], ["a.id"]), (["x.y", "n"], ["n", "x.y"]), (["y"], [])],
)
def test_names_narrow_the_places(names, places):
    assert match(IdMatcher("4", names), b'{"id":4}', b'{"a":{"id":4},"n":4}', [("x.y", b"4")]).places == places
