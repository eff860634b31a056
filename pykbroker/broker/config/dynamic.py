"""The node's current config: the static config plus dynamic overrides from metadata (DynamicBrokerConfig, KIP-226)."""

from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER, QUOTA_BROKER, Row
from pykbroker.broker.config.known_names import (
    SECURITY_CONFIGS,
    definition_of,
    enforced_definition,
    is_effective_without_definition,
    is_per_broker,
)
from pykbroker.broker.config.topic_config import GroupConfig, TopicConfig
from pykbroker.broker.config.types import INERT, READ_ONLY, Definitions, InvalidValue, parse_valid
from pykbroker.broker.config.validation.validate_coordinator import clamp_intervals
from pykbroker.broker.config.values import definitions_for, kafka_timing_in, release_in
from pykbroker.broker.metadata.image import BROKER_RESOURCE, MetadataImage
from pykbroker.broker.metadata.topic_names import PROJECT_TOPIC, SCHEMAS_TOPIC
from pykbroker.isolation.kit import get_logger

if TYPE_CHECKING:
    from pykbroker.broker.log.log_config import LogConfig
    from pykbroker.broker.metadata.delta import MetadataDelta

LOG = get_logger("pykbroker.config")
CLUSTER_DEFAULT = ""  # the resource name of the cluster-wide default config
_NO_LIMIT = 2**63 - 1


class BrokerLevels(NamedTuple):
    """Raw config values by name at each level, highest precedence first: per-broker, cluster-wide, static."""

    broker: Mapping[str, str]
    cluster: Mapping[str, str]
    static: Mapping[str, str]

    @property
    def definitions(self) -> Definitions:
        return definitions_for(release_in(self.static), kafka_timing=kafka_timing_in(self.static))


class DynamicBrokerConfig:
    """Tracks the current config. It must subscribe to metadata updates before any component that reads the config."""

    def __init__(self, static: BrokerConfig, node_id: int, image: MetadataImage | None = None) -> None:
        """Starts from the `static` config and the initial metadata `image`.

        `on_broker_change` is called after `current` changes, and may return an iterator to do slow work in steps.
        `on_rewrite` is called when dynamic configs are set again to the same values.
        `check` raises ConfigError if a broker component rejects a proposed config.
        """
        self.static = static
        self._image = image or MetadataImage.empty()
        self.levels = levels_of(static, self._image, node_id)
        self.current = clamp_intervals(effective(static, self.levels))
        self.on_broker_change: Callable[[], Iterator[None] | None] = lambda: None
        self.on_rewrite: Callable[[], None] = lambda: None
        self.check: Callable[[BrokerConfig], None] = lambda config: None
        self.has_persistent_data = True  # false for a kit and with --ephemeral
        self._node_id = node_id
        self._reported: set[tuple[str, str, str]] = set()  # the resource, name and value of each ignored config
        self._note_removed_settings()

    def _note_removed_settings(self) -> None:
        """Records the static settings that Kafka 4.4 rejects or ignores."""
        static = self.static
        if static.release is not None or not static.texts.keys() <= BROKER.keys():
            from pykbroker.broker.config.releases.removed import note_settings

            note_settings(static.definitions, "broker", static.texts, None)

    def topic_config(self, topic: str) -> TopicConfig:
        return self._derive(TopicConfig, "topic", topic, self._image.configs.topic(topic))

    def log_config(self, topic: str) -> LogConfig:
        config = self.topic_config(topic)
        # internal.segment.bytes overrides segment.bytes. Kafka's tests use it to get segments smaller than 1 MiB.
        if config.internal_segment_bytes is not None:
            config.segment_bytes = config.internal_segment_bytes
        # Records of other topics depend on these two, so every replica flushes them before it acknowledges a write.
        if topic in (SCHEMAS_TOPIC, PROJECT_TOPIC) and self.has_persistent_data:
            config.flush_messages = 1
        # The old limit applies in each direction that has no limit of its own (KIP-937).
        if config.is_set("message.timestamp.difference.max.ms"):
            if config.message_timestamp_before_max_ms == _NO_LIMIT:
                config.message_timestamp_before_max_ms = config.message_timestamp_difference_max_ms
            if config.message_timestamp_after_max_ms == _NO_LIMIT:
                config.message_timestamp_after_max_ms = config.message_timestamp_difference_max_ms
        return config

    def group_config(self, group: str) -> GroupConfig:
        return self._derive(GroupConfig, "group", group, self._image.configs.group(group))

    def broker_quota(self, name: str) -> int:
        """Returns this broker's dynamic throttle rate `name`, in bytes per second (BrokerConfigHandler)."""
        definition = QUOTA_BROKER[name]
        text = self.levels.broker.get(name, self.levels.cluster.get(name))
        return int(definition[1] if text is None else parse_valid(name, text, definition))

    def on_metadata_update(self, delta: MetadataDelta, image: MetadataImage) -> Iterator[None] | None:
        self._image = image
        ours = {(BROKER_RESOURCE, CLUSTER_DEFAULT), (BROKER_RESOURCE, str(self._node_id))}
        if ours.isdisjoint(delta.changed_configs):
            return None
        for resource, name, value in _new_overrides(delta.base, image, self._node_id):
            _warn_about_setting(resource, name, value, self.static.TABLE)
        levels = levels_of(self.static, image, self._node_id)
        if levels == self.levels:
            self.on_rewrite()
            return None
        self.levels = levels
        self.current = clamp_intervals(effective(self.static, levels))
        return self.on_broker_change()

    def _derive[Values: (TopicConfig, GroupConfig)](
        self, values: type[Values], kind: str, resource: str, overrides: Mapping[str, str]
    ) -> Values:
        def report(name: str, error: InvalidValue) -> None:
            from pykbroker.broker.config.releases.removed import version_hint
            from pykbroker.text.advice import command

            text = overrides[name]
            if (entry := (f"{kind} {resource}", name, text)) in self._reported:
                return
            self._reported.add(entry)
            problem = f"{name}={text} of {kind} {resource} is ignored: {error.reason}"
            if kind == "topic":
                remove = command("topics alter", [resource], ["--unset", name])
                problem += f"{version_hint('topic', name, text)}. To remove it, run {remove}"
            LOG.error("%s", problem)

        return values.of_stored(self.current, overrides, report)


def levels_of(static: BrokerConfig, image: MetadataImage, node_id: int) -> BrokerLevels:
    """Returns a broker's config values at each precedence level, without the stored values that are ignored."""
    return BrokerLevels(
        broker=accepted(image.configs.broker(node_id), per_broker=True, table=static.TABLE),
        cluster=accepted(image.configs.broker(CLUSTER_DEFAULT), per_broker=False, table=static.TABLE),
        static=static.texts,
    )


def effective(static: BrokerConfig, levels: BrokerLevels) -> BrokerConfig:
    for level in (levels.cluster, levels.broker):
        if level:
            static = static.with_dynamic(level)
    return static


def config_of(static: BrokerConfig, image: MetadataImage, node_id: int) -> BrokerConfig:
    """Returns a node's effective config: `static` with the dynamic configs in `image` applied."""
    return effective(static, levels_of(static, image, node_id))


def accepted(stored: Mapping[str, str], *, per_broker: bool, table: Mapping[str, Row] = BROKER) -> dict[str, str]:
    return {
        name: value
        for name, value in stored.items()
        if why_ignored(name, value, per_broker=per_broker, table=table) is None
    }


def why_ignored(name: str, value: str, *, per_broker: bool, table: Mapping[str, Row] = BROKER) -> str | None:
    """Returns why a stored config is ignored, or None if it applies (DynamicBrokerConfig.fromPersistentProps)."""
    if name in BROKER and BROKER[name][3] == READ_ONLY:
        return "it is read-only"
    if name in SECURITY_CONFIGS:
        return "it can be set per listener only"
    if not per_broker and is_per_broker(name):
        return "it can be set per broker only"
    definition = enforced_definition(name, table)
    try:
        if definition is not None:
            parse_valid(name, value, definition)
    except InvalidValue as error:
        return str(error)
    return None


def _new_overrides(old: MetadataImage, new: MetadataImage, node_id: int) -> Iterator[tuple[str, str, str]]:
    """Yields (resource, name, value) for each dynamic broker config that was added or changed since `old`."""
    for resource in (CLUSTER_DEFAULT, str(node_id)):
        before = old.configs.broker(resource)
        for name, value in new.configs.broker(resource).items():
            if before.get(name) != value:
                yield resource, name, value


def _warn_about_setting(resource: str, name: str, value: str, table: Mapping[str, Row]) -> None:
    reason = why_ignored(name, value, per_broker=resource != CLUSTER_DEFAULT, table=table)
    definition = definition_of(name, table)
    if reason is not None:
        LOG.error("dynamic config %s is ignored: %s", name, reason)
    elif not is_effective_without_definition(name) and (
        definition is None or definition[4] & INERT or not (name in table or name in QUOTA_BROKER)
    ):
        from pykbroker.broker.config.sources.without_effect import why_without_effect

        LOG.warning("dynamic config %s has no effect here: %s", name, why_without_effect(name))
