"""Creates ordinary data: topics, a schema, a committed group, a transaction and a compacted topic."""

import json
from contextlib import closing

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from compat_tests.tour.nodes import TIMEOUT_SECONDS, Node

SCHEMA = json.dumps({"type": "record", "name": "Order", "fields": [{"name": "item", "type": "string"}]})
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
ORDER = b"\0\0\0\0\1" + b"\x78" + b"tea" * 20  # schema 1, and a string that is long enough to be compressed


def client_config(*nodes: Node) -> dict:
    return {"bootstrap.servers": ",".join(node.bootstrap for node in nodes), "broker.address.family": "v4"}


def create(node: Node) -> None:
    config = client_config(node)
    admin = AdminClient(config)
    topics = [NewTopic("orders", 3), NewTopic("clicks", 3), NewTopic("stock", 1, config={"cleanup.policy": "compact"})]
    for future in admin.create_topics(topics).values():
        future.result(TIMEOUT_SECONDS)
    assert node.request("/registry/subjects/orders-value/versions", {"schema": SCHEMA})["id"] == 1

    for number, codec in enumerate(CODECS):
        producer = Producer(config | {"compression.type": codec, "enable.idempotence": True})
        producer.produce("orders", ORDER, codec, partition=number % 3, headers={"source": "tour"})
        assert producer.flush(TIMEOUT_SECONDS) == 0

    producer = Producer(config | {"transactional.id": "stocktaking"})
    producer.init_transactions(TIMEOUT_SECONDS)
    producer.begin_transaction()
    for key, value in (("tea", "plenty"), ("milk", "little"), ("milk", None)):
        producer.produce("stock", value, key)
    producer.commit_transaction(TIMEOUT_SECONDS)

    group = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    with closing(Consumer(config | group)) as consumer:
        consumer.subscribe(["orders"])
        assert [record.value() for record in consumer.consume(len(CODECS), TIMEOUT_SECONDS)] == [ORDER] * len(CODECS)
        consumer.commit(asynchronous=False)
