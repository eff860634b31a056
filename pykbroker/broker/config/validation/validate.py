"""Validates combinations of configs for a node (KafkaConfig.validateValues) and for a topic (LogConfig.validate)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from pykbroker.broker.config.definitions import TOPIC_SYNONYMS
from pykbroker.broker.config.directories import log_directories
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.listeners import advertised_listeners as advertised_listeners
from pykbroker.broker.config.listeners import client_listeners as client_listeners
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.types import InvalidValue, check
from pykbroker.broker.config.validation.validate_coordinator import check_coordinator, check_coordinator_at_start
from pykbroker.broker.config.validation.validate_node import check_node, require
from pykbroker.errors import KafkaError
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig

_MEBIBYTE = 1024 * 1024


def validate_broker(config: BrokerConfig) -> None:
    """Raises ConfigError if the settings, although individually valid, cannot be used together."""
    check_node(config)
    validate_values(config)
    check_coordinator(config)
    check_coordinator_at_start(config)
    _check_compaction_lag(config)
    _check_topic_defaults(config)


def validate_values(config: BrokerConfig) -> None:
    """Runs the checks that also apply to dynamic updates. Raises ConfigError with Kafka's texts, which clients see."""
    topic = TopicConfig.build(config)
    require(bool(log_directories(config)), "At least one log directory must be defined via log.dirs or log.dir.")
    require(topic.segment_ms >= 1, "log.roll.ms must be greater than or equal to 1")
    require(topic.segment_jitter_ms >= 0, "log.roll.jitter.ms must be greater than or equal to 0")
    require(
        topic.retention_ms >= 1 or topic.retention_ms == -1,
        "log.retention.ms must be unlimited (-1) or, greater than or equal to 1",
    )
    require(
        config.log_cleaner_threads > 0
        and config.log_cleaner_dedupe_buffer_size // config.log_cleaner_threads > _MEBIBYTE,
        "log.cleaner.dedupe.buffer.size must be at least 1MB per cleaner thread.",
    )
    wait = config.replica_fetch_wait_max_ms
    require(
        wait <= config.replica_socket_timeout_ms,
        "replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms"
        " to prevent unnecessary socket timeouts",
    )
    require(
        wait <= config.replica_lag_time_max_ms,
        "replica.fetch.wait.max.ms should always be less than or equal to replica.lag.time.max.ms"
        " to prevent frequent changes in ISR",
    )
    require(
        config.queued_max_request_bytes <= 0 or config.queued_max_request_bytes >= config.socket_request_max_bytes,
        "queued.max.request.bytes must be larger or equal to socket.request.max.bytes",
    )
    _check_connections(config)
    _check_cordoned(config)


def _check_connections(config: BrokerConfig) -> None:
    overrides = config.max_connections_per_ip_overrides
    require(
        config.max_connections_per_ip != 0 or bool(overrides),
        "max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.",
    )
    for entry in filter(str.strip, overrides.split(",")):
        host, _, count = entry.rpartition(":")
        require(
            bool(host.strip()) and count.strip().isdecimal(),
            f"max.connections.per.ip.overrides must be HOST:COUNT entries, not {entry}",
        )
    delay, idle = config.connection_failed_authentication_delay_ms, config.connections_max_idle_ms
    require(
        idle < 0 or delay < idle,
        f"connection.failed.authentication.delay.ms={delay} should always be less than"
        f" connections.max.idle.ms={idle} to prevent failed authentication responses from timing out",
    )


def _check_cordoned(config: BrokerConfig) -> None:
    directories = log_directories(config)
    require(
        "*" not in config.cordoned_log_dirs or len(config.cordoned_log_dirs) == 1,
        "When cordoned.log.dirs is set to *, it must not contain other values",
    )
    missing = [path for path in config.cordoned_log_dirs if path != "*" and path not in directories]
    require(
        not missing,
        "All entries in cordoned.log.dirs must be present in log.dirs or log.dir. "
        f"Missing entries : {', '.join(missing)}",
    )


def _check_compaction_lag(config: BrokerConfig) -> None:
    low, high = config.log_cleaner_min_compaction_lag_ms, config.log_cleaner_max_compaction_lag_ms
    require(
        low <= high,
        f"log.cleaner.min.compaction.lag.ms={low}: must not exceed log.cleaner.max.compaction.lag.ms={high}",
    )


def _check_topic_defaults(config: BrokerConfig) -> None:
    """Raises ConfigError if a broker default would be invalid as the corresponding topic config."""
    topic = TopicConfig.build(config)
    for name, synonyms in TOPIC_SYNONYMS.items():
        try:
            check(name, topic.get(name), topic.TABLE[name][2])
        except InvalidValue as error:
            given = next((synonym for synonym in synonyms if synonym in config.texts), name)
            raise ConfigError(f"{given}={config.texts.get(given)}: {error.reason}") from None


def validate_topic_overrides(overrides: Mapping[str, str], config: BrokerConfig) -> None:
    """Raises KafkaError(INVALID_CONFIG) unless a topic may have these configs on this broker."""
    for name in overrides:
        if name not in config.definitions.topic:
            raise KafkaError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {name}")
    try:
        topic = TopicConfig.build(config, overrides)
    except InvalidValue as error:
        raise KafkaError(ErrorCode.INVALID_CONFIG, str(error)) from None
    if topic.min_compaction_lag_ms > topic.max_compaction_lag_ms:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            f"conflict topic config setting min.compaction.lag.ms ({topic.min_compaction_lag_ms}) > "
            f"max.compaction.lag.ms ({topic.max_compaction_lag_ms})",
        )
    if topic.remote_storage_enable:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            "Tiered Storage functionality is disabled in the broker. "
            "Topic cannot be configured with remote log storage.",
        )
