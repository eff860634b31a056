"""GET /api/settings: a broker's settings, where each comes from, and why one has no effect."""

from collections.abc import Iterator
from typing import NamedTuple

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import BROKER, BROKER_SYNONYMS, QUOTA_BROKER
from pykbroker.broker.config.describe import broker_default
from pykbroker.broker.config.documentation import DOCUMENTATION
from pykbroker.broker.config.dynamic import CLUSTER_DEFAULT, BrokerLevels, why_ignored
from pykbroker.broker.config.known_names import (
    base_name,
    is_accepted_without_definition,
    is_effective_without_definition,
    is_of_zookeeper,
)
from pykbroker.broker.config.redaction import redact_setting
from pykbroker.broker.config.sources.setting import Setting
from pykbroker.broker.config.sources.unknown import near_miss
from pykbroker.broker.config.sources.without_effect import why_without_effect
from pykbroker.broker.config.types import INERT, INTERNAL, to_text
from pykbroker.broker.config.values import names_zookeeper
from pykbroker.broker.metadata.image import ConfigsImage
from pykbroker.broker.pending import in_thread
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint
from pykbroker.workbench.web.api.listing import Listing

_OF_AUTHORIZER = ("super.users", "allow.everyone.if.no.acl.found")


class BrokerSetting(NamedTuple):
    """A setting. `source`: default, start (file, environment or command line), cluster or broker (dynamic configs).
    A `value` that may be a secret reads [hidden]. `no_effect` is the reason if the setting has no effect.
    """

    name: str
    value: str | None
    source: str
    default: str | None
    no_effect: str | None
    description: str | None


class Settings(NamedTuple):
    """One broker's settings. `brokers`: the ids whose settings can be requested."""

    broker: int
    brokers: list[int]
    total: int
    settings: list[BrokerSetting]


def describe(config: BrokerConfig, levels: BrokerLevels, stored: ConfigsImage) -> list[BrokerSetting]:
    rows = list(_ignored(stored, config))
    sources = {"broker": levels.broker, "cluster": levels.cluster, "start": levels.static}
    for name in {*config.texts, *(name for name, row in BROKER.items() if not row[4] & INTERNAL)}:
        source = next((key for key, texts in sources.items() if name in texts and name in config.texts), "default")
        value = config.get(name) if name in BROKER else config.texts[name]
        rows.append(_setting(config, name, value, source, _why_inert(name, config) or _why_outranked(name, config)))
    return sorted(rows, key=lambda row: (row.source == "default", row.name))


def _ignored(stored: ConfigsImage, config: BrokerConfig) -> Iterator[BrokerSetting]:
    """Yields the dynamic configs in the metadata log that this broker ignores."""
    for source, resource in (("broker", str(config.node_id)), ("cluster", CLUSTER_DEFAULT)):
        for name, value in stored.broker(resource).items():
            if reason := why_ignored(name, value, per_broker=source == "broker", table=config.TABLE):
                yield _setting(config, name, value, source, reason)


def _setting(config: BrokerConfig, name: str, value: object, source: str, no_effect: str | None) -> BrokerSetting:
    base = base_name(name) or name
    default = broker_default(base, config.definitions) if base in BROKER else None
    _, documented = DOCUMENTATION["broker"].get(base, (0, ""))
    description = documented.partition(" Without effect here:")[0] or None
    return BrokerSetting(name, _shown(name, value), source, _shown(name, default), no_effect, description)


def _shown(name: str, value: object) -> str | None:
    return None if value is None else redact_setting(name, to_text(value))


def _why_inert(name: str, config: BrokerConfig) -> str | None:
    if name in _OF_AUTHORIZER and not config.authorizer_class_name:
        return "authorizer.class.name is not set"
    if name in BROKER:
        return why_without_effect(name) if BROKER[name][4] & INERT else None
    if name in config.TABLE and not config.TABLE[name][4] & INERT:
        return None
    if name in QUOTA_BROKER or is_effective_without_definition(name):
        return None
    if name == "zookeeper.connect" and names_zookeeper(config.texts):  # it chooses the release to act as
        return None
    if is_of_zookeeper(name):
        return "there is no ZooKeeper and no need for one"
    if name in config.TABLE or is_accepted_without_definition(name):
        return why_without_effect(name)
    meant = near_miss(Setting(name, "", ""))
    return "Kafka has no such setting" + (f"; did you mean {meant}?" if meant else "")


def _why_outranked(name: str, config: BrokerConfig) -> str | None:
    """Returns a reason if another setting overrides this one, as log.retention.ms overrides log.retention.hours."""
    ranked = ("log.dirs",) if name == "log.dir" else BROKER_SYNONYMS.get(name, ())
    winner = next((synonym for synonym in ranked if synonym == name or synonym in config.texts), name)
    return None if winner == name else f"{winner} is set and takes precedence"


class _Described:
    """Describes the settings again only when they may have changed."""

    def __init__(self, local: LocalBroker) -> None:
        self._broker = local.broker
        self._last: tuple[BrokerConfig, ConfigsImage, list[BrokerSetting]] | None = None

    async def rows(self) -> list[BrokerSetting]:
        config, levels, stored = self._broker.config, self._broker.dynamic_config.levels, self._broker.image.configs
        if self._last is None or self._last[0] is not config or self._last[1] is not stored:
            self._last = config, stored, await in_thread(lambda: describe(config, levels, stored))
        return self._last[2]


@broker_call
async def of_broker(local: LocalBroker, listing: Listing, only: str) -> Settings:
    rows = [
        row
        for row in await local.part(_Described).rows()
        if listing.fits(row.name, row.value, row.description)
        and (only != "set" or row.source != "default")
        and (only != "no_effect" or row.no_effect)
    ]
    return Settings(local.broker.node_id, [], len(rows), listing.cut(rows))


@endpoint("GET", "/api/settings")
async def settings(
    cluster: Cluster, broker: int | None = None, match: str = "", only: str = "", skip: int = 0, limit: int = 100
) -> Settings:
    """Lists the settings of one broker, by default the first that is serving. Non-default settings come first.

    `only`: set or no_effect. `match` searches name, value and description, and also accepts KAFKA_NUM_PARTITIONS.
    """
    if only not in ("", "set", "no_effect"):
        raise ValueError(f"the parameter 'only' must be 'set' or 'no_effect', not {only!r}")
    listing, ids = (
        Listing(match.strip().removeprefix("KAFKA_").replace("_", " "), skip, limit).checked(),
        cluster.brokers.ids,
    )
    if broker is None:
        return (await cluster.brokers.call_any(of_broker, listing, only))._replace(brokers=ids)
    if broker not in ids:
        raise ValueError(f"there is no broker {broker} behind this port: the ids are {', '.join(map(str, ids))}")
    return (await cluster.brokers.call(broker, of_broker, listing, only))._replace(brokers=ids)
