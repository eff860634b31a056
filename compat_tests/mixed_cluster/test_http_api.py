"""The registry and the HTTP API of two pykbroker nodes, for topics that an Apache Kafka broker leads."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer

from compat_tests.mixed_cluster.real_nodes import STATIC, real_node
from pykbroker.workbench.client import Client, admin
from tests.support.http_broker import served
from tests.workbench.registry.memory import optional, record

pytestmark = [pytest.mark.own_broker, pytest.mark.java]


def joined(kafka, number):
    return served("--host", "127.0.0.1", *(f"--set={setting}" for setting in kafka.settings(number)))


def register(node, schema):
    return node.call("register_schema", subject="raced", schema=schema)


def write_transactions(bootstrap):
    producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "writer"})
    producer.init_transactions(60)
    for value in ("aborted", "committed", "aborted"):
        producer.begin_transaction()
        producer.produce("orders", value)
        assert producer.flush(60) == 0
        (producer.commit_transaction if value == "committed" else producer.abort_transaction)(60)


@pytest.mark.full
def test_schemas_and_records_on_a_kafka_broker(tmp_path):
    with real_node(tmp_path / "n1", STATIC) as kafka, joined(kafka, 2) as first, joined(kafka, 3) as second:
        with Client([kafka.bootstrap], {}) as client:
            for topic in ("_schemas", "orders"):
                admin.create_topic(client, topic, -1, -1, {}, assignment=[[1]])
        write_transactions(kafka.bootstrap)
        assert [row["value"] for row in first.call("wait_for_records", topic="orders", timeout=50)] == ["committed"]
        assert len(first.call("records", topic="orders", committed=False)) == 3

        schemas = [record(optional(f"field{number}")) for number in range(12)]
        with ThreadPoolExecutor(4) as pool:
            ids = list(pool.map(register, [first, second] * 6, schemas))
        assert len(first.call("records", topic="_schemas")) == 12  # Kafka has stored no batch of a loser
        for node in (first, second):
            stored = [node.ask(f"/registry/schemas/ids/{number}/schema", method="GET")[1] for number in ids]
            assert stored == list(map(json.loads, schemas))
