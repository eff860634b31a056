"""A starting broker delays its clients, but not for ever, and not the requests of `cluster remove`."""

from unittest.mock import Mock

import pytest

from pykbroker.broker.dispatch.served import SERVED
from pykbroker.broker.node.client_gate import ClientGate
from pykbroker.broker.request import ANONYMOUS
from pykbroker.ids import COMMANDS_CLIENT_ID, REMOVAL_CLIENT_ID
from pykbroker.protocol.apis import API_TABLE
from pykbroker.protocol.headers import encode_request_header
from pykbroker.protocol.message_classes import request_class
from pykbroker.protocol.messages.fetch import FetchRequest
from pykbroker.protocol.messages.metadata import MetadataRequest, MetadataRequestTopic


@pytest.mark.parametrize("is_admitted", [False, True])
async def test_a_gate_that_stays_closed_opens_with_a_warning(is_admitted, autojump_clock, caplog):
    gate = ClientGate(dispatcher := Mock())
    if is_admitted:
        gate.open()
    await gate.open_at_timeout()
    dispatcher.set_gate.assert_called_once_with(None)
    assert ("The faults were not restored" in caplog.text) is not is_admitted


def passes(request, client_id=REMOVAL_CLIENT_ID, *, delays_all=False, version=None):
    api = API_TABLE[request.API_KEY]
    version = version or api.max_version
    frame = bytearray()
    encode_request_header(frame, api.key, version, 1, client_id)
    request.encode_into(frame, version)
    session = Mock(apis=API_TABLE, principal=ANONYMOUS)
    ClientGate(Mock(), delays_all=delays_all)(session, memoryview(frame), 0.0)
    return session.begin.called


def test_the_removal_cannot_use_records_or_groups_before_the_project_is_applied():
    passing = {API_TABLE[key].name for key in SERVED if passes(request_class(key)())}
    assert passing == {
        *("ApiVersions", "SaslHandshake", "SaslAuthenticate", "Metadata", "ListOffsets", "DescribeConfigs"),
        *("DescribeQuorum", "ListPartitionReassignments", "AlterPartitionReassignments", "ElectLeaders"),
        *("UnregisterBroker", "DescribeAcls", "DescribeCluster", "DescribeTopicPartitions"),
    }


def test_the_removal_cannot_create_a_topic_before_the_project_does():
    topics = [MetadataRequestTopic(name="orders")]
    assert passes(MetadataRequest(topics, False))
    assert not passes(MetadataRequest(topics, True))


def test_the_removal_can_fetch_only_to_compare_logs():
    assert passes(FetchRequest(replica_id=-2), version=12)
    assert not passes(FetchRequest(), version=12)


def test_other_clients_wait_and_so_does_the_removal_while_faults_are_restored():
    assert not passes(MetadataRequest(), COMMANDS_CLIENT_ID)
    assert not passes(MetadataRequest(), delays_all=True)
