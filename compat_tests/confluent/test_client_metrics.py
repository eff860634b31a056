"""librdkafka pushes client metrics (KIP-714) if a subscription matches, and the broker logs the first push."""

import re
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from kafka.admin import ConfigResource, ConfigResourceType, KafkaAdminClient

from compat_tests.confluent.settings import brokers_at
from tests.support.brokers import pykbroker
from tests.support.waiting import eventually

FIRST = r"Client (\S+) \(\S+ \S+\) at 127\.0\.0\.1 pushes metrics, (\d+) in its first push; its instance id is \S{22}\n"


@pytest.mark.own_broker
def test_only_subscribed_clients_push_metrics(tmp_path: Path) -> None:
    with pykbroker(tmp_path / "data") as broker:
        wanted = {"metrics": "org.apache.kafka.", "interval.ms": "100", "match": "client_id=(reader|writer)"}
        with KafkaAdminClient(bootstrap_servers=broker.bootstrap) as admin:
            admin.alter_configs([ConfigResource(ConfigResourceType.CLIENT_METRICS, "all", wanted)])
        clients = brokers_at(broker.bootstrap)
        producer = Producer({**clients, "client.id": "writer"})
        silent = Producer({**clients, "client.id": "another"})
        consumer = Consumer({**clients, "client.id": "reader", "group.id": "readers"})
        consumer.subscribe(["orders"])

        def logged_pushes() -> dict[str, int]:
            for each in (producer, silent):
                each.produce("orders", b"1")
                each.poll(0)
            consumer.poll(0.1)
            return {client: int(count) for client, count in re.findall(FIRST, broker.errors.read_text())}

        pushed = eventually(logged_pushes, lambda clients: len(clients) == 2)
        assert pushed.keys() == {"reader", "writer"}
        assert min(pushed.values()) > 5
        assert producer.flush(60) == silent.flush(60) == 0
        consumer.close()
