"""Internal topics that are first used before all nodes have started."""

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from compat_tests.cluster.nodes import properties_file
from compat_tests.cluster.quorum import COMBINED, VOTERS, ask, create_topic_at, running_quorum, start
from compat_tests.confluent.settings import brokers_at
from pykbroker.broker.metadata.topic_names import INTERNAL_TOPICS, SCHEMAS_TOPIC
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic
from tests.support.waiting import eventually
from tools.oracle.cluster import read_properties

pytestmark = pytest.mark.own_broker


def node_with_default_replication(quorum, number, settings):
    node = quorum.node(number, COMBINED, settings)
    written = read_properties(node.properties)
    properties_file(quorum.folder, {k: v for k, v in written.items() if not k.endswith((".factor", ".min.isr"))})
    return node


def fewest_in_sync(quorum):
    return {topic.name: min(len(each.isr_nodes) for each in topic.partitions) for topic in quorum.metadata(2).topics}


def test_they_grow_and_survive_the_loss_of_a_node(tmp_path):
    with running_quorum(tmp_path) as quorum:
        settings = {**quorum.static(), "min.insync.replicas": "2", "share.coordinator.state.topic.num.partitions": "3"}
        first, second, late = (node_with_default_replication(quorum, number, settings) for number in VOTERS)
        start(first, second)
        ask(quorum.clients[1], MetadataRequest([MetadataRequestTopic(name=name) for name in INTERNAL_TOPICS]), 12)
        assert create_topic_at(quorum.clients[1], SCHEMAS_TOPIC) == 0
        late.start()
        wanted = dict.fromkeys((*INTERNAL_TOPICS, SCHEMAS_TOPIC), 3)
        eventually(lambda: fewest_in_sync(quorum), wanted.__eq__, seconds=60)

        first.stop()
        Producer({**brokers_at(quorum.clients[2]), "transactional.id": "t"}).init_transactions(60)
        consumer = Consumer({**brokers_at(quorum.clients[2]), "group.id": "g"})
        consumer.committed([TopicPartition(SCHEMAS_TOPIC, 0)], 60)  # waits for the coordinator
        [result] = consumer.commit(offsets=[TopicPartition(SCHEMAS_TOPIC, 0, 0)], asynchronous=False)
        consumer.close()
        assert result.error is None
