"""Validates changes to dynamic configs and builds their records (ConfigurationControlManager, KIP-339)."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.config.definitions import BROKER, TOPIC
from pykbroker.broker.config.dynamic import CLUSTER_DEFAULT, config_of
from pykbroker.broker.config.listeners import controller_listener_names
from pykbroker.broker.config.releases.removed import without_other_releases
from pykbroker.broker.config.types import LIST, to_text
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.broker.config.validation.validate_group import validate_client_metrics, validate_group
from pykbroker.broker.controller.activation import min_isr_to_store
from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.controller.topic_control import MIN_INSYNC_REPLICAS, check_size
from pykbroker.broker.metadata.features import ELR_VERSION, allows_cordoned_directories
from pykbroker.broker.metadata.image import (
    BROKER_RESOURCE,
    CLIENT_METRICS_RESOURCE,
    GROUP_RESOURCE,
    TOPIC_RESOURCE,
    MetadataImage,
)
from pykbroker.broker.metadata.topic_names import why_invalid
from pykbroker.broker.request import FORWARDED, RequestContext
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.protocol.enums import AlterConfigOp
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message

MAX_VALUE_LENGTH = 32767
CORDONED_LOG_DIRS = "cordoned.log.dirs"
_SPLITTABLE = {TOPIC_RESOURCE: TOPIC, BROKER_RESOURCE: BROKER}

Resource = tuple[int, str]  # (resource type, resource name)
Changes = Mapping[str, str | None]  # config name → new value, or None to remove it
Decide = Callable[[Resource], Changes]


class Operation(NamedTuple):
    """One config change in an IncrementalAlterConfigs request.

    `operation` is the id of Kafka's AlterConfigOp.OpType.
    """

    name: str
    operation: int
    value: str | None


class ConfigurationControl:
    """Validates config changes against one image.

    `config` is the static broker config. Results map each resource to its error, or to None on success.
    """

    def __init__(
        self, image: MetadataImage, config: BrokerConfig, node_id: int, ctx: RequestContext | None = None
    ) -> None:
        self._image = image
        self._config = config_of(config, image, node_id)
        self._bypasses_brokers = (
            ctx is not None
            and ctx.security_protocol != FORWARDED
            and ctx.listener_name in controller_listener_names(config)
        )

    def incremental_alter(
        self, changes: Mapping[Resource, Sequence[Operation]]
    ) -> ControllerResult[dict[Resource, KafkaError | None]]:
        """Applies SET, DELETE, APPEND and SUBTRACT operations. Raises KafkaError if the whole request is invalid."""
        return self._alter(changes, lambda resource: self._apply(resource, changes[resource]))

    def legacy_alter(
        self, configs: Mapping[Resource, Mapping[str, str]]
    ) -> ControllerResult[dict[Resource, KafkaError | None]]:
        """Replaces all dynamic configs of each resource with the given ones."""
        return self._alter(configs, lambda resource: self._replace(resource, configs[resource]))

    def _alter(
        self, resources: Iterable[Resource], decide: Decide
    ) -> ControllerResult[dict[Resource, KafkaError | None]]:
        records: list[Message] = []
        results: dict[Resource, KafkaError | None] = {}
        for resource in resources:
            try:
                changes = decide(resource)
                self._check(resource, changes)
            except KafkaError as error:
                if error.code == ErrorCode.UNKNOWN_SERVER_ERROR:
                    raise
                drop_traceback(error)
                results[resource] = error
                continue
            results[resource] = None
            records.extend(_records(resource, changes))
        if self._elr_enabled:
            records.extend(_clear_elr(records, self._image))
        check_size(len(records))
        return ControllerResult(records, results)

    def _apply(self, resource: Resource, operations: Sequence[Operation]) -> Changes:
        stored = self._image.configs.overrides(*resource)
        changes: dict[str, str | None] = {}
        for name, operation, value in operations:
            old = stored.get(name)
            new = _value_after(resource, name, operation, old, value)
            # A broker config is written even if unchanged, which makes the broker reload it (KAFKA-14136).
            if new != old or resource[0] == BROKER_RESOURCE:
                changes[name] = new
        return changes

    def _replace(self, resource: Resource, configs: Mapping[str, str]) -> Changes:
        stored = self._image.configs.overrides(*resource)
        is_broker = resource[0] == BROKER_RESOURCE
        changes: dict[str, str | None] = {n: v for n, v in configs.items() if is_broker or v != stored.get(n)}
        changes.update((name, None) for name in stored if name not in configs)
        return changes

    # Checks

    def _check(self, resource: Resource, changes: Changes) -> None:
        """Raises KafkaError if the resource's configs would be invalid after the changes."""
        configs = dict(self._image.configs.overrides(*resource))
        if resource[0] == TOPIC_RESOURCE:
            # Configs that were stored with an earlier Kafka release have no effect, and must not block other changes.
            configs = without_other_releases(self._config.definitions, "topic", configs)
        for name, value in changes.items():
            self._check_min_insync_replicas(resource, name, value)
            if (resource[0], name) == (BROKER_RESOURCE, CORDONED_LOG_DIRS):
                self._check_cordoned(configs.get(name), value)
            if value is None:
                configs.pop(name, None)
            elif len(value) > MAX_VALUE_LENGTH:
                raise KafkaError(
                    ErrorCode.INVALID_CONFIG,
                    "The configuration value cannot be added because it exceeds the maximum value size of "
                    f"{MAX_VALUE_LENGTH} bytes.",
                )
            else:
                configs[name] = value
        self._check_configs(resource, configs)

    def _check_min_insync_replicas(self, resource: Resource, name: str, value: str | None) -> None:
        """Raises KafkaError if ELR is enabled and the change to min.insync.replicas is not allowed (KIP-966).

        With ELR, the config cannot be set for a single broker, and its cluster default cannot be removed. ZooKeeper
        mode allows both if the controller knows the brokers' own values.
        """
        if name != MIN_INSYNC_REPLICAS or resource[0] != BROKER_RESOURCE or not self._elr_enabled:
            return
        if min_isr_to_store(self._config) is None:
            return
        if resource[1] != CLUSTER_DEFAULT:
            raise KafkaError(
                ErrorCode.INVALID_CONFIG, "Broker-level min.insync.replicas cannot be altered while ELR is enabled."
            )
        if value is None:
            raise KafkaError(
                ErrorCode.INVALID_CONFIG, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled."
            )

    def _check_cordoned(self, old: str | None, new: str | None) -> None:
        """Raises KafkaError if cordoned.log.dirs cannot change in this way (KIP-1066).

        Only a broker can check the names of its directories, so a request that bypasses it can only remove names.
        """
        # A value that an earlier pykbroker has stored can always be removed.
        if new is not None and not allows_cordoned_directories(self._image.features.metadata_version):
            raise KafkaError(
                ErrorCode.INVALID_CONFIG,
                f"The {CORDONED_LOG_DIRS} configuration value cannot be set because it requires "
                "metadata.version >= 4.3-IV0",
            )
        if self._bypasses_brokers and not _names(new) <= _names(old):
            raise KafkaError(
                ErrorCode.INVALID_CONFIG,
                f"When updating {CORDONED_LOG_DIRS} via controllers, the new value must be a subset of the current "
                "configuration value.",
            )

    def _check_configs(self, resource: Resource, configs: Mapping[str, str]) -> None:
        kind, name = resource
        if kind == TOPIC_RESOURCE:
            self._check_topic(name, configs)
        elif kind == BROKER_RESOURCE:
            self._check_broker(name)
        elif kind == CLIENT_METRICS_RESOURCE:
            validate_client_metrics(name, configs)
        elif kind == GROUP_RESOURCE:
            if not name:
                raise KafkaError(ErrorCode.INVALID_REQUEST, "Default group resources are not allowed.")
            validate_group(configs, self._config)
        else:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown resource type {kind}")

    def _check_topic(self, name: str, configs: Mapping[str, str]) -> None:
        if not name:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Default topic resources are not allowed.")
        reason = why_invalid(name)
        if reason is not None:
            raise KafkaError(ErrorCode.INVALID_TOPIC_EXCEPTION, reason)
        validate_topic_overrides(configs, self._config)
        if name not in self._image.topics:
            raise KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist.")

    def _check_broker(self, name: str) -> None:
        if name == CLUSTER_DEFAULT:
            return
        if not name.removeprefix("-").isdecimal():
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Unable to parse broker name as a base 10 number.")
        if int(name) < 0:
            raise KafkaError(ErrorCode.INVALID_REQUEST, "Invalid negative broker ID.")
        if int(name) not in self._image.brokers and int(name) not in self._image.controllers:
            raise KafkaError(ErrorCode.BROKER_ID_NOT_REGISTERED, f"No node with id {int(name)} found.")

    @property
    def _elr_enabled(self) -> bool:
        return self._image.features.level(ELR_VERSION) >= 1


def _value_after(resource: Resource, name: str, operation: int, old: str | None, value: str | None) -> str | None:
    """Returns the config's value after one operation. Raises KafkaError."""
    if operation == AlterConfigOp.SET:
        return value
    if operation == AlterConfigOp.DELETE:
        return None
    if operation not in (AlterConfigOp.APPEND, AlterConfigOp.SUBTRACT):
        raise KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR)  # Kafka also returns this for an unknown operation
    entry = _SPLITTABLE.get(resource[0], {}).get(name)
    if entry is None or entry[0] != LIST:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            f"Can't {AlterConfigOp(operation).name} to key {name} because its type is not LIST.",
        )
    default = "" if entry[1] is None else to_text(entry[1])
    parts = [part for part in (default if old is None else old).split(",") if part]
    for part in _java_split(value or ""):
        if operation == AlterConfigOp.SUBTRACT:
            if part in parts:
                parts.remove(part)
        elif part not in parts:
            parts.append(part)
    return ",".join(parts)


def _names(text: str | None) -> set[str]:
    return {name.strip() for name in text.split(",")} if text and text.strip() else set()


def _java_split(text: str) -> list[str]:
    """Splits like Java's String.split(","): drops trailing empty parts, but returns [""] for an empty text."""
    return text.rstrip(",").split(",") if text.strip(",") or not text else []


def _records(resource: Resource, changes: Changes) -> list[Message]:
    from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord

    kind, name = resource
    return [ConfigRecord(resource_type=kind, resource_name=name, name=key, value=v) for key, v in changes.items()]


def _clear_elr(records: Iterable[Message], image: MetadataImage) -> list[Message]:
    """Returns a ClearElrRecord for each change to min.insync.replicas, because the change invalidates the ELR."""
    from pykbroker.protocol.persisted.metadata.clear_elr_record import ClearElrRecord
    from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord

    cleared: list[Message] = []
    for record in records:
        if isinstance(record, ConfigRecord) and record.name == MIN_INSYNC_REPLICAS:
            is_topic = record.resource_type == TOPIC_RESOURCE
            cleared.append(ClearElrRecord(topic_name=record.resource_name if is_topic else ""))
            cleared += _restore_elr(image, record.resource_name if is_topic else None)
    return cleared


def _restore_elr(image: MetadataImage, topic_name: str | None) -> list[Message]:
    """Returns the records that give partitions without an ISR their ELR back, in one topic or in all.

    Such a partition commits nothing, so its ELR stays valid. Kafka clears it, and can then elect only uncleanly.
    """
    from pykbroker.protocol.persisted.metadata.partition_change_record import PartitionChangeRecord

    topics = image.topics if topic_name is None else filter(None, [image.topics.get(topic_name)])
    return [
        PartitionChangeRecord(
            topic_id=topic.id,
            partition_id=index,
            eligible_leader_replicas=list(partition.elr),
            last_known_elr=list(partition.last_known_elr),
        )
        for topic in topics
        for index, partition in topic.partitions.items()
        if not partition.isr and (partition.elr or partition.last_known_elr)
    ]
