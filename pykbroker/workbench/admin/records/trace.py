"""Follows one id through all topics, for the kit and the page."""

from collections.abc import Callable
from typing import TYPE_CHECKING, NamedTuple

from pykbroker.broker.metadata.topic_names import GROUP_METADATA_TOPIC
from pykbroker.broker.pending import in_thread
from pykbroker.errors import KafkaError
from pykbroker.workbench.admin.cluster import Cluster
from pykbroker.workbench.admin.groups import describe_group, read_groups
from pykbroker.workbench.admin.local_broker import LocalBroker
from pykbroker.workbench.admin.operation import broker_call, operation
from pykbroker.workbench.admin.records.found import FoundRecord, whole_record
from pykbroker.workbench.admin.records.group_progress import progress_of
from pykbroker.workbench.admin.records.search import Search, step
from pykbroker.workbench.admin.records.types import topic_types
from pykbroker.workbench.admin.schemas import has_registry, registry_of
from pykbroker.workbench.admin.shaken_waits import after_election
from pykbroker.workbench.admin.timing.markers import wait_for_markers
from pykbroker.workbench.admin.topics import topic_names
from pykbroker.workbench.serde.framing import schema_keys
from pykbroker.workbench.serde.record import Record
from pykbroker.workbench.state.model import Group
from pykbroker.workbench.state.trace import (
    NO_COORDINATOR,
    NO_LEADER,
    Trace,
    TracedRecord,
    Tracer,
    Unread,
    gaps_of,
    start_time,
)

if TYPE_CHECKING:
    from pykbroker.workbench.registry.state import State

_STEP_RECORDS = 4000


class Progress(NamedTuple):
    """`searched_topics` of `topics` are finished. `records` is the number found so far."""

    searched_topics: int
    topics: int
    searched_offsets: int
    records: int


class GroupShards(NamedTuple):
    """One broker's groups. It has `loaded` some of the `partitions` of the offsets topic."""

    groups: list[Group]
    loaded: list[int]
    partitions: int


@operation
async def trace(
    cluster: Cluster,
    id: str,  # noqa: A002 (a name of the HTTP API)
    names: list[str] | None = None,
    topics: str = "*",
    start: str | None = None,
    exact: bool = False,
) -> list[TracedRecord]:
    """Returns the records that have `id` as a word, by timestamp, and the groups that are past each.

    It searches the key, the headers and the value, in any letter case. With `exact`, only whole values match.
    `names` limits the search to these headers and fields, and `key`. `topics` is a glob or a list of globs. `start` is
    an age (5m), a time or a date. Raises LookupError if a partition or a group cannot be read, if an undecodable record
    may have the id, or if more than 1,000 records have it as a whole value. It returns at most 1,000 partial hits.
    """
    result = await find_trace(cluster, id, names, topics, start, exact)
    if gaps := gaps_of(result):
        advice = " Narrow it with `names`, `topics` or `start`." * result.is_cut
        raise LookupError(f"the trace is incomplete. {' '.join(gaps)}{advice}")
    return result.records


async def find_trace(
    cluster: Cluster,
    text: str,
    names: list[str] | None = None,
    topics: str = "*",
    start: str | None = None,
    exact: bool = False,
    on_progress: Callable[[Progress], object] = lambda _: None,
) -> Trace:
    """Works like trace(), but also returns an incomplete trace. Raises ValueError, BrokerUnavailable."""
    tracer = await in_thread(lambda: Tracer(text, names or (), exact=exact))
    at = None if start is None else (f"@{start_time(start):018}", 0.0, 0, ())
    # The commits are read first, so that the search sees all that a group has written before its commit.
    groups = await _groups(cluster, tracer)
    chosen = tracer.choose_topics(topics, await cluster.brokers.call_any(topic_names))
    await wait_for_markers(cluster, chosen)
    if (id_search := tracer.matcher.search).needs_schemas:
        texts = await _schema_texts(cluster, chosen)
        await in_thread(lambda: id_search.add_schemas(texts))
    first = Search("", at=at, oldest_first=True, limit=_STEP_RECORDS, traced_id=text, is_limit_per_broker=True)
    first = first._replace(schema_signs=id_search.signs)
    unfinished = {topic: first._replace(topic=topic, low={}, high={}) for topic in chosen}
    absent: dict[str, list[int]] = {}
    searched = 0

    async def search_topic(topic: str) -> None:
        nonlocal searched
        while not tracer.is_cut:
            search = unfinished[topic]
            result = await step(cluster, search)
            await _add(cluster, tracer, topic, result.records)
            searched, absent[topic] = searched + result.searched, result.absent
            # The ends stay those of the first response, so that a busy producer cannot prolong the search.
            low, high = (search.low or {}) | result.high, result.end | (search.high or {})
            unfinished[topic] = search._replace(low=low, high=high)
            if not (result.left or result.absent):
                del unfinished[topic]
            on_progress(Progress(len(chosen) - len(unfinished), len(chosen), searched, len(tracer.records)))
            if not result.left:
                return

    async def search_all() -> bool | None:
        for topic in list(unfinished):
            try:
                await search_topic(topic)
            except (LookupError, KafkaError) as error:
                tracer.note(Unread("topic", topic, str(error)))
                del unfinished[topic]
        return tracer.is_cut or not unfinished or None

    await after_election(cluster, search_all)
    for topic in unfinished:
        for number in absent.get(topic, ()):
            reason = NO_LEADER + ", or its leader was started separately" * bool(cluster.other_brokers)
            tracer.note(Unread("partition", topic, reason, number))
    return tracer.trace(groups, absent.keys(), searched)


async def _schema_texts(cluster: Cluster, topics: list[str]) -> list[str] | None:
    """Returns the registry's schemas and the topics' declared ones, or None if the registry cannot be read."""
    texts = [text for topic in topics for text in (await topic_types(cluster, topic)).schema_texts]

    def add_registered(state: State) -> None:
        for subject in state.subject_names():
            texts.extend(version.content.text for version in state.newest_first(subject, deleted=True))

    if await has_registry(cluster):
        try:
            await (await registry_of(cluster)).read(add_registered)
        except ValueError:
            return None
    return texts


async def _groups(cluster: Cluster, tracer: Tracer) -> list[Group]:
    groups: dict[str, Group] = {}

    async def read_all() -> bool | None:
        shards = (await cluster.brokers.call_all(read_group_shards)).values()
        groups.update((group.name, group) for shard in shards for group in shard.groups)
        loaded = {number for shard in shards for number in shard.loaded}
        return all(len(loaded) >= shard.partitions for shard in shards) or None

    await wait_for_markers(cluster, [GROUP_METADATA_TOPIC])
    if not await after_election(cluster, read_all):
        reason = NO_COORDINATOR + ", or was started separately" * bool(cluster.other_brokers)
        tracer.note(Unread("group", None, reason))
    for name in [name for name, group in groups.items() if group.type == "share"]:
        group = groups[name] = await describe_group(cluster, name) or groups[name]
        keys = [(topic, number) for topic, own in group.offsets.items() for number in own]
        tracer.add_progress(group, await progress_of(cluster, group, keys))
    return [group for _, group in sorted(groups.items())]


@broker_call
async def read_group_shards(local: LocalBroker) -> GroupShards:
    runtime, topic = local.broker.groups.runtime, local.broker.image.topics.get(GROUP_METADATA_TOPIC)
    loaded = list(filter(runtime.is_active, runtime.partitions()))
    return GroupShards(await read_groups(local), loaded, len(topic.partitions) if topic else 0)


async def _add(cluster: Cluster, tracer: Tracer, topic: str, candidates: list[FoundRecord]) -> None:
    if not candidates:
        return
    from pykbroker.workbench.admin.records.decoded import registered_schemas
    from pykbroker.workbench.serde.decoding import Decoded, decode

    records = await in_thread(lambda: [_record(topic, candidate) for candidate in candidates])
    keys = await in_thread(lambda: {key for each in records for key in schema_keys(each.key, each.value, each.headers)})
    known, types = await registered_schemas(cluster, topic, keys), await topic_types(cluster, topic)

    def decode_part(record: Record, is_key: bool, is_typed: bool) -> Decoded:
        data, declared = record.key if is_key else record.value, types.of(is_key=is_key)
        return decode(data, record.headers, known.schema, is_key=is_key, is_typed=is_typed, declared=declared)

    def add_all() -> None:
        for record, candidate in zip(records, candidates, strict=True):
            tracer.add(record, decode_part, candidate.transaction)

    await in_thread(add_all)


def _record(topic: str, found: FoundRecord) -> Record:
    value, key, headers, *_ = whole_record(found)
    return Record(topic, found.partition, found.offset, key, value, headers, found.timestamp)  # type: ignore[arg-type]
