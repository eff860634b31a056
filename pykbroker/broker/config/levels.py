"""Topic and group configs with broker defaults (LogConfig.fromProps, AbstractKafkaConfig.extractLogConfigMap)."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Self

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER, GROUP_SYNONYMS, TOPIC_SYNONYMS, Row
from pykbroker.broker.config.types import InvalidValue
from pykbroker.broker.config.values import ConfigValues, attribute

_MILLISECONDS = {".hours": 3_600_000, ".minutes": 60_000}


def broker_value(broker: BrokerConfig, synonyms: tuple[str, ...]) -> Any:
    """Returns the value of the first config in `synonyms` that has a value. Converts hours and minutes to ms."""
    for name in synonyms:
        value = broker.get(name)
        if value is None:
            continue
        unit = _MILLISECONDS.get(name[name.rfind(".") :])
        if unit is not None:
            value *= unit
        # Any negative retention means unlimited (AbstractKafkaConfig.logRetentionTimeMillis).
        return -1 if name.startswith("log.retention.") and value < 0 else value
    return None


class _Derived(ConfigValues):
    """The base class of topic and group configs, whose values default to those of broker configs."""

    @classmethod
    def synonyms(cls) -> Mapping[str, tuple[str, ...]]:
        raise NotImplementedError

    @classmethod
    def table_on(cls, broker: BrokerConfig) -> Mapping[str, Row]:
        """Returns the definitions in the release of `broker`."""
        return cls.TABLE

    @classmethod
    def build(cls, broker: BrokerConfig, overrides: Mapping[str, str] | None = None) -> Self:
        """Returns the config of a topic or group: `overrides` on top of the broker's defaults. Raises InvalidValue."""
        derived = cls(overrides, cls.table_on(broker))
        derived.__dict__ = {**cls.broker_defaults(broker), **derived.__dict__}
        return derived

    @classmethod
    def of_stored(
        cls,
        broker: BrokerConfig,
        stored: Mapping[str, str],
        on_invalid: Callable[[str, InvalidValue], object] = lambda *_: None,
    ) -> Self:
        """Works like build(), but ignores each value that `broker` rejects, as one that another release has stored."""
        try:
            return cls.build(broker, stored)
        except InvalidValue:
            valid = dict(stored)
        for name, text in stored.items():
            try:
                cls.build(broker, {name: text})
            except InvalidValue as error:
                del valid[name]
                on_invalid(name, error)
        return cls.build(broker, valid)

    @classmethod
    def broker_defaults(cls, broker: BrokerConfig) -> Mapping[str, Any]:
        """Returns the values inherited from `broker`, by attribute name. They are cached per BrokerConfig."""
        known: dict[str, Mapping[str, Any]] = broker.__dict__.setdefault("_derived", {})
        defaults = known.get(cls.__name__)
        if defaults is None:
            defaults = known[cls.__name__] = cls._inherited(broker)
        return defaults

    @classmethod
    def _inherited(cls, broker: BrokerConfig) -> dict[str, Any]:
        unset, inheritors = cls._inheritance()
        names = [name for source in inheritors.keys() & broker.__dict__.keys() for name in inheritors[source]]
        return unset | {attribute(name): broker_value(broker, cls.synonyms()[name]) for name in names}

    @classmethod
    @cache
    def _inheritance(cls) -> tuple[dict[str, Any], dict[str, list[str]]]:
        """Returns the data from which inherited values are computed, as two dicts.

        The first dict has the values that a topic or group inherits from a broker with default configs. The second maps
        each BrokerConfig attribute to the names of the configs that inherit from it.
        """
        plain = BrokerConfig()
        inheritors: dict[str, list[str]] = {}
        for name, sources in cls.synonyms().items():
            for source in sources:
                inheritors.setdefault(attribute(source), []).append(name)
        return {attribute(name): broker_value(plain, sources) for name, sources in cls.synonyms().items()}, inheritors


class TopicValues(_Derived):
    @classmethod
    def synonyms(cls) -> Mapping[str, tuple[str, ...]]:
        return TOPIC_SYNONYMS

    @classmethod
    def table_on(cls, broker: BrokerConfig) -> Mapping[str, Row]:
        return broker.definitions.topic

    @classmethod
    def _inherited(cls, broker: BrokerConfig) -> dict[str, Any]:
        synonyms = broker.definitions.topic_synonyms
        removed = synonyms.keys() - TOPIC_SYNONYMS.keys()
        return super()._inherited(broker) | {attribute(name): broker_value(broker, synonyms[name]) for name in removed}


class GroupValues(_Derived):
    @classmethod
    def synonyms(cls) -> Mapping[str, tuple[str, ...]]:
        return GROUP_SYNONYMS


assert all(name in BROKER for names in TOPIC_SYNONYMS.values() for name in names)
