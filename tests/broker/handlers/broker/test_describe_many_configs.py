"""DescribeConfigs requests that exceed the limit on the size of a response."""

import pytest

from pykbroker.broker.handlers import configs_view
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.describe_configs import DescribeConfigsRequest, DescribeConfigsResource
from tests.support.requests.asker import Asker
from tests.support.requests.configs import GROUP, TOPIC


def test_the_size_limit_does_not_apply_to_distinct_existing_topics(
    cluster: Asker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(configs_view, "MAX_ROWS", 1)
    monkeypatch.setattr(configs_view, "TURN", 2)
    topics = [cluster.create(), cluster.create(retention_ms="1000"), cluster.create(), cluster.create()]
    asked = [(TOPIC, topic.name) for topic in topics] + [(GROUP, "g"), (TOPIC, topics[0].name), (GROUP, "h")]
    resources = [DescribeConfigsResource(resource_type=kind, resource_name=name) for kind, name in asked]
    results = cluster.ask(DescribeConfigsRequest(resources=resources), 4).results
    assert [result.resource_name for result in results] == [name for _, name in asked]
    refused = ErrorCode.INVALID_REQUEST
    assert [result.error_code for result in results] == [0, 0, 0, 0, 0, refused, refused]
    retention = [row.value for result in results[:4] for row in result.configs if row.name == "retention.ms"]
    assert retention == ["604800000", "1000", "604800000", "604800000"]
