"""Validates a dynamic update of the broker config (DynamicBrokerConfig.validate)."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any, NoReturn

from pykbroker.broker.config.definitions import BROKER, Row
from pykbroker.broker.config.dynamic import BrokerLevels, effective
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import SECURITY_CONFIGS, base_name, enforced_definition, is_per_broker
from pykbroker.broker.config.types import CLASS, READ_ONLY, InvalidValue, parse_valid
from pykbroker.broker.config.validation.validate import validate_values
from pykbroker.broker.config.validation.validate_coordinator import check_coordinator
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.broker.config.dynamic import DynamicBrokerConfig

_KAFKA_CLASSES = "org.apache.kafka."
# Kafka's thread pool sizes. An update must be between half and double the current value.
_THREADS = (
    "background.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
    "remote.log.reader.threads",
)
# These cannot be updated dynamically, because sockets are bound only at startup.
_FIXED = ("listeners", "listener.security.protocol.map")


def validate_update(configs: DynamicBrokerConfig, proposed: Mapping[str, str], *, per_broker: bool) -> None:
    """Raises KafkaError(INVALID_REQUEST) unless `proposed` is valid as the complete dynamic config.

    `proposed` replaces this broker's dynamic configs if `per_broker` is true, and the cluster-wide defaults otherwise.
    """
    _check_names(proposed)
    for name, value in proposed.items():
        _check_value(name, value, configs.static.TABLE)
    if not per_broker:
        _reject_if_any(
            filter(is_per_broker, proposed),
            "Cannot update these configs at default cluster level, broker id must be specified",
        )
    levels = configs.levels
    levels = levels._replace(broker=proposed) if per_broker else levels._replace(cluster=proposed)
    _check_together(configs, levels)


def _check_names(proposed: Mapping[str, str]) -> None:
    read_only = (name for name in proposed if name in BROKER and BROKER[name][3] == READ_ONLY)
    _reject_if_any(read_only, "Cannot update these configs dynamically")
    _reject_if_any(
        (name for name in proposed if name in SECURITY_CONFIGS),
        "These security configs can be dynamically updated only per-listener using the listener prefix",
    )


def _check_value(name: str, value: str, table: Mapping[str, Row]) -> None:
    definition = enforced_definition(name, table)
    if definition is None:
        return
    try:
        parse_valid(name if name in BROKER else base_name(name) or name, value, definition)
    except InvalidValue as error:
        _reject(str(error))
    if definition[0] == CLASS and value and not value.startswith(_KAFKA_CLASSES):
        _reject(f"Invalid value {value} for configuration {name}: Class {value} could not be found.")


def _check_together(configs: DynamicBrokerConfig, levels: BrokerLevels) -> None:
    current, proposed = configs.current, effective(configs.static, levels)
    try:
        validate_values(proposed)
    except ConfigError as error:
        _reject(f"requirement failed: {error}")
    try:
        check_coordinator(proposed)
    except ConfigError as error:
        _reject(str(error))
    for name in _THREADS:
        _check_threads(name, _given(current, name), _given(proposed, name))
    _check_cleaner_threads(current.log_cleaner_threads, proposed.log_cleaner_threads)
    _check_fixed(current, proposed)
    try:
        configs.check(proposed)
    except ConfigError as error:
        _reject_update(f"Validation of dynamic config update of SSLFactory failed: {error}")


def _given(config: BrokerConfig, name: str) -> Any:
    """Returns the value that is set, or else Kafka 4.4's default, so that all releases allow the same updates."""
    return config.get(name) if config.is_set(name) else BROKER[name][1]


def _check_threads(name: str, old: int, new: int) -> None:
    failed = f"Dynamic thread count update validation failed for {name}={new}, value should"
    if new < old // 2:
        _reject_update(f"{failed} be at least half the current value {old}")
    if new > old * 2:
        _reject_update(f"{failed} not be greater than double the current value {old}")


def _check_cleaner_threads(old: int, new: int) -> None:
    if new < old // 2:
        _reject_update(f"Log cleaner threads cannot be reduced to less than half the current value {old}")
    if new > old * 2:
        _reject_update(f"Log cleaner threads cannot be increased to more than double the current value {old}")


def _check_fixed(current: BrokerConfig, proposed: BrokerConfig) -> None:
    for name in _FIXED:
        if proposed.get(name) != current.get(name):
            _reject_update(f"{name} cannot be changed dynamically; set it at startup")
    if not set(proposed.metric_reporters) <= set(_given(current, "metric.reporters")):
        _reject_update(
            "Validation of dynamic config update of Set(metric.reporters) failed with class "
            "class kafka.server.DynamicMetricsReporters"
        )


def _reject_if_any(names: Iterable[str], message: str) -> None:
    rejected = list(names)
    if rejected:
        _reject(f"{message}: [{', '.join(rejected)}]")


def _reject_update(reason: str) -> NoReturn:
    """Raises KafkaError with the text that Kafka uses when a broker component rejects a dynamic update."""
    _reject(
        f"Invalid value org.apache.kafka.common.config.ConfigException: {reason} "
        "for configuration Invalid dynamic configuration"
    )


def _reject(message: str) -> NoReturn:
    raise KafkaError(ErrorCode.INVALID_REQUEST, message)
