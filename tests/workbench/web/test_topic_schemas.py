"""A topic's subjects, and writing records and files with its schemas, over HTTP."""

import json

import pytest

from tests.support.http_broker import served
from tests.workbench.schemas.avro.builders import logical, record
from tests.workbench.web.test_topics import binary

pytestmark = pytest.mark.slow
SALE = record("Sale", id="int", price="double", day=logical("int", "date"))
PROTO = 'syntax = "proto3"; message A { string a = 1; } message B { int32 id = 1; }'


@pytest.fixture(scope="module")
def api():
    with served() as api:
        yield api


def create(api, topic, **schemas):
    """Creates a topic, and registers each schema as TOPIC-name. Returns the ids."""
    api.call("create_topic", name=topic)
    return [api.call("register_schema", subject=f"{topic}-{name}", schema=schema) for name, schema in schemas.items()]


def decoded(api, topic):
    return [(record.get("decoded_key"), record.get("decoded")) for record in api.call("records", topic=topic)]


def test_a_topic_and_its_subjects_name_each_other(api):
    create(api, "shop", key='"string"', value=SALE, Sale=SALE, other=SALE)
    create(api, "shop-eu", value=SALE)
    for subject in ":.test:shop-value", "gone-value":
        api.call("register_schema", subject=subject, schema=SALE)
    subjects = {"shop-value": "value", ":.test:shop-value": "value", "shop-key": "key", "shop-Sale": "value"}
    assert [(row["name"], row["role"]) for row in api.get("topics/subjects", topic="shop")] == list(subjects.items())
    topics = dict.fromkeys(subjects, "shop") | {"shop-eu-value": "shop-eu", "shop-other": None, "gone-value": None}
    assert {name: api.get("schemas/subject", name=name)["topic"] for name in topics} == topics


@pytest.mark.parametrize(
    ("topic", "schema"),
    [
        ("avro", SALE),
        ("json", {"type": "object", "properties": {"n": {"type": "integer", "minimum": 5}}}),
        ("proto", PROTO),
    ],
)
def test_the_offered_examples_can_be_produced(api, topic, schema):
    create(api, topic, key='"long"', value=schema)
    choices = api.get("topics/schemas", topic=topic)
    [key], first = choices["key"], next(choice for choice in choices["value"] if choice["example"])
    assert (key["subject"], first["subject"]) == (f"{topic}-key", f"{topic}-value")
    parts = {"key": key["example"], "key_schema": key["id"], "value": first["example"], "schema": first["id"]}
    api.call("records/produce", topic=topic, message=first["message"], **parts)
    assert decoded(api, topic) == [(json.loads(key["example"]), json.loads(first["example"]))]


def test_each_request_generates_other_examples(api):
    create(api, "drawn", value=record("Id", id=logical("string", "uuid")))
    assert len({api.get("topics/schemas", topic="drawn")["value"][0]["example"] for _ in range(2)}) == 2


def test_the_schema_and_message_of_the_newest_record_are_offered_without_a_subject_of_the_topic(api):
    create(api, "mixed")
    assert api.get("topics/schemas", topic="mixed") == {"key": [], "value": [], "key_type": None, "value_type": None}
    number = api.call("register_schema", subject="events", schema=PROTO + " message C {}")
    api.call("records/produce", topic="mixed", value="{}", schema=number, message="B")
    api.call("records/produce", topic="mixed", value="\0\0\0\7\7")
    choices = api.get("topics/schemas", topic="mixed")["value"]
    assert [(choice["id"], choice["message"]) for choice in choices] == [(number, "B"), (number, "A"), (number, "C")]


def test_an_error_in_the_key_names_the_key(api):
    [number] = create(api, "keyed", key='"long"')
    status, error = api.ask("/api/records/produce", {"topic": "keyed", "value": "", "key": "a", "key_schema": number})
    assert (status, error["message"][:8]) == (400, "The key:")


def test_a_file_is_encoded_with_the_schemas_and_the_options_for_cells(api):
    key, value = create(api, "sales", key='"long"', value=SALE)
    file = {"topic": "sales", "name": "a.csv", "content": "id;Preis;day\n7;1,250;01/03/2026\n", "key": "id"}
    file |= {"schema": value, "key_schema": key, "columns": ["Preis=price"], "decimal": ["Preis=,"], "nulls": ["#NV"]}
    status, error = api.ask("/api/records/produce_file", file)
    assert status == 400
    assert "`date_order" in error["message"]
    assert api.call("records/produce_file", **file, date_order="dmy") == 1
    assert decoded(api, "sales") == [(7, {"id": 7, "price": 1.25, "day": "2026-03-01"})]
    status, error = api.ask("/api/records/produce_file", file | {"schema": None, "key_schema": None})
    assert status == 400
    assert "schema" in error["message"]


def test_a_saved_topic_is_not_encoded_again(api):
    [number] = create(api, "saved", value='"long"')
    api.call("produce", topic="saved", value=5, schema="saved-value")

    def upload():
        content = api.call("save", topic="saved")
        return api.call("records/produce_file", topic="saved", name="a", content=content, schema=number, details=True)

    assert upload().items() >= {"records": 1, "warnings": []}.items()
    assert decoded(api, "saved") == [(None, 5)] * 2


def test_only_the_registrys_topic_warns_of_reused_ids(api):
    create(api, "harmless", value='"long"')
    assert api.get("topics/describe", name="harmless")["topic"]["loss_warning"] is None
    assert "ids will be reused" in api.get("topics/describe", name="_schemas")["topic"]["loss_warning"]


@pytest.mark.parametrize(
    ("content", "warnings"),
    [
        ('// a comment\n{"type": "string", /* é */ "doc": "é"}'.encode("utf-8-sig"), []),
        ('{"type": "string", "doc": "é"}'.encode("utf-16"), []),
        (json.dumps({"schema": '{"type": "string", "doc": "é"}'}, ensure_ascii=False).encode(), []),
    ],
)
def test_a_schema_file_is_read_as_by_the_commands(api, content, warnings):
    checked = api.call("records/check_schema", content=binary(content))
    assert ("é" in checked["text"], checked["warnings"]) == (True, warnings)
    api.call("produce", topic="pasted", value="\2a")
    assert api.call("records/find", topic="pasted", schema=checked["text"])["records"][0]["value"]["avro"] == '"a"'
