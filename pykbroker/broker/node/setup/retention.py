"""The rule that a retention setting does not lapse because a start leaves it out. No I/O."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from math import inf

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import TOPIC_SYNONYMS
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.types import to_text

_TIME, _POLICY = TOPIC_SYNONYMS["retention.ms"], TOPIC_SYNONYMS["cleanup.policy"]
# Each entry has the synonyms of one setting, strongest first. log.retention.bytes is missing, because its default
# already keeps everything.
_SYNONYMS = (_TIME, _POLICY, ("offsets.retention.minutes",))
RETENTION = tuple(name for names in _SYNONYMS for name in names)
_HOURS = "log.retention.hours"
_DEFAULTS = {_HOURS: "168", "log.cleanup.policy": "delete", "offsets.retention.minutes": "10080"}


def kept_settings(config: BrokerConfig, *stored: Mapping[str, str]) -> dict[str, str]:
    """Returns the stored settings that keep more data than `config`, and for which it names no value."""
    kept: dict[str, str] = {}
    for names in _SYNONYMS:
        candidates = [setting for each in stored if (setting := _strongest(names, each))]
        if candidates and not _names_a_value(names, config, stored):
            kept |= max([{}, *candidates], key=partial(_extent, config, names))  # `config` wins a tie
    return kept


def restates_default(name: str, text: str) -> bool:
    return _DEFAULTS.get(name) == text.strip()


def stock_lines(config: BrokerConfig) -> set[str]:
    """Returns the settings of --config that only restate Kafka's default, as its own server.properties does."""
    return {name for name in config.from_file & config.texts.keys() if restates_default(name, config.texts[name])}


def overridden_settings(
    config: BrokerConfig, declared: Mapping[str, str], others: Mapping[str, str]
) -> Iterator[tuple[str, str, str]]:
    """Yields each `declared` setting that keeps more than `config`, because `others` has replaced it.

    It yields the strongest synonym, its actual value, and its declared value.
    """
    for names in _SYNONYMS:
        own = _strongest(names, declared)
        if own and _strongest(names, others) and _extent(config, names, own) > _extent(config, names, {}):
            name, actual = strongest_form(config, names[0])
            yield name, actual, strongest_form(config.with_overrides(own), name)[1]


def synonyms_of(name: str) -> tuple[str, ...]:
    return next((names for names in _SYNONYMS if name in names), (name,))


def strongest_form(config: BrokerConfig, name: str) -> tuple[str, str]:
    """Returns the strongest synonym of a retention setting, and the value of it that is in effect in `config`."""
    if name in _TIME:
        return _TIME[0], str(TopicConfig.build(config).retention_ms)
    return name, to_text(config.get(name))


def _names_a_value(names: tuple[str, ...], config: BrokerConfig, stored: Sequence[Mapping[str, str]]) -> bool:
    """Returns false too for a value that is there only by habit, or that a stronger synonym had overridden."""
    habitual = stock_lines(config)
    # Compose files often have this variable. It can still replace a stored value of the same name.
    if _HOURS in config.from_variables and restates_default(_HOURS, config.texts.get(_HOURS, "")):
        habitual |= {_HOURS}.difference(*(_strongest(names, each) for each in stored))
    overridden = {
        (name, each[name].strip())
        for each in stored
        for name in names
        if name in each and name not in _strongest(names, each)
    }
    named = _strongest(names, config.texts).items()
    return any(name not in habitual and (name, text.strip()) not in overridden for name, text in named)


def _strongest(names: tuple[str, ...], texts: Mapping[str, str]) -> dict[str, str]:
    return next(({name: texts[name]} for name in names if name in texts), {})


def _extent(config: BrokerConfig, names: tuple[str, ...], setting: Mapping[str, str]) -> float:
    """Returns a number that is greater if the setting keeps more data."""
    config = config.with_overrides(setting)
    if names == _POLICY:
        return -inf if "delete" in config.log_cleanup_policy else -len(config.log_cleanup_policy)
    if names == _TIME:
        milliseconds = TopicConfig.build(config).retention_ms
        return inf if milliseconds < 0 else milliseconds
    return config.offsets_retention_minutes
