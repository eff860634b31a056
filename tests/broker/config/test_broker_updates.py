"""Validation of dynamic broker config updates.

tests/broker/handlers/broker/test_incremental_alter_configs.py compares the responses with Kafka's.
"""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.broker_updates import validate_update
from pykbroker.broker.config.dynamic import DynamicBrokerConfig
from pykbroker.broker.metadata.delta import full_delta
from pykbroker.broker.metadata.image import BROKER_RESOURCE
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode
from tests.broker.config.images import image_of


def node(**settings: str) -> DynamicBrokerConfig:
    return DynamicBrokerConfig(BrokerConfig({k.replace("_", "."): v for k, v in settings.items()}), 1)


def rejection_message(configs: DynamicBrokerConfig, proposed: dict[str, str], per_broker: bool = True) -> str | None:
    with pytest.raises(KafkaError) as caught:
        validate_update(configs, proposed, per_broker=per_broker)
    assert caught.value.code == ErrorCode.INVALID_REQUEST
    return caught.value.message


def wrapped(reason: str) -> str:
    return (
        f"Invalid value org.apache.kafka.common.config.ConfigException: {reason} "
        "for configuration Invalid dynamic configuration"
    )


def test_read_only_names_are_reported_before_invalid_values() -> None:
    error = rejection_message(node(), {"log.retention.ms": "x", "node.id": "2", "broker.rack": "r"})
    assert error == "Cannot update these configs dynamically: [node.id, broker.rack]"


def test_invalid_value_is_reported_before_a_wrong_scope() -> None:
    error = rejection_message(node(), {"listeners": "", "log.retention.ms": "1"}, per_broker=False)
    assert error == "Configuration 'listeners' must not be empty. Valid values include: any non-empty value"


@pytest.mark.parametrize(
    "name",
    [
        "background.threads",
        "num.io.threads",
        "num.network.threads",
        "num.replica.fetchers",
        "remote.log.reader.threads",
    ],
)
def test_threads_change_between_half_and_double(name: str) -> None:
    configs = node(**{name.replace(".", "_"): "5"})
    for threads in ("2", "10"):
        validate_update(configs, {name: threads}, per_broker=True)
    failed = f"Dynamic thread count update validation failed for {name}="
    assert rejection_message(configs, {name: "1"}) == wrapped(
        f"{failed}1, value should be at least half the current value 5"
    )
    error = rejection_message(configs, {name: "11"})
    assert error == wrapped(f"{failed}11, value should not be greater than double the current value 5")


def test_thread_limits_are_based_on_the_current_value() -> None:
    configs = node()
    image = image_of({(BROKER_RESOURCE, "1"): {"num.io.threads": "20"}})
    configs.on_metadata_update(full_delta(image), image)
    validate_update(configs, {"num.io.threads": "40"}, per_broker=True)
    error = rejection_message(configs, {})
    assert error is not None
    assert "num.io.threads=8, value should be at least half the current value 20" in error


def test_cleaner_threads_change_between_half_and_double() -> None:
    configs = node(log_cleaner_threads="4")
    assert rejection_message(configs, {"log.cleaner.threads": "9"}) == wrapped(
        "Log cleaner threads cannot be increased to more than double the current value 4"
    )
    assert rejection_message(configs, {"log.cleaner.threads": "1"}) == wrapped(
        "Log cleaner threads cannot be reduced to less than half the current value 4"
    )


@pytest.mark.slow
def test_listeners_cannot_be_changed_dynamically() -> None:
    configs = node(listeners="PLAINTEXT://:9092")
    validate_update(configs, {"listeners": "PLAINTEXT://:9092"}, per_broker=True)
    error = rejection_message(configs, {"listeners": "PLAINTEXT://:9093"})
    assert error == wrapped("listeners cannot be changed dynamically; set it at startup")


def test_custom_java_classes_are_rejected() -> None:
    validate_update(node(), {"metric.reporters": ""}, per_broker=True)
    assert rejection_message(node(), {"metric.reporters": "foo.Bar"}) == wrapped(
        "Validation of dynamic config update of Set(metric.reporters) failed with class "
        "class kafka.server.DynamicMetricsReporters"
    )
    name = "principal.builder.class"
    error = rejection_message(node(), {name: "foo.Bar"})
    assert error == f"Invalid value foo.Bar for configuration {name}: Class foo.Bar could not be found."
    default = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"
    validate_update(node(), {name: default}, per_broker=True)


def test_intervals_stay_within_the_bounds_of_the_coordinator() -> None:
    name = "group.share.assignment.interval.ms"
    error = rejection_message(node(), {name: "15001"})
    assert error == f"{name} must be less than or equal to group.share.max.assignment.interval.ms"
    validate_update(node(), {name: "15000"}, per_broker=True)


def test_cluster_default_is_validated_together_with_per_broker_overrides() -> None:
    configs = node()
    image = image_of({(BROKER_RESOURCE, "1"): {"log.retention.ms": "5"}})
    configs.on_metadata_update(full_delta(image), image)
    validate_update(configs, {"log.retention.ms": "0"}, per_broker=False)
    assert rejection_message(node(), {"log.retention.ms": "0"}, per_broker=False) == (
        "requirement failed: log.retention.ms must be unlimited (-1) or, greater than or equal to 1"
    )
