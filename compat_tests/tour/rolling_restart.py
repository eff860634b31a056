"""Restarts three separate nodes one after another, while a producer writes with acks=all."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from compat_tests.tour.nodes import TIMEOUT_SECONDS, Node
from compat_tests.tour.state import client_config
from tests.support.waiting import eventually

PARTITIONS = range(3)


def start_cluster(nodes: list[Node]) -> None:
    voters = ",".join(f"{number}@{node.controller}" for number, node in enumerate(nodes, 1))
    for number, node in enumerate(nodes, 1):
        node.start(
            KAFKA_NODE_ID=str(number),
            KAFKA_PROCESS_ROLES="broker,controller",
            KAFKA_LISTENERS=f"PLAINTEXT://{node.bootstrap},CONTROLLER://{node.controller}",
            KAFKA_ADVERTISED_LISTENERS=f"PLAINTEXT://{node.bootstrap}",
            KAFKA_CONTROLLER_LISTENER_NAMES="CONTROLLER",
            KAFKA_CONTROLLER_QUORUM_VOTERS=voters,
            KAFKA_DEFAULT_REPLICATION_FACTOR="3",
            KAFKA_MIN_INSYNC_REPLICAS="2",
            KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS="3",
            KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS="3",
        )
    for node in nodes:
        node.wait_until_ready()


class Writer:
    """Writes a numbered record to each partition, in rounds."""

    def __init__(self, config: dict) -> None:
        self._producer = Producer(config | {"acks": "all", "enable.idempotence": True, "reconnect.backoff.max.ms": 500})
        self.rounds = 0
        self.stopping = threading.Event()

    def run(self) -> None:
        errors = []
        while not self.stopping.wait(0.05):
            for partition in PARTITIONS:
                options = {"partition": partition, "on_delivery": lambda error, _: error and errors.append(error)}
                self._producer.produce("clicks", str(self.rounds), **options)
            assert self._producer.flush(TIMEOUT_SECONDS) == 0, "The cluster has not accepted a write"
            assert not errors, errors
            self.rounds += 1

    def wait_for_writes(self) -> None:
        target = self.rounds + 3
        eventually(lambda: self.rounds >= target, describe=lambda: "The cluster accepts no writes")


def restart_each(nodes: list[Node]) -> None:
    config = client_config(*nodes)
    writer = Writer(config)
    with ThreadPoolExecutor(1) as thread:
        writing = thread.submit(writer.run)
        try:
            writer.wait_for_writes()
            for node in nodes:
                node.stop()
                writer.wait_for_writes()  # the node must have something to catch up with
                node.start()
                node.wait_until_ready(starts=2)
                _wait_until_in_sync(node)
        finally:
            writer.stopping.set()
            writing.result()
    with closing(Consumer(config | {"group.id": "audit", "enable.auto.commit": False})) as consumer:
        consumer.assign([TopicPartition("clicks", partition, OFFSET_BEGINNING) for partition in PARTITIONS])
        records = consumer.consume(writer.rounds * len(PARTITIONS), TIMEOUT_SECONDS)
    for partition in PARTITIONS:
        numbers = [int(record.value()) for record in records if record.partition() == partition]
        assert numbers == list(range(writer.rounds)), f"Partition {partition} has {numbers}"


def _wait_until_in_sync(node: Node) -> None:
    admin = AdminClient(client_config(node))

    def under_replicated() -> dict[str, list[int]]:
        topics = admin.list_topics(timeout=10).topics
        assert len(topics["clicks"].partitions[0].replicas) == 3
        return {
            f"{name}-{partition.id}": partition.isrs
            for name, topic in topics.items()
            for partition in topic.partitions.values()
            if len(partition.isrs) < len(partition.replicas)
        }

    eventually(under_replicated, lambda partitions: not partitions, retry_on=(KafkaException,))
