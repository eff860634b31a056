"""Uses a cluster as an application would. clusters.py runs this script in a container, with an order in JSON.

It sends a record through a consumer group with kafka-python, checks that topics exist, and registers a schema.
"""

import json
import socket
import sys
import time
import uuid
from collections.abc import Callable
from contextlib import closing
from urllib.request import Request, urlopen

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError

from pykbroker.workbench.client import Client, ClientError

UNREACHABLE = 3  # the exit code if no address leads to brokers that are reachable from here
_TIMEOUTS = {"default.api.timeout.ms": "20000"}


def main() -> int:
    order = json.loads(sys.argv[1])
    usable = [address for address in order["addresses"] if _brokers_are_reachable(address)]
    if not usable:
        return UNREACHABLE
    bootstrap, count = usable[0], order["brokers"]
    with Client([bootstrap], {}) as client:
        _wait(lambda: len(client.metadata([]).brokers) >= count, f"Waiting for {count} brokers in one cluster")
        topics = set(order["topics"])
        _wait(lambda: topics <= {topic.name for topic in client.metadata().topics}, f"Waiting for the topics {topics}")
    _send_record(bootstrap, count)
    for url in order["registries"]:
        _register_schema(url)
    return 0


def _brokers_are_reachable(address: str) -> bool:
    """Returns whether `address` is a plaintext listener, and its advertised brokers are reachable from here."""
    try:
        with Client([address], _TIMEOUTS) as client:
            metadata = client.fetch_metadata([])
        brokers = metadata.brokers
        print(address, "advertises", *(f"{broker.host}:{broker.port}" for broker in brokers), flush=True)
        for broker in brokers:
            socket.create_connection((broker.host, broker.port), 20).close()
            advertised = f"[{broker.host}]:{broker.port}" if ":" in broker.host else f"{broker.host}:{broker.port}"
            with Client([advertised], _TIMEOUTS) as client:
                if client.fetch_metadata([]).cluster_id != metadata.cluster_id:
                    print(f"{advertised} belongs to another cluster than {address}", flush=True)
                    return False
    except (ClientError, OSError) as error:
        print(f"{address}: {error}", flush=True)
        return False
    return bool(brokers)


def _wait(condition: Callable[[], bool], message: str) -> None:
    """Waits without a limit, because project.py has the deadline."""
    print(message, flush=True)
    while not condition():
        time.sleep(0.1)


def _send_record(bootstrap: str, brokers: int) -> None:
    name = f"probe-{uuid.uuid4().hex}"
    print(f"Sending a record through {bootstrap}", flush=True)
    with closing(KafkaAdminClient(bootstrap_servers=bootstrap)) as admin:
        admin.create_topics({name: {"num_partitions": 1, "replication_factor": brokers}})
    with closing(KafkaProducer(bootstrap_servers=bootstrap, acks="all")) as producer:
        producer.send(name, b"hello", key=b"probe").get()  # a compacted topic needs a key
    with closing(
        KafkaConsumer(name, bootstrap_servers=bootstrap, group_id=name, auto_offset_reset="earliest")
    ) as group:
        if (value := next(group).value) != b"hello":
            sys.exit(f"The consumer received {value!r}")
        group.commit()


def _register_schema(url: str) -> None:
    print(f"Registering a schema at {url}", flush=True)
    body = json.dumps({"schema": '"string"'}).encode()
    request = Request(f"{url}/subjects/probe-value/versions", body, {"Content-Type": "application/json"})
    with urlopen(request) as response, urlopen(f"{url}/schemas/ids/{json.load(response)['id']}") as stored:
        if (schema := json.load(stored)["schema"]) != '"string"':
            sys.exit(f"The registry returned the schema {schema}")


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (KafkaError, ClientError, OSError) as failure:
        sys.exit(f"{type(failure).__name__}: {failure}")
