"""DeleteAcls."""

import pytest

from pykbroker.broker.config.validation.validate_node import STANDARD_AUTHORIZER
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.messages.create_acls import AclCreation, CreateAclsRequest
from pykbroker.protocol.messages.delete_acls import DeleteAclsFilter, DeleteAclsRequest
from pykbroker.testing import KafkaBroker
from pykbroker.workbench.client import Client


@pytest.mark.slow
def test_a_deleted_acl_has_a_null_message():
    acl = ResourceType.TOPIC, "t", PatternType.LITERAL, "User:a", "*", AclOperation.READ, AclPermissionType.ALLOW
    settings = {"authorizer.class.name": STANDARD_AUTHORIZER, "super.users": "User:ANONYMOUS"}
    with KafkaBroker(settings=settings) as kafka, Client([kafka.bootstrap_servers], {}) as client:
        client.send(CreateAclsRequest([AclCreation(*acl)]))
        [result] = client.send(DeleteAclsRequest([DeleteAclsFilter(*acl)])).filter_results
    assert [entry.error_message for entry in (result, *result.matching_acls)] == [None, None]
