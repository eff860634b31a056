"""Admin requests with a timeout of 0, with the responses of Apache Kafka 3.9.1 with ZooKeeper."""

from contextlib import closing

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.delete_topics import DeleteTopicsRequest
from tests.broker.handlers.controller.test_create_partitions import grow, size
from tests.broker.handlers.controller.test_create_topics import create, topic
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.cluster_asker import ClusterAsker, metadata, topics_of

STARTED = ErrorCode.REQUEST_TIMED_OUT


@pytest.fixture
def cluster(tmp_path):
    with closing(MemoryCluster(tmp_path, pykbroker_kafka_version="3.9-zookeeper")) as stand:
        yield ClusterAsker(stand)


def test_a_topic_is_validated_and_created(cluster):
    for validate_only, code in ((True, ErrorCode.NONE), (False, STARTED), (False, ErrorCode.TOPIC_ALREADY_EXISTS)):
        (result,) = create(cluster, topic("orders"), timeout_ms=0, validate_only=validate_only)
        assert result.error_code == code


@pytest.mark.parametrize(("validate_only", "code", "partitions"), [(True, ErrorCode.NONE, 1), (False, STARTED, 3)])
def test_partitions_are_added(cluster, validate_only, code, partitions):
    orders = cluster.create(name="orders")
    assert grow(cluster, ("orders", 3, None), timeout_ms=0, validate_only=validate_only) == {"orders": (code, None)}
    assert size(cluster, orders) == partitions


def test_a_topic_is_deleted(cluster):
    cluster.create(name="orders")
    response = cluster.ask(DeleteTopicsRequest(topic_names=["orders", "missing"], timeout_ms=0), 5)
    codes = {result.name: result.error_code for result in response.responses}
    assert codes == {"orders": STARTED, "missing": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}
    assert "orders" not in topics_of(metadata(cluster, None, 12))
