"""Clients that keep running while their broker loses its data, as in an --ephemeral restart or a new container."""

import shutil
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.brokers import pykbroker

pytestmark = pytest.mark.own_broker
TOPIC = "orders"


def produce(producer: Producer, *values: str) -> None:
    """Produces the values one at a time, and waits for each acknowledgement."""
    failures: list[object] = []
    for value in values:
        producer.produce(TOPIC, value, partition=0, on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(30) == 0
    assert not failures


def stored(bootstrap: str, count: int) -> list[str]:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "g", "auto.offset.reset": "earliest"})
    try:
        consumer.assign([TopicPartition(TOPIC, 0, 0)])
        _, end = consumer.get_watermark_offsets(TopicPartition(TOPIC, 0), 60)
        assert end == count
        return [message.value().decode() for message in consumer.consume(count, 60)]
    finally:
        consumer.close()


def test_old_and_new_producer_ids_do_not_collide(tmp_path: Path) -> None:
    with pykbroker(tmp_path / "data") as broker:
        settings = {"bootstrap.servers": broker.bootstrap, "enable.idempotence": True, "linger.ms": 0}
        old = Producer(settings)
        produce(old, "o0", "o1")
        broker.stop()
        shutil.rmtree(broker.data_dir)
        broker.start()
        new = Producer(settings)
        produce(new, "n0", "n1", "n2", "n3")
        produce(old, "o2", "o3")
        assert stored(broker.bootstrap, 6) == ["n0", "n1", "n2", "n3", "o2", "o3"]
