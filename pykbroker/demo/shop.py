"""An online shop on Kafka. This is plain kafka-python: it works on any Kafka, and may be copied."""

import json
import random
from collections.abc import Callable
from contextlib import closing
from threading import Event
from typing import Any

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import CommitFailedError, KafkaError, KafkaTimeoutError, RebalanceInProgressError

Order = dict[str, Any]
CUSTOMERS = ("ada", "ben", "chen", "dana", "emil", "farah", "gus", "hana", "ivo", "june", "kofi", "lena")
PRICES = {"tea": 6, "mug": 9, "honey": 7, "teapot": 24, "kettle": 39}
TRANSIENT_ERRORS = (CommitFailedError, KafkaTimeoutError, RebalanceInProgressError)


def new_order(number: int) -> Order:
    item = random.choice(list(PRICES))
    return {"id": number, "customer": random.choice(CUSTOMERS), "item": item, "price": PRICES[item]}


def new_producer(servers: str, name: str) -> KafkaProducer:
    # With acks="all", a write is acknowledged only when all in-sync replicas have it, so one crash loses nothing.
    return KafkaProducer(bootstrap_servers=servers, client_id=name, acks="all", reconnect_backoff_max_ms=1000)


def send(producer: KafkaProducer, topic: str, order: Order, timestamp_ms: int | None = None) -> Any:
    # One key goes to one partition, so a customer's orders are read in the order in which they were written.
    key, value = order["customer"].encode(), json.dumps(order).encode()
    return producer.send(topic, key=key, value=value, timestamp_ms=timestamp_ms)


def new_consumer(servers: str, topic: str, group: str, name: str, begin: str) -> KafkaConsumer:
    return KafkaConsumer(
        topic,
        bootstrap_servers=servers,
        group_id=group,  # each group gets every record; its members share the partitions
        client_id=name,
        auto_offset_reset=begin,  # where a group without offsets begins: "earliest" or "latest"
        enable_auto_commit=False,
        max_poll_records=20,
        heartbeat_interval_ms=1000,
        reconnect_backoff_max_ms=1000,
    )


def serve(consumer: KafkaConsumer, handle: Callable[[Order], None], stop: Event) -> None:
    is_uncommitted = False
    with closing(consumer):
        while not stop.is_set():
            try:
                records = [record for batch in consumer.poll(timeout_ms=1000).values() for record in batch]
                for order in filter(None, (parse(record.value) for record in records)):
                    handle(order)
                is_uncommitted |= bool(records)
                if is_uncommitted:  # committing after the work means that a crash may repeat an order, but loses none
                    consumer.commit(timeout_ms=10_000)
                    is_uncommitted = False
            except KafkaError as error:
                # Retry after a broker failure or a rebalance.
                if not (error.retriable or isinstance(error, TRANSIENT_ERRORS)):
                    raise
                stop.wait(0.2)


def parse(value: bytes | None) -> Order | None:
    """Returns the order in a record's value, or None if it is not one. Any client can write anything to a topic."""
    try:
        order = json.loads(value or b"")
    except (ValueError, RecursionError):
        return None
    return order if isinstance(order, dict) and isinstance(order.get("id"), int) else None
