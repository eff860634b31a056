"""Changes of topics and groups, and the broker to which the client sends them."""

from contextlib import closing

import pytest

from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.create_topics import CreatableTopicResult, CreateTopicsRequest, CreateTopicsResponse
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client, admin
from pykbroker.workbench.client.errors import BrokerError
from pykbroker.workbench.client.group_member import GroupMember

pytestmark = pytest.mark.slow
ANY_BROKER, CONTROLLER = None, 1


class RecordingClient(Client):
    """Records where CreateTopics is sent. With `has_zookeeper`, only the controller accepts it."""

    def __init__(self, address: str, *, prefers_bootstrap: bool, has_zookeeper: bool) -> None:
        super().__init__([address], {}, prefers_bootstrap=prefers_bootstrap)
        self.has_zookeeper = has_zookeeper
        self.receivers = []

    def send_once(self, request, node_id=None, **options):
        if isinstance(request, CreateTopicsRequest):
            self.receivers.append(node_id)
            if self.has_zookeeper and node_id != CONTROLLER:
                return CreateTopicsResponse(topics=[CreatableTopicResult("t", error_code=ErrorCode.NOT_CONTROLLER)])
        return super().send_once(request, node_id, **options)


@pytest.mark.parametrize(
    ("prefers_bootstrap", "has_zookeeper", "receivers"),
    [(False, True, [CONTROLLER]), (True, False, [ANY_BROKER]), (True, True, [ANY_BROKER, CONTROLLER])],
)
def test_create_topics_reaches_a_broker_that_accepts_it(prefers_bootstrap, has_zookeeper, receivers):
    with (
        KafkaBroker() as kafka,
        RecordingClient(
            kafka.bootstrap_servers, prefers_bootstrap=prefers_bootstrap, has_zookeeper=has_zookeeper
        ) as client,
    ):
        admin.create_topic(client, "t", 1, admin.DEFAULT, {})
        assert client.receivers == receivers
        with pytest.raises(BrokerError, match="TOPIC_ALREADY_EXISTS"):
            admin.create_topic(client, "t", 1, admin.DEFAULT, {})


def test_partitions_are_added_unless_the_request_only_validates():
    with KafkaBroker() as kafka, Client([kafka.bootstrap_servers], {}) as client:
        topic = kafka.create_topic()
        admin.add_partitions(client, {topic: admin.NewPartitions(5)}, validate_only=True)
        admin.add_partitions(client, {topic: admin.NewPartitions(3, [[1], [1]])})
        with pytest.raises(BrokerError, match="already has 3 partition"):
            admin.add_partitions(client, {topic: admin.NewPartitions(3)})


def test_a_group_is_deleted_only_after_its_members_have_left():
    with KafkaBroker() as kafka, Client([kafka.bootstrap_servers], {}) as client:
        with closing(GroupMember(client, "g", [kafka.create_topic()])) as member:
            member.join()
            assert admin.delete_group(client, "g").error_code == ErrorCode.NON_EMPTY_GROUP
        assert [admin.delete_group(client, "g").error_code for _ in range(2)] == [0, ErrorCode.GROUP_ID_NOT_FOUND]
