"""The kit's produce() encodes objects with the project's schemas, in Python and through the HTTP API."""

import json
from base64 import b64encode

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.admin.json_values import shape_of
from pykbroker.workbench.admin.records import write
from pykbroker.workbench.serde.record import NewRecord, SentBytes

pytestmark = pytest.mark.slow
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "cents", "type": "int"}]}
PROJECT = """schemas = "."
[topics.orders]
[topics.counts]
value_type = "text.avsc"
[topics.notes]
records = "notes.json"
schema = "notes-value"
message = "B"
"""


@pytest.fixture(scope="module")
def kit(tmp_path_factory):
    folder = tmp_path_factory.mktemp("project")
    for name, schema in {"orders-value": ORDER, "orders-key": "long", "text": "string"}.items():
        (folder / f"{name}.avsc").write_text(json.dumps(schema), "utf-8")
    messages = 'syntax = "proto3"; message A { int32 n = 1; } message B { string x = 1; }'
    (folder / "notes-value.proto").write_text(messages, "utf-8")
    (folder / "notes.json").write_text('{"x": "a"}', "utf-8")
    (folder / "pykbroker.toml").write_text(PROJECT, "utf-8")
    with KafkaBroker(project=folder) as started:
        yield started


def sent(value):
    """Returns the argument that the HTTP API makes of a key or value."""
    given = {"base64": b64encode(value).decode()} if isinstance(value, bytes) else value
    return None if value is None else shape_of(SentBytes).read(given, "value")


@pytest.fixture(params=["python", "http"])
def produce(request, kit):
    def over_http(topic, value, key=None, **options):
        kit._call(write.produce, topic, sent(value), sent(key), **options)
        return kit.records(topic)[-1]

    return kit.produce if request.param == "python" else over_http


def test_objects_are_encoded_as_with_the_named_subjects(produce):
    record = produce("orders", {"cents": 5}, key=7)
    named = produce("orders", {"cents": 5}, key=7, schema="orders-value", key_schema="orders-key")
    assert (record.key, record.value) == (named.key, named.value)
    assert (record.key[5:], record.value[5:]) == (b"\x0e", b"\x0a")


@pytest.mark.parametrize(("given", "stored"), [('{"cents":5}', b'{"cents":5}'), (b"7", b"7"), (None, None)])
def test_text_and_bytes_stay_as_given(produce, given, stored):
    record = produce("orders", given, key=given)
    assert (record.key, record.value) == (stored, stored)


def test_the_projects_message_is_the_default(produce):
    assert produce("notes", {"x": "b"}).decoded == {"x": "b"}


def test_an_object_that_does_not_fit_is_rejected(kit, produce):
    before = kit.records("orders")
    with pytest.raises(ValueError, match=r"value does not fit the project's schema orders-value: .*cents.*pass text"):
        produce("orders", {"cents": "many"})
    assert kit.records("orders") == before


def test_a_type_still_encodes_text_and_other_topics_get_json(produce):
    assert [produce("counts", value).value for value in ("tea", b"tea")] == [b"\6tea", b"tea"]
    assert produce("other", {"cents": 5}).value == b'{"cents":5}'


def test_the_schema_still_applies_after_clear(kit, produce):
    kit.clear()
    assert produce("orders", {"cents": 5}).value[5:] == b"\x0a"


@pytest.mark.parametrize(("raw", "stored"), [(False, b"\x0a"), (True, b'{"cents":5}')])
def test_fill_encodes_like_produce_unless_it_is_raw(kit, raw, stored):
    kit._call(write.fill, "orders", [NewRecord(sent({"cents": 5})), NewRecord(sent("bad"))], raw=raw)
    encoded, bad = kit.records("orders")[-2:]
    assert (encoded.value[0 if raw else 5 :], bad.value) == (stored, b"bad")
