"""An online shop on Kafka. This is plain kafka-python: it works on any Kafka, and may be copied."""

import json
import random
from collections.abc import Callable
from contextlib import closing, suppress
from threading import Event
from typing import Any

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import CommitFailedError, KafkaTimeoutError, RebalanceInProgressError

Order = dict[str, Any]
CUSTOMERS = ("ada", "ben", "chen", "dana", "emil", "farah", "gus", "hana", "ivo", "june", "kofi", "lena")
PRICES = {"tea": 6, "mug": 9, "honey": 7, "teapot": 24, "kettle": 39}


def new_order(number: int) -> Order:
    item = random.choice(list(PRICES))
    return {"id": number, "customer": random.choice(CUSTOMERS), "item": item, "price": PRICES[item]}


def new_producer(servers: str, name: str) -> KafkaProducer:
    # acks="all": a write counts only when every in-sync replica has it, so one broker's death loses nothing.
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
    with closing(consumer):
        while not stop.is_set():
            records = [record for batch in consumer.poll(timeout_ms=1000).values() for record in batch]
            for record in records:
                if order := parse(record.value):
                    handle(order)
            if records:
                # The commit follows the work. If it fails, an order may come again, but none is lost.
                with suppress(CommitFailedError, RebalanceInProgressError, KafkaTimeoutError):
                    consumer.commit(timeout_ms=10_000)


def parse(value: bytes | None) -> Order | None:
    """None for a record that is no order: anybody may write anything into a topic."""
    try:
        order = json.loads(value or b"")
    except (ValueError, RecursionError):
        return None
    return order if isinstance(order, dict) and isinstance(order.get("id"), int) else None
