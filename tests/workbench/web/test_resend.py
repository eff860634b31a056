"""Sending a stored record again, over HTTP."""

import json
import re

import pytest

from pykbroker.workbench.loading.dead_letters import source_candidates, source_partition
from tests.support.http_broker import served
from tests.workbench.web.test_topics import binary

NUMBER = json.dumps({"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"}]})


@pytest.fixture(scope="module")
def api():
    with served() as api:
        yield api


def store(api, topic, value, **more):
    api.call("create_topic", name=topic)
    api.call("produce", topic=topic, value=value, **more)
    return {"topic": topic, "partition": 0, "offset": 0}


def register(api, subject, schema, schema_type):
    _, response = api.ask(f"/registry/subjects/{subject}/versions", {"schema": schema, "schemaType": schema_type})
    return b"\0" + response["id"].to_bytes(4)


def both(api, topic):
    """Returns the bytes of the first two records' values."""
    with api.connect() as connection:
        for offset in 0, 1:
            connection.request("GET", f"/api/records/value?topic={topic}&partition=0&offset={offset}")
            yield connection.getresponse().read()


@pytest.mark.parametrize(
    ("topic", "headers", "sources"),
    [
        ("orders.DLT", [], ["orders"]),
        ("a.b_dead_letter_queue", [], ["a.b"]),
        ("dead-letter-topic-orders", [], ["orders"]),
        ("orders-dlq", [("kafka_dlt-original-topic", b"web"), ("x-original-topic", b"web")], ["web", "orders"]),
        ("dlq", [("source_topic", b"\xff"), ("source_topic", None), ("source_topic", b"dlq"), (b"\xff", b"a")], []),
        ("middlt", [], []),
    ],
)
def test_source_topics_of_a_dead_letter_are_guessed_from_name_and_headers(topic, headers, sources):
    assert source_candidates(topic, headers) == sources


@pytest.mark.parametrize(
    ("headers", "partition"),
    [
        ([("__connect.errors.topic", b"orders"), ("__connect.errors.partition", b"1234")], 1234),
        ([("kafka_dlt-original-topic", b"orders"), ("kafka_dlt-original-partition", b"\0\0\0\5")], 5),
        (
            [
                ("source_topic", b"orders"),
                ("source_partition", b"0"),
                ("source_topic", b"b"),
                ("source_partition", b"2"),
            ],
            0,
        ),
        ([("dead-letter-topic", b"other"), ("dead-letter-partition", b"1")], None),
        ([("dead-letter-topic", b"orders"), ("dead-letter-partition", b"-1")], None),
        ([("dead-letter-topic", b"orders"), ("dead-letter-partition", None)], None),
    ],
)
def test_source_partition_of_a_dead_letter_is_read_from_its_headers(headers, partition):
    assert source_partition("orders", headers) == partition


@pytest.mark.slow
def test_a_copy_keeps_its_partition_unless_another_is_chosen(api):
    api.call("create_topic", name="kept", partitions=6)
    for key in [*"abcdef", None]:
        record = api.call("produce", topic="kept", key=key, value="v", partitioner="librdkafka")
        place = {name: record[name] for name in ("topic", "partition", "offset")}
        assert api.call("records/draft", **place)["partitions"] == {"kept": record["partition"]}
        for change in {}, {"to": "kept"}, {"value": "edited"}:
            assert api.call("records/resend", **place, **change)["partition"] == record["partition"]
        assert api.call("records/resend", **place, to_partition=0)["partition"] == 0


@pytest.mark.slow
def test_a_dead_letter_goes_back_to_its_partition(api):
    for topic in "jobs", "unrelated":
        api.call("create_topic", name=topic, partitions=6)
    original = api.call("produce", topic="jobs", key="a", partitioner="librdkafka")["partition"]
    by_java = api.call("produce", topic="unrelated", key="a")["partition"]
    assert len({original, by_java, 1}) == 3
    for named, expected in (None, original), ("6", original), ("1", 1):
        headers = [["source_topic", "jobs"], ["source_partition", named]]
        offset = api.call("produce", topic="jobs.dlq", key="a", value="v", headers=headers, partition=0)["offset"]
        place = {"topic": "jobs.dlq", "partition": 0, "offset": offset}
        assert api.call("records/draft", **place)["partitions"]["jobs"] == expected
        assert api.call("records/resend", **place, to="jobs")["partition"] == expected
        assert api.call("records/resend", **place, to="unrelated")["partition"] == by_java


@pytest.mark.slow
def test_an_edit_keeps_a_small_long_in_its_union_branch(api):
    fields = [{"name": "id", "type": ["int", "long"]}, {"name": "note", "type": "string"}]
    frame = register(api, "union-value", json.dumps({"type": "record", "name": "U", "fields": fields}), "AVRO")
    place = store(api, "union", binary(frame + b"\2\x08\2x"))
    draft = api.call("records/draft", **place)
    api.call("records/resend", **place, value=draft["text"].replace('"x"', '"y"'))
    assert list(both(api, "union")) == [frame + b"\2\x08\2x", frame + b"\2\x08\2y"]
    assert draft["note"] is None


@pytest.mark.slow
def test_a_value_too_large_to_edit_is_copied_with_binary_header_names(api):
    headers = [[binary(b"\xff"), binary(b"\xfe" * 30_000)], ["a", None], ["a", ""]]
    place = store(api, "gone.dlq", "x" * 1_000_001, key="", headers=headers)
    draft = api.call("records/draft", **place)
    assert (draft["text"], draft["sources"]) == (None, [])
    status, error = api.ask("/api/records/resend", place | {"value": "y"})
    assert (status, error["message"]) == (400, draft["note"])
    api.call("records/resend", **place)
    _, *lines, _ = api.call("records/save", topic="gone.dlq")["lines"].splitlines()
    old, new = (json.loads(line) | {"timestamp": 0} for line in lines)
    assert new == old


@pytest.mark.slow
@pytest.mark.parametrize("prefix", [b"", b"\0\0\0\7\7"])
def test_a_pasted_schema_encodes_the_edit(api, prefix):
    place = store(api, f"pasted{len(prefix)}", binary(prefix + b"\2"))
    assert api.call("records/draft", **place)["text"] is None
    assert api.call("records/draft", **place, schema=NUMBER)["text"] == '{"n":1}'
    api.call("records/resend", **place, schema=NUMBER, value='{"n": 2}')
    assert list(both(api, place["topic"])) == [prefix + b"\2", prefix + b"\4"]


@pytest.mark.slow
def test_draft_warns_about_invalid_values_and_fields_that_an_edit_would_lose(api):
    prefix = register(api, "j", '{"properties": {"n": {"type": "integer"}}}', "JSON")
    place = store(api, "misfit", binary(prefix + b'{"n": "1", "m": 1.10}'))
    assert "does not fit its schema: n: " in api.call("records/draft", **place)["note"]
    api.call("records/resend", **place, value='{"n": 1, "m": 1.10}')
    assert list(both(api, "misfit"))[1] == prefix + b'{"n": 1, "m": 1.10}'
    prefix = register(api, "p", 'syntax = "proto3"; message M { int32 n = 1; }', "PROTOBUF")
    assert api.call("records/draft", **store(api, "known", binary(prefix + b"\0\x08\1")))["note"] is None
    assert "lost" in api.call("records/draft", **store(api, "unknown", binary(prefix + b"\0\x10\1\x08\1")))["note"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"offset": 1}, "no record at offset 1"),
        ({"offset": -1}, "no record at offset -1"),
        ({"to": "missing"}, "no topic 'missing'"),
        ({"to": "__consumer_offsets"}, "internal topic"),
        ({"to_partition": 9}, "no partition 9"),
        ({"topic_id": "old"}, "created again"),
    ],
)
def test_resend_with_an_invalid_source_or_target_is_rejected(api, change, problem):
    place = store(api, problem.replace(" ", "_").replace("'", ""), "v")
    status, error = api.ask("/api/records/resend", place | change)
    assert 400 <= status < 500
    assert problem in error["message"]


def test_a_copy_lacks_the_dropped_headers_but_keeps_its_schema(api):
    headers = [["kafka_dlt-original-offset", "\0\0\0\0\0\0\0\7"], ["__value_schema_id", "x"], ["own", "1"]]
    source = store(api, "dropping", "v", headers=headers)
    assert api.ask("/api/records/resend", source | {"drop_headers": "{a,b}"})[0] == 400
    status, sent = api.ask("/api/records/resend", source | {"drop_headers": "kafka_dlt-*, __*, retry*"})
    assert status == 200
    assert re.fullmatch(r"No header matches \W?retry\*\W?\.", *sent["warnings"])
    copy, original = api.ask("/api/records/find", {"topic": "dropping"})[1]["records"]
    assert [name for name, _ in copy["headers"]] == ["__value_schema_id", "own"]
    assert original["headers"][0][1]["avro"] == "7"


def test_a_small_long_names_no_missing_schema(api):
    for value in ("\0\0\0\0\0\0\0\3", "\0\0\0\0\x63\0\0\3"):
        api.call("produce", topic="longs", value=value)
    unknown, small = api.ask("/api/records/find", {"topic": "longs"})[1]["records"]
    assert "id 99 is not available" in unknown["value"]["problem"]
    assert not small["value"].get("problem")
