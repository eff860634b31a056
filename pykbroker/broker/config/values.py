"""The base class of BrokerConfig, TopicConfig and GroupConfig."""

from collections.abc import Mapping
from functools import cache
from typing import TYPE_CHECKING, Any, Self

from pykbroker.broker.config.definitions import BROKER, BROKER_SYNONYMS, OUR_DEFAULTS, Row
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import (
    KAFKA_PRODUCER_IDS,
    KAFKA_SESSIONS,
    KAFKA_STRICT,
    KAFKA_TIMING,
    KAFKA_VERSION,
)
from pykbroker.broker.config.types import BOOLEAN, LATEST, Definitions, is_valid, parse, parse_valid

if TYPE_CHECKING:
    from pykbroker.protocol.releases.release import Release


@cache
def attribute(name: str) -> str:
    """Returns the attribute name of a config: log.segment.bytes → log_segment_bytes."""
    return name.replace(".", "_").replace("-", "_")


def stronger_synonyms(name: str) -> tuple[str, ...]:
    """Returns the broker settings that win over `name`, such as log.roll.ms for log.roll.hours."""
    ranked = BROKER_SYNONYMS.get(name, (name,))
    return ranked[: ranked.index(name)]


class ConfigValues:
    """Typed config values as read-only attributes.

    Defaults are class attributes, and overrides are set per instance.
    """

    TABLE: Mapping[str, Row]  # an instance has its own if it belongs to an earlier release
    texts: Mapping[str, str]

    def __init__(self, texts: Mapping[str, str] | None = None, table: Mapping[str, Row] | None = None) -> None:
        """Parses `texts`, the raw values by config name. Unknown names are kept unparsed. Raises InvalidValue."""
        self.texts = texts = {} if texts is None else dict(texts)
        if table is not None and table is not self.TABLE:
            self.TABLE = table
        table, values = self.TABLE, self.__dict__
        for name, text in texts.items():
            definition = table.get(name)
            if definition is not None:
                values[attribute(name)] = parse_valid(name, text, definition)

    def get(self, name: str) -> Any:
        """Returns the value of the config `name`. Raises KeyError if the config is not defined."""
        if name not in self.TABLE:
            raise KeyError(name)
        return getattr(self, attribute(name))

    def is_set(self, name: str) -> bool:
        """Returns whether the config `name` was given a value, even one that equals its default."""
        return attribute(name) in self.__dict__

    def with_overrides(self, texts: Mapping[str, str]) -> Self:
        """Returns a copy with `texts` applied (DynamicBrokerConfig.overrideProps). Raises InvalidValue.

        An override also removes its stronger synonyms: for example, log.roll.hours removes log.roll.ms.
        """
        return type(self)(self._merged(texts))

    def _merged(self, texts: Mapping[str, str]) -> dict[str, str]:
        merged = dict(self.texts)
        for name, text in texts.items():
            for synonym in stronger_synonyms(name):
                merged.pop(synonym, None)
            merged[name] = text
        return merged


class BrokerValues(ConfigValues):
    """The hand-written part of BrokerConfig."""

    release: Release | None  # the Kafka release that the node acts as, or None for the default
    definitions: Definitions
    has_kafka_timing: bool  # whether groups, empty fetches, followers and transaction markers wait as long as in Kafka
    is_strict: bool  # see KAFKA_STRICT
    has_kafka_producer_ids: bool
    has_kafka_sessions: bool  # see KAFKA_SESSIONS
    from_file: frozenset[str] = frozenset()  # the names whose values are from --config
    from_variables: frozenset[str] = frozenset()
    adapted: frozenset[str] = frozenset()  # the names whose values were rewritten to work on this machine

    def __init__(self, texts: Mapping[str, str] | None = None, *, static: BrokerValues | None = None) -> None:
        """Parses `texts` for the release of `static`, or else for their own. Raises InvalidValue or ConfigError."""
        texts = dict(texts or {})
        self.release = release_in(texts) if static is None else static.release
        self.has_kafka_timing = kafka_timing_in(texts) if static is None else static.has_kafka_timing
        self.is_strict = is_enabled(KAFKA_STRICT, texts) if static is None else static.is_strict
        self.has_kafka_producer_ids = (
            is_enabled(KAFKA_PRODUCER_IDS, texts) if static is None else static.has_kafka_producer_ids
        )
        self.has_kafka_sessions = _kafka_sessions_in(texts) if static is None else static.has_kafka_sessions
        self.definitions = definitions_for(self.release, kafka_timing=self.has_kafka_timing)
        table, valid = self.definitions.broker, dict(texts)
        for name, default in self.definitions.broker_defaults.items():
            setattr(self, attribute(name), default)
            # Kafka 4 ignores a removed config whatever its value, so an invalid one must not stop the node.
            if name in texts and name not in BROKER and not is_valid(name, texts[name], table[name]):
                del valid[name]
        super().__init__(valid, table)
        self.texts = texts

    def with_overrides(self, texts: Mapping[str, str]) -> Self:
        result = super().with_overrides(texts)
        result.from_file, result.from_variables = (
            self.from_file.difference(texts),
            self.from_variables.difference(texts),
        )
        result.adapted = self.adapted.difference(texts)
        return result

    @property
    def has_zookeeper_setup(self) -> bool:
        """Whether the node replaces a Kafka with ZooKeeper, even if it acts as a release's KRaft mode."""
        return names_zookeeper(self.texts) or (self.release is not None and self.release.is_zookeeper_mode)

    def is_set(self, name: str) -> bool:
        # The defaults of an earlier release or of Kafka's timing are attributes of the instance too.
        return name in self.texts if name in self.definitions.broker_defaults else super().is_set(name)

    def with_dynamic(self, texts: Mapping[str, str]) -> Self:
        """Returns a copy with dynamic configs applied, which cannot change the release. Raises InvalidValue."""
        return type(self)(self._merged(texts), static=self)


def definitions_for(release: Release | None, *, kafka_timing: bool = False) -> Definitions:
    """Returns the configs of a release. With `kafka_timing`, the group timings have Kafka's defaults, not ours."""
    if kafka_timing:
        definitions = definitions_for(release)
        timings = {name: definitions.broker[name][1] for name in OUR_DEFAULTS if name.startswith("group.")}
        return definitions._replace(broker_defaults={**definitions.broker_defaults, **timings})
    if release is None:
        return LATEST
    from pykbroker.broker.config.releases.definitions import definitions_of

    return definitions_of(release)


def kafka_timing_in(texts: Mapping[str, str]) -> bool:
    """Returns whether a node's settings ask for Kafka's timings. Raises InvalidValue."""
    return is_enabled(KAFKA_TIMING, texts)


def _kafka_sessions_in(texts: Mapping[str, str]) -> bool:
    return is_enabled(KAFKA_SESSIONS if KAFKA_SESSIONS in texts else KAFKA_TIMING, texts)


def is_enabled(name: str, texts: Mapping[str, str]) -> bool:
    """Returns the value of one of pykbroker's own boolean settings. Raises InvalidValue."""
    return name in texts and bool(parse(name, texts[name], BOOLEAN))


def names_zookeeper(texts: Mapping[str, str]) -> bool:
    """Returns whether a node's settings have an address in zookeeper.connect."""
    return bool(texts.get("zookeeper.connect", "").strip())


def release_in(texts: Mapping[str, str]) -> Release | None:
    """Returns the release that a node's settings choose, or None for the default. Raises ConfigError."""
    if version := texts.get(KAFKA_VERSION, "").strip():
        return checked_release(version, KAFKA_VERSION)
    if names_zookeeper(texts):
        from pykbroker.protocol.releases.release import LATEST_WITH_ZOOKEEPER

        return checked_release(LATEST_WITH_ZOOKEEPER)
    return None


def checked_release(version: object, option: str = "version") -> Release:
    """Returns the release that a user gave as the value of `option`. Raises ConfigError."""
    from pykbroker.protocol.releases.release import release_of

    try:
        return release_of(version)
    except ValueError as error:
        raise ConfigError(f"{option}={version!r}: {error}") from None
