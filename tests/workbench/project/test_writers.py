"""Tests that every writer follows the partitioner, the schemas and the compatibility level that a project declares."""

import zlib

import pytest

from pykbroker.testing import KafkaBroker
from pykbroker.workbench.serde.partitioners import FNV1A, MURMUR2
from pykbroker.workbench.web.api.records.producing import produce_record
from pykbroker.workbench.web.api.records.resending import resend_record
from pykbroker.workbench.web.api.records.uploading import produce_file
from tests.support.http_broker import HttpPort, served
from tests.workbench.loading.front_ends import run

pytestmark = pytest.mark.slow

KEYS = [b"key-%d" % number for number in range(12)]
CSV = b"\n".join([b"id", *KEYS, b""])
TOPIC = '[topics.t]\npartitioner = "librdkafka"\n'
SEEDED = TOPIC + 'records = "a.csv"\nkey = "id"\n'


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "a.csv").write_bytes(CSV)
    (tmp_path / "tombstones.txt").write_bytes(b"".join(key + b":\n" for key in KEYS))
    (tmp_path / "schemas").mkdir()
    row = '{"type": "record", "name": "Row", "fields": [{"name": "id", "type": "string"}]}'
    for subject, schema in {"row": row, "named-value": row, "named-key": '"string"'}.items():
        (tmp_path / "schemas" / f"{subject}.avsc").write_text(schema, "utf-8")

    def write(text):
        (path := tmp_path / "pykbroker.toml").write_text(text, "utf-8")
        return path

    return write


def places(records):
    return {(record.key, record.partition) for record in records}


def hashed(partitions, function=zlib.crc32):
    return {(key, function(key) % partitions) for key in KEYS}


def test_every_writer_that_hashes_keys_follows_the_declared_partitioner(project, tmp_path):
    with KafkaBroker(project=project(TOPIC + "partitions = 6"), topics={"other": 6}) as kafka:
        kafka.fill("other", "a.csv", key="id")
        others = kafka.records("other")
        assert places(others) == hashed(6, MURMUR2.hash)
        kafka.save("other", saved := tmp_path / "a.kafka")
        writers = {
            "produce": lambda: run(kafka, "produce", "t", "a.csv", "--key", "id"),
            "produce -Z": lambda: run(kafka, "produce", "t", "tombstones.txt", "-K:", "-Z"),
            "load --by-key": lambda: run(kafka, "load", saved, "t", "--by-key"),
            "kit produce": lambda: [kafka.produce("t", key=key) for key in KEYS],
            "kit fill": lambda: kafka.fill("t", "a.csv", key="id"),
            "kit load": lambda: kafka.load(saved, "t", by_key=True),
            "page": lambda: [kafka._call(produce_record, "t", None, key) for key in KEYS],
            "page file": lambda: kafka._call(produce_file, "t", "a.csv", CSV, key="id"),
            "page load": lambda: kafka._call(produce_file, "t", saved.name, saved.read_bytes(), by_key=True),
            "resend": lambda: [kafka._call(resend_record, *record[:3], to="t") for record in others],
        }
        for name, write in writers.items():
            write()
            assert places(kafka.records("t")) == hashed(6), name
            kafka.delete_topic("t")
            kafka.create_topic("t", 6)


def loaders(kafka, tmp_path):
    """Yields the name of each way to load the topic `other` into an empty `t`, after it has been used."""
    kafka.save("other", saved := tmp_path / "a.kafka")
    partitions = kafka.describe_topic("t").partitions
    for name, load in {
        "command": lambda: run(kafka, "load", saved, "t"),
        "kit": lambda: kafka.load(saved, "t"),
        "copy": lambda: kafka.copy("other", "t"),
        "page": lambda: kafka._call(produce_file, "t", saved.name, saved.read_bytes()),
    }.items():
        load()
        yield name
        kafka.delete_topic("t")
        kafka.create_topic("t", partitions)


@pytest.mark.parametrize("partitions", [2, 8])
def test_the_declared_partitioner_moves_saved_records_that_cannot_keep_their_partitions(project, tmp_path, partitions):
    with KafkaBroker(project=project(TOPIC + f"partitions = {partitions}"), topics={"other": 6}) as kafka:
        kafka.fill("other", "a.csv", key="id")
        for name in loaders(kafka, tmp_path):
            assert places(kafka.records("t")) == hashed(partitions), name


def test_the_http_api_of_a_cluster_follows_the_declared_partitioner(project):
    with served("--brokers=2", "--project", str(project(TOPIC + "partitions = 6"))) as api:
        assert {(key, api.call("produce", topic="t", key=key.decode())["partition"]) for key in KEYS} == hashed(6)


def test_a_given_partitioner_overrides_the_declared_one(project):
    with KafkaBroker(project=project(TOPIC + "partitions = 6")) as kafka:
        run(kafka, "produce", "t", "a.csv", "--key", "id", "--partitioner", "sarama")
        kafka._call(produce_file, "t", "a.csv", CSV, key="id", partitioner="sarama")
        kafka.save("t", "a.kafka")
        kafka.load("a.kafka", partitioner="sarama")
        assert places(kafka.records("t")) == hashed(6, FNV1A.hash)
        assert places(kafka.produce("t", key=key, partitioner="java") for key in KEYS) == hashed(6, MURMUR2.hash)


def test_a_copied_record_without_a_key_keeps_its_partition(project):
    with KafkaBroker(project=project(TOPIC + "partitions = 6"), topics={"other": 6}) as kafka:
        kafka.produce("other", "v", partition=4)
        kafka.copy("other", "t")
        assert places(kafka.records("t")) == {(None, 4)}


@pytest.mark.parametrize("options", [{"settings": {"num.partitions": 5}}, {"topics": {"t": 5}}])
def test_the_records_file_is_hashed_with_the_real_partition_count(project, options):
    with KafkaBroker(project=project(SEEDED), **options) as kafka:
        assert places(kafka.records("t")) == hashed(5)


def test_the_declarations_outlast_clear_and_a_restart(project):
    with KafkaBroker(project=project(f'compatibility = "full"\n{TOPIC}partitions = 6')) as kafka:
        kafka.clear()
        kafka.stop()
        kafka.start()
        kafka.clear()
        registry = HttpPort(kafka.schema_registry_url)
        assert registry.ask("/config", method="GET")[1]["compatibilityLevel"] == "FULL"
        assert kafka.register_schema("a", {"type": "int"}) == 1
        run(kafka, "produce", "t", "a.csv", "--key", "id")
        assert places(kafka.records("t")) == hashed(6)


@pytest.mark.parametrize(
    ("arguments", "encoded"),
    [
        ("t a.csv", (False, True)),
        ("t a.csv --value-type none", (False, False)),
        ("named a.csv --key id", (True, True)),
        ("named a.csv --key id --key-type none", (False, True)),
        ("named tombstones.txt -K: -Z", (True, False)),
        ("undeclared a.csv", (False, False)),
    ],
)
def test_produce_encodes_with_the_declared_schemas(project, arguments, encoded):
    with KafkaBroker(project=project(f'schemas = "schemas"\n[topics.named]\n{SEEDED}schema = "row"')) as kafka:
        run(kafka, "produce", *arguments.split())
        last = kafka.records(arguments.split()[0])[-1]
        assert tuple((part or b"")[:1] == b"\0" for part in (last.key, last.value)) == encoded
