"""UnregisterBroker, with Apache Kafka's responses. The test that removes a broker runs only in memory."""

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.unregister_broker import UnregisterBrokerRequest
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.asker import Asker
from tests.support.requests.cluster_asker import ClusterAsker

__all__ = ["test_an_unregistered_broker_id_is_rejected"]


def unregister(asker: Asker, broker_id: int) -> tuple[int, str | None]:
    response = asker.ask(UnregisterBrokerRequest(broker_id=broker_id), 0)
    assert response.throttle_time_ms == 0
    return response.error_code, response.error_message


@pytest.mark.parametrize("broker_id", [7, -1])
def test_an_unregistered_broker_id_is_rejected(cluster: Asker, broker_id: int) -> None:
    code, message = unregister(cluster, broker_id)
    assert (code, message) == (
        ErrorCode.BROKER_ID_NOT_REGISTERED,
        f"Broker ID {broker_id} is not currently registered",
    )


def test_unregisters_a_fenced_broker(cluster_stand: MemoryCluster, cluster: ClusterAsker) -> None:
    cluster_stand.add_broker(2)
    cluster_stand.heartbeat(2, want_fence=True)
    assert unregister(cluster, 2) == (0, ""), "as the real one says it"
    assert list(cluster_stand.image.brokers) == [1]
    assert unregister(cluster, 2)[0] == ErrorCode.BROKER_ID_NOT_REGISTERED
