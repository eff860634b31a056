"""After any earlier test and clear(), a kit gives the same results as a fresh kit with the same project.

The results leave out what the manual says stays: topics, offsets, schema ids, events and the clock.
"""

import json
from contextlib import ExitStack
from random import Random

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from pykbroker.errors import KafkaError
from pykbroker.testing import KafkaBroker
from tests.support.http_broker import HttpPort, served
from tests.support.kit_notices import captured_notices
from tests.support.seeds import seeds

pytestmark = pytest.mark.slow

NAME = {"type": "record", "name": "Name", "fields": [{"name": "name", "type": "string"}]}
OTHER = {"type": "record", "name": "Name", "fields": [{"name": "name", "type": "string", "default": ""}]}
FILES = {
    "pykbroker.toml": """schemas = "schemas"
[topics.plain]
partitions = 3
[topics.avro]
partitions = 2
[topics.proto]
[topics.typed]
value_type = "subject:name"
""",
    "schemas/avro-value.avsc": json.dumps(NAME),
    "schemas/avro-key.avsc": '"string"',
    "schemas/name.avsc": json.dumps(NAME),
    "schemas/proto-value.proto": 'syntax = "proto3"; import "tag.proto"; message Row { string name = 1; Tag tag = 2; }',
    "schemas/tag.proto": 'syntax = "proto3"; message Tag { string text = 1; }',
    "names.csv": "name\nAl\nBo\n",
    "by_hand.jsonl": '{"value": {"name": "Cy"}}\n{"value": {"name": "Di"}}\n',
}
TOPICS = ("plain", "avro", "proto", "typed")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    (made := tmp_path_factory.mktemp("project")).joinpath("schemas").mkdir()
    for name, text in FILES.items():
        (made / name).write_text(text, "utf-8")
    return made


def contents(kafka, topic, *, committed=True):
    """Returns the records without offsets, and without partitions if a schema's id is in the hashed key."""
    records = kafka.records(topic, committed=committed)
    return sorted(repr((record.decoded_key or record.partition, record.decoded)) for record in records)


def random_call(random, folder):
    """Returns the name of a call, and a function that makes it on a kit."""
    topic, row = random.choice(TOPICS), {"name": f"n{random.randrange(100)}"}
    subject = random.choice(("avro-value", "proto-value", "name"))
    calls = {
        "produce": lambda kafka: kafka.produce(topic, row).partition,
        f"produce with {subject}": lambda kafka: kafka.produce("plain", row, schema=subject).decoded,
        "produce bytes": lambda kafka: kafka.produce("typed", b"\4Al").decoded,
        "fill": lambda kafka: kafka.fill(topic, folder / "names.csv"),
        "fill with keys": lambda kafka: kafka.fill(topic, folder / "names.csv", key="name"),
        "load": lambda kafka: kafka.load(folder / "by_hand.jsonl", topic),
        "records": lambda kafka: contents(kafka, topic),
        "uncommitted records": lambda kafka: contents(kafka, topic, committed=False),
        "wait_for_records": lambda kafka: len(kafka.wait_for_records(topic, 2, timeout=0)),
        "save": lambda kafka: kafka.save(topic, folder / "saved.kafka"),
        "copy": lambda kafka: kafka.copy("plain", "copied"),
        "faults": lambda kafka: kafka.faults(),
    }
    name = random.choice(list(calls))
    return f"{name} ({topic})", calls[name]


def outcome(call, kafka):
    try:
        return call(kafka)
    except (ValueError, LookupError, TimeoutError, KafkaError) as error:
        return type(error)


def transact(kafka, random, number, clients):
    """Begins a transaction with a record and an offset, and commits it, aborts it or leaves it open."""
    settings = {"bootstrap.servers": kafka.bootstrap_servers, "log_level": 0, "retry.backoff.ms": 5}
    producer, topic = Producer(settings | {"transactional.id": f"t{number}"}), random.choice(TOPICS)
    producer.list_topics(topic, 60)
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, b"\4Ed", partition=0)
    assert producer.flush(60) == 0
    if random.random() < 0.5:
        consumer = Consumer(settings | {"group.id": "g"})
        clients.callback(consumer.close)
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, 1)], consumer.consumer_group_metadata(), 60)
    if end := random.choice((None, None, producer.commit_transaction, producer.abort_transaction)):
        end(60)


def earlier_test(kafka, random, folder):
    with ExitStack() as clients:
        for number in range(random.randrange(3)):
            transact(kafka, random, number, clients)
    for _ in range(random.randrange(8)):
        outcome(random_call(random, folder)[1], kafka)
    leftovers = [
        lambda: kafka.register_schema(random.choice(("avro-value", "name", "unrelated")), OTHER),
        lambda: kafka.fail("Produce", "NOT_ENOUGH_REPLICAS"),
        lambda: kafka.hold("Fetch"),
        lambda: kafka.slow_disk(0.001),
        lambda: kafka.below_min_isr("plain"),
        kafka.clear,
    ]
    for leave in random.sample(leftovers, random.randrange(4)):
        outcome(lambda _, leave=leave: leave(), kafka)


def compare(folder, seed, **options):
    random, options = Random(seed), options | {"project": folder / "pykbroker.toml", "topics": {"copied": 3}}
    calls = [random_call(random, folder) for _ in range(12)]
    calls += [(f"all of {topic}", lambda kafka, topic=topic: contents(kafka, topic)) for topic in TOPICS]
    with KafkaBroker(**options) as fresh:
        expected = [(name, outcome(call, fresh)) for name, call in calls]
    assert {result for _, result in expected if isinstance(result, type)} <= {TimeoutError}
    with captured_notices(), KafkaBroker(**options) as used:
        earlier_test(used, random, folder)
        used.clear()
        assert used.requests("Produce") == []
        assert [(name, outcome(call, used)) for name, call in calls] == expected


@pytest.mark.parametrize("seed", seeds(8))
def test_a_cleared_broker_is_like_a_fresh_one(folder, seed):
    compare(folder, seed)


@pytest.mark.parametrize("seed", seeds(2))
def test_a_cleared_cluster_is_like_a_fresh_one(folder, seed):
    compare(folder, seed + 100_000, brokers=3)


def test_a_cleared_kit_in_a_child_process_is_like_a_fresh_one(folder):
    compare(folder, seeds(1)[0], process=True)


def test_the_http_api_registers_the_declared_subjects_again(folder):
    row = {"name": "Al"}
    calls = [
        ("produce", {"topic": "typed", "value": row}),
        ("produce", {"topic": "proto", "value": row, "schema": "proto-value"}),
        ("produce", {"topic": "avro", "key": "a", "key_schema": "avro-key"}),
        ("fill", {"topic": "typed", "records": [{"value": row}]}),
        ("fill", {"topic": "avro", "records": [{"value": row}], "schema": "avro-value"}),
    ]
    with served("--project", str(folder / "pykbroker.toml")) as api:
        for operation, arguments in calls:
            api.call("clear")
            api.call(operation, **arguments)
            assert len(api.call("records", topic=arguments["topic"])) == 1


def test_only_the_used_subject_and_its_imports_come_back(folder):
    with KafkaBroker(project=folder / "pykbroker.toml") as kafka:
        registry = HttpPort(kafka.schema_registry_url)
        kafka.clear()
        assert registry.ask("/subjects", method="GET")[1] == []
        kafka.fill("proto", folder / "names.csv")
        assert registry.ask("/subjects", method="GET")[1] == ["proto-value", "tag.proto"]
        registry.ask("/subjects/proto-value", method="DELETE")
        with pytest.raises(ValueError, match="proto-value"):
            kafka.fill("proto", folder / "names.csv")
