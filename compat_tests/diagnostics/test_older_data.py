"""confluent-kafka stalls when its broker returns with older data, and `why` says so."""

import shutil
from contextlib import closing

import pytest
from confluent_kafka import Consumer

from pykbroker.broker.node.snapshot.file import Snapshot, pack
from pykbroker.testing import KafkaBroker
from tests.support.waiting import eventually

pytestmark = [pytest.mark.own_broker, pytest.mark.full]


def consumer_of(kafka):
    settings = {"group.id": "shipping", "client.id": "app", "auto.offset.reset": "earliest", "log_level": 0}
    consumer = Consumer(kafka.client_config() | settings | {"reconnect.backoff.max.ms": 100})
    consumer.subscribe(["orders"])
    return closing(consumer)


def value_from(consumer):
    return eventually(lambda: (message := consumer.poll(0.1)) and not message.error() and message.value())


def lose_the_leader(kafka):
    """Gives the client the metadata that a stopping broker sends, but only if the client asks in time."""
    host, _, port = kafka.bootstrap_servers.rpartition(":")
    partition = {"partitionIndex": 0, "leaderId": -1, "leaderEpoch": 9, "replicaNodes": [1], "isrNodes": [1]}
    topic = {
        "name": "orders",
        "topicId": kafka.requests("Fetch")[0].body["topics"][0]["topicId"],
        "partitions": [partition],
    }
    body = {"brokers": [{"nodeId": 1, "host": host, "port": int(port)}], "topics": [topic]}
    with kafka.answer("Metadata", body, times=None) as fault, kafka.fail("Fetch", "NOT_LEADER_OR_FOLLOWER", times=None):
        fault.wait_until_fired(3)
        kafka.stop()


@pytest.mark.parametrize("is_snapshot", [True, False])
def test_the_stall_is_reported_and_a_restart_of_the_client_ends_it(tmp_path, is_snapshot):
    data, backup = tmp_path / "data", tmp_path / "backup"
    with KafkaBroker(topics=["orders"], settings={"log.dirs": data}) as kafka:
        kafka.stop()
        pack(str(data), 0, str(backup)) if is_snapshot else shutil.copytree(data, backup)
        kafka.start()
        kafka.produce("orders", "later")
        with consumer_of(kafka) as stalled:
            assert value_from(stalled) == b"later"
            lose_the_leader(kafka)
            shutil.rmtree(data)
            Snapshot(str(backup)).unpack(str(data)) if is_snapshot else shutil.copytree(backup, data)
            kafka.start()
            kafka.produce("orders", "new")
            [event] = eventually(lambda: stalled.poll(0.1) or kafka.events())
            assert (event.rule, event.level, event.client) == ("earlier_cluster", "warning", "app")
        with consumer_of(kafka) as restarted:
            assert value_from(restarted) == b"new"
