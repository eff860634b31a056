"""Says what a change of topic configs would do, so that the page can ask before records are lost."""

from collections.abc import Mapping
from typing import NamedTuple

from pykbroker.broker.config.deleting import deleting_configs
from pykbroker.broker.config.releases.removed import without_other_releases
from pykbroker.broker.config.sources.units import unit_notice, without_unit
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.broker.config.validation.validate import validate_topic_overrides
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call
from pykbroker.workbench.web.api.endpoint import endpoint


class ConfigCheck(NamedTuple):
    """`deleting`: the configs whose change can delete existing records. `warnings`: about ambiguous units."""

    deleting: list[str]
    warnings: list[str]


@endpoint("POST", "/api/topics/check_configs")
async def check_configs(cluster: Cluster, configs: dict[str, str | None], name: str = "") -> ConfigCheck:
    """Checks config changes for the topic `name`, or the configs of a new topic. Changes nothing."""
    warnings = [f"{key}: {notice}" for key, text in configs.items() if (notice := unit_notice(key, text or ""))]
    return ConfigCheck(await cluster.brokers.call_any(deleting_changes, name, without_units(configs)), warnings)


def without_units(configs: Mapping[str, str | None]) -> dict[str, str | None]:
    return {key: text and without_unit(key, text) for key, text in configs.items()}


@broker_call
async def deleting_changes(local: LocalBroker, name: str, changes: dict[str, str | None]) -> list[str]:
    """Returns the configs that would make the topic keep less. Raises KafkaError if the changes are invalid."""
    broker = local.broker
    if name not in broker.image.topics.by_name:
        return []
    stored = without_other_releases(broker.config.definitions, "topic", broker.image.configs.topic(name))
    merged = {**stored, **changes}
    overrides = {key: text for key, text in merged.items() if text is not None}
    validate_topic_overrides(overrides, broker.dynamic_config.current)
    old, new = broker.dynamic_config.topic_config(name), TopicConfig.build(broker.dynamic_config.current, overrides)
    return [key for key in deleting_configs(old, new) if key in changes]
