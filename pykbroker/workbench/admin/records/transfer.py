"""Operations on the records of whole topics: save, load, copy and clear."""

from functools import partial
from importlib import import_module
from inspect import iscoroutinefunction
from typing import Any

import trio

from pykbroker.broker.config.types import LATEST
from pykbroker.broker.metadata.topic_names import SCHEMAS_TOPIC
from pykbroker.broker.pending import in_thread, in_turns
from pykbroker.isolation.kit import get_logger
from pykbroker.text import words
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.data_loss import reporting_loss
from pykbroker.workbench.admin.faults.disks import needs_restart
from pykbroker.workbench.admin.local_broker import BrokerUnavailable, LocalBroker, Owner
from pykbroker.workbench.admin.notices.call_warnings import CallWarnings
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.recent_clients import forget_clients
from pykbroker.workbench.admin.records import saved_schemas
from pykbroker.workbench.admin.records.destination import OwnTopic, about_topic, log_warning
from pykbroker.workbench.admin.records.emptying import empty_all
from pykbroker.workbench.admin.records.read import TopicReader
from pykbroker.workbench.admin.records.types import DeclaredTypes, rules_of
from pykbroker.workbench.admin.schemas import DeclaredSubjects, registry_of
from pykbroker.workbench.admin.topics import describe_topic, topic_id
from pykbroker.workbench.loading.content import SavedRecords
from pykbroker.workbench.loading.options import LoadOptions
from pykbroker.workbench.serde import saved_topic
from pykbroker.workbench.serde.dumps.origin import Encoded, Origin
from pykbroker.workbench.serde.options import COPY, KIT, FrontEnd
from pykbroker.workbench.serde.record import NewRecord
from pykbroker.workbench.serde.saved_schema import SavedSchema
from pykbroker.workbench.serde.saved_topic import SavedTopic

LOG = get_logger("pykbroker.testing")
_REMOVED_IN_KAFKA_4 = ("message.downconversion.enable", "message.format.version", "message.timestamp.difference.max.ms")


@operation
async def save(cluster: Cluster, topic: str) -> str:
    """Returns the topic's settings, schemas and committed records as the text of a file for `pykbroker load`."""
    about, records = await describe_topic(cluster, topic), await _all_records(cluster, topic)
    lines = await in_thread(lambda: list(map(saved_topic.record_line, records)))
    schemas = await saved_schemas.exported(
        cluster, topic, await saved_schemas.uses_in(records), partial(log_warning, topic)
    )
    head = saved_topic.head_line(topic, about.partitions, about.settings, schemas)
    return "".join([head, *lines, saved_topic.END_LINE])


@operation
async def load(
    cluster: Cluster,
    topic: str,
    records: list[NewRecord],
    partitions: int = 1,
    settings: dict[str, str] | None = None,
    schemas: list[dict[str, Any]] | None = None,
    now: bool = False,
    no_schemas: bool = False,
    keep_ids: bool = False,
    by_key: bool = False,
    saved_name: str | None = None,
    is_dump: bool = False,
    partitioner: str | None = None,
) -> int:
    """Writes records that come from a topic with `partitions` partitions, and creates the topic if it is missing.

    If the topic has another number of partitions, the records are partitioned again. A record that exceeds
    max.message.bytes is compressed. Settings that Kafka 4 has removed are left out, with a warning in the log.
    If the records are so old that they would expire, a new topic gets retention.ms=-1. So does a kit's topic whose
    retention is set neither on it nor on the broker. Otherwise the call fails, and writes nothing. The same
    applies to retention.bytes, if the records of a partition exceed it.

    `schemas` is that field of a saved topic's first line. They are registered, and ids that change are rewritten.
    `now`, `no_schemas`, `keep_ids`, `by_key` and `partitioner` are the options of `pykbroker load`. `saved_name` is
    the topic that the records come from. With `is_dump`, `partitions` is only a minimum."""
    listed = tuple(map(SavedSchema.from_json, schemas or ()))
    saved = SavedTopic(saved_name or topic, partitions, settings or {}, records, listed, is_dump)
    return await _load(cluster, topic, saved, LoadOptions(now, no_schemas, keep_ids, by_key, partitioner), KIT)


@operation(public=False)
async def load_dump(
    cluster: Cluster,
    topic: str,
    records: list[NewRecord],
    partitions: int,
    source: str,
    is_handwritten: bool,
    encoded: Encoded,
    origin: Origin,
    options: LoadOptions,
) -> int:
    """Works like `load`, for a dump of the topic `source` that the kit has read, or for records written by hand."""
    saved = SavedTopic(source, partitions, {}, records, is_dump=True, is_handwritten=is_handwritten)
    return await _load(cluster, topic, saved._replace(encoded=encoded, origin=origin), options, KIT)


async def _load(cluster: Cluster, topic: str, saved: SavedTopic, options: LoadOptions, front_end: FrontEnd) -> int:
    warn, harms = partial(log_warning, topic), cluster.part(CallWarnings)

    def warn_of_harm(warning: str) -> None:
        warn(warning)
        trio.from_thread.run_sync(harms.add, about_topic(topic, warning))

    saved = saved._replace(settings=await _of_this_release(cluster, topic, saved.settings))
    content = SavedRecords(saved, options, rules_of(cluster, topic), front_end, warn, warn_of_harm)
    return await OwnTopic(cluster, topic, may_compress=True).fill(content, warn)


async def _of_this_release(cluster: Cluster, topic: str, settings: dict[str, str]) -> dict[str, str]:
    settings = dict(settings)
    for name in _REMOVED_IN_KAFKA_4:
        if settings.pop(name, None) is not None:
            LOG.warning("Left out the config %s of %s, because Kafka 4 has removed it", name, words.name(topic))
    for name in await cluster.brokers.call_any(of_other_releases, settings):
        LOG.warning(
            "Left out the config %s=%s of %s, because Kafka 4 rejects it", name, settings[name], words.name(topic)
        )
        del settings[name]
    return settings


@broker_call
async def of_other_releases(local: LocalBroker, settings: dict[str, str]) -> list[str]:
    """Returns the names of the topic settings that only releases before this broker's accept."""
    from pykbroker.broker.config.releases.removed import is_of_other_release

    definitions = local.broker.config.definitions
    return [name for name, text in settings.items() if is_of_other_release(definitions, "topic", name, text)]


@operation(public=False)
async def emulates_release(cluster: Cluster) -> bool:
    """Returns whether the brokers have the topic settings of an earlier Kafka release."""
    return await cluster.brokers.call_any(has_old_topic_settings)


@broker_call
async def has_old_topic_settings(local: LocalBroker) -> bool:
    return local.broker.config.definitions.topic != LATEST.topic


@operation
async def copy(cluster: Cluster, source: str, target: str) -> int:
    """Fills `target` with the committed records of `source`, and returns their number."""
    about = await describe_topic(cluster, source)
    saved = SavedTopic(source, about.partitions, about.settings, await _all_records(cluster, source))
    return await _load(cluster, target, saved, LoadOptions(no_schemas=True), COPY)


async def _all_records(cluster: Cluster, topic: str) -> list[NewRecord]:
    """Returns the committed records. Raises BrokerUnavailable instead of returning only some partitions."""
    reader = TopicReader(cluster, topic)
    await reader.read_all()
    if not reader.has_topic:
        raise BrokerUnavailable(f"no running broker has the topic {topic}")
    everything = TopicReader(cluster, topic, committed=False, offsets=reader.offsets)
    if hidden := await everything.catch_up():
        log_warning(
            topic, f"left out the last {words.count(hidden, 'record')}, which are new or follow an open transaction"
        )
    return await in_turns(map(NewRecord.of, await reader.merged()))


@operation
async def clear(cluster: Cluster) -> None:
    """Removes all records, subjects, faults and listed requests, and aborts open transactions.

    Topics, connections, members, offsets, ACLs, quotas and events stay. A subject of the project's schema files is
    registered again when an operation next uses it.
    Old schema ids stay readable, and are not given to another schema, until the registry is set to IMPORT mode.
    A schema with references gets a new id when it is registered again. It fails if a broker is stopped."""
    ready = await cluster.brokers.call_all(can_be_cleared)
    if stopped := [number for number in cluster.brokers.ids if not ready.get(number)]:
        raise BrokerUnavailable(f"broker {stopped[0]} is stopped, and would keep its records: call start() first")
    await _clear_parts(cluster)
    if cluster.is_supervised:
        await cluster.brokers.call_all(clear_process_parts)
    await cluster.brokers.call_all(forget_clients)
    async with reporting_loss(cluster, "clear"):
        await empty_all(cluster)
        await _clear_registry(cluster)


@broker_call(when_stopped=True)
async def can_be_cleared(local: LocalBroker) -> bool:
    return local.is_serving or await needs_restart(local)  # lifting a full disk starts the broker


async def _clear_registry(cluster: Cluster) -> None:
    if not any((await cluster.brokers.call_all(topic_id, SCHEMAS_TOPIC)).values()):
        return
    await (await registry_of(cluster)).clear()
    cluster.part(DeclaredSubjects).note_removal()
    if (level := cluster.part(DeclaredTypes).compatibility) is not None:
        await in_thread(lambda: import_module("pykbroker.workbench.admin.project.schemas"))
        from pykbroker.workbench.admin.project import schemas

        await schemas.declare_level(cluster, level)


async def _clear_parts(cluster: Cluster | Owner) -> None:
    """Clears each part that has a method `async def clear()`."""
    for part in list(cluster.parts.values()):
        if iscoroutinefunction(getattr(part, "clear", None)):
            await part.clear()


@broker_call
async def clear_process_parts(local: LocalBroker) -> None:
    await _clear_parts(local.cluster)
