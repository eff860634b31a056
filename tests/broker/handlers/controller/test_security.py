"""The controller's listener responds to the requests about ACLs, users, delegation tokens and SASL."""

from pathlib import Path

import pytest

from pykbroker.broker.security.authorizer import StandardAuthorizer
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.message import Message
from pykbroker.protocol.messages.describe_acls import DescribeAclsRequest
from pykbroker.protocol.messages.describe_delegation_token import DescribeDelegationTokenRequest
from pykbroker.protocol.messages.describe_user_scram_credentials import DescribeUserScramCredentialsRequest
from pykbroker.protocol.messages.expire_delegation_token import ExpireDelegationTokenRequest
from pykbroker.protocol.messages.renew_delegation_token import RenewDelegationTokenRequest
from pykbroker.protocol.messages.sasl_authenticate import SaslAuthenticateRequest
from pykbroker.protocol.messages.sasl_handshake import SaslHandshakeRequest
from pykbroker.protocol.persisted.metadata.access_control_entry_record import AccessControlEntryRecord
from pykbroker.protocol.persisted.metadata.user_scram_credential_record import UserScramCredentialRecord
from tests.broker.controller.wire import Wire
from tests.support.controller_nodes import ControllerNode

ALL_ACLS = DescribeAclsRequest(
    ResourceType.ANY, None, PatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY
)


@pytest.fixture
def wire(tmp_path: Path) -> Wire:
    wire = Wire(ControllerNode(tmp_path).start())
    rule = ResourceType.TOPIC, "t", PatternType.LITERAL, "User:alice", "*", AclOperation.READ, AclPermissionType.ALLOW
    user = UserScramCredentialRecord("alice", 1, b"salt", b"stored", b"server", 4096)
    wire.node.write([AccessControlEntryRecord(Uuid.random(), *rule), user])
    return wire


def authorize(wire: Wire, *super_users: str) -> None:
    wire.controller.authorizer = StandardAuthorizer(lambda: wire.controller.image.acls, super_users, False)


def test_acls_and_users_are_described(wire: Wire) -> None:
    authorize(wire, "User:ANONYMOUS")
    (resource,) = wire.ask(ALL_ACLS, 3).resources
    assert (resource.resource_name, [acl.principal for acl in resource.acls]) == ("t", ["User:alice"])
    (result,) = wire.ask(DescribeUserScramCredentialsRequest(None), 0).results
    assert (result.user, [info.iterations for info in result.credential_infos]) == ("alice", [4096])


def test_acls_and_users_are_hidden_from_a_client_that_may_not_describe_the_cluster(wire: Wire) -> None:
    authorize(wire)
    for response in wire.ask(ALL_ACLS, 3), wire.ask(DescribeUserScramCredentialsRequest(None), 0):
        assert response.error_code == ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        assert "alice" not in repr(response)


def test_token_requests_are_rejected_without_authentication(wire: Wire) -> None:
    rejected = ErrorCode.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    assert wire.ask(DescribeDelegationTokenRequest(None), 3).error_code == rejected
    for request in RenewDelegationTokenRequest(b"x", 1), ExpireDelegationTokenRequest(b"x", 1):
        response = wire.ask(request, 2)
        assert (response.error_code, response.expiry_timestamp_ms) == (rejected, -1)


@pytest.mark.parametrize("sasl_request", [SaslHandshakeRequest("PLAIN"), SaslAuthenticateRequest(b"x")])
def test_an_unexpected_sasl_request_returns_illegal_sasl_state(wire: Wire, sasl_request: Message) -> None:
    assert wire.ask(sasl_request, 1).error_code == ErrorCode.ILLEGAL_SASL_STATE
