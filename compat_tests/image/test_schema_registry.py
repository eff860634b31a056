"""The image as a replacement for cp-schema-registry."""

from contextlib import ExitStack, closing

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from compat_tests.cluster.nodes import OurNode, broker_settings, controller_settings, properties_file
from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from tests.image.registry_process import STARTED, Caller, Service, fixed, prefixed
from tools.oracle.cluster import free_ports


@pytest.mark.own_broker
def test_the_built_in_registry_sees_a_group_that_a_separate_broker_coordinates(tmp_path):
    controller_port, registry_port, *ports = free_ports(4)
    first, second = (broker_settings(tmp_path, n, port, controller_port, dynamic=False) for n, port in enumerate(ports))
    settings = [controller_settings(tmp_path, controller_port, dynamic=False), first, second]
    settings[0]["broker.session.timeout.ms"] = "60000"
    nodes = [OurNode(properties_file(tmp_path, each)) for each in settings]
    nodes[1].options = ("--registry-port", str(registry_port))
    address, built_in = f"127.0.0.1:{ports[0]}", Caller(registry_port)
    with ExitStack() as stack:
        for node in nodes:
            node.start()
            stack.callback(node.kill)
        admin = AdminClient({"bootstrap.servers": address})
        topics = {
            GROUP_METADATA_TOPIC: 1,
            "_schemas": 0,
        }  # in this order, so that a broker that leads _schemas knows both
        for name, leader in topics.items():
            admin.create_topics([NewTopic(name, 1, replica_assignment=[[leader]])])[name].result(60)

        writer = stack.enter_context(closing(Service(KAFKASTORE_BOOTSTRAP_SERVERS=address))).wait_for()
        assert writer.register("a", fixed(1))[1]["id"] == 1
        assert built_in.register("b", fixed(2))[1].get("error_code") == 42205
        assert built_in.call("GET", "/mode") == (200, {"mode": "READONLY"})
        assert writer.stop() == 0
        assert built_in.register("b", fixed(2))[1]["id"] == 2


@pytest.mark.own_broker
@pytest.mark.docker
def test_in_containers_the_registry_finds_its_broker_in_zookeeper(at_host):
    zookeeper, broker, registry = map(at_host, ("zookeeper", "kafka", "other"))
    connect = f"{zookeeper.address}:2181"
    registry.start(**prefixed(KAFKASTORE_CONNECTION_URL=connect, HOST_NAME="registry"))
    registry.wait_for("Waiting for ZooKeeper")
    zookeeper.start(ZOOKEEPER_CLIENT_PORT="2181")
    registry.wait_for("Waiting for a broker")
    broker.start(
        KAFKA_ZOOKEEPER_CONNECT=connect,
        KAFKA_ADVERTISED_LISTENERS=f"PLAINTEXT://{broker.address}:9092",
        KAFKA_GROUP_METADATA_TOPIC_NUM_PARTITIONS="1",
        KAFKA_GROUP_METADATA_TOPIC_REPLICATION_FACTOR="1",
        KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS="0",
    )
    registry.wait_for(STARTED)
    broker.run(f"cub sr-ready {registry.address} 8081 60")
    assert registry.stop() == 0
