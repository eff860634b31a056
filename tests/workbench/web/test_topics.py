"""The topic and record endpoints, on three broker processes."""

import json
import time
from base64 import b64encode
from contextlib import closing
from datetime import UTC, datetime, timedelta
from itertools import count
from urllib.request import Request, urlopen

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.record import NewRecord
from tests.support.http_broker import served
from tests.support.waiting import eventually
from tests.workbench.serde.test_avro import DATUM, ORDER, SHOWN, encoded, record_type

NAMES = (f"t{number}" for number in count())


@pytest.fixture(scope="module")
def cluster():
    with served("--brokers", "3") as started:
        yield started


@pytest.fixture
def topic(cluster):
    cluster.call("topics/create", name=(name := next(NAMES)), partitions=3, replicas=1, configs={"retention.ms": -1})
    return name


def binary(data):
    return {"base64": b64encode(data).decode()}


def find(cluster, topic, **question):
    return cluster.call("records/find", topic=topic, **question)["records"]


def values(cluster, topic, **question):
    return [one["value"] and one["value"]["data"] for one in find(cluster, topic, **question)]


def rejection(cluster, path, **body):
    status, answer = cluster.ask(f"/api/{path}", body)
    assert 400 <= status < 500, answer
    return answer["message"]


@pytest.mark.slow
def test_topic_is_created_listed_described_and_deleted(cluster):
    cluster.call("topics/create", name=" life-b ", partitions=3, replicas=2, configs={"cleanup.policy": "compact"})
    cluster.call("records/produce", topic="life-b", key="k", value="v", partition=2)
    cluster.call("topics/create", name="life-a", partitions=1)
    assert [one["name"] for one in cluster.get("topics/list", match=" LIFE")["topics"]] == ["life-a", "life-b"]
    for order in ("records", "size", "partitions"):
        page = cluster.get("topics/list", match="life", sort=order, skip=1, limit=1)
        assert (page["total"], [one["name"] for one in page["topics"]]) == (2, ["life-a"])
    topic = cluster.get("topics/describe", name="life-b")["topic"]
    assert [(len(one["replicas"]), one["end"]) for one in topic["listed"]] == [(2, 0), (2, 0), (2, 1)]
    assert {"name": "cleanup.policy", "value": "compact", "is_own": True} in topic["configs"]
    assert "retention.ms" not in str(topic["configs"])
    assert topic["writers"] == []
    cluster.call("topics/delete", name="life-b")
    assert cluster.get("topics/describe", name="life-b") == {"topic": None, "near": ["life-a"]}
    assert "no topic" in rejection(cluster, "records/find", topic="life-b")
    assert "no topic" in rejection(cluster, "records/produce", topic="life-b", value="v")


@pytest.mark.slow
def test_rejections_name_their_cause(cluster, topic):
    assert "exists" in rejection(cluster, "topics/create", name=topic)
    assert "characters" in rejection(cluster, "topics/create", name="two words")
    assert "that many" in rejection(cluster, "topics/create", name="x", replicas=10**6)
    assert "--brokers 5" in rejection(cluster, "topics/create", name="x", replicas=5)
    assert "--brokers" not in rejection(cluster, "topics/create", name="x", replicas=0)
    assert "retention.mss" in rejection(cluster, "topics/create", name="x", configs={"retention.mss": "1"})
    assert "internal" in rejection(cluster, "topics/delete", name="__consumer_offsets")
    assert "its last partition is 2" in rejection(cluster, "records/find", topic=topic, partition=3)
    assert "not a position" in rejection(cluster, "records/find", topic=topic, at="soon")
    assert "500" in rejection(cluster, "records/find", topic=topic, limit=501)
    assert "its last partition is 2" in rejection(cluster, "records/produce", topic=topic, value="v", partition=3)
    assert "max.message.bytes" in rejection(cluster, "records/produce", topic=topic, value="v" * 2_000_000)
    for name, content, words in [
        ("a.jsonl", '{"a": 1}\n{', "line 2"),
        ("a.txt", "", "no records"),
        ("a.txt", "a\n" * 200_001, "200,000"),
        ("a.csv", "a" * 1_000_000 + "\n1" * 201, "200 MB"),
        ("a.txt", "a" * 10_000_001, "10 MB"),
        ("a.txt", "a\nb\nc\n" + "d" * 2_000_000, "line 4: the record is larger"),
    ]:
        assert words in rejection(cluster, "records/produce_file", topic=topic, name=name, content=content)
    assert not find(cluster, topic)


@pytest.mark.slow
def test_records_are_found_by_time_offset_and_key(cluster, topic):
    producer, now = Producer({"bootstrap.servers": cluster.bootstrap, "partitioner": "murmur2"}), time.time()
    for hours in range(9, 0, -1):
        producer.produce(topic, str(hours), f"key-{hours}", timestamp=int((now - hours * 3600) * 1000))
    assert not producer.flush(30)
    assert values(cluster, topic) == list("123456789")
    assert values(cluster, topic, at="150 min") == ["1", "2"]
    tokyo = datetime.fromtimestamp(now, UTC) + timedelta(hours=9 - 3.5)
    assert values(cluster, topic, at=f"{tokyo:%H:%M}", utc_offset=9 * 3600, oldest_first=True) == ["3", "2", "1"]
    for record in find(cluster, topic):
        key, partition = record["key"]["data"], record["partition"]
        assert find(cluster, topic, partition=partition, at=str(record["offset"]), oldest_first=True)[0] == record
        assert cluster.call("records/produce", topic=topic, key=key, value=None)["partition"] == partition
        assert values(cluster, topic, key=key) == [None, record["value"]["data"]]


def has_coordinator(consumer, topic):
    """Returns whether the coordinator responds. As in Kafka, it can be named before it knows __consumer_offsets."""
    try:
        consumer.committed([TopicPartition(topic, 1)], 60)
    except KafkaException as error:
        if error.args[0].code() != KafkaError.NOT_COORDINATOR:
            raise
        return False
    return True


@pytest.mark.slow
def test_committed_offsets_are_listed_for_a_partition(cluster, topic):
    with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "audit"})) as consumer:
        eventually(lambda: has_coordinator(consumer, topic), bool)
        consumer.commit(offsets=[TopicPartition(topic, 1, 7)], asynchronous=False)
    found = eventually(lambda: cluster.get("topics/positions", topic=topic, partition=1), bool)
    assert found == [{"group": "audit", "offset": 7}]
    assert [cluster.get("topics/list", match="__consumer", internal=one)["total"] for one in (False, True)] == [0, 1]
    assert "internal" in rejection(cluster, "records/produce", topic="__consumer_offsets", key="k", value="v")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "content", "key", "expected"),
    [
        ("a.txt", "eins, zwei\r\nfünf\r\n".encode("utf-16"), "", {(None, "eins, zwei"), (None, "fünf")}),
        ("a.jsonl", b'\xef\xbb\xbf{"id": 7, "n": 1.10}\r\n\r\n', "id", {("7", '{"id": 7, "n": 1.10}')}),
        ("A.CSV", "Id;Preis\r\n7;3 €\r\n;\r\n".encode("utf-8-sig"), " id ", {("7", '{"Id":"7","Preis":"3 €"}')}),
    ],
)
def test_upload_accepts_common_encodings_and_line_endings(cluster, topic, name, content, key, expected):
    assert cluster.call("records/produce_file", topic=topic, name=name, content=binary(content), key=key)
    assert {(one["key"] and one["key"]["data"], one["value"]["data"]) for one in find(cluster, topic)} == expected


@pytest.mark.slow
def test_an_upload_reports_guesses_and_options_override_them(cluster, topic):
    file = {"topic": topic, "name": "a.csv", "content": binary("Title\nname;a,b\nИван;1,5\n".encode("cp1251"))}
    assert "CSV UTF-8" in rejection(cluster, "records/produce_file", **file)
    options = {"delimiter": ";", "header_row": 2, "encoding": "cp1251"}
    table = {"header_row": 2, "names": [], "comments": 0, "repeated_headers": 0}
    details = cluster.call("records/produce_file", **file, **options, details=True)
    assert details == {"records": 1, "warnings": [], "table": table}
    assert '{"name":"Иван","a,b":"1,5"}' in values(cluster, topic)
    assert "unknown `encoding`" in rejection(cluster, "records/produce_file", **file, encoding="hex")
    file["content"] = binary(b"1,Anna")
    assert cluster.call("records/produce_file", **file, no_header=True, column_names=["id", "name"]) == 1
    assert '{"id":"1","name":"Anna"}' in values(cluster, topic)


@pytest.mark.slow
def test_an_upload_without_details_has_its_warnings_in_a_header(cluster, topic):
    saved = "".join(
        [saved_topic.head_line("t", 7, {}, []), saved_topic.record_line(NewRecord(b"a")), saved_topic.END_LINE]
    )
    body = json.dumps({"topic": topic, "name": "a.kafka", "content": saved}).encode()
    with post(cluster, "records/produce_file", body) as response:
        assert json.load(response) == 1
        assert "partitioned again" in json.loads(response.headers["Pykbroker-Warnings"])[0]


@pytest.mark.slow
def test_json_in_a_request_keeps_its_digits(cluster, topic):
    value = r'{"price":1.10,"amount":12345678901234567.89,"huge":1e400,"a":-0,"a":"\ud800"}'
    post(cluster, "records/produce", f'{{"topic": "{topic}", "key": 1.10, "value": {value}}}'.encode()).close()
    assert [(one["key"]["data"], one["value"]["data"]) for one in find(cluster, topic)] == [("1.10", value)]


@pytest.mark.slow
def test_an_uploaded_saved_topic_is_compressed_where_needed(cluster, topic):
    record = saved_topic.record_line(NewRecord(b"a" * 2_600_000))
    content = saved_topic.head_line("t", 3, {}) + record + saved_topic.END_LINE
    assert cluster.call("records/produce_file", topic=topic, name="t.kafka", content=content) == 1


@pytest.mark.slow
def test_an_uploaded_dump_is_restored_only_on_request(cluster, topic):
    dump = '{"topic":"t","partition":1,"offset":0,"ts":-1,"key":"k","payload":"v"}'
    upload = {"topic": topic, "name": "a.json", "content": dump, "details": True}
    assert cluster.call("records/produce_file", **upload, load_dump=True)["records"] == 1
    [record] = saved_topic.stream(cluster.call("save", topic=topic).splitlines())[1]
    assert record[:4] == (b"v", b"k", [], 1)
    assert cluster.call("records/produce_file", **upload, load_dump=True, input="json")["records"] == 1
    assert json.dumps(dump) in cluster.call("save", topic=topic)


def post(cluster, path, body):
    return urlopen(Request(f"{cluster.url}/api/{path}", body, {"Content-Type": "application/json"}), timeout=60)


def save(cluster, path, **question):
    part, text = {"low": None, "high": None, "left": 1}, ""
    while part["left"]:
        part = cluster.call("records/save", low=part["low"], high=part["high"], **question)
        text += part["lines"]
    path.write_text(text, encoding="utf-8")
    return saved_topic.read(path)


@pytest.mark.slow
def test_saved_records_can_be_uploaded_again(cluster, topic, tmp_path):
    lines = "".join(f"keep {number}\ndrop\n" for number in range(700))
    cluster.call("records/produce_file", topic=topic, name="a.txt", content=lines)
    cluster.call("records/produce", topic=topic, key="keep", value=binary(b"\xff" * 9000), headers=[["h", None]])
    saved = save(cluster, tmp_path / "a", topic=topic, text="keep")
    assert (saved.partitions, saved.settings, len(saved.records)) == (3, {"retention.ms": "-1"}, 701)
    assert (b"\xff" * 9000, b"keep", [("h", None)]) in [one[:3] for one in saved.records]
    file = {"name": "a.jsonl", "content": binary((tmp_path / "a").read_bytes())}
    for partitions in (2, 3):
        cluster.call("topics/create", name=f"copy-{partitions}", partitions=partitions)
        assert cluster.call("records/produce_file", topic=f"copy-{partitions}", **file) == 701
    assert sorted(one[:5] for one in save(cluster, tmp_path / "b", topic="copy-3").records) == sorted(
        one[:5] for one in saved.records
    )


@pytest.mark.slow
def test_avro_record_is_decoded_once_its_schema_is_registered(cluster, topic):
    cluster.call("records/produce", topic=topic, value=binary(b"\0\0\0\0\2" + encoded(ORDER, DATUM)))
    assert "the id 2" in find(cluster, topic)[0]["value"]["problem"]
    cluster.call("topics/create", name="_schemas", partitions=1)

    def store(**value):
        key = {"keytype": "SCHEMA", "subject": value["subject"], "version": 1, "magic": 1}
        cluster.call("records/produce", topic="_schemas", key=key, value=value)

    order = {"subject": "order", "version": 1}
    outer = {"subject": "paid", "version": 1, "id": 2, "schema": json.dumps(record_type("Paid", order="Order"))}
    for value in (None, {"compatibilityLevel": "FULL"}):
        cluster.call("records/produce", topic="_schemas", value=value)
    store(**order, id=1, schema=json.dumps(ORDER))
    assert find(cluster, topic)[0]["value"]["avro"] is None
    store(**outer, references=[order | {"name": "Order"}])
    assert find(cluster, topic)[0]["value"]["avro"] == f'{{"order": {SHOWN}}}'


@pytest.mark.slow
def test_a_killed_broker_hides_only_its_own_partition(cluster, topic):
    for number in range(3):
        cluster.call("records/produce", topic=topic, value=str(number), partition=number)
    leader = cluster.get("topics/describe", name=topic)["topic"]["listed"][0]["leader"]
    cluster.call("kill", id=leader)
    try:
        assert cluster.call("records/find", topic=topic)["absent"] == [0]
        assert values(cluster, topic) == ["2", "1"]
        assert [one["end"] for one in cluster.get("topics/describe", name=topic)["topic"]["listed"]] == [None, 1, 1]
        assert "partition 0" in rejection(cluster, "records/save", topic=topic)
        assert rejection(cluster, "records/produce", topic=topic, value="v", partition=0)
    finally:
        cluster.call("start", id=leader)
