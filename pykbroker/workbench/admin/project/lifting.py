"""Finds the configs with which a project's topic accepts and keeps the records of a saved topic or a dump.

The same applies to the timestamps of a file with `timestamp_field`.

A retention that the user has set is never lifted. A load that it would undo is rejected with ConfigError instead.
Only a test kit lifts the limits on a record's age in any case.
"""

from collections.abc import Container, Mapping

from pykbroker.broker.config.broker_config import BrokerConfig
from pykbroker.broker.config.definitions import TOPIC_SYNONYMS
from pykbroker.broker.config.topic_config import TopicConfig
from pykbroker.clock import SystemClock
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.project.state import StartRecords, StartTopic, Warn
from pykbroker.workbench.admin.records.loading import limits_of, retention_settings
from pykbroker.workbench.admin.topics import alter_configs
from pykbroker.workbench.loading.expiry import check_kept
from pykbroker.workbench.loading.limits import CREATE_TIME, RETENTION, RETENTION_BYTES, Lift, Limits, as_configs
from pykbroker.workbench.project.model import ProjectError
from pykbroker.workbench.serde.options import PROJECT

_RETENTIONS = RETENTION, RETENTION_BYTES
_AGE_LIMITS = RETENTION, "message.timestamp.before.max.ms", "message.timestamp.difference.max.ms"


class Rejected(ProjectError):
    """The topic would soon delete records of its file, because of `config`."""

    config = RETENTION


async def lifts_of(
    cluster: Cluster, name: str, config: Mapping[str, str], records: StartRecords, *, is_new: bool
) -> list[Lift]:
    """Returns the further configs that the topic gets at its creation. Only a new topic can be rejected."""
    limits, now = await _limits(cluster, name, records, dict(config))
    if is_new:
        on_broker = [key for key in _RETENTIONS if (await cluster.brokers.call_any(retention_settings, name, key))[1]]
        _check_new(name, config, records, limits, now, on_broker)
    return _lifts(records, limits, now)


def check_new(name: str, topic: StartTopic, broker: BrokerConfig) -> None:
    """Raises Rejected if a broker with these settings would not create the topic. It needs no running broker."""
    if (records := topic.records) is not None and records.extent is not None:
        limits = _new_limits(topic, records, broker)
        on_broker = [key for key in _RETENTIONS if _is_set(broker, key)]
        _check_new(name, topic.config, records, limits, SystemClock().wall_ms(), on_broker)


def overruling(topic: StartTopic, broker: BrokerConfig) -> list[Lift]:
    """Returns the lifts that a kit with these settings makes although the user has set those configs."""
    if (records := topic.records) is None or records.extent is None:
        return []
    return [
        lift
        for lift in _lifts(records, _new_limits(topic, records, broker), SystemClock().wall_ms())
        if lift.name in records.declared or (lift.name == RETENTION and _is_set(broker, RETENTION))
    ]


def _new_limits(topic: StartTopic, records: StartRecords, broker: BrokerConfig) -> Limits:
    return Limits.of(TopicConfig.build(broker, topic.config)).changed(CREATE_TIME if records.final_configs else {})


def _is_set(broker: BrokerConfig, key: str) -> bool:
    return any(map(broker.is_set, TOPIC_SYNONYMS[key]))


def _lifts(records: StartRecords, limits: Limits, now: int) -> list[Lift]:
    assert records.extent is not None
    return [
        lift
        for lift in limits.lifts(records.extent, now)
        if lift.name not in records.declared or _yields(records, lift.name)
    ]


def _yields(records: StartRecords, key: str) -> bool:
    """Returns whether the config is lifted even if the user has set it."""
    return records.is_for_tests and key in _AGE_LIMITS


def _check_new(
    name: str, config: Mapping[str, str], records: StartRecords, limits: Limits, now: int, on_broker: Container[str]
) -> None:
    chosen = [
        key for key in _RETENTIONS if _is_chosen(records, key, config.get(key), is_set_on_broker=key in on_broker)
    ]
    allowed = (lift for lift in _lifts(records, limits, now) if lift.name not in chosen)
    _check(name, records, limits.changed(as_configs(allowed)), now)


async def lift_existing(cluster: Cluster, files: Mapping[str, StartRecords], warn: Warn) -> None:
    """Makes topics that have never had a record keep those of their files. Changes none if it rejects one."""
    lifts = {name: await _existing_lifts(cluster, name, records) for name, records in files.items()}
    for name, own in lifts.items():
        for lift in own:
            await alter_configs(cluster, name, {lift.name: lift.value})
            warn(f"{files[name].file.path}: {lift.notice(name)}")


async def keeps(cluster: Cluster, name: str, records: StartRecords) -> bool:
    """Returns whether lift_existing() would accept the topic."""
    try:
        await _existing_lifts(cluster, name, records)
    except Rejected:
        return False
    return True


async def _existing_lifts(cluster: Cluster, name: str, records: StartRecords) -> list[Lift]:
    if records.extent is None:
        return []
    limits, now = await _limits(cluster, name, records)
    lifts = []
    for key in limits.deleting(records.extent, now):
        own, is_set_on_broker = await cluster.brokers.call_any(retention_settings, name, key)
        # A start leaves existing topics as they are, but here the declaration is the only way to let it succeed.
        is_chosen = _is_chosen(records, key, own, is_set_on_broker=is_set_on_broker)
        lifts.append(limits.retention_lift(key, records.declared.get(key, limits.configs[key] if is_chosen else "-1")))
    _check(name, records, limits.changed(as_configs(lifts)), now)
    return lifts


async def _limits(
    cluster: Cluster, name: str, records: StartRecords, config: dict[str, str] | None = None
) -> tuple[Limits, int]:
    """Works like limits_of(), for the time in which the records are written."""
    limits, now = await limits_of(cluster, name, config)
    return limits.changed(CREATE_TIME) if records.final_configs else limits, now


def _is_chosen(records: StartRecords, key: str, own: str | None, *, is_set_on_broker: bool) -> bool:
    """Returns whether the user has set the topic's retention. A value that the file has brought does not count."""
    if _yields(records, key):
        return False
    if key in records.declared:
        return True
    if own is None:
        return is_set_on_broker
    return records.saved is None or own != records.saved.settings.get(key)


def _check(name: str, records: StartRecords, limits: Limits, now: int) -> None:
    assert records.extent is not None
    try:
        check_kept(name, limits, records.extent, now, PROJECT if records.saved else PROJECT.for_event_time)
    except ValueError as error:
        rejected = Rejected(f"{records.file.path}: {error}")
        rejected.config = limits.deleting(records.extent, now)[0]
        raise rejected from None
