"""DescribeProducers on a follower. `kafka-transactions find-hanging --broker-id` sends it there."""

from pykbroker.broker.log.follower_append import append_as_follower
from pykbroker.ids import TopicPartition
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableReplicaAssignment, CreatableTopic, CreateTopicsRequest
from tests.broker.handlers.broker.test_describe_producers import described
from tests.support.memory_cluster import MemoryCluster
from tests.support.requests.asker import Asker, batch


def test_a_follower_describes_its_own_log(cluster: Asker, cluster_stand: MemoryCluster) -> None:
    cluster_stand.add_broker(2)
    cluster_stand.add_broker(3)
    assignments = [CreatableReplicaAssignment(0, [2, 1]), CreatableReplicaAssignment(1, [2, 3])]
    cluster.ask(CreateTopicsRequest([CreatableTopic("t", -1, -1, assignments)], timeout_ms=10_000), 7)
    records = batch(2, producer_id=7, producer_epoch=0, base_sequence=0, is_transactional=True, leader_epoch=0)
    append_as_follower(cluster_stand.replicas.partition(TopicPartition("t", 0)).log, bytearray(records), 0)
    followed, elsewhere = described(cluster, "t", 0, 1)
    (producer,) = followed.active_producers
    assert (producer.producer_id, producer.last_sequence, producer.current_txn_start_offset) == (7, 1, 0)
    assert elsewhere.error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER
