"""Validates AlterConfigs and IncrementalAlterConfigs on the broker, before forwarding (ConfigAdminManager)."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from pykbroker.broker.config import loggers
from pykbroker.broker.config.broker_updates import validate_update
from pykbroker.broker.config.definitions import BROKER
from pykbroker.broker.config.dynamic import CLUSTER_DEFAULT, accepted
from pykbroker.broker.config.types import LIST, to_text
from pykbroker.errors import KafkaError, drop_traceback
from pykbroker.protocol.enums import AlterConfigOp, ConfigResourceType
from pykbroker.protocol.error_codes import ErrorCode

if TYPE_CHECKING:
    from pykbroker.broker.config.dynamic import DynamicBrokerConfig
    from pykbroker.broker.metadata.image import MetadataImage

_STORED = (ConfigResourceType.TOPIC, ConfigResourceType.CLIENT_METRICS, ConfigResourceType.GROUP)
# The range that Java's Integer.parseInt accepts.
_INT_RANGE = range(-(1 << 31), 1 << 31)


class Row(Protocol):
    """A resource in an AlterConfigs or IncrementalAlterConfigs request. AlterConfigs has no `config_operation`."""

    resource_type: int
    resource_name: str
    configs: list[Any]


Errors = dict[int, KafkaError | None]  # resource index in the request → its error, or None on success


class ConfigAdmin:
    """Validates one request that alters configs.

    Resources that get a result here are not forwarded to the controller.
    """

    def __init__(self, node_id: int, configs: DynamicBrokerConfig, image: MetadataImage) -> None:
        self._node_id = node_id
        self._configs = configs
        self._image = image

    def preprocess_legacy(self, entries: Sequence[Row]) -> Errors:
        """Validates an AlterConfigs request, and returns the errors of the resources that are not to be forwarded."""
        return _each(entries, self._legacy)

    def preprocess_incremental(
        self, entries: Sequence[Row], *, validate_only: bool, may_alter_loggers: bool = True
    ) -> Errors:
        """Validates an IncrementalAlterConfigs request, and applies its changes of log levels.

        Returns the results of the resources that are not to be forwarded. `may_alter_loggers` is whether the client is
        authorized to change log levels. The controller authorizes all other changes.
        """

        def process(resource: Row) -> bool:
            _check_configs(resource, [c for c in resource.configs if c.config_operation != AlterConfigOp.DELETE])
            if resource.resource_type != ConfigResourceType.BROKER_LOGGER:
                return self._incremental(resource)
            if not may_alter_loggers:
                raise KafkaError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
            self._alter_loggers(resource, validate_only=validate_only)
            return True

        return _each(entries, process)

    def _legacy(self, resource: Row) -> bool:
        _check_configs(resource, resource.configs)
        if resource.resource_type == ConfigResourceType.BROKER:
            self._check_broker_name(resource.resource_name)
            proposed = {config.name: config.value for config in resource.configs}
            validate_update(self._configs, proposed, per_broker=resource.resource_name != CLUSTER_DEFAULT)
        elif resource.resource_type not in _STORED:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown resource type {resource.resource_type}")
        return False

    def _incremental(self, resource: Row) -> bool:
        if resource.resource_type == ConfigResourceType.BROKER:
            self._check_broker_name(resource.resource_name)
            per_broker = resource.resource_name != CLUSTER_DEFAULT
            stored = accepted(
                self._image.configs.broker(resource.resource_name),
                per_broker=per_broker,
                table=self._configs.static.TABLE,
            )
            validate_update(self._configs, _after(stored, resource.configs), per_broker=per_broker)
        elif resource.resource_type not in _STORED:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown resource type {resource.resource_type}")
        return False

    def _check_broker_name(self, name: str) -> None:
        if name != CLUSTER_DEFAULT and _node_id(name) != self._node_id:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST, f"Unexpected broker id, expected {self._node_id}, but received {name}"
            )

    def _alter_loggers(self, resource: Row, *, validate_only: bool) -> None:
        if _node_id(resource.resource_name) != self._node_id:
            raise KafkaError(
                ErrorCode.INVALID_REQUEST,
                f"Unexpected node id. Expected {self._node_id}, but received {resource.resource_name}",
            )
        operations = [(config.name, config.config_operation, config.value) for config in resource.configs]
        loggers.check(operations)
        if not validate_only:
            loggers.apply(operations)


def _each(entries: Sequence[Row], apply: Callable[[Row], bool]) -> Errors:
    counts: dict[tuple[int, str], int] = {}
    for entry in entries:
        resource = entry.resource_type, entry.resource_name
        counts[resource] = counts.get(resource, 0) + 1
    results: Errors = {}
    for position, entry in enumerate(entries):
        try:
            if counts[entry.resource_type, entry.resource_name] > 1:
                raise KafkaError(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once.")
            if apply(entry):
                results[position] = None
        except KafkaError as error:
            drop_traceback(error)
            results[position] = error
    return results


def _check_configs(resource: Row, with_value: Iterable[Any]) -> None:
    names = [config.name for config in resource.configs]
    if len(set(names)) != len(names):
        raise KafkaError(ErrorCode.INVALID_REQUEST, "Error due to duplicate config keys")
    nulls = [config.name for config in with_value if config.value is None]
    if nulls:
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"Null value not supported for : {', '.join(nulls)}")


def _node_id(name: str) -> int:
    try:
        number = int(name)
    except ValueError:
        number = None
    if number is None or number not in _INT_RANGE or not name.lstrip("+-").isdecimal():
        raise KafkaError(ErrorCode.INVALID_REQUEST, f"Node id must be an integer, but it is: {name}")
    return number


def _after(stored: Mapping[str, str], operations: Iterable[Any]) -> dict[str, str]:
    """Returns the broker's configs with `operations` applied. Raises KafkaError for an invalid operation."""
    result = dict(stored)
    for config in operations:
        name, operation = config.name, config.config_operation
        if operation == AlterConfigOp.SET:
            result[name] = config.value
        elif operation == AlterConfigOp.DELETE:
            result.pop(name, None)
        elif operation in (AlterConfigOp.APPEND, AlterConfigOp.SUBTRACT):
            result[name] = _combined(name, AlterConfigOp(operation), result.get(name), config.value)
        else:
            raise KafkaError(ErrorCode.INVALID_REQUEST, f"Unknown operations type {operation}")
    return result


def _combined(name: str, operation: AlterConfigOp, old: str | None, value: str) -> str:
    definition = BROKER.get(name)
    if definition is None:
        raise KafkaError(ErrorCode.INVALID_CONFIG, f"Unknown config name: {name}")
    if definition[0] != LIST:
        raise KafkaError(
            ErrorCode.INVALID_CONFIG,
            f"Config value {operation.name.lower()} is not allowed for config key: {name}",
        )
    if old is None:
        old = "" if definition[1] is None else to_text(definition[1])
    parts, given = [part for part in old.split(",") if part], value.split(",")
    if operation == AlterConfigOp.SUBTRACT:
        return ",".join(part for part in parts if part not in given)
    return ",".join(parts + [part for part in given if part not in parts])
