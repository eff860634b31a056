"""Voters use the TLS and SASL of the controller listener, and need CLUSTER_ACTION."""

import pytest
from confluent_kafka.admin import AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType

from compat_tests.cluster.nodes import CLUSTER_ID, OurNode
from compat_tests.cluster.quorum import COMBINED, VOTERS, Quorum, ask, others, start, stop
from compat_tests.cluster.replicated_load import TIMEOUT_SECONDS
from compat_tests.security.server import PLAIN_MODULE
from compat_tests.security.stores import KEY, TRUSTED, write_key
from pykbroker.broker.raft.quorum.quorum_messages import QuorumMessages
from pykbroker.broker.raft.quorum.voter_set import VoterNode
from pykbroker.ids import ZERO_UUID
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.api_versions import ApiVersionsRequest
from pykbroker.protocol.messages.fetch import FetchRequest
from pykbroker.protocol.messages.fetch_snapshot import FetchSnapshotRequest
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from tests.support.certificates import authority, server
from tests.support.raw_client import ConnectionClosed, RawClient
from tools.oracle.cluster import HOST

pytestmark = pytest.mark.own_broker
PASSWORD = "voter-secret"
SASL = {
    "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "listener.name.controller.plain.sasl.jaas.config": f'{PLAIN_MODULE} username="voter" password="{PASSWORD}" '
    f'user_voter="{PASSWORD}" user_guest="{PASSWORD}";',
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.controller.protocol": "PLAIN",
}
# The clients of the tests are anonymous.
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
FUTURE_EPOCH = 1000


def start_secured(quorum: Quorum, settings: dict[str, str]) -> dict[int, OurNode]:
    quorum.admin_endpoints = quorum.clients
    nodes = {number: quorum.node(number, COMBINED, settings) for number in VOTERS}
    start(*nodes.values())
    quorum.await_brokers(*VOTERS)
    quorum.await_voters()
    return nodes


def assert_failover(quorum: Quorum, nodes: dict[int, OurNode]) -> None:
    leader = quorum.leader()
    nodes[leader].kill()
    quorum.create_topic("after", *others(leader))
    assert [line for node in nodes.values() for line in node.complaints()] == []


def error_as(user: str, address: str, request: Message, version: int) -> int:
    """Authenticates as `user`, sends the request and returns its error code."""
    with RawClient(address) as client:
        assert not client.ask(SaslHandshakeRequest("PLAIN"), 1).error_code
        assert not client.ask(SaslAuthenticateRequest(f"\0{user}\0{PASSWORD}".encode()), 2).error_code
        code: int = client.ask(request, version).error_code
    return code


def test_voters_join_and_fail_over_with_mutual_tls(quorum: Quorum) -> None:
    (quorum.folder / TRUSTED).write_text(authority().pem)
    write_key(quorum.folder, server())
    for number in VOTERS:  # the certificate is for this name
        quorum.controllers[number] = quorum.controllers[number].replace(HOST, "localhost")
    tls = {
        "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT",
        "ssl.client.auth": "required",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": str(quorum.folder / KEY),
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": str(quorum.folder / TRUSTED),
    }
    nodes = start_secured(quorum, quorum.dynamic() | tls)
    with pytest.raises(ConnectionClosed):
        ask(quorum.controllers[1], ApiVersionsRequest(), 0)
    assert_failover(quorum, nodes)


@pytest.mark.full
def test_only_principals_with_cluster_action_take_part_in_the_quorum(quorum: Quorum) -> None:
    """The voters start as super users, and restart with only an ACL. They need it before any leader is elected."""
    settings = quorum.static() | SASL | AUTHORIZER
    nodes = start_secured(quorum, settings | {"super.users": "User:ANONYMOUS;User:voter"})
    cluster = (ResourceType.BROKER, "kafka-cluster", ResourcePatternType.LITERAL)
    acl = AclBinding(*cluster, "User:voter", "*", AclOperation.CLUSTER_ACTION, AclPermissionType.ALLOW)
    admin = quorum.admin(1)
    admin.create_acls([acl])[acl].result(TIMEOUT_SECONDS)
    quorum.await_voters()
    assert stop(*nodes.values()) == [0, 0, 0]
    nodes = start_secured(quorum, settings)

    for number, address in quorum.controllers.items():
        receiver, sender = (VoterNode(each, ZERO_UUID, ()) for each in (number, others(number)[0]))
        messages = QuorumMessages(CLUSTER_ID, sender)
        for request, version in (
            (messages.vote(receiver, FUTURE_EPOCH, FUTURE_EPOCH - 1, 1_000_000, pre_vote=False), 2),
            (messages.begin_quorum_epoch(receiver, FUTURE_EPOCH), 1),
            (messages.end_quorum_epoch(FUTURE_EPOCH, [receiver]), 1),
            (FetchRequest(CLUSTER_ID), 17),
            (FetchSnapshotRequest(CLUSTER_ID), 1),
        ):
            assert error_as("guest", address, request, version) == ErrorCode.CLUSTER_AUTHORIZATION_FAILED, request
        assert error_as("voter", address, messages.vote(receiver, 0, 0, 0, pre_vote=True), 2) == ErrorCode.NONE
    assert quorum.describe().leader_epoch < FUTURE_EPOCH
    assert_failover(quorum, nodes)
