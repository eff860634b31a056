"""Builds the config entries of DescribeConfigs and CreateTopics responses (ConfigHelper)."""

from collections.abc import Iterable, Mapping
from itertools import dropwhile
from typing import NamedTuple

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import (
    BROKER,
    BROKER_SYNONYMS,
    CLIENT_METRICS,
    GROUP,
    GROUP_SYNONYMS,
    TOPIC,
    Row,
)
from pykbroker.broker.config.dynamic import BrokerLevels, levels_of
from pykbroker.broker.config.known_names import EMULATION_SETTINGS, base_name, definition_of, is_dynamic
from pykbroker.broker.config.levels import broker_value
from pykbroker.broker.config.topic_config import GroupConfig, TopicConfig
from pykbroker.broker.config.types import INTERNAL, PASSWORD, Definitions, parse_valid, to_text
from pykbroker.broker.config.values import ConfigValues, attribute
from pykbroker.broker.metadata.image import MetadataImage
from pykbroker.protocol.enums import ConfigSource

UNKNOWN_TYPE = 0


class Synonym(NamedTuple):
    name: str
    value: str | None
    source: int


class ConfigEntry(NamedTuple):
    """One config of a resource. The value is None if the config is sensitive."""

    name: str
    value: str | None
    source: int
    synonyms: list[Synonym]
    config_type: int = UNKNOWN_TYPE
    is_sensitive: bool = False
    read_only: bool = False


def describe_topic(topic: TopicConfig, levels: BrokerLevels) -> list[ConfigEntry]:
    """Returns all configs of a topic with their sources."""
    entries = []
    for name in _names(topic.TABLE, topic.texts):
        broker_names = levels.definitions.topic_synonyms.get(name)
        inherited = level_synonyms(levels, broker_names[0]) if broker_names else []
        entries.append(_derived(topic, name, inherited, ConfigSource.TOPIC_CONFIG))
    return entries


def describe_group(group: GroupConfig, levels: BrokerLevels) -> list[ConfigEntry]:
    """Returns all configs of a group with their sources. Internal configs are included only if they are set."""
    entries = []
    for name in dict.fromkeys([*GROUP, *group.texts]):
        broker_names = GROUP_SYNONYMS.get(name)
        if broker_names:
            inherited = level_synonyms(levels, broker_names[0])
        else:
            default = GROUP[name][1] if name in GROUP else None
            inherited = [] if default is None else [Synonym(name, to_text(default), ConfigSource.DEFAULT_CONFIG)]
        entry = _derived(group, name, inherited, ConfigSource.GROUP_CONFIG)
        if entry.source != ConfigSource.DEFAULT_CONFIG or not GROUP[name][4] & INTERNAL:
            entries.append(entry)
    return entries


def describe_client_metrics(overrides: Mapping[str, str]) -> list[ConfigEntry]:
    entries = []
    for name, definition in CLIENT_METRICS.items():
        value = to_text(parse_valid(name, overrides[name], definition) if name in overrides else definition[1])
        own = [Synonym(name, value, ConfigSource.CLIENT_METRICS_CONFIG)] if name in overrides else []
        entries.append(ConfigEntry(name, value, _source(own), own, definition[0]))
    return entries


def describe_broker(current: BrokerConfig, levels: BrokerLevels) -> list[ConfigEntry]:
    """Returns every config of this broker, including unknown ones that were set."""
    entries = []
    for name in _names(current.TABLE, current.texts):
        if name in EMULATION_SETTINGS:
            continue  # The Kafka that they emulate has no such settings.
        value = _text(current.get(name)) if name in current.TABLE else current.texts[name]
        entries.append(_broker_entry(levels.definitions.broker, name, value, level_synonyms(levels, name)))
    return entries


def describe_cluster_default(levels: BrokerLevels) -> list[ConfigEntry]:
    """Returns the cluster-wide dynamic default configs."""
    source = ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
    return [
        _broker_entry(
            levels.definitions.broker, name, value, [s for s in level_synonyms(levels, name) if s.source == source]
        )
        for name, value in levels.cluster.items()
    ]


def describe_new_topic(config: BrokerConfig, image: MetadataImage, overrides: Mapping[str, str]) -> list[ConfigEntry]:
    """Returns the configs for a CreateTopics response, sorted by name (KafkaConfigSchema).

    `config` is the controller's static config.
    """
    levels = levels_of(config, image, config.node_id)
    return [
        _new_topic_entry(config, name, levels, overrides)
        for name in sorted(_names(config.definitions.topic, overrides))
    ]


def describe_overrides(overrides: Mapping[str, str], table: Mapping[str, Row] = TOPIC) -> list[ConfigEntry]:
    """Returns a config entry for each of `overrides`, the configs that are set on a new topic itself."""
    return [_overridden(name, overrides, table) for name in overrides]


def level_synonyms(levels: BrokerLevels, name: str) -> list[Synonym]:
    """Returns the synonyms of a broker config, highest precedence first."""
    base = base_name(name)
    names = BROKER_SYNONYMS.get(name, (name,) if base is None else (name, base))
    is_sensitive = _is_sensitive(definition_of(name, levels.definitions.broker))
    synonyms = []
    for texts, source in (
        (levels.broker, ConfigSource.DYNAMIC_BROKER_CONFIG),
        (levels.cluster, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG),
        (levels.static, ConfigSource.STATIC_BROKER_CONFIG),
    ):
        synonyms += [Synonym(n, None if is_sensitive else texts[n], source) for n in names if n in texts]
    for requested_name in names:
        default = broker_default(requested_name, levels.definitions)
        if default is not None:
            synonyms.append(Synonym(requested_name, to_text(default), ConfigSource.DEFAULT_CONFIG))
    # As in Kafka, the list starts at `name`. It is empty if `name` has no value, even if a synonym has one.
    return list(dropwhile(lambda synonym: synonym.name != name, synonyms))


def broker_default(name: str, definitions: Definitions) -> object:
    """Returns the value of a broker config that is not set, or None if it has none."""
    latest = getattr(BrokerConfig, attribute(name), None) if name in BROKER else None
    return definitions.broker_defaults.get(name, latest)


def _new_topic_entry(
    config: BrokerConfig, name: str, levels: BrokerLevels, overrides: Mapping[str, str]
) -> ConfigEntry:
    if name in overrides:
        return _overridden(name, overrides, config.definitions.topic)
    kind, default, *_ = config.definitions.topic[name]
    synonyms = levels.definitions.topic_synonyms.get(name, ())
    for texts, source in (
        (levels.broker, ConfigSource.DYNAMIC_BROKER_CONFIG),
        (levels.cluster, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG),
        (levels.static, ConfigSource.STATIC_BROKER_CONFIG),
    ):
        for synonym in synonyms:
            if synonym in texts:
                value = broker_value(BrokerConfig({synonym: texts[synonym]}, static=config), (synonym,))
                return ConfigEntry(name, _text(value), source, [], kind)
    return ConfigEntry(name, _text(default), ConfigSource.DEFAULT_CONFIG, [], kind)


def _overridden(name: str, overrides: Mapping[str, str], table: Mapping[str, Row]) -> ConfigEntry:
    return ConfigEntry(name, overrides[name], ConfigSource.TOPIC_CONFIG, [], table[name][0])


def _names(table: Mapping[str, Row], texts: Mapping[str, str]) -> Iterable[str]:
    """Returns the names to describe: all public configs, plus any internal or unknown configs that were set."""
    return dict.fromkeys([*(name for name, definition in table.items() if not definition[4] & INTERNAL), *texts])


def _derived(values: ConfigValues, name: str, inherited: list[Synonym], own_source: int) -> ConfigEntry:
    """Returns the entry of a topic or group config. `inherited` lists its broker-level synonyms."""
    definition = values.TABLE.get(name)
    is_sensitive = _is_sensitive(definition)
    value = None if is_sensitive else _text(values.get(name))
    own = [Synonym(name, value, own_source)] if name in values.texts else []
    synonyms = own + inherited
    return ConfigEntry(
        name, value, _source(synonyms), synonyms, definition[0] if definition else UNKNOWN_TYPE, is_sensitive
    )


def _broker_entry(table: Mapping[str, Row], name: str, value: str | None, synonyms: list[Synonym]) -> ConfigEntry:
    definition = definition_of(name, table)
    is_sensitive = _is_sensitive(definition)
    return ConfigEntry(
        name=name,
        value=None if is_sensitive else value,
        source=_source(synonyms),
        synonyms=synonyms,
        config_type=definition[0] if definition else UNKNOWN_TYPE,
        is_sensitive=is_sensitive,
        read_only=not is_dynamic(name, table),
    )


def _is_sensitive(definition: Row | None) -> bool:
    """Returns true for passwords, and for unknown configs, which may be secrets too."""
    return definition is None or definition[0] == PASSWORD


def _source(synonyms: list[Synonym]) -> int:
    return synonyms[0].source if synonyms else ConfigSource.DEFAULT_CONFIG


def _text(value: object) -> str | None:
    return None if value is None else to_text(value)
