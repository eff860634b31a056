"""DescribeConfigs on the controller listener responds like a broker, with the controller's own configs."""

from pathlib import Path
from typing import Any

import pytest

from pykbroker.broker.metadata.image import AclImage
from pykbroker.broker.security.authorizer import StandardAuthorizer
from pykbroker.ids import Uuid
from pykbroker.protocol.enums import AclOperation, AclPermissionType, ConfigSource, PatternType, ResourceType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from tests.broker.controller.wire import Wire
from tests.support.controller_nodes import ControllerNode
from tests.support.requests.configs import BROKER, GROUP, LOGGER, METRICS, TOPIC


@pytest.fixture
def wire(tmp_path: Path) -> Wire:
    return Wire(ControllerNode(tmp_path).start())


def describe(wire: Wire, *asked: tuple[int, str, str]) -> list[Any]:
    """Describes each (resource type, resource name, config name) and returns the results."""
    resources = [
        DescribeConfigsResource(resource_type=kind, resource_name=name, configuration_keys=[key])
        for kind, name, key in asked
    ]
    results: list[Any] = wire.ask(DescribeConfigsRequest(resources=resources), 4).results
    return results


def values(results: list[Any]) -> list[list[tuple[str | None, int]]]:
    assert [result.error_code for result in results] == [0] * len(results)
    return [[(row.value, row.config_source) for row in result.configs] for result in results]


def test_describes_static_and_dynamic_configs(wire: Wire) -> None:
    wire.node.create("t", [1])
    asked = ((BROKER, "1", "log.retention.ms"), (BROKER, "", "log.retention.ms"), (TOPIC, "t", "retention.ms"))
    before, _, _ = values(describe(wire, *asked))
    assert before == [(None, ConfigSource.DEFAULT_CONFIG)]
    wire.node.set_config("log.retention.ms", "7000")
    everywhere = ("7000", ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG)
    assert values(describe(wire, *asked)) == [[everywhere]] * 3
    wire.node.set_config("retention.ms", "5", topic="t")
    assert values(describe(wire, *asked)) == [[everywhere], [everywhere], [("5", ConfigSource.TOPIC_CONFIG)]]


def test_other_nodes_and_unknown_topics_are_rejected(wire: Wire) -> None:
    other, logger, topic = describe(wire, (BROKER, "2", "x"), (LOGGER, "2", "x"), (TOPIC, "nowhere", "x"))
    invalid = ErrorCode.INVALID_REQUEST
    assert (other.error_code, other.error_message) == (
        invalid,
        "Unexpected broker id, expected 1 or empty string, but received 2",
    )
    assert (logger.error_code, logger.error_message) == (invalid, "Unexpected broker id, expected 1 but received 2")
    assert topic.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def test_each_resource_is_authorized(wire: Wire) -> None:
    asked = ((BROKER, "1", "x"), (METRICS, "m", "x"), (LOGGER, "1", "x"), (TOPIC, "t", "x"), (GROUP, "g", "x"))
    wire.node.create("t", [1])
    rule = AclImage(
        ResourceType.TOPIC,
        "t",
        PatternType.LITERAL,
        "User:*",
        "*",
        AclOperation.DESCRIBE_CONFIGS,
        AclPermissionType.ALLOW,
    )
    acls = {Uuid.random(): rule}
    wire.controller.authorizer = StandardAuthorizer(lambda: acls, (), False)
    cluster = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    assert [result.error_code for result in describe(wire, *asked)] == [
        cluster,
        cluster,
        cluster,
        0,
        ErrorCode.GROUP_AUTHORIZATION_FAILED,
    ]
