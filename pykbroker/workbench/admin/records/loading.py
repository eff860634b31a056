"""Reads and changes the configs that decide whether a topic accepts a file, for the kit, the page and a project."""

from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager

from pykbroker.broker.config.definitions import TOPIC_SYNONYMS
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.clock import clients_wall_ms
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.admin.topics import alter_configs
from pykbroker.workbench.loading.limits import CREATE_TIME, Limits


@asynccontextmanager
async def keeping_timestamps(cluster: Cluster, topic: str, final: Mapping[str, str | None]) -> AsyncIterator[None]:
    """Lets a new topic keep the timestamps that are written in the block. `final` is from Limits.after_filling()."""
    if final:
        await alter_configs(cluster, topic, {**CREATE_TIME})
    try:
        yield
    finally:
        if final:
            await alter_configs(cluster, topic, {**final})


async def limits_of(cluster: Cluster, topic: str, settings: dict[str, str] | None = None) -> tuple[Limits, int]:
    """Returns the limits of the topic, or those that it would have with `settings`, and the broker's time in ms.

    Raises KafkaError if the settings are invalid.
    """
    configs, now, advanced_ms = await cluster.brokers.call_any(limiting_configs, topic, settings)
    return Limits(configs, advanced_ms), now


@broker_call
async def limiting_configs(
    local: LocalBroker, topic: str, settings: dict[str, str] | None
) -> tuple[dict[str, str], int, int]:
    broker = local.broker
    if settings is None:
        settings = dict(broker.image.configs.topic(topic))
    else:
        validate_topic_overrides(settings, broker.config)
    configs, now = dict(Limits.of(TopicConfig.build(broker.config, settings)).configs), broker.clock.wall_ms()
    return configs, now, max(0, now - clients_wall_ms(broker.clock))


@broker_call
async def retention_settings(local: LocalBroker, topic: str, name: str) -> tuple[str | None, bool]:
    """Returns the topic's own value of the config, and whether a broker setting replaces Kafka's default for it."""
    broker = local.broker
    return broker.image.configs.topic(topic).get(name), any(map(broker.config.is_set, TOPIC_SYNONYMS[name]))
