"""Validates the broker configs of the group and share coordinators (GroupCoordinatorConfig, ShareGroupConfig)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from pykbroker.broker.config.definitions import OUR_DEFAULTS
from pykbroker.broker.config.types import LIST, parse
from pykbroker.broker.config.validation.validate_node import require
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

LOG = get_logger("pykbroker.config")

_KINDS: Final = ("consumer", "share", "streams")
_HEARTBEAT: Final = "heartbeat.interval.ms"
_SESSION: Final = "session.timeout.ms"
_ASSIGNMENT: Final = "assignment.interval.ms"
_TAGS: Final = "group.streams.rack.aware.assignment.tags"
# Maps each valid value of group.consumer.assignors to the assignor's short name.
CONSUMER_ASSIGNORS: Final = {
    "uniform": "uniform",
    "range": "range",
    "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
    "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range",
}
SHARE_ASSIGNORS: Final = {
    "simple": "simple",
    "org.apache.kafka.coordinator.group.assignor.SimpleAssignor": "simple",
}
# Maps each valid value of group.streams.assignors to the task assignor's short name.
STREAMS_ASSIGNORS: Final = {
    "sticky": "sticky",
    "org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor": "sticky",
}

# Each group.share.X default must be between group.share.min.X and group.share.max.X.
_SHARE_LIMITS: Final = ("delivery.count.limit", "partition.max.record.locks", "record.lock.duration.ms")
_CODECS: Final = ("offsets.topic.compression.codec", "share.coordinator.state.topic.compression.codec")


def check_coordinator_at_start(config: BrokerConfig) -> None:
    """Validates the coordinator configs that cannot be updated dynamically. Raises ConfigError."""
    _check_known("group.consumer.assignors", config.group_consumer_assignors, CONSUMER_ASSIGNORS)
    _check_known("group.share.assignors", config.group_share_assignors, SHARE_ASSIGNORS)
    _check_known("group.streams.assignors", config.group_streams_assignors, STREAMS_ASSIGNORS)
    protocols = config.group_coordinator_rebalance_protocols
    require(
        "classic" in protocols,
        f"group.coordinator.rebalance.protocols={','.join(protocols)}: must include classic",
    )
    for name in _CODECS:
        codec = config.get(name)
        require(0 <= codec <= 4, f"{name}={codec}: must be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)")
    for rest in _SHARE_LIMITS:
        name, low, high = _bounds("share", rest)
        _check_order(config, low, name)
        _check_order(config, name, high)
    _check_order(config, "group.share.max.size", "group.share.max.share.sessions")


def _check_order(config: BrokerConfig, lower: str, higher: str) -> None:
    """Raises ConfigError if config `lower` exceeds config `higher`. The message first names the config that was set."""
    low, high = config.get(lower), config.get(higher)
    if higher in config.texts and lower not in config.texts:
        require(low <= high, f"{higher}={high}: must not be less than {lower}={low}")
    require(low <= high, f"{lower}={low}: must not exceed {higher}={high}")


def _check_known(config_name: str, names: list[str], known: Mapping[str, str]) -> None:
    """Raises ConfigError for an unknown assignor. Custom classes pass here, and are later skipped with a warning."""
    for name in names:
        is_foreign = "." in name and not name.startswith("org.apache.kafka.")
        known_names = " and ".join(dict.fromkeys(known.values()))
        require(name in known or is_foreign, f"{config_name}={name}: unknown assignor; available: {known_names}")


def check_coordinator(config: BrokerConfig) -> None:
    """Validates the coordinator configs in Kafka's order. Raises ConfigError with Kafka's texts, which clients see."""
    _check_assignors("group.consumer.assignors", config.group_consumer_assignors, CONSUMER_ASSIGNORS)
    _check_assignors("group.streams.assignors", config.group_streams_assignors, STREAMS_ASSIGNORS)
    for kind in _KINDS:
        _check_bounds(config, kind, _HEARTBEAT)
        _check_bounds(config, kind, _SESSION)
        heartbeat, session = f"group.{kind}.{_HEARTBEAT}", f"group.{kind}.{_SESSION}"
        require(config.get(heartbeat) < config.get(session), f"{heartbeat} must be less than {session}")
        _check_bounds(config, kind, _ASSIGNMENT)
    require(
        config.group_streams_num_standby_replicas <= config.group_streams_max_standby_replicas,
        "group.streams.num.standby.replicas must be less than or equal to group.streams.max.standby.replicas",
    )
    require(
        config.group_streams_task_offset_interval_ms >= config.group_streams_min_task_offset_interval_ms,
        "group.streams.task.offset.interval.ms must be greater than or equal to "
        "group.streams.min.task.offset.interval.ms",
    )
    require(
        config.group_streams_num_warmup_replicas <= config.group_streams_max_warmup_replicas,
        "group.streams.num.warmup.replicas must be less than or equal to group.streams.max.warmup.replicas",
    )
    tags = parse(_TAGS, config.texts.get(_TAGS, ""), LIST)
    require(len(set(tags)) == len(tags), f"{_TAGS} must not contain duplicate tag keys.")


def _check_assignors(config_name: str, names: list[str], known: Mapping[str, str]) -> None:
    """Raises ConfigError if an assignor is listed twice, for example by short name and by class name."""
    registered: set[str] = set()
    for name in names:
        assignor = known.get(name, name)
        require(
            assignor not in registered,
            f"Invalid value {name} for configuration {config_name}: Assignor name '{assignor}' is already registered "
            "by another configured assignor. Assignor names, whether built-in or custom, must be unique",
        )
        registered.add(assignor)


def streams_assignors(config: BrokerConfig) -> list[str]:
    """Returns the task assignors that streams groups may use, with the default first."""
    known = (STREAMS_ASSIGNORS.get(name) for name in config.group_streams_assignors)
    return list(dict.fromkeys(name for name in known if name)) or ["sticky"]


def _check_bounds(config: BrokerConfig, kind: str, rest: str) -> None:
    name, low, high = _bounds(kind, rest)
    value, minimum, maximum = config.get(name), config.get(low), config.get(high)
    require(maximum >= minimum, f"{high} must be greater than or equal to {low}")
    if name in OUR_DEFAULTS and name not in config.texts:
        return  # pykbroker's own default needs no check, because clamp_intervals() later moves it within the bounds.
    require(value >= minimum, f"{name} must be greater than or equal to {low}")
    require(value <= maximum, f"{name} must be less than or equal to {high}")


def _bounds(kind: str, rest: str) -> tuple[str, str, str]:
    return f"group.{kind}.{rest}", f"group.{kind}.min.{rest}", f"group.{kind}.max.{rest}"


def clamp_intervals(config: BrokerConfig) -> BrokerConfig:
    """Returns `config` with each assignment interval clamped to its minimum and maximum.

    An interval can be out of bounds if it is pykbroker's default, or if the bounds changed after it was set
    dynamically.
    """
    capped: dict[str, str] = {}
    for kind in _KINDS:
        name, low, high = _bounds(kind, _ASSIGNMENT)
        value = config.get(name)
        effective = max(config.get(low), min(value, config.get(high)))
        if effective != value:
            if name in config.texts:
                LOG.warning("%s=%d is not between %s and %s; using %d instead", name, value, low, high, effective)
            capped[name] = str(effective)
    return config.with_overrides(capped) if capped else config
