"""UnregisterController (KIP-1312), with Apache Kafka's responses. The test that removes one runs only in memory."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_quorum import DescribeQuorumRequest, PartitionData, TopicData
from pykbroker.protocol.messages.unregister_controller import UnregisterControllerRequest
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.asker import Asker
from tests.support.requests.cluster_asker import ClusterAsker

__all__ = ["test_an_unregistered_controller_id_is_rejected", "test_the_active_controller_cannot_be_unregistered"]


def unregister(asker: Asker, controller_id: int) -> tuple[int, str | None]:
    response = asker.ask(UnregisterControllerRequest(controller_id=controller_id), 0)
    assert response.throttle_time_ms == 0
    return response.error_code, response.error_message


@pytest.mark.parametrize("controller_id", [77, -1])
def test_an_unregistered_controller_id_is_rejected(cluster: Asker, controller_id: int) -> None:
    message = f"Controller ID {controller_id} is not currently registered."
    assert unregister(cluster, controller_id) == (ErrorCode.CONTROLLER_ID_NOT_REGISTERED, message)


def test_the_active_controller_cannot_be_unregistered(cluster: Asker) -> None:
    log = TopicData(topic_name="__cluster_metadata", partitions=[PartitionData(partition_index=0)])
    active = cluster.ask(DescribeQuorumRequest(topics=[log]), 0).topics[0].partitions[0].leader_id
    message = "Controller cannot unregister itself while it is active."
    assert unregister(cluster, active) == (ErrorCode.INVALID_REQUEST, message)


def test_unregisters_an_inactive_controller(cluster_stand: MemoryCluster, cluster: ClusterAsker) -> None:
    cluster_stand.add_controller(3000)
    assert sorted(cluster_stand.image.controllers) == [1, 3000]
    assert unregister(cluster, 3000) == (0, "")
    assert list(cluster_stand.image.controllers) == [1]
    assert unregister(cluster, 3000)[0] == ErrorCode.CONTROLLER_ID_NOT_REGISTERED
