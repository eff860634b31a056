"""Validation of group configs and client metrics subscriptions."""

import pytest

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.validation.validate_group import validate_client_metrics, validate_group
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

INVALID, REQUEST = ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST


def rejection_message(overrides: dict[str, str], **settings: str) -> str | None:
    broker = BrokerConfig({name.replace("_", "."): value for name, value in settings.items()})
    with pytest.raises(KafkaError) as caught:
        validate_group(overrides, broker)
    assert caught.value.code == INVALID
    return caught.value.message


def test_the_defaults_are_valid() -> None:
    validate_group({}, BrokerConfig())


@pytest.mark.parametrize(
    ("overrides", "settings", "message"),
    [
        ({"consumer.session.timeout.ms": "44999"}, {}, "must be in the range 45000 to 60000 inclusive."),
        ({"share.record.lock.duration.ms": "60001"}, {}, "must be in the range 15000 to 60000 inclusive."),
        (
            {"streams.assignment.interval.ms": "5"},
            {"group_streams_min_assignment_interval_ms": "6"},
            "must be in the range 6 to 15000 inclusive.",
        ),
        ({"streams.num.standby.replicas": "3"}, {}, "must be less than or equal to 2"),
        ({"streams.num.warmup.replicas": "21"}, {}, "must be less than or equal to 20"),
        ({"streams.task.offset.interval.ms": "14999"}, {}, "must be greater than or equal to 15000"),
        ({"streams.rack.aware.assignment.tags": "a, b,a"}, {}, "must not contain duplicate tag keys."),
    ],
)
def test_value_outside_the_brokers_bounds_is_rejected(
    overrides: dict[str, str], settings: dict[str, str], message: str
) -> None:
    (name,) = overrides
    assert rejection_message(overrides, **settings) == f"{name} {message}"


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("consumer.session.timeout.ms", ("45000", "60000")),
        ("share.delivery.count.limit", ("2", "10")),
        ("streams.num.standby.replicas", ("0", "2")),
        ("streams.num.warmup.replicas", ("0", "20")),
        ("streams.task.offset.interval.ms", ("15000", "2147483647")),
    ],
)
def test_values_at_the_bounds_are_accepted(name: str, values: tuple[str, ...]) -> None:
    for value in values:
        validate_group({name: value}, BrokerConfig())


def test_configs_that_the_group_does_not_override_are_not_checked() -> None:
    """The broker's own values may be beyond bounds that have changed since."""
    validate_group({}, BrokerConfig({"group.consumer.min.session.timeout.ms": "50000"}))


def test_streams_assignor_must_be_registered() -> None:
    validate_group({"streams.assignor.name": "sticky"}, BrokerConfig())
    error = "streams.assignor.name 'x' is not a registered task assignor. Registered assignors are: [sticky]."
    assert rejection_message({"streams.assignor.name": "x"}, group_streams_assignors="com.acme.X,sticky") == error


@pytest.mark.parametrize("kind", ["consumer", "share", "streams"])
def test_session_timeout_must_exceed_the_heartbeat_interval(kind: str) -> None:
    overrides = {f"{kind}.heartbeat.interval.ms": "45000"}
    error = rejection_message(overrides, **{f"group_{kind}_max_heartbeat_interval_ms": "45000"})
    assert error == f"{kind}.session.timeout.ms must be greater than {kind}.heartbeat.interval.ms"


@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        ({"nope": "1"}, "Unknown group config name: nope"),
        (
            {"consumer.session.timeout.ms": "x"},
            "Invalid value x for configuration consumer.session.timeout.ms: Not a number of type INT",
        ),
    ],
)
def test_unknown_or_malformed_group_config_is_rejected(overrides: dict[str, str], message: str) -> None:
    assert rejection_message(overrides) == message


@pytest.mark.parametrize(
    ("name", "overrides", "code", "message"),
    [
        ("", {}, REQUEST, "Subscription name can't be empty"),
        ("m", {"nope": "x"}, REQUEST, "Unknown client metrics configuration: nope"),
        ("m", {"interval.ms": "x"}, INVALID, "Invalid value x for configuration interval.ms: Not a number of type INT"),
        ("m", {"metrics": "a,,b"}, INVALID, "Configuration 'metrics' values must not be empty."),
        ("m", {"match": "client_id"}, INVALID, "Illegal client matching pattern: client_id"),
        ("m", {"match": "client_id="}, INVALID, "Illegal client matching pattern: client_id="),
        ("m", {"match": "client_id=a=b"}, INVALID, "Illegal client matching pattern: client_id=a=b"),
        ("m", {"match": "client_id=["}, INVALID, "Illegal client matching pattern: client_id=["),
        ("m", {"match": "host=x"}, INVALID, "Illegal client matching pattern: host=x"),
    ],
)
def test_invalid_client_metrics_subscription_is_rejected(
    name: str, overrides: dict[str, str], code: int, message: str
) -> None:
    with pytest.raises(KafkaError) as caught:
        validate_client_metrics(name, overrides)
    assert (caught.value.code, caught.value.message) == (code, message)


@pytest.mark.parametrize("interval", ["99", "3600001", "-1"])
def test_client_metrics_interval_out_of_bounds_is_rejected(interval: str) -> None:
    with pytest.raises(KafkaError) as caught:
        validate_client_metrics("m", {"interval.ms": interval})
    assert caught.value.code == REQUEST
    assert caught.value.message == (
        f"Invalid value {interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)"
    )


def test_valid_client_metrics_subscription_is_accepted() -> None:
    match = " client_id = a.* ,client_source_port=9[0-9]+"
    validate_client_metrics("m", {"interval.ms": "100", "metrics": "*", "match": match})
    validate_client_metrics("m", {"metrics": "", "match": ""})
