"""Each front end loads records written by hand and decoded exports alike, with a project's schema or without."""

import json
import time
from datetime import UTC, datetime
from unittest.mock import patch

import pytest

from pykbroker.workbench.serde.partitioners import PARTITIONERS
from tests.workbench.loading.front_ends import TOPIC, outcome_of

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("front_end", ["command", "kit", "page", "project"])]

SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "item", "type": ["null", "string"]}]}
TEA = b"\0\0\0\0\1\2\6tea"
NOW = int(time.time())
EXPORT = {"partition": 0, "offset": 0, "timestamp": 1000 * NOW, "timestampType": "CREATE_TIME", "__confluent_index": 0}
EXPORT |= {"value": {"item": {"string": "tea"}}}


def outcome(front_end, folder, rows, *, is_handwritten=True, has_schema=False, has_key_schema=False):
    """Loads into a topic with three partitions. If it `has_schema`, its keys are longs."""
    (path := folder / "orders.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows), "utf-8")
    options = {"input": "records"} if is_handwritten and front_end in ("page", "project") else {}
    lines = [f"[topics.{TOPIC}]", "partitions = 3"]
    if has_schema:
        (folder / "schemas").mkdir()
        (folder / "schemas" / f"{TOPIC}-value.avsc").write_text(json.dumps(SCHEMA), "utf-8")
        lines = ["schemas = 'schemas'", *lines, "key_type = 'long'"]
    if has_key_schema:
        (folder / "schemas").mkdir()
        (folder / "schemas" / f"{TOPIC}-key.avsc").write_text('"int"', "utf-8")
        lines = ["schemas = 'schemas'", *lines]
    if front_end == "project":
        lines += [f"records = '{path.name}'", *(f"{name} = '{value}'" for name, value in options.items())]
    (project := folder / "pykbroker.toml").write_text("\n".join(lines), "utf-8")
    with patch("tests.workbench.loading.front_ends._declared", return_value=project):  # that one cannot declare schemas
        return outcome_of(front_end, path, options=options, project=project)


def test_records_keep_what_they_name_and_the_others_go_by_their_key(front_end, tmp_path):
    rows = [
        {
            "key": "a",
            "value": {"n": 1},
            "headers": {"h": "x"},
            "timestamp": datetime.fromtimestamp(NOW, UTC).isoformat(),
        },
        {"value": {"base64": "/w=="}, "partition": 2},
        {"key": "a", "value": None},
    ]
    result = outcome(front_end, tmp_path, rows)
    assert not result.has_failed, result.said
    # Java's producer sends the key "a" to partition 1 of 3.
    assert {number: [record[:3] for record in records] for number, records in result.partitions.items()} == {
        1: [(b'{"n":1}', b"a", [("h", b"x")]), (None, b"a", [])],
        2: [(b"\xff", None, [])],
    }
    assert result.partitions[1][0].timestamp == 1000 * NOW


def test_the_declared_schema_and_type_encode_records(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [{"key": 7, "value": {"item": "tea"}}], has_schema=True)
    assert [record[:2] for record in result.records] == [(TEA, (7).to_bytes(8))], result.said


def test_a_typo_in_a_later_line_writes_nothing(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [{"value": 1}, {"value": 2, "Key": "a"}])
    assert (result.has_failed, result.records) == (True, [])
    assert "line 2 has the field 'Key'" in result.said


def test_the_declared_schema_encodes_a_decoded_export(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [EXPORT], is_handwritten=False, has_schema=True)
    assert [record.value for record in result.records] == [TEA], result.said


def test_a_decoded_export_without_a_schema_is_rejected(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [EXPORT], is_handwritten=False)
    assert (result.has_failed, result.records) == (True, [])
    assert "decoded Avro" in result.said


@pytest.mark.parametrize("role", ["key", "value"])
def test_an_export_does_not_land_as_json_among_records_with_a_schema(front_end, tmp_path, role):
    (path := tmp_path / "orders.json").write_text(json.dumps(EXPORT | {"value": None, role: {"item": "tea"}}), "utf-8")
    (tmp_path / "schemas").mkdir()
    (tmp_path / "schemas" / f"{TOPIC}-{role}.avsc").write_text(json.dumps(SCHEMA), "utf-8")

    def load(*options):
        # A project has no other subjects than its own, so its type turns the encoding off.
        lines = ["schemas = 'schemas'", f"[topics.{TOPIC}]", f"records = '{path.name}'", f"{role}_type = 'none'"]
        (project := tmp_path / "pykbroker.toml").write_text("\n".join([*lines, *map("{} = true".format, options)]))
        with patch("tests.workbench.loading.front_ends._declared", return_value=project):
            return outcome_of(front_end, path, partitions=1, options=options, prepare=register)

    def register(kafka):
        kafka.register_schema(f"{TOPIC}-{role}", json.dumps(SCHEMA))

    refused = load()
    assert (refused.has_failed, refused.records, "no-schemas" in refused.said.replace("_", "-")) == (True, [], True)
    assert [getattr(record, role) for record in load("no_schemas").records] == [b'{"item":"tea"}']


def test_an_export_of_plain_json_is_loaded_if_the_topic_has_no_subject(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [EXPORT | {"value": {"item": "tea"}}], is_handwritten=False)
    assert [record.value for record in result.records] == [b'{"item":"tea"}'], result.said


@pytest.mark.parametrize("partitioner", PARTITIONERS, ids=["java", "sarama", "librdkafka"])
def test_a_decoded_key_is_placed_by_its_new_bytes_and_the_hash_of_its_source(front_end, tmp_path, partitioner):
    def place(schema_id, number):
        return partitioner.partition(bytes([0, 0, 0, 0, schema_id, 2 * number]), 3)

    fields = {"topic": TOPIC, "timestamp": 1000 * NOW, "value": "v", "headers": [], "key_schema": 4}
    rows = [fields | {"partition": place(4, n), "offset": n, "key": n} for n in range(40)]
    result = outcome(front_end, tmp_path, rows, is_handwritten=False, has_key_schema=True)
    assert {record.key[5] // 2: record.partition for record in result.records} == {n: place(1, n) for n in range(40)}
    assert "schema ids" not in result.said
