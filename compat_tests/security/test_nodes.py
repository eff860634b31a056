"""pykbroker and Kafka nodes authenticate to each other over SASL_SSL, and enforce ACLs on forwarded requests."""

from collections.abc import Mapping
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AclOperation, AdminClient, NewTopic, ResourceType

from compat_tests.cluster.nodes import CONTROLLER_ID
from compat_tests.mixed_cluster.mixed import KAFKA, OURS, await_cluster
from compat_tests.security.secured_cluster import SecuredCluster, secured_cluster

pytestmark = pytest.mark.own_broker
TOPIC, GROUP, PASSWORD = "guarded", "readers", "alice-secret"
WITH_KAFKA = [pytest.mark.java, pytest.mark.full]


@pytest.mark.full
@pytest.mark.parametrize(
    "kinds",
    [
        pytest.param({CONTROLLER_ID: KAFKA, 1: OURS}, id="joins a controller of Kafka", marks=WITH_KAFKA),
        pytest.param({CONTROLLER_ID: OURS, 1: KAFKA, 2: OURS}, id="a broker of Kafka joins", marks=WITH_KAFKA),
        pytest.param({1: OURS, 2: OURS, 3: OURS}, id="three of ours"),
    ],
)
def test_secured_cluster_replicates_and_enforces_acls(kinds: Mapping[int, str], tmp_path: Path) -> None:
    with secured_cluster(tmp_path, kinds) as cluster:
        cluster.create(TOPIC)
        await_cluster(lambda: cluster.is_in_sync(TOPIC))
        cluster.add_user("alice", PASSWORD)
        with pytest.raises(KafkaException) as refused:
            produce(cluster, 0)
        assert refused.value.args[0].code() == KafkaError.TOPIC_AUTHORIZATION_FAILED
        for operation in (AclOperation.WRITE, AclOperation.READ):
            cluster.allow("alice", ResourceType.TOPIC, TOPIC, operation)
        cluster.allow("alice", ResourceType.GROUP, GROUP, AclOperation.READ)
        await_cluster(lambda: produce(cluster, 0))
        for number in range(1, 10):
            produce(cluster, number)
        assert consume(cluster, 10) == {b"%d" % number for number in range(10)}
        # The broker forwards the request, and the controller authorizes alice, not the broker.
        alice = AdminClient(cluster.login("alice", PASSWORD))
        creation = alice.create_topics([NewTopic("forbidden", 1)])["forbidden"]
        with pytest.raises(KafkaException) as refused:
            creation.result(30)
        assert refused.value.args[0].code() == KafkaError.TOPIC_AUTHORIZATION_FAILED


def produce(cluster: SecuredCluster, number: int) -> bool:
    """Produces one record as alice. Raises KafkaException if it is not delivered."""
    results: list[KafkaError | None] = []
    producer = Producer(cluster.login("alice", PASSWORD) | {"message.timeout.ms": 20000})
    partition = number % len(cluster.brokers)
    producer.produce(TOPIC, b"%d" % number, partition=partition, on_delivery=lambda error, _: results.append(error))
    producer.flush(30)
    (error,) = results
    if error is not None:
        raise KafkaException(error)
    return True


def consume(cluster: SecuredCluster, count: int) -> set[bytes | None]:
    consumer = Consumer(cluster.login("alice", PASSWORD) | {"group.id": GROUP, "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    try:
        return {message.value() for message in consumer.consume(count, 60)}
    finally:
        consumer.close()
