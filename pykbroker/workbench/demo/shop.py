"""An online shop on Kafka: its producer, and the loop of its consumers.

This file uses pykbroker's internal client. Your own programs take the same steps with any Kafka client library.
"""

import json
import random
from collections.abc import Callable
from contextlib import closing
from threading import Event
from typing import Any

from pykbroker.workbench.client import Client, ClientError
from pykbroker.workbench.client.group_member import GroupMember
from pykbroker.workbench.client.producer import Producer
from pykbroker.workbench.client.reader import Reader
from pykbroker.workbench.serde.record import NewRecord

Order = dict[str, Any]
CUSTOMERS = ("ada", "ben", "chen", "dana", "emil", "farah", "gus", "hana", "ivo", "june", "kofi", "lena")
PRICES = {"tea": 6, "mug": 9, "honey": 7, "teapot": 24, "kettle": 39}
PRODUCT_SCHEMA = {
    "type": "record",
    "name": "Product",
    "fields": [
        {"name": "item", "type": "string"},
        {"name": "price", "type": "int"},
        {"name": "aisle", "type": {"type": "enum", "name": "Aisle", "symbols": ["FOOD", "KITCHEN"]}},
    ],
}
PRODUCTS = [
    {"item": item, "price": price, "aisle": "FOOD" if item in ("tea", "honey") else "KITCHEN"}
    for item, price in PRICES.items()
]
SETTINGS = {
    "acks": "all",  # a write is acknowledged only when all in-sync replicas have it, so one crash loses nothing
    "heartbeat.interval.ms": "1000",
    "default.api.timeout.ms": "10000",
}


def new_order(number: int) -> Order:
    item = random.choice(list(PRICES))
    return {"id": number, "customer": random.choice(CUSTOMERS), "item": item, "price": PRICES[item]}


def new_client(servers: str, name: str) -> Client:
    return Client(servers.split(","), SETTINGS | {"client.id": name})


def send(producer: Producer, order: Order, timestamp_ms: int | None = None) -> None:
    # One key goes to one partition, so a customer's orders are read in the order in which they were written.
    key, value = order["customer"].encode(), json.dumps(order).encode()
    producer.send(NewRecord(key=key, value=value, timestamp=timestamp_ms))


def serve(client: Client, topic: str, group: str, begin: str, handle: Callable[[Order], None], stop: Event) -> None:
    """Handles orders until `stop` is set. A group without offsets starts at `begin`: "earliest" or "latest"."""
    member = GroupMember(client, group, [topic])  # each group gets every record; its members share the partitions
    reader = Reader(client, reset=begin)
    has_failed = False
    with closing(member), closing(reader):
        while not stop.is_set():
            try:
                if member.needs_join or has_failed:
                    reader.assign(member.join())  # a rebalance gives this member its partitions and their offsets
                    has_failed = False
                records = reader.poll(timeout=0.2, limit=20)
                for order in filter(None, (parse(record.value) for record in records)):
                    handle(order)
                if records:  # committing after the work means that a crash may repeat an order, but loses none
                    member.commit(reader.positions)
            except ClientError as error:
                if not error.is_retriable:
                    raise
                has_failed = True  # after an outage, start again at the committed offsets
                stop.wait(0.2)


def parse(value: bytes | None) -> Order | None:
    """Returns the order in a record's value, or None if it is not one. Any client can write anything to a topic."""
    try:
        order = json.loads(value or b"")
    except (ValueError, RecursionError):
        return None
    return order if isinstance(order, dict) and isinstance(order.get("id"), int) else None
