"""Tests creation and deletion of ACLs in the controller."""

import pytest

from pykbroker.broker.controller.acl_control import create_acls, delete_acls
from pykbroker.broker.controller.result import MAX_RECORDS_PER_USER_OP
from pykbroker.broker.metadata.features import METADATA_VERSION
from pykbroker.broker.metadata.image import AclImage, FeaturesImage, MetadataImage
from pykbroker.broker.security.acl_filter import AclFilter
from pykbroker.errors import KafkaError
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, AclPermissionType, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode

ORDERS = AclImage(
    ResourceType.TOPIC,
    "orders",
    PatternType.LITERAL,
    "User:alice",
    "*",
    AclOperation.READ,
    AclPermissionType.ALLOW,
)
ALL = AclFilter(ResourceType.ANY, None, PatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY)


def image(*acls, level=33):
    features = FeaturesImage({METADATA_VERSION: level})
    return MetadataImage.empty()._replace(features=features, acls={Uuid.random(): acl for acl in acls})


def test_duplicate_acl_is_not_written_again():
    result = create_acls(image(ORDERS), [ORDERS, ORDERS._replace(host="10.0.0.1"), ORDERS._replace(host="10.0.0.1")])
    assert result.response == [None, None, None]
    assert [record.host for record in result.records] == ["10.0.0.1"]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"resource_type": ResourceType.ANY}, "Invalid resourceType ANY"),
        ({"resource_type": ResourceType.CLUSTER}, "The only valid name for the CLUSTER resource is kafka-cluster"),
        ({"resource_name": ""}, "Invalid empty resource name"),
        ({"pattern_type": PatternType.MATCH}, "Invalid patternType MATCH"),
        ({"operation": AclOperation.ANY}, "Invalid operation ANY"),
        ({"permission_type": AclPermissionType.ANY}, "Invalid permissionType ANY"),
        ({"principal": "alice"}, "Could not parse principal from `alice`"),
        ({"host": ""}, "Host should not be empty"),
        ({"host": "10.0.0.0/33"}, "Invalid host range 10.0.0.0/33"),
    ],
)
def test_invalid_acl_is_rejected(change, message):
    result = create_acls(image(), [ORDERS._replace(**change), ORDERS])
    error, none = result.response
    assert (error.code, none) == (ErrorCode.INVALID_REQUEST, None)
    assert error.message.startswith(message)
    assert len(result.records) == 1


def test_host_ranges_require_a_newer_metadata_version():
    acl = ORDERS._replace(host="10.0.0.0/8")
    assert create_acls(image(level=32), [acl]).response == [None]
    assert create_acls(image(level=31), [acl]).response[0].code == ErrorCode.UNSUPPORTED_VERSION


@pytest.mark.parametrize(
    ("change", "names"),
    [
        ({}, ["orders", "ord", "*", "bills"]),
        ({"resource_name": "orders"}, ["orders"]),
        ({"resource_name": "orders", "pattern_type": PatternType.MATCH}, ["orders", "ord", "*"]),
        ({"resource_name": "ord", "pattern_type": PatternType.PREFIXED}, ["ord"]),
        ({"pattern_type": PatternType.PREFIXED}, ["ord"]),
        ({"principal": "User:bob"}, ["bills"]),
        ({"host": "127.0.0.1"}, []),
        ({"operation": AclOperation.WRITE}, []),
        ({"resource_type": ResourceType.GROUP}, []),
    ],
)
def test_delete_filter_selects_the_matching_acls(change, names):
    acls = [
        ORDERS,
        ORDERS._replace(resource_name="ord", pattern_type=PatternType.PREFIXED),
        ORDERS._replace(resource_name="*"),
        ORDERS._replace(resource_name="bills", principal="User:bob"),
    ]
    result = delete_acls(image(*acls), [ALL._replace(**change)])
    assert [acl.resource_name for acl in result.response[0]] == names
    assert len(result.records) == len(names)


def test_acl_matched_by_two_filters_is_removed_once():
    result = delete_acls(image(ORDERS), [ALL, ALL])
    assert result.response == [[ORDERS], [ORDERS]]
    assert len(result.records) == 1


@pytest.mark.slow
def test_request_with_too_many_acls_is_rejected():
    acls = [ORDERS._replace(resource_name=str(number)) for number in range(MAX_RECORDS_PER_USER_OP + 1)]
    with pytest.raises(KafkaError):
        create_acls(image(), acls)
    with pytest.raises(KafkaError):
        delete_acls(image(*acls), [ALL])
