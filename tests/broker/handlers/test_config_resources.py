"""Which resources of a config request are accepted, following Kafka's ControllerApis."""

import pytest

from pykbroker.broker.handlers.config_resources import distinct
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.messages.alter_configs import AlterConfigsResource

TOPIC, BROKER = 2, 4


def refusals(*keys: tuple[int, str]) -> tuple[list[tuple[int, str]], list[tuple[int, str, int]]]:
    found, refused = distinct(AlterConfigsResource(kind, name) for kind, name in keys)
    assert all((each.resource_type, each.resource_name) == key for key, each in found.items())
    return list(found), [(*key, error.code) for key, error in refused]


def test_distinct_resources_are_accepted() -> None:
    keys = [(TOPIC, "a"), (BROKER, "a"), (8, "1"), (16, "m"), (32, "g")]
    assert refusals(*keys) == (keys, [])


def test_a_duplicate_resource_is_rejected_once() -> None:
    asked = [(TOPIC, "a"), (TOPIC, "b"), (TOPIC, "a"), (TOPIC, "a")]
    assert refusals(*asked) == ([(TOPIC, "b")], [(TOPIC, "a", ErrorCode.INVALID_REQUEST)])


@pytest.mark.parametrize("kind", [-1, 0, 1, 3, 64])
def test_an_unknown_resource_type_is_rejected(kind: int) -> None:
    assert refusals((kind, "a")) == ([], [(kind, "a", ErrorCode.UNSUPPORTED_VERSION)])
