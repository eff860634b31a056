import json
from urllib.request import urlopen

import pytest

from pykbroker.workbench.admin.records import decoded, scanner
from pykbroker.workbench.admin.records.search import MAX_STEP_WORK, Search
from tests.support.http_broker import served
from tests.workbench.serde.test_avro import ORDER, SHOWN, record_type

pytestmark = pytest.mark.slow
VALUE = json.loads(SHOWN)


@pytest.fixture(scope="module")
def cluster():
    with served("--brokers", "2") as started:
        yield started


@pytest.mark.parametrize("is_fresh", [False, True])
def test_kit_encodes_and_decodes_records_over_http(cluster, is_fresh):
    kit = f"kits/{cluster.call('kits')['id']}/" if is_fresh else ""
    cluster.call(f"{kit}register_schema", subject="order", schema=ORDER)
    cluster.call(f"{kit}register_schema", subject="either", schema=["int", "string"])
    for key in (7, "7"):
        record = cluster.call(f"{kit}produce", topic="k", value=VALUE, key=key, schema="order", key_schema="either")
        assert (record["decoded"], record["decoded_key"]) == (VALUE, key)
    cluster.call(f"{kit}produce", topic="k", value="\0\0\0\0\x63")
    cluster.call(f"{kit}produce", topic="k", value={"a": 1})
    first, _, unknown, plain = cluster.call(f"{kit}records", topic="k")
    assert first["decoded"] == VALUE
    assert "the id 99" in unknown["decoded_error"]
    assert list(plain) == ["topic", "partition", "offset", "key", "value", "headers", "timestamp"]
    status, error = cluster.ask(f"/api/{kit}produce", {"topic": "k", "value": VALUE | {"id": "x"}, "schema": "order"})
    assert (status, error["message"][:3]) == (400, "id:")
    with urlopen(cluster.call(f"{kit}schema_registry_url") + "/subjects", timeout=60) as response:
        assert {"either", "order"} <= set(json.load(response))


def test_fill_encodes_all_values_or_none(cluster):
    cluster.call("register_schema", subject="filled", schema=["int", "string"])
    cluster.call("create_topic", name="f", partitions=1)
    records = [{"value": 7}, {"value": "7"}, {"key": "tombstone"}]
    status, error = cluster.ask("/api/fill", {"topic": "f", "records": [*records, {"value": {}}], "schema": "filled"})
    assert (status, error["message"][:9]) == (400, "record 4:")
    assert cluster.call("fill", topic="f", records=records, schema="filled") == 3
    assert [record.get("decoded") for record in cluster.call("records", topic="f")] == [7, "7", None]


def test_a_download_has_each_record_once_and_the_last_schema_of_each_broker(cluster):
    cluster.call("create_topic", name="late", partitions=2)
    cluster.call("fill", topic="late", records=[{"value": str(n), "partition": n % 2} for n in range(20_002)])
    for partition, name in enumerate("AB"):
        cluster.call("register_schema", subject=name, schema=record_type(name, n="int"))
        cluster.call("produce", topic="late", value={"n": 1}, schema=name, partition=partition)
    part, text = {"low": None, "high": None, "left": 1}, ""
    while part["left"]:
        part = cluster.call("records/save", topic="late", low=part["low"], high=part["high"])
        text += part["lines"]
    head, *records, _, _, _ = map(json.loads, text.splitlines())
    assert {schema["subject"] for schema in head["schemas"]} == {"A", "B"}
    assert sorted(int(record["value"]) for record in records) == list(range(20_002))


def test_the_page_decodes_and_encodes_protobuf(cluster):
    text = 'syntax = "proto3"; message A { string a = 1; } message B { int32 id = 1; }'
    number = cluster.call("register_schema", subject="p-value", schema=text)
    cluster.call("topics/create", name="p", partitions=1)
    stale = [["__value_schema_id", "\0\0\0\0\x63"]]
    for schema in (number, "p-value"):
        cluster.call("records/produce", topic="p", value='{"id": 7}', schema=schema, message="B", headers=stale)
    expected = {"avro": '{"id": 7}', "format": "PROTOBUF", "schema_id": number, "subject": "p-value", "message": "B"}
    records = cluster.call("records/find", topic="p")["records"]
    assert [{name: record["value"][name] for name in expected} for record in records] == [expected] * 2
    assert "cut" in cluster.call("records/find", topic="p", cut=6)["records"][0]["value"]["problem"]


@pytest.mark.parametrize("oldest_first", [False, True])
def test_a_filtered_search_continues_without_gaps(cluster, oldest_first):
    topic = f"where-{oldest_first}"
    cluster.call("register_schema", subject="n", schema=record_type("N", n="int", pad="string"))
    cluster.call("topics/create", name=topic, partitions=3)
    for n in range(20):
        cluster.call(
            "produce", topic=topic, value={"n": n, "pad": "x" * 50}, schema="n" if n % 2 else None, timestamp=n
        )
    question = {"topic": topic, "where": "n >= 4 and n != 9", "limit": 4, "oldest_first": oldest_first, "cut": 10}
    found, searched = [], 0
    while True:
        result = cluster.call("records/find", **question)
        found += result["records"]
        searched += result["searched"]
        assert searched + result["left"] == 20
        if not result["left"]:
            break
        question |= {"low": result["high"]} if oldest_first else {"high": result["low"]}
    assert [record["timestamp"] for record in found] == sorted({*range(4, 20)} - {9}, reverse=not oldest_first)
    assert all(record["is_cut"] for record in found)
    assert cluster.call("records/save", topic=topic, where="n < 3")["records"] == 3
    status, error = cluster.ask("/api/records/find", {"topic": topic, "where": "n >"})
    assert (status, error["message"][:14]) == (400, "Invalid filter")


@pytest.mark.parametrize("schema", [None, "n"])
def test_a_step_that_runs_out_of_time_still_makes_progress(kafka, monkeypatch, schema):
    monkeypatch.setattr(decoded, "MAX_FILTERING_SECONDS", -1)
    if schema is None:  # the broker filters these records
        monkeypatch.setattr(scanner, "_MAX_PIECE_SECONDS", -1)
    kafka.register_schema("n", record_type("N", n="int"))
    for n in range(3):
        kafka.produce("t", {"n": n}, schema=schema)
    search = Search("t", work=MAX_STEP_WORK if schema else 1)
    result = kafka._call(decoded.filtered_step, search, "n = 0", decoded.Given())
    assert (result.records, result.low, result.left) == ([], {0: 2}, 2)


def test_a_search_returns_the_notices_of_its_filter(cluster):
    cluster.call("produce", topic="notices", value={"price": 12})
    result = cluster.call("records/find", topic="notices", where="Price > 10 and price > 10")
    assert result["notices"] == [{"text": "No record has the field Price. Did you mean price?", "doubt": "field-0"}]
    assert "field-1" in result["resolved"]
    assert "field-0" not in result["resolved"]


def test_a_notice_combines_what_all_brokers_have_seen(cluster):
    cluster.call("topics/create", name="combined", partitions=2)
    for partition, value in enumerate(['{"a": 1, "\\ud800": 1}', '{"b": 1, "\\ud800": 1}']):
        cluster.call("records/produce", topic="combined", value=value, partition=partition)
    [notice] = cluster.call("records/find", topic="combined", where="price > 10")["notices"]
    assert notice["text"].startswith("No record has the field price. The names there are a, b, ")
