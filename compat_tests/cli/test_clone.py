"""pykbroker clone, from one kit into a project that starts another."""

import json
from pathlib import Path

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

from compat_tests.cli.running import on_terminal
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.project.reader import read_project
from tests.support.waiting import eventually

pytestmark = pytest.mark.own_broker
FILE = Path("copy/pykbroker.toml")


def values(kit, topic, partition=0):
    return [record.text for record in kit.records(topic, partition=partition)]


def files():
    return {path: path.read_text() for path in Path("copy").rglob("*") if path.is_file()}


def avro(name, /, **types):
    fields = [{"name": field, "type": kind} for field, kind in types.items()]
    return json.dumps({"type": "record", "name": name, "fields": fields})


@pytest.mark.parametrize("version", [None, "3.9", "2.8"])
def test_the_clone_has_the_release_settings_and_topics(cli, version):
    settings = {"auto.create.topics.enable": "false", "log.retention.hours": "5"}
    with KafkaBroker(settings=settings, version=version, brokers=2) as source:
        source.create_topic("shop.orders", 3, replicas=2, settings={"segment.ms": "9000", "min.insync.replicas": "2"})
        source.produce("shop.orders", "tea")
        cli.address = source.bootstrap_servers
        assert cli.json("clone copy")["kafka_version"] == (version or "4.4")
    assert "Uncertain" not in cli.remarks
    for note in ("min.insync.replicas (replication): shop.orders", "replication factor 2", "--registry URL"):
        assert note in cli.remarks
        assert note in FILE.read_text()
    assert settings.items() <= read_project(FILE).settings.items()
    with KafkaBroker(project=FILE) as clone:
        topic = clone.describe_topic("shop.orders")
        assert (topic.partitions, topic.settings, clone.records("shop.orders")) == (3, {"segment.ms": "9000"}, [])


def test_it_only_reads(cli, kit):
    kit.produce("orders", "tea")
    cli(f"clone copy --records 5 --registry {kit.schema_registry_url}")
    assert "did you mean orders?" in cli("clone other --topics 'ord*' --topics order", expect=1)
    apis = {request.api for request in kit.requests()}
    assert apis == {"ApiVersions", "Metadata", "DescribeConfigs", "ListOffsets", "Fetch"}
    assert list(kit.topics()) == ["orders"]
    assert not Path("other").exists()


def test_the_last_records_exclude_markers_and_aborted_and_open_transactions(cli, kit):
    kit.create_topic("orders", 3)
    kit.produce("orders", "alone", partition=1)
    producer = Producer({"bootstrap.servers": cli.address, "transactional.id": "shop"})
    producer.init_transactions(60)
    producer.list_topics("orders", 60)
    commit, abort = producer.commit_transaction, producer.abort_transaction
    for letters, end in (("abc", commit), ("x" * 20, abort), ("d", commit), ("xxx", abort), ("y", producer.flush)):
        producer.begin_transaction()
        for letter in letters:
            producer.produce("orders", letter, partition=0)
        producer.flush(60)
        end(60)
    cli("clone copy --records 3")
    assert "open transaction" in cli.remarks
    with KafkaBroker(project=FILE) as clone:
        assert [values(clone, "orders", number) for number in range(3)] == [["b", "c", "d"], ["alone"], []]


def test_the_last_records_of_a_compacted_topic(cli, kit):
    kit.create_topic("stock", settings={"cleanup.policy": "compact", "segment.ms": "1000"})
    for key in "abc" + "d" * 20:
        kit.produce("stock", key, key=key)
    kit.advance_clock(60)
    kit.produce("stock", "e", key="e")
    kit.advance_clock(60)
    eventually(lambda: values(kit, "stock") == list("abcde"))
    cli("clone copy --records 4")
    with KafkaBroker(project=FILE) as clone:
        assert values(clone, "stock") == list("bcde")


def test_records_are_loaded_and_kept_whatever_the_topics_limits(cli, kit):
    kit.create_topic("orders", settings={"message.timestamp.after.max.ms": str(2**62)})
    kit.produce("orders", "no key")
    old = kit.produce("orders", bytes(range(256)), key="a", headers=[("source", b"web")], timestamp=1000)
    future = kit.produce("orders", None, key="b", timestamp=2**45)
    kit.produce("plain", "tea")
    limits = "-c max.message.bytes=100 -c message.timestamp.before.max.ms=1 -c message.timestamp.after.max.ms=1"
    cli(f"topics alter orders {limits} -c cleanup.policy=compact")
    cli("clone copy --records 9 --no-strict")
    assert "Changed: retention.ms from 604800000 to -1" in cli.remarks
    assert "without a key" in cli.remarks
    with KafkaBroker(project=FILE) as clone:
        assert clone.records("orders") == [old._replace(offset=0), future._replace(offset=1)]
        clone.advance_clock(30 * 86400)
        assert values(clone, "plain") == ["tea"]


def test_names_stay_apart_on_any_disk(cli, kit):
    topics, subjects = ["orders", "Orders", "...", "nul", "1.10", "x" * 249], ["../../up", "a/b", "A/b", "con"]
    for topic in topics:
        kit.produce(topic, topic)
    for subject in subjects:
        kit.register_schema(subject, avro("Any", id="int"))
    cli(f"clone copy --records 1 --registry {kit.schema_registry_url}")
    assert len({str(path).lower() for path in files()}) == len(files())
    assert not {path.name.split(".")[0] for path in files()} & {"", "nul", "con"}
    assert {path.name for path in Path("copy").iterdir()} == {"cloned", FILE.name}
    with KafkaBroker(project=FILE) as clone, SchemaRegistryClient({"url": clone.schema_registry_url}) as registry:
        assert [values(clone, topic) for topic in topics] == [[topic] for topic in topics]
        assert sorted(registry.get_subjects()) == sorted(subjects)


def test_a_stock_deserializer_reads_the_same_values(cli, kit):
    kit.register_schema("people-value", avro("Person", name="string", age="int"))
    kit.register_schema("money", avro("Money", cents="int"))
    references = [{"name": "Money", "subject": "money", "version": 1}]
    kit.register_schema("orders-value", avro("Order", customer="string", price="Money"), references=references)
    kit.register_schema("shop.Refund", avro("Refund", reason="string"))
    sent = {"orders-value": {"customer": "c-7", "price": {"cents": 1999}}, "shop.Refund": {"reason": "cold"}}
    stored = [kit.produce("orders", value, schema=subject) for subject, value in sent.items()]
    assert cli.json("clone from-the-topic")["schemas"] == 4
    cli(f"clone copy --topics orders --records 9 --registry {kit.schema_registry_url}")
    assert "people-value" in cli.remarks
    with KafkaBroker(project=FILE) as clone, SchemaRegistryClient({"url": clone.schema_registry_url}) as registry:
        assert clone.records("orders") == stored
        read, context = AvroDeserializer(registry), SerializationContext("orders", MessageField.VALUE)
        assert [read(record.value, context) for record in stored] == list(sent.values())
        assert sorted(registry.get_subjects()) == ["money", "orders-value", "shop.Refund"]


def test_records_without_their_schemas_are_listed(cli, kit):
    kit.produce("orders", b"\0\0\0\0\7tea")
    cli("clone copy --records 1")
    assert "consumers may misread them: orders" in FILE.read_text()


def test_a_terminal_shows_progress(cli, kit):
    kit.produce("orders", "tea")
    with on_terminal(cli.process("clone copy --records 1"), TERM="xterm") as terminal:
        shown = terminal.until("Cloned 1 topic")
    assert "of 1 topics" in shown
    assert "of 1 records" in shown
    assert "Listing the topics" in shown
    assert "Checking that the clone starts" in shown


def test_denied_reads_are_listed_and_no_credential_is_written(cli):
    settings = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
    with KafkaBroker(settings=settings, users={"admin": "hush-1", "bob": "hush-2"}, tls=True) as source:
        admin = AdminClient(source.client_config("admin"))
        for topic, operation in (("open", AclOperation.ALL), ("closed", AclOperation.DESCRIBE)):
            source.produce(topic, "tea")
            resource = ResourceType.TOPIC, topic, ResourcePatternType.LITERAL
            acl = AclBinding(*resource, "User:bob", "*", operation, AclPermissionType.ALLOW)
            admin.create_acls([acl])[acl].result(60)
        cli.address = source.bootstrap_servers
        for user in ("admin", "bob"):
            Path(user).write_text("".join(f"{name}={text}\n" for name, text in source.client_config(user).items()))
            report = cli.json(f"clone copy --records 1 -F {user} -y --no-strict")
            assert "hush" not in str(files()) + cli.remarks
    denied = {note["text"].split(" (")[0]: note["names"] for note in report["notes"] if note["kind"] == "not allowed"}
    assert denied == {"broker configs": ["1"], "topic configs": ["closed"], "records": ["closed"]}
    assert "may not describe" in cli.remarks
    with KafkaBroker(project=FILE) as clone:
        assert (values(clone, "open"), values(clone, "closed")) == (["tea"], [])


def test_files_are_replaced_only_with_yes_and_only_by_a_whole_clone(cli, kit):
    kit.produce("orders", "tea")
    cli("clone copy --records 1")
    Path("copy/mine.txt").write_text("mine")
    before = files()
    assert "--yes" in cli("clone copy", expect=2)
    assert "schema registry" in cli(f"clone copy -y --registry {kit.schema_registry_url}/wrong", expect=1)
    kit.fail("ListOffsets", "UNKNOWN_SERVER_ERROR")
    cli("clone copy -y --records 1", expect=1)
    assert files() == before
    cli("clone copy -y")
    assert files().keys() == {FILE, Path("copy/mine.txt")}
