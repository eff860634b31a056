"""Each front end loads records written by hand and decoded exports alike, with a project's schema or without."""

import json

import pytest

from tests.loading.front_ends import TOPIC, outcome_of

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("front_end", ["command", "kit", "page", "project"])]

SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "item", "type": ["null", "string"]}]}
TEA = b"\0\0\0\0\1\2\6tea"
EXPORT = {"partition": 0, "offset": 0, "timestamp": 2**41, "timestampType": "CREATE_TIME", "__confluent_index": 0}
EXPORT |= {"value": {"item": {"string": "tea"}}}


def outcome(front_end, folder, rows, *, is_handwritten=True, declared=(), partitions=None):
    """`declared` has the topic's declarations in the project."""
    (path := folder / "orders.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows), "utf-8")
    (folder / "order.avsc").write_text(json.dumps(SCHEMA), "utf-8")
    options = {"input": "records"} if is_handwritten and front_end in ("page", "project") else {}
    if front_end == "project":
        return outcome_of(front_end, path, options=options | dict(declared), partitions=partitions)
    lines = [f"[topics.{TOPIC}]", *(f"{name} = '{value}'" for name, value in dict(declared).items())]
    (project := folder / "pykbroker.toml").write_text("\n".join(lines), "utf-8")
    return outcome_of(front_end, path, options=options, project=project if declared else None, partitions=partitions)


def test_records_keep_what_they_name_and_the_others_go_by_their_key(front_end, tmp_path):
    rows = [
        {"key": "a", "value": {"n": 1}, "headers": {"h": "x"}, "timestamp": "2039-09-07T15:47:35.552Z"},
        {"value": {"base64": "/w=="}, "partition": 2},
        {"key": "a", "value": None},
    ]
    result = outcome(front_end, tmp_path, rows, partitions=3)
    assert not result.has_failed, result.said
    # Java's producer sends the key "a" to partition 1 of 3.
    assert {number: [record[:3] for record in records] for number, records in result.partitions.items()} == {
        1: [(b'{"n":1}', b"a", [("h", b"x")]), (None, b"a", [])],
        2: [(b"\xff", None, [])],
    }
    assert result.partitions[1][0].timestamp == 2**41


def test_the_declared_schema_and_type_encode_records(front_end, tmp_path):
    declared = {"schema": "order.avsc", "key_type": "long"}
    result = outcome(front_end, tmp_path, [{"key": 7, "value": {"item": "tea"}}], declared=declared)
    assert [record[:2] for record in result.records] == [(TEA, (7).to_bytes(8))], result.said


def test_a_typo_in_a_later_line_writes_nothing(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [{"value": 1}, {"value": 2, "Key": "a"}])
    assert (result.has_failed, result.records) == (True, [])
    assert "line 2 has the field 'Key'" in result.said


def test_the_declared_schema_encodes_a_decoded_export(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [EXPORT], is_handwritten=False, declared={"schema": "order.avsc"})
    assert [record.value for record in result.records] == [TEA], result.said


def test_a_decoded_export_without_a_schema_is_rejected(front_end, tmp_path):
    result = outcome(front_end, tmp_path, [EXPORT], is_handwritten=False)
    assert (result.has_failed, result.records) == (True, [])
    assert "decoded Avro" in result.said
