"""Validates feature upgrades and downgrades and builds their records (FeatureControlManager, KIP-584, KIP-778)."""

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.controller.result import ControllerResult
from pykbroker.broker.controller.topic_control import MIN_INSYNC_REPLICAS
from pykbroker.broker.metadata.features import (
    ELR_VERSION,
    KRAFT_VERSION,
    allows_controller_registration,
    supported_features,
)
from pykbroker.broker.metadata.image import BROKER_RESOURCE, METADATA_VERSION, MetadataImage
from pykbroker.errors import KafkaError
from pykbroker.protocol.enums import UpgradeType
from pykbroker.protocol.error_codes import ErrorCode
from pykbroker.protocol.feature_levels import FEATURES, METADATA_VERSIONS

if TYPE_CHECKING:
    from pykbroker.broker.config.broker_config import BrokerConfig
    from pykbroker.protocol.message import Message

_DISABLED = (0, 0)
_UPGRADE_TYPES = (UpgradeType.UPGRADE, UpgradeType.SAFE_DOWNGRADE, UpgradeType.UNSAFE_DOWNGRADE)


class Update(NamedTuple):
    """A requested feature level. `upgrade_type` is the client's raw value and may not be a valid UpgradeType."""

    level: int
    upgrade_type: int


class FeatureControl:
    """Validates feature updates against one image.

    `kraft_version` is passed separately because the image lacks it. `has_listener` means that other nodes can reach the
    controller.
    """

    def __init__(
        self,
        image: MetadataImage,
        config: BrokerConfig,
        node_id: int,
        kraft_version: int,
        *,
        has_listener: bool = True,
    ) -> None:
        self._image = image
        self._config = config
        self._node_id = node_id
        self._kraft_version = kraft_version
        self._has_listener = has_listener

    def update(self, updates: Mapping[str, Update]) -> ControllerResult[None]:
        """Returns the records for all updates. Raises KafkaError(INVALID_UPDATE_VERSION) if any update is invalid.

        A kraft.version upgrade is not among the records, because it is stored in control records. See raises_quorum().
        """
        proposed = {**self._image.features.finalized, **{name: update.level for name, update in updates.items()}}
        records: list[Message] = []
        for name, update in updates.items():
            records.extend(self._update(name, update, proposed))
        if ELR_VERSION in updates and updates[ELR_VERSION].level > 0:
            records.extend(self._elr_records())
        return ControllerResult(records, None)

    def raises_quorum(self, updates: Mapping[str, Update]) -> bool:
        """Returns whether the updates raise kraft.version, which makes the quorum dynamic."""
        return KRAFT_VERSION in updates and updates[KRAFT_VERSION].level > self._kraft_version

    def _update(self, name: str, update: Update, proposed: Mapping[str, int]) -> list[Message]:
        level, upgrade_type = update
        current = self._kraft_version if name == KRAFT_VERSION else self._image.features.level(name)
        if upgrade_type not in _UPGRADE_TYPES:
            raise _invalid(name, level, "The controller does not support the given upgrade type.")
        if level < 0:
            raise _invalid(name, level, "A feature version cannot be less than 0.")
        for reason in self._reasons_not_supported(name, level):
            raise _invalid(name, level, reason)
        if level < current and upgrade_type == UpgradeType.UPGRADE:
            raise _invalid(
                name,
                level,
                "Can't downgrade the version of this feature without setting the upgrade type to either safe or "
                "unsafe downgrade.",
            )
        if level > current and upgrade_type != UpgradeType.UPGRADE:
            raise _invalid(name, level, "Can't downgrade to a newer version.")
        if name == KRAFT_VERSION:
            return self._update_kraft_version(level, current)
        if name == METADATA_VERSION:
            _check_metadata_downgrade(current, level, is_unsafe=upgrade_type == UpgradeType.UNSAFE_DOWNGRADE)
        else:
            _check_needs(name, level, proposed)
        return [_level_record(name, level)]

    def _update_kraft_version(self, level: int, current: int) -> list[Message]:
        if level < current:
            raise _invalid(KRAFT_VERSION, level, "Can't downgrade the version of this feature.")
        if level == current:
            return []
        if not self._has_listener:
            # A dynamic voter needs an endpoint, and this embedded controller has none.
            reason = "A dynamic quorum needs a controller listener, and this node has none."
            raise _invalid(KRAFT_VERSION, level, reason)
        from pykbroker.protocol.persisted.metadata.no_op_record import NoOpRecord

        # The response waits until this no-op record is durable. The control records of the upgrade precede it in the
        # log, so they are then durable too.
        return [NoOpRecord()]

    def _reasons_not_supported(self, name: str, level: int) -> Iterator[str]:
        own = supported_features(unstable=self._config.unstable_feature_versions_enable)
        yield from _reason(f"Local controller {self._node_id}", own.get(name, _DISABLED), level)
        for broker in self._image.brokers.values():
            yield from _reason(f"Broker {broker.id}", broker.features.get(name, _DISABLED), level)
        if not allows_controller_registration(self._image.features.metadata_version):
            return
        for controller in self._image.controllers.values():
            if controller.id != self._node_id:
                yield from _reason(f"Controller {controller.id}", controller.features.get(name, _DISABLED), level)

    def _elr_records(self) -> list[Message]:
        """Returns the records that set a cluster-wide min.insync.replicas and remove per-broker values, as ELR
        requires.

        Kafka: ConfigurationControlManager.maybeGenerateElrSafetyRecords.
        """
        records = []
        configs = self._image.configs
        if MIN_INSYNC_REPLICAS not in configs.broker(""):
            records.append(_config_record("", str(self._config.min_insync_replicas)))
        for (kind, name), overrides in configs.resources.items():
            if kind == BROKER_RESOURCE and name and MIN_INSYNC_REPLICAS in overrides:
                records.append(_config_record(name, None))
        return records


def _reason(node_label: str, supported: tuple[int, int], level: int) -> Iterator[str]:
    low, high = supported
    if low <= level <= high:
        return
    if supported == _DISABLED:
        yield f"{node_label} does not support this feature."
    else:
        yield f"{node_label} only supports versions {low}-{high}"


def _check_metadata_downgrade(current: int, level: int, *, is_unsafe: bool) -> None:
    changed = any(METADATA_VERSIONS[each].did_metadata_change for each in range(level + 1, current + 1))
    if not changed:
        return
    reason = (
        "Unsafe metadata downgrade is not supported in this version."
        if is_unsafe
        else "Refusing to perform the requested downgrade because it might delete metadata information."
    )
    raise KafkaError(
        ErrorCode.INVALID_UPDATE_VERSION,
        f"Unsupported {METADATA_VERSION} downgrade from {current} to {level}. {reason}",
    )


def _check_needs(name: str, level: int, proposed: Mapping[str, int]) -> None:
    feature = FEATURES.get(name)
    if feature is None:
        raise _invalid(name, level, f"Feature {name} not found.")
    needs = next((each.needs for each in feature.levels if each.level == level), {})
    for other, needed in needs.items():
        if proposed.get(other, 0) < needed:
            raise _invalid(
                name, level, f"{name} could not be set to {level} because it depends on {other} level {needed}"
            )


def _level_record(name: str, level: int) -> Message:
    from pykbroker.protocol.persisted.metadata.feature_level_record import FeatureLevelRecord

    return FeatureLevelRecord(name=name, feature_level=level)


def _config_record(broker: str, value: str | None) -> Message:
    from pykbroker.protocol.persisted.metadata.config_record import ConfigRecord

    return ConfigRecord(resource_type=BROKER_RESOURCE, resource_name=broker, name=MIN_INSYNC_REPLICAS, value=value)


def _invalid(name: str, level: int, reason: str) -> KafkaError:
    return KafkaError(ErrorCode.INVALID_UPDATE_VERSION, f"Invalid update version {level} for feature {name}. {reason}")
