"""Validates group configs and client metrics subscriptions (GroupConfig.validate, ClientMetricsConfigs.validate)."""

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, NoReturn

from pykbroker.broker.config.definitions import BROKER, CLIENT_METRICS, GROUP
from pykbroker.broker.config.topic_config import GroupConfig
from pykbroker.broker.config.types import LIST, InvalidValue, parse, parse_valid
from pykbroker.broker.config.validation.validate_coordinator import streams_assignors
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

# The group configs that a broker config such as group.consumer.min.X or .max.X limits, in the order of Kafka's checks.
_BOUNDED = (
    "consumer.heartbeat.interval.ms",
    "consumer.session.timeout.ms",
    "consumer.assignment.interval.ms",
    "share.heartbeat.interval.ms",
    "share.session.timeout.ms",
    "share.record.lock.duration.ms",
    "share.delivery.count.limit",
    "share.partition.max.record.locks",
    "share.assignment.interval.ms",
    "streams.heartbeat.interval.ms",
    "streams.session.timeout.ms",
    "streams.num.standby.replicas",
    "streams.assignment.interval.ms",
    "streams.task.offset.interval.ms",
    "streams.num.warmup.replicas",
)
_MAXIMUM = {
    "streams.num.standby.replicas": "group.streams.max.standby.replicas",
    "streams.num.warmup.replicas": "group.streams.max.warmup.replicas",
}
_TAGS = "streams.rack.aware.assignment.tags"
_ASSIGNOR = "streams.assignor.name"
_CLIENT_ATTRIBUTES = frozenset(
    {
        "client_id",
        "client_instance_id",
        "client_software_name",
        "client_software_version",
        "client_source_address",
        "client_source_port",
    }
)
_INTERVAL_MS = range(100, 3_600_001)


def validate_group(overrides: Mapping[str, str], config: BrokerConfig) -> None:
    """Raises KafkaError(INVALID_CONFIG) unless a group may have these configs on this broker."""
    for name in overrides:
        if name not in GROUP:
            _reject(f"Unknown group config name: {name}")
    tags = parse(_TAGS, overrides.get(_TAGS, ""), LIST)
    if len(set(tags)) < len(tags):
        _reject(f"{_TAGS} must not contain duplicate tag keys.")
    try:
        group = GroupConfig.build(config, overrides)
    except InvalidValue as error:
        _reject(str(error))
    for name in _BOUNDED:
        if name in overrides:
            _check_bounds(name, group.get(name), config)
    if _ASSIGNOR in overrides and group.get(_ASSIGNOR) not in (names := streams_assignors(config)):
        _reject(
            f"{_ASSIGNOR} '{group.get(_ASSIGNOR)}' is not a registered task assignor. Registered assignors are: "
            f"[{', '.join(names)}]."
        )
    for kind in ("consumer", "share", "streams"):
        session, heartbeat = f"{kind}.session.timeout.ms", f"{kind}.heartbeat.interval.ms"
        if (session in overrides or heartbeat in overrides) and group.get(heartbeat) >= group.get(session):
            _reject(f"{session} must be greater than {heartbeat}")
    if group.errors_deadletterqueue_topic_name.startswith("__"):
        _reject("errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'")


def within_bounds(name: str, value: int, config: BrokerConfig) -> int:
    """Limits the value of a group config to the broker's range, which may have changed since the value was stored."""
    low, high = _bounds(name, config)
    if low is not None and value < low:
        return low
    return value if high is None else min(value, high)


def _bounds(name: str, config: BrokerConfig) -> tuple[int | None, int | None]:
    kind, _, rest = name.partition(".")
    minimum, maximum = f"group.{kind}.min.{rest}", _MAXIMUM.get(name, f"group.{kind}.max.{rest}")
    return config.get(minimum) if minimum in BROKER else None, config.get(maximum) if maximum in BROKER else None


def _check_bounds(name: str, value: int, config: BrokerConfig) -> None:
    low, high = _bounds(name, config)
    if low is not None and high is not None:
        if not low <= value <= high:
            _reject(f"{name} must be in the range {low} to {high} inclusive.")
    elif low is not None and value < low:
        _reject(f"{name} must be greater than or equal to {low}")
    elif high is not None and value > high:
        _reject(f"{name} must be less than or equal to {high}")


def validate_client_metrics(name: str, overrides: Mapping[str, str]) -> None:
    """Raises KafkaError unless a subscription to client metrics may have this name and these configs (KIP-714)."""
    if not name:
        _reject("Subscription name can't be empty", ErrorCode.INVALID_REQUEST)
    for key in overrides:
        if key not in CLIENT_METRICS:
            _reject(f"Unknown client metrics configuration: {key}", ErrorCode.INVALID_REQUEST)
    try:
        values = {key: parse_valid(key, text, CLIENT_METRICS[key]) for key, text in overrides.items()}
    except InvalidValue as error:
        _reject(str(error))
    if (interval := values.get("interval.ms", _INTERVAL_MS[0])) not in _INTERVAL_MS:
        _reject(
            f"Invalid value {interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)",
            ErrorCode.INVALID_REQUEST,
        )
    for pattern in values.get("match", ()):
        _check_pattern(pattern)


def _check_pattern(pattern: str) -> None:
    attribute, _, value = pattern.partition("=")
    is_pair = bool(value) and "=" not in value and attribute.strip() in _CLIENT_ATTRIBUTES
    try:
        re.compile(value.strip())
    except re.error:
        is_pair = False
    if not is_pair:
        _reject(f"Illegal client matching pattern: {pattern}")


def _reject(message: str, code: int = ErrorCode.INVALID_CONFIG) -> NoReturn:
    raise KafkaError(code, message)
