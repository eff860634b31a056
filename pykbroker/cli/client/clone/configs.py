"""Decides which settings and topic configs a clone gets. It validates them as a broker of its release does.

A note never has the value of an unknown config, because that may be a credential.

It keeps the settings that clients notice, such as size limits, session timeouts and topic defaults. It leaves out
replication, tiered storage and a vendor's configs.
"""

import re
from collections.abc import Mapping
from functools import partial
from typing import NamedTuple

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.errors import ConfigError
from pykbroker.broker.config.known_names import KAFKA_VERSION, base_name
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.types import INERT, InvalidValue, is_valid, parse_valid
from pykbroker.broker.config.validation.validate import validate_broker, validate_topic_overrides
from pykbroker.broker.config.values import ConfigValues
from pykbroker.cli.client.clone.notes import Notes
from pykbroker.errors import KafkaError
from pykbroker.workbench.loading.limits import Extent, Limits, as_configs
from pykbroker.workbench.serde.saved_topic import accepted_settings

# The topic configs that clients notice. The broker's defaults for them are cloned too.
_NOTICED_CONFIGS = re.compile(
    r"cleanup\.policy|compression\.type|(delete\.)?retention\.(ms|bytes)|(min|max)\.compaction\.lag\.ms"
    r"|max\.(decompressed\.)?message\.bytes|message\.(timestamp|downconversion)\..*"
)
_NOTICED_SETTINGS = re.compile(
    r"auto\.create\.topics\.enable|delete\.topic\.enable|num\.partitions|connections\.max\.idle\.ms"
    r"|(fetch|socket\.request|offset\.metadata)\.max\.bytes|offsets\.retention\.minutes"
    r"|(producer|transactional)\.id\.expiration\.ms"
    r"|transaction\.(max\.timeout\.ms|partition\.verification\.enable|two\.phase\.commit\.enable)"
    r"|group\..*(session\.timeout\.ms|heartbeat\.interval\.ms|max\.size|migration\.policy|standby\.replicas)"
    r"|group\.share\..*(delivery\.count\.limit|record\.lock\.duration\.ms|record\.locks)"
)
_REPLICATION = re.compile(r".*(replication\.|min\.insync\.|\.min\.isr|unclean\.leader\.).*")


class Described(NamedTuple):
    """A config of the source. `value` is None if it is unset or secret. `is_own` is false if it is inherited."""

    value: str | None
    is_own: bool


def local_broker(version: str, settings: Mapping[str, str]) -> BrokerConfig:
    return BrokerConfig({KAFKA_VERSION: version, **settings})


def broker_settings(described: Mapping[str, Described], version: str, notes: Notes) -> dict[str, str]:
    """Returns the settings that clients notice and that differ from the release's defaults."""
    plain = local_broker(version, {})
    synonyms = plain.definitions.topic_synonyms
    defaults = {name for config, names in synonyms.items() if _NOTICED_CONFIGS.fullmatch(config) for name in names}
    settings = {}
    for name, (value, is_own) in described.items():
        reason = None if base_name(name) else _why_not_local(name, plain)
        if reason is None and (name in defaults or _NOTICED_SETTINGS.fullmatch(name)):
            if value is not None and _differs(name, value, plain):
                settings[name] = value
        elif is_own:
            notes.add("left out", f"broker settings ({reason or 'hosts, security and tuning'})", name, by_design=True)

    def rejection(texts: dict[str, str]) -> str | None:
        try:
            validate_broker(local_broker(version, texts))
        except (ConfigError, InvalidValue) as error:
            return str(error)
        return None

    accepted = accepted_settings(settings, rejection, lambda _: None)
    notes.add_each("left out", "broker settings (values that pykbroker rejects)", settings.keys() - accepted.keys())
    return accepted


def topic_config(topic: str, described: Mapping[str, Described], broker: BrokerConfig, notes: Notes) -> dict[str, str]:
    """Returns the topic's overrides, and the noticeable values that it would not inherit from the clone's broker."""
    inherited = TopicConfig.build(broker)
    config = {}
    for name, (value, is_own) in described.items():
        if not (is_own or _NOTICED_CONFIGS.fullmatch(name)):
            continue
        reason = _why_not_local(name, inherited)
        if reason is None and value is not None:
            if is_own or _differs(name, value, inherited):
                config[name] = value
        elif is_own:
            notes.add("left out", f"{name} ({reason or 'the source hides its value'})", topic, by_design=bool(reason))
    accepted = accepted_settings(config, partial(_topic_rejection, broker), lambda _: None)
    for name in sorted(config.keys() - accepted.keys()):
        notes.add("left out", f"{name}={config[name]} (pykbroker rejects the value)", topic)
    return accepted


def lifted_limits(topic: str, limits: Limits, extent: Extent, now_ms: int, notes: Notes) -> dict[str, str]:
    """Returns the overrides with which the topic accepts and keeps its records, however late the clone is started."""
    lifts = limits.lifts(extent, now_ms, is_lasting=True)
    for lift in lifts:
        text = f"{lift.name} from {lift.former} to {lift.value}, to keep the cloned records"
        notes.add("changed", text, topic, by_design=True)
    return as_configs(lifts)


def _why_not_local(name: str, local: ConfigValues) -> str | None:
    if name not in local.TABLE:
        return "not defined by this release of Apache Kafka"
    if _REPLICATION.fullmatch(name):
        return "replication"
    return "no effect in pykbroker" if local.TABLE[name][4] & INERT else None


def _differs(name: str, text: str, local: ConfigValues) -> bool:
    definition = local.TABLE[name]
    return not is_valid(name, text, definition) or parse_valid(name, text, definition) != local.get(name)


def _topic_rejection(broker: BrokerConfig, config: dict[str, str]) -> str | None:
    try:
        validate_topic_overrides(config, broker)
    except KafkaError as error:
        return str(error)
    return None
