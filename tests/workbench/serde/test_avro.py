import json
from decimal import Decimal
from io import BytesIO

import fastavro
import pytest

from pykbroker.workbench.serde import decoding
from pykbroker.workbench.serde.schema_cache import SchemaTexts
from pykbroker.workbench.serde.schema_file import parse_given


def record_type(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": one} for key, one in fields.items()]}


MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
ORDER = record_type("Order", id="long", total=MONEY, note=["null", "string"])
DATUM = {"id": 2**63 - 1, "total": Decimal("12.50"), "note": "früh"}
SHOWN = '{"id": 9223372036854775807, "total": "12.50", "note": "früh"}'


def encoded(schema, datum):
    fastavro.schemaless_writer(out := BytesIO(), schema, datum)
    return out.getvalue()


def container(schema, items, codec="null"):
    fastavro.writer(out := BytesIO(), schema, items, codec)
    return out.getvalue()


def decode(data, schema=None):
    given = parse_given(json.dumps(schema)) if schema else None
    decoded = decoding.decode(data, [], SchemaTexts().cache().schema, given=given)
    if decoded.problem:
        assert (decoded.value, decoded.format) == (data, decoding.BINARY)
        raise ValueError(decoded.problem)
    return decoded.as_text(is_spaced=True)


@pytest.mark.parametrize("codec", ["null", "deflate", "snappy", "bzip2", "xz"])
def test_container_is_decoded_with_its_embedded_schema_up_to_a_size_limit(codec):
    assert decode(container(ORDER, [DATUM], codec)) == SHOWN
    assert decode(container(ORDER, [DATUM] * 2, codec)) == f"[{SHOWN}, {SHOWN}]"
    with pytest.raises(ValueError, match="000"):
        decode(container("bytes", [bytes(1_100_000)], codec))


@pytest.mark.parametrize("frame", [b"", b"\0\0\0\0\7"])
def test_given_schema_decodes_data_with_and_without_an_id_prefix(frame):
    assert decode(frame + encoded(ORDER, DATUM), ORDER) == SHOWN


def test_raw_data_may_start_with_the_magic_byte():
    assert json.loads(decode(encoded(ORDER, DATUM | {"id": 0}), ORDER))["id"] == 0


def test_a_huge_decimal_is_shown_raw():
    assert "base64" in decode(encoded("bytes", b"x" * 900_000), MONEY)


def test_given_bytes_schema_expects_a_length_prefix():
    assert decode(encoded("bytes", b"abc"), "bytes") == '"abc"'


def test_a_pasted_schema_may_be_a_response_of_a_registry():
    assert decode(encoded(ORDER, DATUM), {"id": 1, "schema": json.dumps(ORDER)}) == SHOWN


def doubling(depth):
    return record_type(f"R{depth}", a=doubling(depth - 1), b=f"R{depth - 1}") if depth else record_type("R0")


MISFITS = {
    "endless nulls": ({"type": "array", "items": "null"}, encoded("long", 2**60), "too many"),
    "a huge string": ("string", encoded("long", 2**60), "too early"),
    "endless nesting": (record_type("Link", next=["null", "Link"]), b"\2" * 100_000, "levels"),
    "empty records": (doubling(30), b"x", "too many"),
    "bytes left over": ("int", b"plain text", "only 1 of 10"),
    "no schema": (None, b"\0\0\0\0\7abc", "the id 7"),
}


@pytest.mark.parametrize(("schema", "data", "words"), MISFITS.values(), ids=MISFITS)
def test_undecodable_bytes_are_kept_with_the_reason(schema, data, words):
    with pytest.raises(ValueError, match=words):
        decode(data, schema)


@pytest.mark.parametrize("text", ["{", '{"type": "record"}', '"Nothing"', "7", "[" * 5000], ids=range(5))
def test_invalid_schema_is_rejected(text):
    with pytest.raises(ValueError, match="schema"):
        parse_given(text)
